"""The clients that depend on one particular member, and the reads that would end with it."""

from console.base.values.immutable import Immutable, Uncompared

MIN_LONG_READ_S = 2.0
"""A busy member always runs shorter reads. Drivers repeat most of them on another member."""
MAX_CURSOR_PAUSE_S = 30.0
"""A cursor that was not read for longer is forgotten, as in a shell that shows a first page. An export reads on."""


class ConnectedClient(Immutable, kw_only=True):
    """The connections of one program on one host to one member."""

    host: str
    application: str = ""
    driver: str = ""
    oldest_connection_id: Uncompared[int] = 0


class OpenRead(Immutable, kw_only=True):
    """One running read or open cursor, without any part of its query or documents."""

    collection: str
    duration_s: Uncompared[float]
    has_cursor: bool = False
    user: str = ""
    possible_clients: tuple[ConnectedClient, ...] = ()
    """Between two batches, a cursor belongs to no connection. These are then all clients that may own it."""
    idle_s: Uncompared[float] = 0.0
    """How long ago its client has fetched a batch; 0 while it runs."""


class MemberClients(Immutable, kw_only=True):
    """What would not move to another member."""

    long_reads: tuple[OpenRead, ...] = ()
    """The longest first."""
    forgotten_cursors: tuple[OpenRead, ...] = ()
    """No run waits for them, because they would not end."""
    direct_clients: tuple[ConnectedClient, ...] = ()
    """They are connected to no other member."""
    comparison_problem: str = ""
    """Why it is unknown whether there are direct clients."""
