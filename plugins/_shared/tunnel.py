"""Lets the same code run with and without a tunnel."""

from contextlib import AbstractAsyncContextManager, nullcontext

from console.api import Tunnel


def fail_on_tunnel_loss(tunnel: Tunnel | None, host: str, port: int) -> AbstractAsyncContextManager[None]:
    """See `Tunnel.detect_tunnel_failure`."""
    return tunnel.detect_tunnel_failure(host, port) if tunnel else nullcontext()
