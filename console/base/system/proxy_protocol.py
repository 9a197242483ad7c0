"""The header with which a connection begins if the server expects the PROXY protocol."""

from typing import Literal

ProxyProtocol = Literal["", "v1", "v2"]
"""The version of the header; empty: none is sent."""
V2_LOCAL_HEADER = b"\r\n\r\n\x00\r\nQUIT\n\x20\x00\x00\x00"
"""The signature, the command LOCAL that version 2 has for health checks, and no addresses."""


def make_proxy_header(version: ProxyProtocol, source: tuple[str, int] | None, target: tuple[str, int] | None) -> bytes:
    """The header for a connection that has no client behind it. Without addresses, the server uses those it sees."""
    if version == "v2":
        return V2_LOCAL_HEADER
    if source is None or target is None:
        return b"PROXY UNKNOWN\r\n"
    family = "TCP6" if ":" in source[0] else "TCP4"
    hosts = " ".join(address[0].partition("%")[0] for address in (source, target))
    return f"PROXY {family} {hosts} {source[1]} {target[1]}\r\n".encode()
