"""What clients are running on a member. None of these values holds a value of a query."""

from msgspec import field

from console.cluster.base.immutable import Immutable, Uncompared


class RunningOperation(Immutable, kw_only=True):
    """One operation of a client."""

    id: str
    """The server's number, `-`, and eight hex digits that differ if the number is used again."""
    command: str
    collection: str
    duration_s: Uncompared[float]
    client: str
    application: str = ""
    user: str = ""
    plan: str = ""
    query: str = ""
    """Its fields and operators, with `?` for each value; empty in a snapshot."""
    waits_for_lock: bool = False
    may_write: bool = False
    kill_refusal_reason: str = field(name="protection", default="")
    """Why it must not be ended; empty if it may."""


class MemberOperations(Immutable, kw_only=True):
    """The operations of one member, the longest first, without internal ones."""

    member: str
    operations: tuple[RunningOperation, ...] = ()
    is_truncated: bool = False
    """Shorter ones were left out."""
    backup_lock_id: str = ""
    """The ID of its backup lock; empty without one."""
    problem: str = ""
    """Why they cannot be read."""
