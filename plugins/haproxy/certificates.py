"""Finds the certificates that HAProxy would offer for a host name, once it has loaded the files on its disk.

1. For each type of key, a `bind` line takes the first certificate with exactly this name, else with a matching
   wildcard. The filters in a `crt-list` replace the names of a certificate.
2. If there is none of any type, it takes its defaults: its first certificate, and those that are named as defaults.
3. Clients get ECDSA, else RSA, else another type. The others are fallbacks, unless they have the same names: such a
   pair is installed for the clients that need it.

Example: beside vault.pem (RSA, vault.example.org), clients get wildcard.pem (ECDSA, *.example.org).
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import pairwise
from posixpath import dirname, join

from cryptography import x509
from cryptography.x509.oid import NameOID, PublicKeyAlgorithmOID

from console import api
from plugins._shared.host.certificates import CertificateReader, PublicKey
from plugins._shared.host.processes import Processes, ProcessListError

from .certificate_files import BUNDLE_SUFFIXES, NamedCertificate, list_certificates, list_crt_lists
from .checks import split_address
from .loaded_files import list_file_arguments
from .sections import SECTION_KEYWORDS, Line, SourceFile, parse_files
from .workers import PROCESS_PATTERN

LIST_CONFIGS_SCRIPT = """\
for path; do for file in "$path" "$path"/*.cfg; do [ ! -f "$file" ] || printf '%s\\n' "$file"; done; done"""
RANK_BY_KEY_TYPE = {PublicKeyAlgorithmOID.EC_PUBLIC_KEY: 0, PublicKeyAlgorithmOID.RSAES_PKCS1_v1_5: 1}
OTHER_KEY_RANK = 2


class _File(api.Immutable):
    named: NamedCertificate
    path: str
    chain: tuple[bytes, ...]

    @property
    def certificate(self) -> x509.Certificate:
        return x509.load_der_x509_certificate(self.chain[0])

    @property
    def names(self) -> set[str]:
        names = [str(name.value) for name in self.certificate.subject.get_attributes_for_oid(NameOID.COMMON_NAME)]
        with suppress(x509.ExtensionNotFound):
            alternatives = self.certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
            names += alternatives.get_values_for_type(x509.DNSName)
        return {name.lower() for name in self.named.name_filters or names}

    @property
    def key_rank(self) -> int:
        return RANK_BY_KEY_TYPE.get(self.certificate.public_key_algorithm_oid, OTHER_KEY_RANK)


async def read_offered_certificates(
    reader: CertificateReader, config: str, pid: int | None, names: Sequence[str]
) -> list[api.OfferedCertificate]:
    """Return the certificates that each `bind` line with TLS would offer for these host names. Raises Refused."""
    lines = await _read_lines(reader, config, pid)
    offered = []
    for bind, certificates in await _list_binds(reader, lines):
        if bind.condition or "generate-certificates" in bind.words or any(c.line.condition for c in certificates):
            raise api.Refused(f"only HAProxy knows which certificates line {bind.number} of its configuration uses")
        if len(certificates) == 1:  # the usual case: the reader keeps both results, which saves half of the time
            await api.run_together(
                reader.read_chain(certificates[0].path), reader.read_public_key(certificates[0].path)
            )
        groups = await api.run_together(*(_read_files(reader, named) for named in certificates))
        files = [file for group in groups for file in group]
        defaults = (word for line in lines if line.words[0] == "ssl-default-bind-options" for word in line.words)
        is_strict = "strict-sni" in (*bind.words, *defaults) and "no-strict-sni" not in bind.words
        listeners = tuple(map(split_address, bind.words[1].split(",")))
        for name in names:
            selected = _select_files(files, name.lower(), is_strict=is_strict)
            if not selected:
                offered.append(api.OfferedCertificate(name=name, listeners=listeners))
            for file in selected:
                chain, key = await api.run_together(_complete_chain(reader, lines, file), _read_key(reader, file))
                is_fallback = file.names != selected[0].names
                certificate = api.OfferedCertificate(
                    name=name, listeners=listeners, path=file.path, chain=chain, is_fallback=is_fallback
                )
                offered.append(key.add_to(certificate))
    return offered


async def list_certificate_permissions(reader: CertificateReader, config: str, pid: int | None) -> list[api.Permission]:
    """The rules for all files that can be found with the present permissions."""
    paths: list[str] = []
    keys: list[str] = []
    named_paths: list[str] = []
    with suppress(api.Refused):
        for _, certificates in await _list_binds(reader, await _read_lines(reader, config, pid)):
            for named in certificates:
                files = await _guess_files(reader, named)
                named_paths.append(named.path)
                paths += [named.path, *files]
                keys += [path for file in files for path in (file, named.get_extra_path(file, ".key"))]
    return await reader.list_permissions(paths, keys, possible_folders=named_paths)


async def _guess_files(reader: CertificateReader, named: NamedCertificate) -> list[str]:
    """Return the likely files of a certificate.

    A path that cannot be read yet is taken for a file, and a missing one for a bundle.
    """
    try:
        return named.select_files(await reader.list_files(named.path) or _list_bundle(named))
    except api.Refused:
        return [named.path]


def _list_bundle(named: NamedCertificate) -> list[str]:
    return [named.path + suffix for suffix in BUNDLE_SUFFIXES]


async def _read_lines(reader: CertificateReader, config: str, pid: int | None) -> list[Line]:
    """Return the lines of the files that the running process has loaded.

    If it is not seen, they are those of `config` and of the folder conf.d beside it.
    """
    paths = [config, join(dirname(config), "conf.d")] if config else []
    with suppress(ProcessListError):
        for process in await reader.commands.read_fact(Processes(PROCESS_PATTERN)):
            if process.namespace_pid == pid and process.in_container:
                raise api.Refused("HAProxy runs in a container, whose paths are not those of its host")
            if process.namespace_pid == pid:
                paths = [path for path in list_file_arguments(process.arguments) if path.startswith("/")] or paths
    if not paths:
        raise api.Refused(api.Reason("its files are unknown", fix="set `config` to the path of haproxy.cfg"))
    files = (await reader.commands.read(["sh", "-c", LIST_CONFIGS_SCRIPT, "sh", *paths])).splitlines()
    texts = await api.run_together(*map(reader.read_text, files or paths[:1]))  # a closed folder shows no file
    return parse_files(map(SourceFile, files or paths[:1], texts, strict=True))


async def _list_binds(reader: CertificateReader, lines: Sequence[Line]) -> list[tuple[Line, list[NamedCertificate]]]:
    """Each `bind` line with TLS, and its certificates: its own, or else those of `ssl-f-use` in its section."""
    certificates = list_certificates(lines, {path: await reader.read_text(path) for path in list_crt_lists(lines)})
    binds = []
    for section in _list_frontends(lines):
        shared = [named for named in certificates if named.line.words[0] == "ssl-f-use" and named.line in section]
        for line in section:
            if line.words[0] == "bind" and "ssl" in line.words[2:]:
                binds.append((line, [named for named in certificates if named.line is line] or shared))
    return binds


def _list_frontends(lines: Sequence[Line]) -> Iterator[Sequence[Line]]:
    starts = [index for index, line in enumerate(lines) if line.words[0] in SECTION_KEYWORDS]
    for start, end in pairwise([*starts, len(lines)]):
        if lines[start].words[0] in ("frontend", "listen"):
            yield lines[start:end]


async def _read_files(reader: CertificateReader, named: NamedCertificate) -> list[_File]:
    paths = named.select_files(await reader.list_files(named.path) or _list_bundle(named))
    chains = await api.run_together(*map(reader.read_chain, paths))
    if not any(chains) and not await _is_folder(reader, named.path):
        raise api.Refused(f"no certificate was found in {api.clean(named.path)}")
    return [_File(named, path, chain) for path, chain in zip(paths, chains, strict=True) if chain]


async def _is_folder(reader: CertificateReader, path: str) -> bool:
    return not (await reader.commands.run(["test", "-d", path])).status


def _select_files(files: Sequence[_File], name: str, *, is_strict: bool) -> list[_File]:
    """Return the certificates that HAProxy offers for a name, the preferred one first.

    A client that connects to an IP address sends no name.
    """
    named = [] if api.is_ip(name) else files
    exact = [file for file in named if name in file.names]
    wildcard = [file for file in named if f"*.{name.partition('.')[2]}" in file.names and f"!{name}" not in file.names]
    defaults = [] if is_strict else [*files[:1], *(file for file in files if file.named.is_default)]
    file_by_rank: dict[int, _File] = {}
    for file in [*exact, *wildcard] or defaults:
        file_by_rank.setdefault(file.key_rank, file)
    return [file_by_rank[rank] for rank in sorted(file_by_rank)]


async def _read_key(reader: CertificateReader, file: _File) -> PublicKey:
    """Return the public key from the certificate's file, or else from its `.key` file.

    If neither shows a key, the problem that has a fix is reported.
    """
    own = await reader.read_public_key(file.path)
    if own.der:
        return own
    separate = await reader.read_public_key(file.named.get_extra_path(file.path, ".key"))
    return separate if separate.der or (separate.problem.fix and not own.problem.fix) else own


async def _complete_chain(reader: CertificateReader, lines: Sequence[Line], file: _File) -> tuple[bytes, ...]:
    """Return the chain of a file. One with a single certificate gets that of its issuer from `issuers-chain-path`."""
    folders = [line.words[-1] for line in lines if line.words[0] == "issuers-chain-path" and len(file.chain) == 1]
    for folder in folders:
        for path in await reader.list_files(folder):
            chain = await reader.read_chain(path)
            if chain and x509.load_der_x509_certificate(chain[0]).subject == file.certificate.issuer:
                return file.chain + chain
    return file.chain
