"""A command for a host with its privilege, and the two ways to send it: as a read, or as a change."""

from asyncio import StreamReader, StreamWriter
from collections.abc import Sequence
from typing import Protocol, runtime_checkable

from console.base.values.immutable import Immutable
from console.ports.key_masking import add_key_masking
from console.ports.protocols import Completed, Shell


class HostCommand(Immutable, kw_only=True):
    """A command without `sudo`: its privilege is a field, so that one place adds sudo and its password."""

    argv: tuple[str, ...]
    stdin: bytes = b""
    timeout_s: float = 10.0
    uses_sudo: bool = False
    sudo_user: str = ""
    """The user as whom sudo runs the command; empty for root."""
    calls_sudo: bool = False
    """Whether it is a script that runs only some of its commands with sudo, such as the first one of a pipe."""
    masks_keys: bool = False
    """Whether private keys in its outputs are masked before these leave the host."""
    max_age_s: float = 0.0
    """How long the answer to a read stays valid, unless the host is changed or connected again."""
    depends_on: str = ""
    """A text that must be the same for an earlier answer to be reused."""
    watched_paths: tuple[str, ...] = ()
    """The files whose change ends the validity of an earlier answer.

    While they are unchanged, the answer stays valid, except in the check under the lease.
    """

    @property
    def full_argv(self) -> list[str]:
        """The command as it is run, with sudo and the masking of keys.

        With `-n`, sudo fails instead of asking for a password.
        """
        argv = ["sudo", "-n", *self.sudo_arguments] if self.uses_sudo else list(self.argv)
        return add_key_masking(argv) if self.masks_keys else argv

    @property
    def sudo_arguments(self) -> tuple[str, ...]:
        return ("-u", self.sudo_user, *self.argv) if self.sudo_user else self.argv


@runtime_checkable
class HasReader(Protocol):
    """A shell that sends reads at less cost than changes."""

    async def send_read(self, command: HostCommand) -> Completed:
        """Run a command that changes nothing. Equal ones may run only once. Raises ShellError."""

    async def send_change(self, command: HostCommand) -> Completed:
        """Run a command exactly once, by itself.

        No earlier answer of the host is valid afterwards. Raises ShellError.
        """


async def send_read(shell: Shell, command: HostCommand) -> Completed:
    """Run a command that changes nothing, on any shell. Raises ShellError."""
    return await (shell.send_read(command) if isinstance(shell, HasReader) else _run(shell, command))


async def send_change(shell: Shell, command: HostCommand) -> Completed:
    """Run a command that changes the host, on any shell. Raises ShellError."""
    return await (shell.send_change(command) if isinstance(shell, HasReader) else _run(shell, command))


async def _run(shell: Shell, command: HostCommand) -> Completed:
    return await shell.run(command.full_argv, timeout_s=command.timeout_s, stdin=command.stdin)


class ReadingShell:
    """A shell for code that only reads, so that each of its commands is sent as a read."""

    def __init__(self, shell: Shell, *, as_root: bool = False) -> None:
        self._shell = shell
        self._as_root = as_root

    async def run(self, argv: Sequence[str], *, timeout_s: float = 10.0, stdin: bytes = b"") -> Completed:
        # With `env`, a missing program has its usual exit status also behind sudo.
        prefix = ("env", "LC_ALL=C") if self._as_root else ()
        command = HostCommand(argv=(*prefix, *argv), stdin=stdin, timeout_s=timeout_s, uses_sudo=self._as_root)
        return await send_read(self._shell, command)

    async def open_unix(self, path: str) -> tuple[StreamReader, StreamWriter]:
        return await self._shell.open_unix(path)
