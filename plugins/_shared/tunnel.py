"""Lets the same code run with and without a tunnel."""

from contextlib import AbstractAsyncContextManager, nullcontext

from console.api import Tunnel


def guard_tunnel(tunnel: Tunnel | None, host: str, port: int) -> AbstractAsyncContextManager[None]:
    """See `Tunnel.guard_connection`."""
    return tunnel.guard_connection(host, port) if tunnel else nullcontext()
