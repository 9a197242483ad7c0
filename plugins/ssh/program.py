"""A program that keeps running in an SSH session."""

from collections.abc import Callable

from console.api import Completed, ShellError
from plugins._shared.host.output import CHUNK_BYTES, describe_failure, read_output

from .library import asyncssh
from .markers import MarkedStream, Markers


class SSHProgram:
    """A `RunningProgram`; it holds one session of the connection until it is closed."""

    def __init__(
        self, process: asyncssh.SSHClientProcess[bytes], markers: Markers, release_session: Callable[[], None]
    ) -> None:
        self._process = process
        self._stdout = MarkedStream(process.stdout, markers)
        self._stderr = MarkedStream(process.stderr, markers)
        self._release_session = release_session
        self._buffer = bytearray()
        self._is_closed = False

    @property
    def has_ended(self) -> bool:
        return self._process.is_closing()

    def write(self, data: bytes) -> None:
        try:
            self._process.stdin.write(data)
        except asyncssh.Error, OSError:
            raise ShellError("the SSH session has ended") from None

    async def read_line(self, limit_bytes: int) -> bytes:
        try:
            while b"\n" not in self._buffer:
                if len(self._buffer) > limit_bytes:
                    raise ShellError("the answer is too large")
                if not (chunk := await self._stdout.read(CHUNK_BYTES)):
                    stderr = await read_output(self._stderr)
                    result = Completed(status=self._process.returncode or 0, stdout="", stderr=stderr)
                    raise ShellError(describe_failure(result))
                self._buffer += chunk
        except asyncssh.Error, OSError:
            raise ShellError("the SSH session has ended") from None
        line = bytes(self._buffer[: self._buffer.index(b"\n")])
        del self._buffer[: len(line) + 1]
        return line

    def close(self) -> None:
        if not self._is_closed:
            self._is_closed = True
            self._process.close()
            self._release_session()
