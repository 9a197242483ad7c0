"""Copies of the journal on other systems."""

from collections.abc import Sequence
from datetime import datetime
from typing import Protocol, runtime_checkable

from console.base.values.immutable import Immutable
from console.ports.protocols.declaration import register_capability


class NotKept(Exception):
    """A copy did not take the records now; they are offered again. The message is a sentence for the operator."""


class Forked(Exception):
    """A copy holds another record under the same number: one of the two journals was rewritten."""


class CopiedRecord(Immutable, kw_only=True):
    """One record of the journal as it leaves this machine."""

    journal_id: str
    seq: int
    at: datetime
    kind: str
    """The kind of record, such as `step.intent`."""
    cluster: str
    target: str
    """What it is about; may be empty."""
    hash: str
    """Its hash in the chain of records, in hex."""
    prev: str
    body: str
    """Its canonical JSON: the bytes that the hash is made of, secrets already hidden."""

    @property
    def id(self) -> str:
        """An ID that is the same for the same record, however often it is sent."""
        return f"{self.journal_id}:{self.seq}"


@runtime_checkable
class JournalCopy(Protocol):
    """A system that stores copies of journal records; its failures never block a change."""

    async def keep(self, records: Sequence[CopiedRecord]) -> None:
        """Store these records in order, and accept those that are sent again. Raises NotKept or Forked."""

    async def close(self) -> None:
        """Close all connections and stop all background tasks."""


@register_capability("read back", "journal")
@runtime_checkable
class ReadsBack(Protocol):
    """A copy by which the journal can be checked."""

    async def head(self, journal_id: str) -> tuple[int, str] | None:
        """Return `seq` and `hash` of the newest stored record of a journal; None if there is none. Raises NotKept."""
