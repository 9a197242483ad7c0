"""What an initial sync has to copy, from which members, and when it counts as standing still."""

from console.cluster.snapshot import CopySize, Member, MemberState, ReplicaSet, SyncPhase

BATCH_BYTES = 16 * 2**20
"""The largest batch of an initial sync. A member reports its progress only after each batch."""
MIN_STANDSTILL_S = 30.0
MIN_STANDSTILL_BATCHES = 3
MIN_INDEX_STANDSTILL_S = 600.0
"""How long an index build may report no progress. It reports nothing while it merges its sorted keys."""


def find_copy_size(replica_set: ReplicaSet) -> CopySize | None:
    """Return the size of a new copy of the data.

    It is that of the current member with the smallest files, because a new copy has no unused space in its files.
    """
    current = (m for m in replica_set.members if m.state in (MemberState.PRIMARY, MemberState.SECONDARY))
    sizes = (member.copy_size for member in current if member.copy_size and not member.delay_s)
    return min(sizes, key=lambda size: size.stored_bytes + size.index_bytes, default=None)


def list_sync_sources(replica_set: ReplicaSet, members: list[Member]) -> list[Member]:
    """Return the members among which MongoDB chooses a sync source.

    That is only the Primary without chaining, and otherwise none that is hidden or delayed.
    """
    if replica_set.facts.is_chaining_allowed is False:
        return [member for member in members if member.writable] or members
    return [member for member in members if not (member.hidden or member.delay_s)] or members


def compute_standstill_limit_s(phase: SyncPhase, bytes_per_s: float | None) -> float:
    """Return how long a sync that works may report no progress."""
    if phase is SyncPhase.INDEXES:
        return MIN_INDEX_STANDSTILL_S
    return max(MIN_STANDSTILL_S, MIN_STANDSTILL_BATCHES * BATCH_BYTES / bytes_per_s if bytes_per_s else 0.0)
