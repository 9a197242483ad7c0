"""One host that forwards TCP connections, and whether its SSH connection works."""

import asyncio
import errno
import os
import socket
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from console.api import ReasonCode, ShellError, TunnelError, classify, wait_for_shared
from console.internal_api import ForwardingForbidden

from .carriers import Carrier, Forwarding, RelayStarter
from .connection import HostConnection
from .library import asyncssh

PING_INTERVAL_S = 0.5
PING_TIMEOUT_S = 1.0
"""The time limit of a ping. During a slow exchange, pings show whether the service or the SSH connection is silent."""
RECONNECT_WAIT_S = 1.0
"""After a failed login, callers wait only this long for the next one, so that a dead host delays nobody."""
RECENT_FAILURE_WINDOW_S = 1.0
FORBIDDEN_FIX = "set `relay = true` in [shell], or change AllowTcpForwarding as `watchkeeper config test` shows"


class Gateway:
    """Forwards connections through one host, and notices when that fails.

    It uses the relay only if the cluster file says so, and never because sshd has refused.
    """

    def __init__(self, host: HostConnection, *, uses_relay: bool = False) -> None:
        self.spec = host.spec
        self.name = host.name
        self.refused_addresses: set[tuple[str, int]] = set()
        self._host = host
        self._relays = RelayStarter(host) if uses_relay else None
        self._carrier: Carrier | None = None
        self._login_problem = ""
        self._ping: asyncio.Task[None] | None = None
        self._ping_deadline_s = 0.0
        self._recovered_s = float("-inf")

    @property
    def problem(self) -> str | None:
        """Why it forwards nothing at present; None also before its first use."""
        if self._login_problem:
            return f"no SSH tunnel: {self._login_problem}"
        if self._carrier and self._carrier.is_closed():
            return f"the SSH tunnel through {self.name} was lost"
        if self._ping and not self._ping.done() and time.monotonic() >= self._ping_deadline_s:
            return f"the SSH tunnel through {self.name} does not answer"
        return None

    def get_failure(self, since_s: float | None = None) -> str:
        """Return the tunnel's present problem, or one that ended after this time; by default, just now."""
        has_recovered = self._recovered_s > (since_s or time.monotonic() - RECENT_FAILURE_WINDOW_S)
        return self.problem or (f"the SSH tunnel through {self.name} was interrupted" if has_recovered else "")

    async def connect(self) -> Carrier:
        """Return the carrier of this host, after a login if that is needed. Raises TunnelError."""
        try:
            async with asyncio.timeout(RECONNECT_WAIT_S if self._login_problem else None):
                carrier = await self._get_carrier()
        except (ShellError, TimeoutError) as error:
            self._login_problem = str(error) or self._login_problem
            raise TunnelError(self.problem) from None
        if self._carrier not in (None, carrier):
            self._recovered_s = time.monotonic()
        self._carrier = carrier
        self._login_problem = ""
        return carrier

    async def _get_carrier(self) -> Carrier:
        return await self._relays.get_relay() if self._relays else Forwarding(await self._host.get_connection())

    async def open_unix(self, path: str) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        """Open a Unix socket on the host. Raises ShellError."""
        if self._relays is None:
            return await self._host.open_unix(path)
        relay = await self._relays.get_relay()
        self._host.tasks.start(f"pinging {self.name}", relay.ping())  # so one that hangs is replaced
        try:
            return await asyncio.open_unix_connection(sock=await relay.open_socket(path, 0))
        except asyncssh.ChannelOpenError as error:
            fix = "check that its service is running, and that this user may access the socket"
            raise ShellError(f"{self.name}: cannot open {path} there ({error.reason}): {fix}") from None

    @asynccontextmanager
    async def detect_tunnel_failure(self) -> AsyncIterator[None]:
        carrier = await self.connect()
        started_s = time.monotonic()
        name = f"watching the tunnel through {self.name}"
        pings = self._host.tasks.start(name, self._ping_repeatedly(carrier))
        try:
            yield
        except Exception as error:
            await self._wait_for_ping(carrier)
            if failure := self.get_failure(started_s):
                raise TunnelError(failure) from error
            raise
        finally:
            pings.cancel()
        if carrier.is_closed():  # an answer that ends with its connection may be incomplete
            raise TunnelError(self.get_failure(started_s))

    async def open_socket(self, host: str, port: int) -> socket.socket:
        carrier = await self.connect()
        # If asyncssh is cancelled while it opens a channel, that channel is never closed.
        opening = self._host.tasks.start_shared(carrier.open_socket(host, port))
        try:
            return await wait_for_shared(opening)
        except asyncio.CancelledError:
            if opening.cancelled():
                raise TunnelError(f"the SSH tunnel through {self.name} was closed") from None
            opening.add_done_callback(_close_unused_socket)
            raise
        except asyncssh.ChannelOpenError as error:
            await asyncio.sleep(0)  # asyncssh marks a lost connection as closed in the next iteration
            raise self._convert_error(error, carrier, host, port) from None

    def _convert_error(self, error: asyncssh.ChannelOpenError, carrier: Carrier, host: str, port: int) -> OSError:
        """Return the OSError that a failed forwarding stands for.

        SSH has one code for all failed connections; only the text of the operating system differs.
        """
        if carrier.is_closed():
            return TunnelError(self.get_failure())
        if error.code != asyncssh.OPEN_CONNECT_FAILED:
            self.refused_addresses.add((host, port))
            return ForwardingForbidden(f"sshd on {self.name} forbids forwarding to port {port}; {FORBIDDEN_FIX}")
        if os.strerror(errno.EACCES) in error.reason:
            fix = "SELinux may deny it: check `sudo ausearch -m avc -ts recent` there"
            return TunnelError(f"no SSH tunnel: sshd on {self.name} may not connect to port {port}; {fix}")
        refused = os.strerror(errno.ECONNREFUSED)
        if refused in error.reason or f"[Errno {errno.ECONNREFUSED}]" in error.reason:
            return OSError(errno.ECONNREFUSED, refused)
        if classify(error.reason).code is ReasonCode.UNRESOLVED_NAME or "name resolution" in error.reason:
            return socket.gaierror(socket.EAI_NONAME, error.reason)
        return OSError(errno.EHOSTUNREACH, error.reason)

    async def _ping_repeatedly(self, carrier: Carrier) -> None:
        while not carrier.is_closed():
            await asyncio.sleep(PING_INTERVAL_S)
            await self._wait_for_ping(carrier)

    async def _wait_for_ping(self, carrier: Carrier) -> None:
        if self._ping is None or self._ping.done():
            self._ping_deadline_s = time.monotonic() + PING_TIMEOUT_S
            self._ping = self._host.tasks.start(f"pinging {self.name}", self._send_ping(carrier))
        await asyncio.wait([self._ping], timeout=max(0.0, self._ping_deadline_s - time.monotonic()))

    async def _send_ping(self, carrier: Carrier) -> None:
        await carrier.ping()
        if time.monotonic() >= self._ping_deadline_s:
            self._recovered_s = time.monotonic()


def _close_unused_socket(opening: asyncio.Task[socket.socket]) -> None:
    if not opening.cancelled() and not opening.exception():
        opening.result().close()
