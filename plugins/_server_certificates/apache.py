"""Finds the certificates that Apache would offer for a host name, once it has loaded the files on its disk.

Each address takes the first virtual host with this name or alias, else its first one. A virtual host inherits the
files of the main server. A module that `<IfModule>` asks for counts as loaded; other conditions are not evaluated.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from fnmatch import fnmatch
from itertools import zip_longest
from posixpath import join

from console import api
from plugins._shared.host.certificates import CertificateReader
from plugins._shared.web_servers.apache_lines import expand_includes
from plugins.nginx.certificates import Address

SETTINGS = (
    *("servername", "serveralias", "sslengine"),
    *("sslcertificatefile", "sslcertificatekeyfile", "sslcertificatechainfile", "sslcacertificatefile"),
)
LINE_PATTERN = rf"^\s*(</?(virtualhost|if|macro)|include|{'|'.join(SETTINGS)})"
"""The lines that grep selects. Other lines may have secrets, and stay on the host."""
Host = dict[str, list[str]]
"""The values of each setting of a virtual host."""


class ApacheCertificates:
    """The certificates in one configuration of Apache, whose texts have the main file first.

    Creating one, and each method, can raise Refused.
    """

    def __init__(self, texts: Mapping[str, str], root: str) -> None:
        self._texts = texts
        self._root = root
        self._hosts_by_address = self._find_tls_hosts()

    async def read(self, reader: CertificateReader, names: Sequence[str]) -> list[api.OfferedCertificate]:
        offered = []
        for address, hosts in self._hosts_by_address.items():
            for name in names:
                host = next((each for each in hosts if _has_name(each, name)), hosts[0])
                for path, key_path in self._list_pairs(host):
                    chain = await self._read_chain(reader, host, path)
                    key = await reader.read_public_key(key_path)
                    certificate = api.OfferedCertificate(name=name, listeners=(address,), path=path, chain=chain)
                    offered.append(key.add_to(certificate))
        return offered

    async def list_permissions(self, reader: CertificateReader) -> list[api.Permission]:
        hosts = [host for group in self._hosts_by_address.values() for host in group]
        settings = ("sslcertificatefile", "sslcertificatechainfile", "sslcacertificatefile")
        paths = [path for host in hosts for setting in settings for path in self._list_paths(host, setting)]
        return await reader.list_permissions(paths, [key for host in hosts for _, key in self._list_pairs(host)])

    async def _read_chain(self, reader: CertificateReader, host: Host, path: str) -> tuple[bytes, ...]:
        """Return the certificate at `path` with the chain that Apache sends.

        A chain file replaces the rest of the certificate file. Without any chain, Apache uses the CAs of clients.
        """
        chain = await reader.read_chain(path)
        if not chain:
            raise api.Refused(f"no certificate was found in {api.clean(path)}")
        paths = self._list_paths(host, "sslcertificatechainfile")
        if not paths and len(chain) == 1:
            paths = self._list_paths(host, "sslcacertificatefile")
        return (chain[0], *await reader.read_chain(paths[-1])) if paths else chain

    def _list_pairs(self, host: Host) -> list[tuple[str, str]]:
        """Each certificate with its key."""
        paths = self._list_paths(host, "sslcertificatefile")
        keys = self._list_paths(host, "sslcertificatekeyfile")
        return [(path, key or path) for path, key in zip_longest(paths, keys) if path]

    def _list_paths(self, host: Host, setting: str) -> list[str]:
        return [join(self._root, value) for value in host.get(setting, ())]

    def _find_tls_hosts(self) -> dict[Address, list[Host]]:
        main: Host = {}
        current = main
        hosts = defaultdict[Address, list[Host]](list)
        for directive, *values in self._list_unconditional_lines():
            if directive == "<virtualhost":
                current = {}
                for value in values:
                    address, port = api.split(value)
                    hosts["" if address in ("*", "_default_") else address, port].append(current)
            elif directive == "</virtualhost":
                current = main
            else:
                current.setdefault(directive, []).extend(values)
        merged = {address: [main | host for host in group] for address, group in hosts.items()}
        merged.setdefault(("", None), [main])
        return {address: group for address, group in merged.items() if any(map(_has_tls, group))}

    def _list_unconditional_lines(self) -> Iterator[list[str]]:
        are_known: list[bool] = []
        for directive, *values in expand_includes(self._texts, self._root):
            if directive.startswith(("<if", "<macro")):
                are_known.append(directive == "<ifmodule" and "!" not in "".join(values))
            elif directive.startswith(("</if", "</macro")):
                del are_known[-1:]
            elif all(are_known) and not any("$" in value or value.endswith("\\") for value in values):
                yield [directive, *values]
            else:
                raise api.Refused("the certificate of Apache depends on a condition, a variable or a continued line")


def _has_tls(host: Host) -> bool:
    return "on" in map(str.lower, host.get("sslengine", [])[-1:])


def _has_name(host: Host, name: str) -> bool:
    """Whether a virtual host has this name or alias. A client that connects to an IP address sends no name."""
    own = [api.split(value.rpartition("://")[2])[0] for value in host.get("servername", [])[-1:]]
    patterns = (*own, *host.get("serveralias", ()))
    return not api.is_ip(name) and any(fnmatch(name.lower(), pattern.lower()) for pattern in patterns)
