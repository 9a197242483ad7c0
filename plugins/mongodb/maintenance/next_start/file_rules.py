"""Files with which mongod cannot start, or with which the other members would reject it."""

import base64
import os
import re
import stat
from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import UTC, datetime

import bson
from bson.errors import BSONError
from cryptography import x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives.serialization import load_pem_public_key

from console import api
from plugins.mongodb.maintenance.certificates import PUBLIC_KEY_PATTERN

from .files import FileKind, NamedFile
from .settings import CERTIFICATE_FILE, DATA_LAYOUT_DEFAULTS, TLS_MODE, Settings, describe_difference

KEY_PATTERN = re.compile(r"^key (\d+) (\w+)$", re.MULTILINE)
KEY_LENGTHS = range(6, 1025)
MAX_KEYS = 2
MAX_PEM_LENGTH = 50_000
"""The length at which the script cuts a file, such as the system's list of authorities."""
NEEDED_RIGHTS = {
    FileKind.DIRECTORY: os.W_OK | os.X_OK,
    FileKind.PARENT: os.X_OK,
    FileKind.OUTPUT: os.W_OK,
    FileKind.RENAMED: 0,
}
PASSWORD_BY_FILE = {CERTIFICATE_FILE: f"{CERTIFICATE_FILE}Password", "net.tls.clusterFile": "net.tls.clusterPassword"}


def list_file_defects(files: Sequence[NamedFile], settings: Settings) -> list[str]:
    """The first defect for each setting: the others usually follow from it."""
    defects: dict[str, str] = {}
    for file in files:
        for defect in _check_file(file, files, settings):
            defects.setdefault(file.setting, defect)
    return list(defects.values())


def get_key_digests(file: NamedFile) -> set[str]:
    return {digest for _, digest in KEY_PATTERN.findall(file.content or "")}


def explain_uncompared_key(file: NamedFile) -> str | None:
    """Return why the key in a certificate file without a defect was not compared with its certificate.

    The result is None if it was compared, or if the file's content was not read.
    """
    if file.kind is not FileKind.CERTIFICATE or file.content is None:
        return None
    if not _load_certificates(file):
        return "its certificate cannot be parsed"
    if PUBLIC_KEY_PATTERN.search(file.content):
        return None
    return "it is encrypted" if "encrypted-key" in file.content else "`openssl` is not installed"


def _check_file(file: NamedFile, files: Sequence[NamedFile], settings: Settings) -> Iterator[str]:
    if file.status is None:
        if file.is_missing and file.kind.is_required:
            yield f"{file.label} does not exist"
        return
    needed = NEEDED_RIGHTS.get(file.kind, os.R_OK)
    if file.kind is FileKind.PARENT and any(other.is_missing for other in files if other.setting == file.setting):
        needed |= os.W_OK
    is_directory = stat.S_ISDIR(file.status.mode)
    must_be_directory = file.kind in (FileKind.DIRECTORY, FileKind.PARENT)
    if needed & ~file.rights:
        yield f"mongod's user cannot {'read' if needed == os.R_OK else 'write to'} {file.label}"
    elif file.kind is not FileKind.INPUT and is_directory != must_be_directory:
        yield f"{file.label} is {'a' if is_directory else 'not a'} directory"
    elif file.kind.has_credentials and file.status.size_bytes < KEY_LENGTHS.start:
        yield f"{file.label} is {'too short' if file.status.size_bytes else 'empty'}"
    elif file.kind is FileKind.KEY and file.status.mode & 0o077 and settings.get("security.relaxPermChecks") != "true":
        yield f"{file.label} has the mode {stat.S_IMODE(file.status.mode):o}, but only its owner may have access"
    elif file.content is not None:
        yield from _check_content(file, file.content, settings)


def _check_content(file: NamedFile, content: str, settings: Settings) -> Iterator[str]:
    if file.kind is FileKind.KEY:
        lengths = [int(length) for length, _ in KEY_PATTERN.findall(content)]
        if not 0 < len(lengths) <= MAX_KEYS or not all(length in KEY_LENGTHS for length in lengths):
            yield f"{file.label} must have one or two keys of 6 to 1024 base64 characters"
    elif file.kind is FileKind.LAYOUT:
        yield from _check_layout(content, settings)
    elif file.kind.has_credentials and "-----END CERTIFICATE-----" not in content:
        yield f"{file.label} has no certificate in PEM format"
    elif file.kind is FileKind.CERTIFICATE and (chain := _load_certificates(file)):
        yield from (f"{file.label} {defect}" for defect in _check_certificate(file, chain[0], content, settings))


def _check_layout(content: str, settings: Settings) -> Iterator[str]:
    with suppress(BSONError, *api.MALFORMED):
        options = bson.decode(base64.b64decode(content))["storage"]["options"]
        for name in DATA_LAYOUT_DEFAULTS:
            stored = str(options.get(name.rpartition(".")[2], "")).lower()
            if stored and stored != settings[name]:
                yield describe_difference(name, settings, {name: stored}, "in its data directory")


def _check_certificate(file: NamedFile, own: x509.Certificate, content: str, settings: Settings) -> Iterator[str]:
    key = PUBLIC_KEY_PATTERN.search(content)
    if "no-key" in content:
        yield "has no private key"
    elif "encrypted-key" in content and not any(name in settings for name in PASSWORD_BY_FILE.values()):
        yield f"has an encrypted key, but {PASSWORD_BY_FILE[file.setting]} is not set"
    elif key and load_pem_public_key(key[0].encode()) != own.public_key():
        yield "has the private key of another certificate"
    start = own.not_valid_before_utc
    end = own.not_valid_after_utc
    if not start <= datetime.now(UTC) < end:
        yield f"is valid only from {start:%Y-%m-%d %H:%M} to {end:%Y-%m-%d %H:%M} UTC"


def list_trust_defects(files: Sequence[NamedFile], settings: Settings, address: str) -> Iterator[str]:
    """Why members with the same TLS settings would reject its certificates.

    These rules are weaker than those of `rotate-certificates`: what mongod accepts must not prevent a start.
    """
    if settings[TLS_MODE] == "allowTLS" or settings.get("net.tls.allowInvalidCertificates") == "true":
        return
    authority_files = [file for file in files if file.kind is FileKind.AUTHORITY]
    authorities = [_load_certificates(file) for file in authority_files]
    name = "" if settings.get("net.tls.allowInvalidHostnames") == "true" else api.split(address)[0]
    for file in files:
        if file.kind is not FileKind.CERTIFICATE or not (chain := _load_certificates(file)):
            continue
        links = (_may_be_issued_by(own, issuer) for own in chain for issuers in authorities for issuer in issuers)
        if authorities and all(authorities) and not any(links):
            yield f"{file.label} was not issued by a CA in {authority_files[0].label}"
        if name and file.setting == CERTIFICATE_FILE and not _has_name(chain[0], name):
            yield f"{file.label} is not a certificate for {name}"


def _load_certificates(file: NamedFile) -> list[x509.Certificate]:
    """Return the certificates in a file, or none if they are unknown.

    OpenSSL accepts some that this library rejects.
    """
    with suppress(ValueError):
        if file.content and len(file.content) < MAX_PEM_LENGTH:
            return x509.load_pem_x509_certificates(file.content.encode())
    return []


def _may_be_issued_by(certificate: x509.Certificate, issuer: x509.Certificate) -> bool:
    try:
        certificate.verify_directly_issued_by(issuer)
    except InvalidSignature:
        return False
    except ValueError, TypeError, UnsupportedAlgorithm:
        return certificate.issuer == issuer.subject
    return True


def _has_name(certificate: x509.Certificate, host: str) -> bool:
    names = [str(part.value) for part in certificate.subject.get_attributes_for_oid(x509.NameOID.COMMON_NAME)]
    with suppress(x509.ExtensionNotFound):
        alternatives = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        names += [str(alternative.value) for alternative in alternatives]
    host = host.lower().rstrip(".")
    return any(name.lower().rstrip(".") in (host, f"*.{host.partition('.')[2]}") for name in names)
