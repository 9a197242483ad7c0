"""The writes and transactions of clients that a step-down of their member would interrupt."""

from enum import StrEnum

from console.base.values.immutable import Immutable, Uncompared

MIN_LONG_WRITE_S = 2.0
"""The time from which a write counts as long.

A busy Primary always runs shorter writes. Drivers repeat most of them, so they are neither named nor waited for.
"""


class WriteKind(StrEnum):
    """The kinds of write, by what happens to them in a step-down."""

    PLAIN = "plain"
    """A write that fails. What it has changed by then stays."""
    RETRYABLE = "retryable"
    """A write that fails, and that the driver sends once more, to the new Primary."""
    TRANSACTION = "transaction"
    """A transaction. It is aborted, and none of its changes stays."""
    INDEX_BUILD = "index build"
    """The build of an index. The command of the client fails, and the members go on with the build."""


class OpenWrite(Immutable, kw_only=True):
    """One write or transaction, without any part of its query or documents."""

    id: str
    kind: WriteKind
    command: str
    collection: str
    """The collection that is written; empty for a transaction between two commands."""
    duration_s: Uncompared[float]
    client: str
    application: str = ""
    user: str = ""
    may_be_batch: bool = False
    """Whether the duration may be only that of the current statement, while the ID stays the same for a whole batch."""


class OpenWrites(Immutable, kw_only=True):
    """The open writes of one member, the longest first."""

    writes: tuple[OpenWrite, ...] = ()
    accepts_writes: bool = True
    """Whether the member still accepted writes after the list was read.

    It is false from the moment at which a step-down begins to interrupt them.
    """
