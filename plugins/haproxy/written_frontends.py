"""Reads from haproxy.cfg the addresses at which clients send HTTP requests."""

from collections.abc import Iterable, Iterator

from console.ports.protocols.written import WrittenFrontend
from plugins.haproxy.checks import split
from plugins.haproxy.sections import SECTIONS, Line

FORWARDING = frozenset({"default_backend", "use_backend", "server", "server-template"})
"""A section without any of these only redirects, or shows statistics."""
TCP = ("ipv4@", "ipv6@", "tcp@", "tcp4@", "tcp6@")
WEB_PORTS = (80, 443)
"""Ports that are taken for HTTP in `mode tcp`, too."""
Section = list[list[str]]


def find_frontends(lines: Iterable[Line]) -> Iterator[WrittenFrontend]:
    """The `bind` addresses of sections that forward requests."""
    default_modes: dict[str, str] = {}  # by name; the latest `defaults` is also stored without one
    for header, *body in _split_sections(lines):
        base = header[-1] if "from" in header[1:-1] else None if header[0] == "defaults" else ""
        inherited = "tcp" if base is None else default_modes.get(base, "tcp")
        mode = next((words[-1] for words in reversed(body) if words[0] == "mode"), inherited)
        keywords = {words[0] for words in body}
        if header[0] == "defaults":
            default_modes |= dict.fromkeys(("", *header[1:2]), mode)
        elif header[0] in ("frontend", "listen") and keywords & FORWARDING and "disabled" not in keywords:
            for words in body:
                if words[0] == "bind" and len(words) > 1 and "accept-proxy" not in words:
                    yield from _read_bind(words[1], ssl="ssl" in words, http=mode == "http")


def _split_sections(lines: Iterable[Line]) -> list[Section]:
    sections: list[Section] = []
    for line in lines:
        if line.words[0] in SECTIONS:
            sections.append([])
        if sections:
            sections[-1].append(line.words)
    return sections


def _read_bind(addresses: str, *, ssl: bool, http: bool) -> Iterator[WrittenFrontend]:
    for address in addresses.split(","):
        host, port = split(address)
        is_tcp = "@" not in address or address.startswith(TCP)
        if port and is_tcp and "$" not in host and (http or port in WEB_PORTS):
            yield WrittenFrontend(address=host, port=port, tls=ssl or (not http and port == 443))
