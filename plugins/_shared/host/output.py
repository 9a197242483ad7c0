"""Reads the output of a command up to a size limit, and finds the line to show in it."""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Protocol

from console.api import Completed, clean

MAX_OUTPUT_BYTES = 256 * 1024
TRUNCATION_MARK = "\n(truncated here: the output is larger than 256 KiB)\n"
"""Replaces the middle of a longer output; it counts towards the limit, so a size can always be compared."""
CHUNK_BYTES = 64 * 1024
MAX_EXCERPT_LENGTH = 200
_limit_bytes = ContextVar("output_limit_bytes", default=MAX_OUTPUT_BYTES)
"""Not a parameter of `Shell.run`, because the shells of existing plugins would not accept it."""


class Stream(Protocol):
    """The readers of asyncio and asyncssh."""

    async def read(self, n: int, /) -> bytes:
        """At most `n` bytes; none at the end."""
        ...


@contextmanager
def override_output_limit(limit_bytes: int) -> Iterator[None]:
    """Raise the limit for the commands that the current task runs within this block."""
    token = _limit_bytes.set(limit_bytes)
    try:
        yield
    finally:
        _limit_bytes.reset(token)


async def read_output(stream: Stream) -> str:
    """The output as text; of a longer one the beginning and the end, which has the newest lines and the errors."""
    limit_bytes = _limit_bytes.get()
    half_bytes = limit_bytes // 2
    buffer, truncated = bytearray(), False
    while chunk := await stream.read(CHUNK_BYTES):  # to the end: a command whose output is not read would block
        buffer += chunk
        if len(buffer) > limit_bytes:
            truncated = True
            del buffer[half_bytes:-half_bytes]
    if truncated:
        buffer[half_bytes - len(TRUNCATION_MARK) : half_bytes] = TRUNCATION_MARK.encode()
    return buffer.decode("utf-8", "replace")


def get_first_line(text: str) -> str:
    """The first line that is not empty, safe to show."""
    return clean(next((line.strip() for line in text.splitlines() if line.strip()), ""), MAX_EXCERPT_LENGTH)


def get_first_output_line(result: Completed) -> str:
    """What a command reports: the first line on stderr, otherwise on stdout."""
    return get_first_line(result.stderr) or get_first_line(result.stdout)
