"""Lets the same code run with and without a tunnel."""

from contextlib import AbstractAsyncContextManager, nullcontext

from console.api import Tunnel


def guard_tunnel(tunnel: Tunnel | None, host: str, port: int) -> AbstractAsyncContextManager[None]:
    """See `Tunnel.guard`."""
    return tunnel.guard(host, port) if tunnel else nullcontext()
