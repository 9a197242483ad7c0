"""Reads and changes the replica set of the lab during faults."""

from console.change.engine.run import Confirmation
from console.change.values.plan import Plan
from console.cluster.snapshot import Snapshot


def roles(snapshot: Snapshot) -> tuple[str, list[str]]:
    """The Primary and the secondaries."""
    primary = snapshot.replica_set.primary
    assert primary
    return primary.name, [member.name for member in snapshot.replica_set.members if member is not primary]


def confirmed(plan: Plan) -> Confirmation:
    return Confirmation("a test", typed_text=plan.text_to_type, skip_cooldown=True)
