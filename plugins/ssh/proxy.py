"""Connects through a ProxyCommand, as OpenSSH does.

The support for it in asyncssh is not used: it reads stderr as data of the connection, and ends the connection when the
command closes any of its pipes.
"""

import asyncio
import os
import signal
import socket
import subprocess
import threading
from collections.abc import Callable
from contextlib import ExitStack, suppress

from console.api import clean, copy_safe_environment

from .library import asyncssh

MAX_STDERR_BYTES = 4096
PIPE_CAPACITY_BYTES = 64 * 1024
STDERR_LINES = 2
"""How many last lines of stderr are shown. `ssh -W` prints the cause, and then "stdio forwarding failed"."""
EXIT_GRACE_PERIOD_S = 2.0


class _ProxyProcess:
    """The running command; asyncssh closes it with the connection.

    It is no subprocess of asyncio, which prints warnings about one that is closed while it exits.
    """

    def __init__(self, command: str, stdio: int) -> None:
        self.stderr = b""
        self._loop = asyncio.get_running_loop()
        argv = (os.environ.get("SHELL") or "/bin/sh", "-c", f"exec {command}")
        # Without a controlling terminal, it cannot ask a question over the screens.
        self._process = subprocess.Popen(
            argv, stdin=stdio, stdout=stdio, stderr=subprocess.PIPE, start_new_session=True, env=copy_safe_environment()
        )
        assert self._process.stderr
        self._pipe = self._process.stderr
        os.set_blocking(self._pipe.fileno(), False)
        self._loop.add_reader(self._pipe, self._read_stderr)

    def close(self) -> None:
        self._read_stderr()
        self._loop.remove_reader(self._pipe)
        self._pipe.close()
        self._send_signal(signal.SIGHUP)
        threading.Thread(target=self._wait_for_exit, daemon=True).start()

    async def wait_closed(self) -> None:
        """Return at once: as in OpenSSH, nothing waits for the command."""

    def _read_stderr(self) -> None:
        with suppress(BlockingIOError):
            data = os.read(self._pipe.fileno(), PIPE_CAPACITY_BYTES)
            self.stderr = (self.stderr + data)[-MAX_STDERR_BYTES:]
            if not data:
                self._loop.remove_reader(self._pipe)

    def _wait_for_exit(self) -> None:
        try:
            self._process.wait(EXIT_GRACE_PERIOD_S)
        except subprocess.TimeoutExpired:
            self._send_signal(signal.SIGKILL)
            self._process.wait()

    def _send_signal(self, number: signal.Signals) -> None:
        with suppress(ProcessLookupError, PermissionError):
            os.killpg(self._process.pid, number)


class ProxyCommand:
    """The `tunnel` argument of `asyncssh.connect`; `passes_socket` is ProxyUseFdpass."""

    def __init__(self, command: str, *, passes_socket: bool) -> None:
        self.command = command
        self._passes_socket = passes_socket
        self._process: _ProxyProcess | None = None

    @property
    def error_output(self) -> str:
        """The end of what the command wrote to stderr in the last attempt, in one line."""
        text = self._process.stderr.decode(errors="replace") if self._process else ""
        lines = [line.strip().rstrip(".") for line in text.splitlines()]
        return clean("; ".join([line for line in lines if line][-STDERR_LINES:]))

    async def create_connection(
        self, make_connection: Callable[[], asyncssh.SSHClientConnection], host: str, port: int
    ) -> tuple[asyncio.BaseTransport, asyncssh.SSHClientConnection]:
        """Start the command, which already contains host and port. Raises OSError."""
        own_end, stdio = socket.socketpair()
        with stdio, ExitStack() as on_failure:
            on_failure.enter_context(own_end)
            process = _ProxyProcess(self.command, stdio.fileno())
            on_failure.callback(process.close)
            self._process = process
            stdio.close()  # or the end of the command would not close the connection
            if self._passes_socket:
                own_end = on_failure.enter_context(await _receive_socket(own_end))
            transport, connection = await asyncio.get_running_loop().create_connection(make_connection, sock=own_end)
            on_failure.pop_all()
        connection.set_tunnel(process)
        return transport, connection


async def _receive_socket(source: socket.socket) -> socket.socket:
    """The connected socket that the command sends before it exits. Closes `source`."""
    loop = asyncio.get_running_loop()
    readable = asyncio.Event()
    with source:
        loop.add_reader(source, readable.set)
        try:
            await readable.wait()
        finally:
            loop.remove_reader(source)
        _, descriptors, _, _ = socket.recv_fds(source, 1, 1)
    if not descriptors:
        raise ConnectionAbortedError
    return socket.socket(fileno=descriptors[0])
