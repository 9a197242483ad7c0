"""The commands of runbooks. Only the bundled plugin implements this protocol, which is no part of the plugin API."""

from collections.abc import Sequence
from typing import Protocol

from console.base.values.immutable import Immutable, Uncompared
from console.cluster.snapshot.commands import CommandHost, CommandState
from console.cluster.snapshot.inspection import Verification
from console.cluster.snapshot.packages import PendingUpdate

SHELL_PROGRAM = "watchkeeper-shell"
"""The first word of a command whose second word is shell text. No host has this program: the plugin sends it."""
DOWNLOAD_ARGV = ("watchkeeper-download",)
"""Stands for the plugin's script that refreshes the package lists of a host, and downloads its updates."""


def find_shell_text(argv: Sequence[str]) -> str | None:
    """The text of a command that the operator has typed; None for a list of words."""
    return argv[1] if len(argv) == 2 and argv[0] == SHELL_PROGRAM else None


class Command(Immutable, kw_only=True):
    """One start of a program."""

    id: str
    """Random hex digits, under which its machine keeps the result."""
    node: str
    """The node on which it runs; empty for the console's machine."""
    argv: tuple[str, ...]
    user: str
    """The user as whom it runs; empty for the operator's login, without sudo."""
    timeout_s: float
    folder: Uncompared[str] = ""
    """The folder in which it starts; empty for the one in which a login starts.

    It is not compared, because the hash of a plan already has it through the text of the command.
    """
    installs_packages: Uncompared[bool] = False
    """Whether it installs packages.

    It then waits for the package manager's lock, and cannot start the stopped units of the cluster.
    """

    @property
    def is_download(self) -> bool:
        return self.argv == DOWNLOAD_ARGV


class CommandPort(Protocol):
    """Runs commands with the operator's own rights. An empty `node` means the console's machine."""

    async def inspect_host(self, node: str) -> CommandHost:
        """Return what a plan must know of the host on which a command runs. Raises Refused if it does not answer."""

    async def start(self, command: Command) -> None:
        """Start a command, unless one with its ID was started before, and do not wait for it.

        Raises Refused or Unclear.
        """

    def format_command(self, command: Command) -> str: ...

    async def read_state(self, node: str, command_id: str) -> tuple[CommandState, str]:
        """Return the state of a command, and the unmasked end of its output.

        Raises Refused if the host does not answer.
        """

    async def read_packages(self, node: str) -> frozenset[str]:
        """Return the installed packages, each as `name version`. Raises Refused."""

    async def read_updates(self, node: str) -> tuple[PendingUpdate, ...]:
        """Return the updates in the lists that the host has now. Raises Refused."""

    async def ask_reboot_need(self, node: str) -> Verification | None:
        """Test that no tool of the system asks for a reboot; None if it has no such tool. Raises Refused."""

    async def remove_record(self, command: Command) -> None:
        """Delete the result and the output of a command from its machine.

        Raises Refused, also while it runs, or Unclear.
        """
