"""Whether a member of the replica set can be down for a while."""

from console.cluster.analysis.candidates import is_caught_up
from console.cluster.base.freshness import is_fresh
from console.cluster.snapshot import Health, Member, Snapshot


def list_other_voters(snapshot: Snapshot, name: str) -> list[Member]:
    return [m for m in snapshot.replica_set.members if name not in (m.name, m.address) and m.voting]


def list_unready_voters(snapshot: Snapshot, name: str) -> list[str]:
    """The other voting members that are not up, not seen recently, or lack the newest writes."""
    return [member.name for member in list_other_voters(snapshot, name) if not _is_ready(member)]


def is_unreachable_by_all(member: Member) -> bool:
    """It answers neither this console nor any member that answers: it cannot be Primary for them."""
    views = [view for _, view in member.seen_by]
    return member.health is not Health.UP and bool(views) and all(view.health is Health.DOWN for view in views)


def _is_ready(member: Member) -> bool:
    """It can vote, and its data is up to date."""
    return member.up and is_fresh(member.age_s) and (member.arbiter or is_caught_up(member))
