"""A program in a pseudo-terminal: output, input, size, and hang-up."""

import asyncio
import fcntl
import os
import signal
import struct
import termios
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import suppress

CHUNK_BYTES = 64 * 1024
MAX_TERMINAL_DIMENSION = 500
"""Maximum number of columns or lines."""


AddFdCallback = Callable[[int, Callable[[], object]], None]
RemoveFdCallback = Callable[[int], bool]


class PseudoTerminal:
    """One process; hanging up affects it like a dropped SSH session."""

    def __init__(self, process: asyncio.subprocess.Process, master: int) -> None:
        self._process = process
        self._master = master

    @classmethod
    async def open(cls, argv: Sequence[str], environ: Mapping[str, str], width: int, height: int) -> PseudoTerminal:
        """Start a program with the pseudo-terminal as its controlling terminal. Raises OSError."""
        master, slave = os.openpty()
        try:
            process = await asyncio.create_subprocess_exec(
                *argv,
                stdin=slave,
                stdout=slave,
                stderr=slave,
                env=dict(environ),
                start_new_session=True,
                preexec_fn=lambda: fcntl.ioctl(0, termios.TIOCSCTTY, 0),
            )
        except BaseException:
            os.close(master)
            raise
        finally:
            os.close(slave)
        os.set_blocking(master, False)
        terminal = cls(process, master)
        terminal.resize(width, height)
        return terminal

    async def read_output(self) -> AsyncIterator[bytes]:
        """The program's output until it ends; the program blocks if the output is not read."""
        loop = asyncio.get_running_loop()
        while True:
            await self._wait_until_ready(loop.add_reader, loop.remove_reader)
            try:
                data = os.read(self._master, CHUNK_BYTES)
            except BlockingIOError:
                continue
            except OSError:  # the other end is closed
                return
            if not data:
                return
            yield data

    async def send_input(self, data: bytes) -> None:
        """Send input. Raises OSError if the program has ended."""
        while data:
            try:
                data = data[os.write(self._master, data) :]
            except BlockingIOError:
                loop = asyncio.get_running_loop()
                await self._wait_until_ready(loop.add_writer, loop.remove_writer)

    def resize(self, width: int, height: int) -> None:
        """Set the size in columns and lines."""
        size = struct.pack("HHHH", *(max(1, min(MAX_TERMINAL_DIMENSION, length)) for length in (height, width)), 0, 0)
        with suppress(OSError):
            fcntl.ioctl(self._master, termios.TIOCSWINSZ, size)

    async def hang_up(self) -> int:
        """Send SIGHUP and wait for the program to end, which may take a running step; returns its exit code."""
        with suppress(ProcessLookupError):
            self._process.send_signal(signal.SIGHUP)
        with suppress(OSError):
            os.close(self._master)
        return await self._process.wait()

    async def _wait_until_ready(self, add: AddFdCallback, remove: RemoveFdCallback) -> None:
        ready = asyncio.Event()
        add(self._master, ready.set)
        try:
            await ready.wait()
        finally:
            remove(self._master)
