"""Finds the certificates that nginx would offer for a host name, once it has loaded the files on its disk.

Each address takes the `server` with exactly this name, else with the longest wildcard at the start, else at the end,
else with the first regular expression that matches, else its default. A server has one certificate for each type of
key: the last that it names. Its keys are paired with these by their type, and not by their order.
"""

import re
from collections import defaultdict
from collections.abc import Mapping, Sequence
from posixpath import dirname, join

lazy from cryptography import x509
lazy from cryptography.hazmat.primitives.serialization import load_der_public_key

from console import api
from plugins._shared.host.certificates import CertificateReader, PublicKey
from plugins._shared.web_servers.nginx_blocks import Block, list_blocks

from .upstreams import DEFAULT_PORT

Address = tuple[str, int | None]
INLINE_PREFIXES = ("data:", "engine:", "store:")
"""The beginnings of a value that names no file."""


class _Listen(api.Immutable):
    server: Block
    options: Sequence[str]


async def read_offered_certificates(
    reader: CertificateReader, texts: Mapping[str, str], names: Sequence[str]
) -> list[api.OfferedCertificate]:
    """Return the certificates that each address with TLS would offer for these host names. Raises Refused."""
    offered = []
    for address, listens in _find_tls_addresses(texts).items():
        default = next((each for each in listens if {"default_server", "default"} & set(each.options)), listens[0])
        for name in names:
            server = _select_server([listen.server for listen in listens], name.lower()) or default.server
            if server.find_value("ssl_reject_handshake") == "on":
                offered.append(api.OfferedCertificate(name=name, listeners=(address,)))
                continue
            files = _list_files(texts, server) or _list_files(texts, default.server)
            offered += await _read_certificates(reader, files, name, address)
    return offered


async def list_certificate_permissions(reader: CertificateReader, texts: Mapping[str, str]) -> list[api.Permission]:
    servers = (listen.server for listens in _find_tls_addresses(texts).values() for listen in listens)
    files = [pair for server in servers for pair in _list_files(texts, server)]
    return await reader.list_permissions((path for path, _ in files), (key for _, key in files))


async def _read_certificates(
    reader: CertificateReader, files: Sequence[tuple[str, str]], name: str, address: Address
) -> list[api.OfferedCertificate]:
    chains, keys = await api.run_together(
        api.run_together(*(reader.read_chain(path) for path, _ in files)),
        api.run_together(*(reader.read_public_key(key_path) for _, key_path in files)),
    )
    offered_by_key_type = {}
    for (path, _), chain, next_key in zip(files, chains, keys, strict=True):
        if not chain:
            raise api.Refused(f"no certificate was found in {api.clean(path)}")
        certificate = x509.load_der_x509_certificate(chain[0])
        offered = api.OfferedCertificate(name=name, listeners=(address,), path=path, chain=chain)
        key = _select_key([next_key, *keys], certificate)
        offered_by_key_type[certificate.public_key_algorithm_oid] = key.add_to(offered)
    return list(offered_by_key_type.values())


def _select_key(keys: Sequence[PublicKey], certificate: x509.Certificate) -> PublicKey:
    """Return the key that fits a certificate.

    If none does, it is one that is unknown, because that may fit; or else the first, which shows the mismatch.
    """
    fitting = [key for key in keys if key.der and load_der_public_key(key.der) == certificate.public_key()]
    unknown = [key for key in keys if not key.der]
    return (fitting or unknown or keys)[0]


def _find_tls_addresses(texts: Mapping[str, str]) -> dict[Address, list[_Listen]]:
    """Return the `listen` lines of each address with TLS.

    `ssl` in one `listen` applies to all servers of that address.
    """
    listens = defaultdict[Address, list[_Listen]](list)
    for server in (block for block in list_blocks(texts) if block.name == "server"):
        for address, *options in server.find_arguments("listen"):
            host, port = api.split(f":{address}" if api.parse_digits(address) else address)
            if not address.startswith("unix:") and "quic" not in options:
                listens["" if host in ("*", "0.0.0.0") else host, port or DEFAULT_PORT].append(_Listen(server, options))
    return {
        address: group
        for address, group in listens.items()
        if any("ssl" in listen.options or listen.server.find_value("ssl") == "on" for listen in group)
    }


def _select_server(servers: Sequence[Block], name: str) -> Block | None:
    """Return the server for a host name, or None for the default.

    A client that connects to an IP address sends no name.
    """
    if api.is_ip(name):
        return None
    written = [(word, server) for server in servers for words in server.find_arguments("server_name") for word in words]
    dots = [index for index, character in enumerate(name) if character == "."]
    leading = [prefix + name[index:] for index in dots for prefix in ("*", "")]
    trailing = [f"{name[:index]}.*" for index in reversed(dots)]
    for form in (name, f".{name}", *leading, *trailing):
        for word, server in written:
            if word.lower() == form:
                return server
    return next((server for word, server in written if word.startswith("~") and _matches(word[1:], name)), None)


def _matches(pattern: str, name: str) -> bool:
    try:
        return re.search(re.sub(r"\(\?<(?=\w)", "(?P<", pattern), name, re.IGNORECASE) is not None
    except re.error, OverflowError, RecursionError:
        raise api.Refused(f"only nginx can evaluate the `server_name` ~{api.clean(pattern)}") from None


def _list_files(texts: Mapping[str, str], server: Block) -> list[tuple[str, str]]:
    """Each certificate with the key that is loaded after it."""

    def list_paths(directive: str) -> list[str]:
        values = (words[0] for words in server.find_arguments(directive))
        return ["" if value.startswith(INLINE_PREFIXES) else join(folder, value) for value in values]

    folder = dirname(next(iter(texts)))
    return list(zip(list_paths("ssl_certificate"), list_paths("ssl_certificate_key"), strict=False))
