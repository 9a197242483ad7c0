"""Checks the certificate files of a member before it loads them. Private keys stay on its host."""

import ipaddress
import re
import ssl
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.x509 import verification
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from console import api
from plugins.mongodb.client import ClientOptions

from .host import MemberHost, require_absolute_path
from .process import MongodProcess

PRINT_CERTIFICATES_FUNCTION = """\
print_certificates() { sed -n '/^-----BEGIN CERTIFICATE-----[[:space:]]*$/,/-----/p' "$1"; }
"""
"""A shell function that prints the certificates of a file, and never its private key.

Any marker ends a certificate, because the private key may follow one that is cut off. The first marker must be alone in
its line, because a file that has lost its line breaks has the key there too.
"""
READ_PEM_SCRIPT = f"""{PRINT_CERTIFICATES_FUNCTION}
command -v openssl >/dev/null || {{ echo 'openssl is not installed' >&2; exit 1; }}
print_certificates "$file" || exit
grep -e '^-----BEGIN ENCRYPTED' -e '^Proc-Type: 4,ENCRYPTED' "$file" || openssl pkey -in "$file" -pubout || true"""
"""Prints the certificates of a file, and the public part of its key."""
PUBLIC_KEY_PATTERN = re.compile(r"-----BEGIN PUBLIC KEY-----.*?-----END PUBLIC KEY-----", re.DOTALL)
ENCRYPTED_KEY_PATTERN = re.compile(r"BEGIN ENCRYPTED|4,ENCRYPTED")
CLUSTER_MEMBERSHIP_OIDS = (NameOID.ORGANIZATION_NAME, NameOID.ORGANIZATIONAL_UNIT_NAME, NameOID.DOMAIN_COMPONENT)
KEY_USAGE_NAMES = {ExtendedKeyUsageOID.SERVER_AUTH: "serverAuth", ExtendedKeyUsageOID.CLIENT_AUTH: "clientAuth"}

Certificates = Sequence[x509.Certificate]


class PemFile(api.Immutable):
    """The public parts of a file; the first certificate is that of the key."""

    path: str
    text: str
    chain: Certificates


async def inspect_certificates(
    host: MemberHost, process: MongodProcess, served_der: bytes, names: Collection[str], options: ClientOptions
) -> api.CertificateInfo:
    """Check the files for these host names, with the authorities of the member and of this console. Raises Refused."""
    await host.require_process_on_host(process)
    owner = await host.as_user_of_process(process.pid)

    async def read(option: str) -> PemFile | None:
        path = process.get_option(f"net.tls.{option}")
        return await _read_pem(owner, require_absolute_path(path)) if path else None

    server = await read("certificateKeyFile")
    authority = await read("CAFile")
    if server is None:
        raise api.Refused("it has no net.tls.certificateKeyFile")
    client = await read("clusterFile") or server
    client_authority = await read("clusterCAFile") or authority
    served = x509.load_der_x509_certificate(served_der)
    defects = [*_check_names(server.chain[0], names), *_check_file(server, ExtendedKeyUsageOID.SERVER_AUTH, authority)]
    for defect in _check_file(client, ExtendedKeyUsageOID.CLIENT_AUTH, client_authority):
        defects.append(defect if client is server else f"{client.path}: {defect}")
    if not defects and _verifies_members(options) and not _is_trusted(server.chain, _load_own_authorities(options)):
        defects.append("this console does not trust its issuer: add that to tlsCAFile of every client first")
    uses_x509 = process.get_option("security.clusterAuthMode") in ("x509", "sendX509")
    if uses_x509 and any(_list_membership(file.chain[0]) != _list_membership(served) for file in (server, client)):
        defects.append("O, OU or DC of its subject differ, so the other members would reject its login")
    encrypted = (file.path for file in (server, client) if ENCRYPTED_KEY_PATTERN.search(file.text))
    unchecked = [f"the encrypted key in {path}" for path in dict.fromkeys(encrypted)]
    if authority is None and not _verifies_members(options):
        unchecked.append("its issuer, because neither the member nor this console has a CA for it")
    return api.CertificateInfo(
        path=server.path,
        in_use=_summarize(served),
        on_disk=_summarize(server.chain[0]),
        defects=tuple(dict.fromkeys(defects)),
        unchecked_parts=tuple(unchecked),
    )


async def fetch_certificate(address: str, tls: object, context: api.Context) -> bytes:
    """The certificate that a new connection with the driver's TLS context gets. Raises OSError or Refused."""
    if not isinstance(tls, ssl.SSLContext):
        raise api.Refused("this console connects without TLS: add tls=true and tlsCAFile to `uri` in the cluster file")
    host, port = api.split(address)
    _, writer = await api.open_connection(host, port or 27017, tunnel=context.tunnel, ssl=tls, server_hostname=host)
    try:
        return bytes(writer.get_extra_info("ssl_object").getpeercert(binary_form=True))
    finally:
        writer.transport.abort()


async def _read_pem(host: MemberHost, path: str) -> PemFile:
    text = await host.read_script(READ_PEM_SCRIPT, file=path)
    try:
        return PemFile(path, text, x509.load_pem_x509_certificates(text.encode()))
    except ValueError:
        raise api.Refused(f"{path} has no valid certificate in PEM format: replace it before mongod restarts") from None


def _check_file(file: PemFile, usage: x509.ObjectIdentifier, authority: PemFile | None) -> Iterator[str]:
    certificate = file.chain[0]
    key = PUBLIC_KEY_PATTERN.search(file.text)
    has_key = key is not None and serialization.load_pem_public_key(key[0].encode()) == certificate.public_key()
    if not has_key and not ENCRYPTED_KEY_PATTERN.search(file.text):  # MongoDB itself refuses a wrong encrypted key
        yield "its private key is missing, or belongs to another certificate"
    with suppress(x509.ExtensionNotFound):
        if usage not in certificate.extensions.get_extension_for_class(x509.ExtendedKeyUsage).value:
            yield f"it lacks the usage {KEY_USAGE_NAMES[usage]}, which connections between members need"
    start = certificate.not_valid_before_utc
    end = certificate.not_valid_after_utc
    if not start <= datetime.now(UTC) < end:
        yield f"it is valid only from {start:%Y-%m-%d %H:%M} to {end:%Y-%m-%d %H:%M} UTC"
    elif authority and not _is_trusted(file.chain, authority.chain):
        yield f"it cannot be verified with {authority.path}"


def _check_names(certificate: x509.Certificate, hosts: Collection[str]) -> Iterator[str]:
    try:
        alternatives = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    except x509.ExtensionNotFound:
        yield "it has no subjectAltName, which many clients require"
        return
    names = [name.lower() for name in alternatives.get_values_for_type(x509.DNSName)]
    addresses = alternatives.get_values_for_type(x509.IPAddress)

    def is_covered(host: str) -> bool:
        try:
            return ipaddress.ip_address(host) in addresses
        except ValueError:
            return host in names or f"*.{host.partition('.')[2]}" in names

    if missing := [host for host in hosts if not is_covered(host.lower().rstrip("."))]:
        yield f"it is not for {api.join_names(missing)}, but for {api.join_names([*names, *map(str, addresses)])}"


def _is_trusted(chain: Certificates, authorities: Certificates) -> bool:
    """Whether one of the authorities has issued the chain, judged by signatures and dates only.

    Private authorities often lack the extensions that browsers require.
    """
    lenient = verification.ExtensionPolicy.permit_all()
    of_authority = lenient.require_present(x509.BasicConstraints, verification.Criticality.AGNOSTIC, None)
    try:
        policy = verification.PolicyBuilder().store(verification.Store(list(authorities)))
        verifier = policy.extension_policies(ca_policy=of_authority, ee_policy=lenient).build_client_verifier()
        verifier.verify(chain[0], list(chain[1:]))
    except verification.VerificationError, ValueError:
        return False
    return True


def _verifies_members(options: ClientOptions) -> bool:
    return not options.get("tlsinsecure") and not options.get("tlsallowinvalidcertificates")


def _load_own_authorities(options: ClientOptions) -> Certificates:
    path = options.get("tlscafile") or ssl.get_default_verify_paths().cafile
    return x509.load_pem_x509_certificates(Path(path).read_bytes()) if path else []


def _list_membership(certificate: x509.Certificate) -> set[str]:
    return {part.rfc4514_string() for part in certificate.subject if part.oid in CLUSTER_MEMBERSHIP_OIDS}


def _summarize(certificate: x509.Certificate) -> api.Certificate:
    return api.Certificate(
        fingerprint=certificate.fingerprint(hashes.SHA256()).hex(),
        issuer=certificate.issuer.rfc4514_string(),
        expires_at=certificate.not_valid_after_utc,
    )
