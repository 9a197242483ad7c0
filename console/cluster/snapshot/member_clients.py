"""The clients that depend on one particular member, and the reads that would end with it."""

from console.base.values.immutable import Immutable, Uncompared

MIN_LONG_READ_S = 2.0
"""The time from which a read counts as long.

A busy member always runs shorter reads, and drivers repeat most of them on another member.
"""
MAX_CURSOR_PAUSE_S = 30.0
"""The pause after which a cursor counts as forgotten, as in a shell that shows a first page.

An export reads on sooner.
"""


class ConnectedClient(Immutable, kw_only=True):
    """The connections of one program on one host to one member."""

    host: str
    application: str = ""
    driver: str = ""
    oldest_connection_id: Uncompared[int] = 0
    is_logged_in: Uncompared[bool] = False
    """A driver logs in only where it sends requests; it watches the other members without a login."""


class OpenRead(Immutable, kw_only=True):
    """One running read or open cursor, without any part of its query or documents."""

    collection: str
    duration_s: Uncompared[float]
    has_cursor: bool = False
    user: str = ""
    possible_clients: tuple[ConnectedClient, ...] = ()
    """All clients that may own the read. Between two batches, a cursor belongs to no connection."""
    idle_s: Uncompared[float] = 0.0
    """How long ago its client has fetched a batch; 0 while it runs."""


class MemberClients(Immutable, kw_only=True):
    """The reads and the clients of a member that would not move to another member."""

    long_reads: tuple[OpenRead, ...] = ()
    """The reads that have run for a long time, the longest first."""
    forgotten_cursors: tuple[OpenRead, ...] = ()
    """The cursors that nobody reads any more. No run waits for them, because they would not end."""
    direct_clients: tuple[ConnectedClient, ...] = ()
    """The clients that are connected to no other member."""
    comparison_problem: str = ""
    """Why it is unknown whether there are direct clients."""
    has_open_reads: Uncompared[bool] = False
    """It has a running read or a cursor in use, however short."""
    shutdown_wait_s: float | None = None
    """How long it waits for its clients when it is stopped; None: unknown."""
