"""Connects through a ProxyCommand, as OpenSSH does.

The support for it in asyncssh is not used: it reads stderr as data of the connection, and ends the connection when the
command closes any of its pipes.
"""

import asyncio
import os
import signal
import socket
from collections.abc import Callable
from contextlib import suppress

from console.api import clean, copy_safe_environment

from .library import asyncssh

MAX_STDERR_BYTES = 4096
STDERR_LINES = 2
"""`ssh -W` prints the cause, and then "stdio forwarding failed"."""


class _ProxyProcess(asyncio.SubprocessProtocol):
    """The running command; asyncssh closes it with the connection."""

    def __init__(self) -> None:
        self.stderr = b""
        self._transport: asyncio.SubprocessTransport | None = None
        self._exited = asyncio.Event()

    async def start(self, command: str, stdio: socket.socket) -> None:
        argv = (os.environ.get("SHELL") or "/bin/sh", "-c", f"exec {command}")
        # Without a controlling terminal, it cannot ask a question over the screens.
        self._transport, _ = await asyncio.get_running_loop().subprocess_exec(
            lambda: self, *argv, stdin=stdio, stdout=stdio, start_new_session=True, env=copy_safe_environment()
        )

    def pipe_data_received(self, fd: int, data: bytes) -> None:
        self.stderr = (self.stderr + data)[-MAX_STDERR_BYTES:]

    def process_exited(self) -> None:
        self._exited.set()

    def close(self) -> None:
        if self._transport is None:
            return
        if not self._exited.is_set():
            with suppress(ProcessLookupError, PermissionError):
                os.killpg(self._transport.get_pid(), signal.SIGHUP)
        self._transport.close()

    async def wait_closed(self) -> None:
        await self._exited.wait()


class ProxyCommand:
    """The `tunnel` argument of `asyncssh.connect`; `passes_socket` is ProxyUseFdpass."""

    def __init__(self, command: str, *, passes_socket: bool) -> None:
        self.command = command
        self._passes_socket = passes_socket
        self._process = _ProxyProcess()

    @property
    def error_output(self) -> str:
        """The end of what the command wrote to stderr in the last attempt, in one line."""
        lines = [line.strip().rstrip(".") for line in self._process.stderr.decode(errors="replace").splitlines()]
        return clean("; ".join([line for line in lines if line][-STDERR_LINES:]))

    async def create_connection(
        self, make_connection: Callable[[], asyncssh.SSHClientConnection], host: str, port: int
    ) -> tuple[asyncio.BaseTransport, asyncssh.SSHClientConnection]:
        """Start the command, which already contains host and port. Raises OSError."""
        process = _ProxyProcess()
        self._process = process
        own_end, stdio = socket.socketpair()
        try:
            with stdio:
                await process.start(self.command, stdio)
            if self._passes_socket:
                own_end = await _receive_socket(own_end)
            transport, connection = await asyncio.get_running_loop().create_connection(make_connection, sock=own_end)
        except BaseException:
            own_end.close()
            process.close()
            raise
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
