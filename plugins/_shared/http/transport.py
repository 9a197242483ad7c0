"""Lets httpx connect through a tunnel. It asks for TLS itself, with the name in the URL."""

import ssl
from asyncio import StreamReader, StreamWriter
from typing import Any

import httpcore
import httpx

from console.api import Tunnel, open_connection


class TunnelTransport(httpx.AsyncHTTPTransport):
    """Opens a connection for each request: an idle one might belong to a tunnel that no longer works."""

    def __init__(self, tunnel: Tunnel, tls: ssl.SSLContext) -> None:
        self._pool = httpcore.AsyncConnectionPool(
            ssl_context=tls, max_connections=None, max_keepalive_connections=0, network_backend=_Backend(tunnel)
        )


class _Backend(httpcore.AsyncNetworkBackend):
    def __init__(self, tunnel: Tunnel) -> None:
        self._tunnel = tunnel

    async def connect_tcp(self, host: str, port: int, *_: Any, **__: Any) -> _Stream:
        try:
            return _Stream(*await open_connection(host, port, tunnel=self._tunnel))
        except OSError as error:
            raise httpcore.ConnectError from error


class _Stream(httpcore.AsyncNetworkStream):
    """One connection through the tunnel. It ignores timeouts, because the client has one deadline for the request."""

    def __init__(self, reader: StreamReader, writer: StreamWriter) -> None:
        self._reader = reader
        self._writer = writer

    async def read(self, max_bytes: int, timeout: float | None = None) -> bytes:
        return await self._reader.read(max_bytes)

    async def write(self, buffer: bytes, timeout: float | None = None) -> None:
        if buffer:
            self._writer.write(buffer)
            await self._writer.drain()

    async def aclose(self) -> None:
        self._writer.transport.abort()

    async def start_tls(
        self, ssl_context: ssl.SSLContext, server_hostname: str | None = None, timeout: float | None = None
    ) -> _Stream:
        try:
            await self._writer.start_tls(ssl_context, server_hostname=server_hostname)
        except OSError as error:
            raise httpcore.ConnectError from error
        return self
