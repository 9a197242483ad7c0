"""Separates the output of a command from what the login shell and its start-up files print before and after it."""

import secrets
from collections.abc import Sequence

from plugins._shared.host.output import CHUNK_BYTES, MAX_OUTPUT_BYTES, Stream

MARK_SCRIPT = 'echo "$0-start"; echo "$0-start" >&2; "$@"; status=$?; echo "$0-end"; echo "$0-end" >&2; exit $status'
"""Runs a command between the markers.

It is one line without `!` and backslashes, so fish and csh pass it on as it is.
"""


class Markers:
    """The lines around both outputs of one command. They are random, so that no file or log contains them."""

    def __init__(self) -> None:
        self._name = f"output-{secrets.token_hex(8)}"
        self.start = f"{self._name}-start\n".encode()
        self.end = f"{self._name}-end\n".encode()

    def wrap(self, argv: Sequence[str]) -> list[str]:
        return ["sh", "-c", MARK_SCRIPT, self._name, *argv]


class MarkedStream:
    """What is between the markers. Without them it is the whole output, such as the refusal of a forced command."""

    def __init__(self, stream: Stream, markers: Markers) -> None:
        self._stream = stream
        self._markers = markers
        self._buffer = b""
        self.has_started = False

    async def read(self, n: int, /) -> bytes:
        while not (count := self._count_ready_bytes()):
            if chunk := await self._stream.read(CHUNK_BYTES):
                self._add(chunk)
            else:
                count = len(self._buffer.partition(self._markers.end)[0])
                break
        data = self._buffer[: min(n, count)]
        self._buffer = self._buffer[len(data) :]
        return data

    def _add(self, chunk: bytes) -> None:
        if self._buffer.startswith(self._markers.end):
            return
        self._buffer += chunk
        if not self.has_started:
            before, marker, after = self._buffer.partition(self._markers.start)
            self.has_started = bool(marker)
            self._buffer = after if marker else before[-MAX_OUTPUT_BYTES:]

    def _count_ready_bytes(self) -> int:
        """Count the bytes that may be passed on now.

        The end of an unfinished line is held back, because it may be the beginning of the end marker.
        """
        if not self.has_started:
            return 0
        if (end := self._buffer.find(self._markers.end)) >= 0:
            return end
        return max(self._buffer.rfind(b"\n") + 1, len(self._buffer) - len(self._markers.end))
