"""One host: a shared connection, and the commands and sockets that use it."""

import asyncio
import re
import shlex
import time
from asyncio import StreamReader, StreamWriter
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager, nullcontext, suppress
from typing import Any, cast

from console.api import Completed, Reason, ReasonCode, ShellError, TaskOwner, run_together, wait_for_shared
from plugins._shared.host.output import read_output
from plugins.ssh.errors import explain_connect_error, explain_jump_error, explain_socket_error

from .keys import Client
from .library import asyncssh
from .markers import MarkedStream, Markers
from .program import SSHProgram
from .session_queue import NoFreeSessionError, SessionQueue
from .target import CONNECT_TIMEOUT_S, ConnectionSettings, Target, resolve_target

KILL_GRACE_PERIOD_S = 5
TIMEOUT_STATUSES = (124, 125, 137, 143)
"""The statuses of `timeout` in GNU coreutils, in older Rust coreutils, after SIGKILL, and in busybox.

A command may end with them too.
"""
TIMEOUT_MARGIN_S = 2.0
"""Extra seconds to wait for the host, which has its own timeout and reports it more precisely."""
MIN_BACKOFF_S = 1.0
MAX_BACKOFF_S = 30.0
MAX_UNREACHABLE_BACKOFF_S = 3.0
"""The longest pause for an unreachable host, which must be usable soon after its reboot. Refused logins wait longer."""
SPECIAL_PATTERN_BY_SHELL = {"csh": r"[\n!]", "fish": r"\\"}
"""What needs a backslash also between single quotes, by the end of the shell's name."""


class HostConnection:
    """The shell of one host; `spec` is its name, or a jump list that ends with it."""

    def __init__(
        self,
        spec: str,
        settings: ConnectionSettings,
        get_host: Callable[[str], HostConnection],
        proxy_logins: asyncio.Semaphore,
    ) -> None:
        self.spec = spec
        self.name = spec.rpartition(",")[2]
        self._settings = settings
        self._get_host = get_host
        self._proxy_logins = proxy_logins
        self._connection: asyncssh.SSHClientConnection | None = None
        self.tasks = TaskOwner()
        """The tasks that use this connection, and end with it."""
        self._is_closed = False
        self._connecting: asyncio.Task[asyncssh.SSHClientConnection] | None = None
        self._backoff_s = MIN_BACKOFF_S
        self._retry_at_s = float("-inf")
        self._problem = ""
        self.login_count = 0
        self.on_session_shortage: Callable[[], None] = lambda: None
        self._sessions = SessionQueue(lambda: self.on_session_shortage())
        self.login_shell: str | None = None

    async def run(self, argv: Sequence[str], *, timeout_s: float = 10.0, stdin: bytes = b"") -> Completed:
        """Run one command in a session of its own; the host kills it after `timeout_s`. Raises ShellError.

        A forced command may allow a command only without the markers. If it refused them, nothing has run yet.
        """
        markers = Markers()
        limited_argv = add_time_limit(argv, timeout_s)
        for sent_argv in (markers.wrap(limited_argv), limited_argv):
            process, started_s = await self._open_session(sent_argv, argv[0], timeout_s)
            try:
                async with self.wait_for_answer(argv[0], timeout_s):
                    result, has_started = await _communicate(process, stdin, markers)
            finally:
                process.close()
                self._sessions.release()
            self.reject_killed(argv[0], result, started_s, timeout_s)
            if has_started or not result.status:
                break
        return result

    async def start(self, argv: Sequence[str], *, gives_way: bool = False) -> SSHProgram:
        """Start a program without a time limit; with `gives_way`, it ends `on_session_shortage`. Raises ShellError."""
        markers = Markers()
        process, _ = await self._open_session(markers.wrap(argv), argv[0], CONNECT_TIMEOUT_S)
        return SSHProgram(process, markers, self._sessions.release if gives_way else self._sessions.mark_lasting())

    @asynccontextmanager
    async def wait_for_answer(self, program: str, timeout_s: float) -> AsyncIterator[None]:
        """Limit a block to the time that the host needs to kill the program.

        Raises ShellError if it lasts longer, or loses its answer.
        """
        try:
            async with asyncio.timeout(timeout_s + TIMEOUT_MARGIN_S):
                yield
        except TimeoutError:
            problem = f"{self.name}: {program} did not finish within {timeout_s:g} s"
            raise ShellError(Reason(problem, ReasonCode.NO_ANSWER)) from None
        except (asyncssh.Error, OSError) as error:
            await asyncio.sleep(0)  # asyncssh marks a lost connection as closed in the next iteration
            if isinstance(error, asyncssh.ChannelOpenError) and self._connection and not self._connection.is_closed():
                raise
            lost = f"the connection was lost while {program} was running: whether it took effect is unknown"
            raise ShellError(Reason(f"{self.name}: {lost}", ReasonCode.CONNECTION_CLOSED)) from None

    def reject_killed(self, program: str, result: Completed, started_s: float, timeout_s: float) -> None:
        if result.status in TIMEOUT_STATUSES and time.monotonic() - started_s >= timeout_s:
            problem = f"{self.name}: {program} did not finish within {timeout_s:g} s and was killed"
            raise ShellError(Reason(problem, ReasonCode.NO_ANSWER))

    async def _open_session(
        self, argv: Sequence[str], program: str, timeout_s: float
    ) -> tuple[asyncssh.SSHClientProcess[bytes], float]:
        """The process, and when it was sent. Release its session at its end. Raises ShellError."""
        await self.get_connection()
        command = format_command(argv, await self._read_login_shell() if depends_on_login_shell(argv) else "")

        async def start() -> tuple[asyncssh.SSHClientProcess[bytes], float]:
            connection = await self.get_connection()
            process: asyncssh.SSHClientProcess[bytes]
            sent_s = time.monotonic()
            async with self.wait_for_answer(program, timeout_s):
                process = await connection.create_process(command, encoding=None, request_pty=False)
            return process, sent_s

        try:
            return await self._sessions.open(start, timeout_s)
        except NoFreeSessionError as error:
            raise ShellError(error.reason.add_context(f"{self.name}: {program} was not started")) from None
        except asyncssh.ChannelOpenError as error:
            raise ShellError(f"{self.name}: cannot run {program}: {error.reason}") from None

    async def _read_login_shell(self) -> str:
        if self.login_shell is None:
            self.login_shell = (await self.run(["printenv", "SHELL"])).stdout.strip()
        return self.login_shell

    async def open_unix(self, path: str) -> tuple[StreamReader, StreamWriter]:
        connection = await self.get_connection()
        try:
            # This needs no session of sshd, so it does not count towards the limit.
            async with asyncio.timeout(self._settings.connect_timeout_s or CONNECT_TIMEOUT_S):
                streams = await connection.open_unix_connection(path, encoding=None)
        except (asyncssh.Error, OSError) as error:
            raise ShellError(f"{self.name}: {explain_socket_error(error, path)}") from None
        # asyncssh's classes have the same methods as those of asyncio.
        return cast(tuple[StreamReader, StreamWriter], streams)

    async def get_connection(self) -> asyncssh.SSHClientConnection:
        """The shared connection; opened if there is none. Raises ShellError."""
        if self._is_closed:
            raise ShellError(f"{self.name}: connection closed")
        if self._connection and not self._connection.is_closed():
            return self._connection
        if self._connecting is None or self._connecting.done():
            if time.monotonic() < self._retry_at_s:
                raise ShellError(self._problem)
            self._connecting = self.tasks.start_shared(self._connect())
        try:
            # If one caller times out, the others must still get the connection.
            return await wait_for_shared(self._connecting)
        except asyncio.CancelledError:
            if self._connecting.cancelled():
                raise ShellError(f"{self.name}: connection closed") from None
            raise

    def reset_backoff(self) -> None:
        """Let the next caller connect without waiting, because the problem may be solved."""
        self._retry_at_s = float("-inf")
        self._backoff_s = MIN_BACKOFF_S

    async def close(self) -> None:
        self._is_closed = True
        await self.tasks.close()
        if self._connection:
            self._connection.abort()  # not `close`, which would wait for a host that hangs
            await self._connection.wait_closed()
            self._connection = None

    async def _connect(self) -> asyncssh.SSHClientConnection:
        client = Client()
        try:
            async with self.prepare_connect_options(client) as (target, options), target.keys.load() as keys:
                client.offer_keys(keys)
                self._connection = await connect_verified(target, options)
        except ShellError as problem:
            self._problem = str(problem)
            self._retry_at_s = time.monotonic() + self._backoff_s
            is_unreachable = problem.reason.code in (ReasonCode.NO_ANSWER, ReasonCode.CONNECTION_REFUSED)
            limit_s = MAX_UNREACHABLE_BACKOFF_S if is_unreachable else MAX_BACKOFF_S
            self._backoff_s = min(self._backoff_s * 2, limit_s)
            raise
        self._backoff_s = MIN_BACKOFF_S
        self.login_count += 1
        self.login_shell = None
        return self._connection

    @asynccontextmanager
    async def prepare_connect_options(self, client: Client) -> AsyncIterator[tuple[Target, dict[str, Any]]]:
        """The target and the arguments of `asyncssh.connect`; the block has a timeout, and fails with ShellError."""
        target: Target | None = None
        try:
            target = await resolve_target(self.spec, self._settings)
            client.revocation_lists = target.known_keys.revocation_lists
            jump = await self._get_host(target.proxy_jump).get_connection() if target.proxy_jump else None
            tunnel = jump or target.proxy_command
            permit = self._proxy_logins if target.proxy_command else nullcontext()
            async with permit, asyncio.timeout(target.timeout_s):
                yield target, {**target.options, "tunnel": tunnel, "client_factory": lambda: client}
        except ShellError as problem:
            raise ShellError(explain_jump_error(problem, self.name, target)) from None
        except (asyncssh.Error, OSError, ValueError) as error:
            raise ShellError(explain_connect_error(error, self.name, target, client, self._settings)) from None


async def connect_verified(target: Target, options: dict[str, Any]) -> asyncssh.SSHClientConnection:
    """Connect; a rejected host certificate may still be valid for the node's name, or contain a known key."""
    try:
        return await asyncssh.connect(**options)
    except asyncssh.KeyExchangeFailed as error:
        if "host key" not in error.reason:
            raise
        # asyncssh asks only for the kinds of the known keys. With none, it rejects and reports the host's key.
        trusting_nothing: dict[str, Any] = {**options, "known_hosts": ([], [], [])}
        return await asyncssh.connect(**trusting_nothing)
    except asyncssh.HostKeyNotVerifiable as error:
        known = target.known_keys
        if not known.authorities or "revoked" in error.reason:
            raise
        attempts: list[dict[str, Any]] = [{"host_key_alias": known.node_name}] if known.node_name else []
        if known.asyncssh_known_hosts[0]:
            plain = [name for name in options["server_host_key_algs"] if "-cert-v" not in name]
            attempts.append({"server_host_key_algs": plain})
        for changes in attempts:
            with suppress(asyncssh.HostKeyNotVerifiable, asyncssh.KeyExchangeFailed):
                return await asyncssh.connect(**(options | changes))
        raise


def add_time_limit(argv: Sequence[str], timeout_s: float) -> list[str]:
    """Return the command under `timeout`, with the option `-k` that both GNU and busybox support."""
    return ["timeout", "-k", str(KILL_GRACE_PERIOD_S), f"{timeout_s:g}", *argv]


async def _communicate(
    process: asyncssh.SSHClientProcess[bytes], stdin: bytes, markers: Markers
) -> tuple[Completed, bool]:
    """The result, and whether it had a marker. Raises the errors of asyncssh, and OSError without an exit status."""
    streams = MarkedStream(process.stdout, markers), MarkedStream(process.stderr, markers)
    with suppress(BrokenPipeError):  # it has ended without reading its input
        process.stdin.write(stdin)
        process.stdin.write_eof()
    stdout, stderr = await run_together(*map(read_output, streams))
    await process.wait_closed()
    status = process.returncode
    if status is None:
        raise ConnectionAbortedError
    # Killed by a signal: the same status as in a shell.
    result = Completed(status=status if status >= 0 else 128 - status, stdout=stdout, stderr=stderr)
    return result, any(stream.has_started for stream in streams)


def depends_on_login_shell(argv: Sequence[str]) -> bool:
    return any(re.search(pattern, word) for pattern in SPECIAL_PATTERN_BY_SHELL.values() for word in argv)


def format_command(argv: Sequence[str], login_shell: str = "") -> str:
    """Return a command as the one text that sshd gives to the login shell. csh and fish need other quoting than sh."""
    command = shlex.join(["env", "LC_ALL=C", *argv])
    for name, pattern in SPECIAL_PATTERN_BY_SHELL.items():
        if login_shell.endswith(name):
            return re.sub(pattern, r"\\\g<0>", command)
    return command
