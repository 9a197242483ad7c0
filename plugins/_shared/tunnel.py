"""Lets the same code run with and without a tunnel."""

from contextlib import AbstractAsyncContextManager, nullcontext

from console.api import Tunnel


def fail_on_tunnel_loss(tunnel: Tunnel | None, host: str, port: int) -> AbstractAsyncContextManager[None]:
    """Return the context of `Tunnel.detect_tunnel_failure`, or one that does nothing if there is no tunnel."""
    return tunnel.detect_tunnel_failure(host, port) if tunnel else nullcontext()
