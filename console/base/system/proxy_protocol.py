"""Connects to a server that expects the PROXY protocol: the connection begins with a header."""

import asyncio
from typing import Any, Literal

from console.base.system.resolver import OpensSockets, open_connection

ProxyProtocol = Literal["", "v1", "v2"]
"""The version of the header; empty: none is sent."""
V2_LOCAL_HEADER = b"\r\n\r\n\x00\r\nQUIT\n\x20\x00\x00\x00"
"""The signature, the command LOCAL that version 2 has for health checks, and no addresses."""


async def open_proxied_connection(
    host: str, port: int, version: ProxyProtocol, *, tunnel: OpensSockets | None = None, **tls_options: Any
) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    """Connect like `open_connection`, and send the header of this version, if any, before the TLS handshake."""
    if not version:
        return await open_connection(host, port, tunnel=tunnel, **tls_options)
    reader, writer = await open_connection(host, port, tunnel=tunnel)
    # The addresses at the other end of a tunnel are unknown.
    source, target = (None if tunnel else writer.get_extra_info(name) for name in ("sockname", "peername"))
    try:
        writer.write(make_proxy_header(version, source, target))
        if context := tls_options.pop("ssl", None):
            await writer.start_tls(context, **{"server_hostname": host, **tls_options})
    except BaseException:
        writer.transport.abort()
        raise
    return reader, writer


def make_proxy_header(version: ProxyProtocol, source: tuple[str, int] | None, target: tuple[str, int] | None) -> bytes:
    """The header for a connection that has no client behind it. Without addresses, the server uses those it sees."""
    if version == "v2":
        return V2_LOCAL_HEADER
    if source is None or target is None:
        return b"PROXY UNKNOWN\r\n"
    family = "TCP6" if ":" in source[0] else "TCP4"
    hosts = " ".join(address[0].partition("%")[0] for address in (source, target))
    return f"PROXY {family} {hosts} {source[1]} {target[1]}\r\n".encode()
