"""Documents that all consoles share besides the lease; the store does not interpret them."""

from collections.abc import Sequence
from typing import Protocol, runtime_checkable

from console.cluster.base.immutable import Immutable


class SharedDocument(Immutable, kw_only=True):
    """A short summary, and a content of up to 8 MiB that is read only on request."""

    key: str
    revision: int
    """Counts the writes, from 1."""
    summary: str
    content: bytes | None = None
    """None: not read, or not to be changed."""
    age_s: float = 0.0
    """Seconds since it was written, by the clock of the store."""


@runtime_checkable
class SharedDocumentStore(Protocol):
    """A `LeaseStore` that also keeps the progress of runs."""

    async def list_documents(self, max_age_s: float | None = None) -> Sequence[SharedDocument]:
        """Return all documents, or those up to this age, without their contents. Raises Refused or Unclear."""

    async def read_document(self, key: str) -> SharedDocument | None:
        """Return a document with its content; None if there is none. Raises Refused or Unclear."""

    async def write_document(self, document: SharedDocument) -> bool:
        """Store it atomically if it has the next revision, or else return False. Raises Refused or Unclear."""
