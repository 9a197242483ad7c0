"""A program on a host that keeps running, and answers what is sent to it."""

from typing import Protocol, runtime_checkable

from console.api import HostCommand


class RunningProgram(Protocol):
    """A program that runs on a host, with its input and output. It must end when its input ends."""

    @property
    def has_ended(self) -> bool: ...

    def write(self, data: bytes) -> None:
        """Send data to its input. Raises ShellError."""

    async def read_line(self, limit_bytes: int) -> bytes:
        """The next line without its line break. Raises ShellError, with the program's error if it has ended."""

    def close(self) -> None:
        """End its input, without waiting."""


@runtime_checkable
class StartsPrograms(Protocol):
    """A shell that can keep a program running."""

    async def start(self, command: HostCommand) -> RunningProgram:
        """Start a program, and leave it running. Raises ShellError."""
