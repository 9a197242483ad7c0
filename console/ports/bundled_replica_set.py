"""What only the bundled plugin for the replica set offers to the core. These names are no part of the plugin API."""

from collections.abc import Sequence
from typing import Protocol, runtime_checkable


@runtime_checkable
class ShowsNotes(Protocol):
    """A replica set through which open consoles see a short text of each other, without a write or a Primary."""

    async def show_note(self, text: str, duration_s: float) -> None:
        """Show the text for up to `duration_s`, and return when it is no longer shown. Raises Refused."""

    async def list_notes(self) -> Sequence[str]:
        """Return the notes that are shown now, also that of this console. Raises Refused."""


@runtime_checkable
class SetsShutdownWait(Protocol):
    """A replica set whose members wait for their clients when they are stopped, whether they have any or not."""

    async def read_shutdown_wait_s(self, member: str) -> float:
        """Return that time. Raises Refused."""

    async def count_secondary_reads(self, member: str) -> int:
        """Return how many reads it has got since its start from clients that may choose a secondary. Raises Refused."""

    async def require_shutdown_wait_permission(self, member: str) -> None:
        """Raise Refused unless the operator may set that time."""

    async def set_shutdown_wait(self, member: str, process_id: str, wait_s: float) -> None:
        """Set that time, only for this process. Raises Refused or Unclear."""

    def set_shutdown_wait_command(self, member: str, wait_s: float) -> str:
        """Return the exact command."""
