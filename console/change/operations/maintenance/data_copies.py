"""Whether other members have the data of a member whose own copy is given up."""

from console.base.values.text import join_names
from console.change.operations.members.fixes import suggest_more_members
from console.change.values.plan import Check
from console.cluster.replication.successors import list_up_to_date_members
from console.cluster.snapshot import Member, Snapshot


def list_other_data_copies(snapshot: Snapshot, name: str) -> list[Member]:
    """The other voting members that have the newest writes."""
    if snapshot.replica_set.primary is None:
        return []
    return [member for member in list_up_to_date_members(snapshot.replica_set) if member.name != name]


def check_other_data_copies(snapshot: Snapshot, name: str) -> Check:
    """Check that a majority has the data without this member; arbiters do not count."""
    copies = [member.name for member in list_other_data_copies(snapshot, name)]
    majority = snapshot.replica_set.majority
    return Check(
        name="other voting members with current data",
        ok=0 < majority <= len(copies),
        actual=join_names(copies) if copies else f"none: {name} may have the only current copy",
        expected=f"at least {majority}, a majority",
        fix=suggest_more_members(snapshot.replica_set, name),
    )
