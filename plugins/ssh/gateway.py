"""One host that forwards TCP connections, and whether its SSH connection works."""

import asyncio
import errno
import os
import socket
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any, cast

from console.api import ReasonCode, ShellError, TunnelError, classify, wait_for_shared

from .connection import HostConnection
from .library import asyncssh

PING_INTERVAL_S = 0.5
PING_TIMEOUT_S = 1.0
"""During a slow exchange, pings show whether the service or the SSH connection is silent."""
RECONNECT_WAIT_S = 1.0
"""After a failed login, callers wait only this long for the next one, so that a dead host delays nobody."""
RECENT_FAILURE_WINDOW_S = 1.0


class Gateway:
    """Each forwarded connection is a pair of sockets in this process, so other users have no port to connect to."""

    def __init__(self, host: HostConnection) -> None:
        self._host = host
        self._connection: asyncssh.SSHClientConnection | None = None
        self._login_problem = ""
        self._ping: asyncio.Task[None] | None = None
        self._ping_deadline_s = 0.0
        self._recovered_s = float("-inf")

    @property
    def problem(self) -> str:
        """Why it forwards nothing at present; empty also before its first use."""
        if self._login_problem:
            return f"no SSH tunnel: {self._login_problem}"
        if self._connection and self._connection.is_closed():
            return f"the SSH tunnel through {self._host.name} was lost"
        if self._ping and not self._ping.done() and time.monotonic() >= self._ping_deadline_s:
            return f"the SSH tunnel through {self._host.name} does not answer"
        return ""

    def get_failure(self, since_s: float | None = None) -> str:
        """Its present problem, or one that ended after this time; by default, just now."""
        has_recovered = self._recovered_s > (since_s or time.monotonic() - RECENT_FAILURE_WINDOW_S)
        return self.problem or (f"the SSH tunnel through {self._host.name} was interrupted" if has_recovered else "")

    async def connect(self) -> asyncssh.SSHClientConnection:
        """Raises TunnelError."""
        try:
            async with asyncio.timeout(RECONNECT_WAIT_S if self._login_problem else None):
                connection = await self._host.get_connection()
        except (ShellError, TimeoutError) as error:
            self._login_problem = str(error) or self._login_problem
            raise TunnelError(self.problem) from None
        if self._connection not in (None, connection):
            self._recovered_s = time.monotonic()
        self._connection = connection
        self._login_problem = ""
        return connection

    @asynccontextmanager
    async def detect_tunnel_failure(self) -> AsyncIterator[None]:
        connection = await self.connect()
        started_s = time.monotonic()
        name = f"watching the tunnel through {self._host.name}"
        pings = self._host.tasks.start(name, self._ping_repeatedly(connection))
        try:
            yield
        except Exception as error:
            await self._wait_for_ping(connection)
            if failure := self.get_failure(started_s):
                raise TunnelError(failure) from error
            raise
        finally:
            pings.cancel()
        if connection.is_closed():  # an answer that ends with its connection may be incomplete
            raise TunnelError(self.get_failure(started_s))

    async def open_socket(self, host: str, port: int) -> socket.socket:
        connection = await self.connect()
        # If asyncssh is cancelled while it opens a channel, that channel is never closed.
        opening = self._host.tasks.start_shared(_forward(connection, host, port))
        try:
            return await wait_for_shared(opening)
        except asyncio.CancelledError:
            if opening.cancelled():
                raise TunnelError(f"the SSH tunnel through {self._host.name} was closed") from None
            opening.add_done_callback(_close_unused_socket)
            raise
        except asyncssh.ChannelOpenError as error:
            await asyncio.sleep(0)  # asyncssh marks a lost connection as closed in the next iteration
            raise self._convert_error(error, connection, port) from None

    def _convert_error(
        self, error: asyncssh.ChannelOpenError, connection: asyncssh.SSHClientConnection, port: int
    ) -> OSError:
        """SSH has one code for all failed connections; only the text of the operating system differs."""
        if connection.is_closed():
            return TunnelError(self.get_failure())
        if error.code != asyncssh.OPEN_CONNECT_FAILED:
            fix = "check AllowTcpForwarding and PermitOpen in sshd_config, and the options of the authorized key"
            return TunnelError(f"no SSH tunnel: {self._host.name} does not forward to port {port}; {fix}")
        if os.strerror(errno.EACCES) in error.reason:
            fix = "SELinux may deny it: check `sudo ausearch -m avc -ts recent` there"
            return TunnelError(f"no SSH tunnel: sshd on {self._host.name} may not connect to port {port}; {fix}")
        refused = os.strerror(errno.ECONNREFUSED)
        if refused in error.reason or f"[Errno {errno.ECONNREFUSED}]" in error.reason:
            return OSError(errno.ECONNREFUSED, refused)
        if classify(error.reason).code is ReasonCode.UNRESOLVED_NAME or "name resolution" in error.reason:
            return socket.gaierror(socket.EAI_NONAME, error.reason)
        return OSError(errno.EHOSTUNREACH, error.reason)

    async def _ping_repeatedly(self, connection: asyncssh.SSHClientConnection) -> None:
        while not connection.is_closed():
            await asyncio.sleep(PING_INTERVAL_S)
            await self._wait_for_ping(connection)

    async def _wait_for_ping(self, connection: asyncssh.SSHClientConnection) -> None:
        if self._ping is None or self._ping.done():
            self._ping_deadline_s = time.monotonic() + PING_TIMEOUT_S
            self._ping = self._host.tasks.start(f"pinging {self._host.name}", self._send_ping(connection))
        await asyncio.wait([self._ping], timeout=max(0.0, self._ping_deadline_s - time.monotonic()))

    async def _send_ping(self, connection: asyncssh.SSHClientConnection) -> None:
        await connection._make_global_request(b"keepalive@openssh.com")  # asyncssh has no public method for it
        if time.monotonic() >= self._ping_deadline_s:
            self._recovered_s = time.monotonic()


class _LocalEnd(asyncssh.SSHForwarder):
    """Closes the channel with the socket: a service that hangs would never close its half."""

    def eof_received(self) -> bool:
        return False


async def _forward(connection: asyncssh.SSHClientConnection, host: str, port: int) -> socket.socket:
    client_socket, forwarded_socket = socket.socketpair()
    client_socket.setblocking(False)
    local_end = _LocalEnd()
    try:
        await asyncio.get_running_loop().connect_accepted_socket(lambda: local_end, forwarded_socket)
        await connection.create_connection(lambda: cast(Any, asyncssh.SSHForwarder(local_end)), host, port)
    except BaseException:
        local_end.close()
        client_socket.close()
        raise
    return client_socket


def _close_unused_socket(opening: asyncio.Task[socket.socket]) -> None:
    if not opening.cancelled() and not opening.exception():
        opening.result().close()
