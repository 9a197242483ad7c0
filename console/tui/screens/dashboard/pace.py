"""When the slower parts of a screen are drawn again."""

from console.cluster.verdict.verdict import Condition
from console.tui.feed import SnapshotFeed

CALM_INTERVAL_S = 10.0


def make_redraw_key(feed: SnapshotFeed) -> object:
    """A value that changes with every snapshot, unless the cluster is calm.

    In a calm cluster it changes at once with an event, a finding or a new size, and otherwise after
    CALM_INTERVAL_S. Only rates and loads differ in between, and a console is open all day.
    """
    snapshot = feed.snapshot
    if snapshot is None:
        return None
    members = snapshot.replica_set.members
    is_healthy = feed.verdict is not None and feed.verdict.condition is Condition.HEALTHY
    if not is_healthy or feed.is_replay or snapshot.lease or any(member.progress for member in members):
        return id(snapshot), snapshot.at
    return (
        snapshot.at.timestamp() // CALM_INTERVAL_S,
        next(iter(feed.events.changes), None),
        [finding.key for finding in snapshot.findings],
        snapshot.fault_tolerance,
        [(node.name, node.health, node.size, node.memory_bytes) for node in snapshot.nodes],
        [(member.sync_source, member.votes, member.priority) for member in members],
    )
