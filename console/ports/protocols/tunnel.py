"""Connections to services through the connections to their hosts."""

import socket
from contextlib import AbstractAsyncContextManager
from typing import Protocol, runtime_checkable

from console.cluster.base.reason import Reason, ReasonCode


class TunnelError(OSError):
    """The tunnel failed, so the state of the service behind it is unknown. The message has the code TUNNEL_LOST."""

    def __str__(self) -> str:
        return Reason(super().__str__(), ReasonCode.TUNNEL_LOST)


class Tunnel(Protocol):
    """Opens TCP connections from a host of the site. The caller adds TLS, with the name of the service."""

    def detect_tunnel_failure(self, host: str, port: int) -> AbstractAsyncContextManager[None]:
        """Return a block for one exchange with an address; it begins after the login, so put the deadline inside.

        Raises TunnelError, in place of any error of the block, if the tunnel was lost or silent.
        """

    async def open_socket(self, host: str, port: int) -> socket.socket:
        """Return a connected, non-blocking socket. Raises TunnelError, or the OSError of a direct connection."""

    def get_failure(self, host: str, port: int) -> str:
        """Return the failure of the tunnel that explains a connection that has just ended; empty if there is none."""


@runtime_checkable
class ProvidesTunnel(Protocol):
    """Shells that carry all other connections if their table has `tunnel = true`."""

    @property
    def tunnel(self) -> Tunnel | None:
        """Return the tunnel, or None for direct connections."""

    @property
    def tunnel_host(self) -> str:
        """Return the host that carries all connections; empty if the nodes do."""
