"""The two ways in which a host carries connections: the forwarding of sshd, or the relay."""

import asyncio
import socket
import time
from dataclasses import dataclass
from typing import Any, Protocol, cast

from console.api import ShellError

from .connection import HostConnection
from .library import asyncssh
from .relay import Relay, start_relay

RELAY_RETRY_S = 3.0
"""The pause after a failed start of the relay, because each attempt is a session on the host."""


class Carrier(Protocol):
    """A way to open connections from a host.

    Each connection is a pair of sockets in this process, so other users have no port to connect to.
    """

    def is_closed(self) -> bool: ...

    async def ping(self) -> None:
        """Return when the other end has answered, or is closed."""

    async def open_socket(self, host: str, port: int) -> socket.socket:
        """Return a socket that is connected to this address through the host. Raises ChannelOpenError."""


class _LocalEnd(asyncssh.SSHForwarder):
    """Closes the channel with the socket: a service that hangs would never close its half."""

    def eof_received(self) -> bool:
        return False


@dataclass(frozen=True)
class Forwarding:
    """A `Carrier` that sshd provides."""

    connection: asyncssh.SSHClientConnection

    def is_closed(self) -> bool:
        return self.connection.is_closed()

    async def ping(self) -> None:
        await self.connection._make_global_request(b"keepalive@openssh.com")  # asyncssh has no public method for it

    async def open_socket(self, host: str, port: int) -> socket.socket:
        client_socket, forwarded_socket = socket.socketpair()
        client_socket.setblocking(False)
        local_end = _LocalEnd()
        try:
            await asyncio.get_running_loop().connect_accepted_socket(lambda: local_end, forwarded_socket)
            await self.connection.create_connection(lambda: cast(Any, asyncssh.SSHForwarder(local_end)), host, port)
        except BaseException:
            local_end.close()
            client_socket.close()
            raise
        return client_socket


class RelayStarter:
    """Starts the relay of one host when it is needed, and again after its end."""

    def __init__(self, host: HostConnection) -> None:
        self._host = host
        self._start: asyncio.Task[Relay] | None = None
        self._started_s = 0.0

    async def get_relay(self) -> Relay:
        """Return the running relay, and start it if there is none. Raises ShellError."""
        await self._host.get_connection()
        if self._start is None or self._has_ended(self._start):
            self._started_s = time.monotonic()
            self._start = self._host.tasks.start_shared(start_relay(self._host))
        start = self._start
        await asyncio.wait([start])
        if start.cancelled():
            raise ShellError(f"{self._host.name}: connection closed")
        return start.result()

    def _has_ended(self, start: asyncio.Task[Relay]) -> bool:
        if not start.done() or start.cancelled():
            return False
        return time.monotonic() - self._started_s > RELAY_RETRY_S if start.exception() else start.result().is_closed()
