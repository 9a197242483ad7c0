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
