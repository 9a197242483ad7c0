"""Reads the output of a command up to a size limit, and finds the error in it."""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Protocol

from console.api import Completed, clean

MAX_OUTPUT_BYTES = 256 * 1024
TRUNCATION_MARK = "\n(truncated here: the output is larger than 256 KiB)\n"
"""Replaces what is left out of a longer output; it counts towards the limit, so a size can always be compared."""
CHUNK_BYTES = 64 * 1024
MAX_EXCERPT_LENGTH = 200
MAX_ERROR_LINES = 2
"""How many lines of an error are shown. Many programs print what failed and why on separate lines."""
NO_ERROR_PATTERN = re.compile(
    r"^(\S+: )*\[?(warning|warn|notice|note|info|hint)[]:]|level=(warning|info)|^\S+ [0-9.]+ \(\S+\)$"
    r"|^sudo: unable to resolve host|^File descriptor \d+ .* leaked|^See .* for details|^Try .*--help",
    re.IGNORECASE,
)
"""Warnings, version banners and advice, which programs print around an error."""
ERROR_PATTERN = re.compile(
    r"error|fail|fatal|emerg|denied|refused|invalid|cannot|can't|couldn't|unable|\bnot?\b", re.IGNORECASE
)
_limit_bytes = ContextVar("output_limit_bytes", default=MAX_OUTPUT_BYTES)
"""The output limit of the current task. It is no parameter of `Shell.run`: existing plugins would not accept one."""


class Stream(Protocol):
    """A stream of bytes, such as the readers of asyncio and asyncssh."""

    async def read(self, n: int, /) -> bytes:
        """Return at most `n` bytes, and none at the end of the stream."""
        ...


@contextmanager
def override_output_limit(limit_bytes: int) -> Iterator[None]:
    """Raise the limit for the commands that the current task runs within this block."""
    token = _limit_bytes.set(limit_bytes)
    try:
        yield
    finally:
        _limit_bytes.reset(token)


def get_output_limit_bytes() -> int:
    return _limit_bytes.get()


async def read_output(stream: Stream) -> str:
    """The output as text; of a longer one the beginning and the end, which has the newest lines and the errors."""
    limit_bytes = _limit_bytes.get()
    half_bytes = limit_bytes // 2
    buffer = bytearray()
    truncated = False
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


def describe_failure(result: Completed) -> str:
    """The error of a failed command, safe to show: the first lines that name an error, otherwise the last line."""
    for text in (result.stderr, result.stdout):
        lines = [line for line in map(str.strip, text.splitlines()) if line and not NO_ERROR_PATTERN.search(line)]
        errors = [line for line in lines if ERROR_PATTERN.search(line)] or lines[-1:]
        if errors:
            return "; ".join(clean(line, MAX_EXCERPT_LENGTH) for line in errors[:MAX_ERROR_LINES])
    remark = get_first_line(result.stderr)
    return f"exit status {result.status} ({remark})" if remark else f"exit status {result.status}"
