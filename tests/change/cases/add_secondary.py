"""Examples of `add-secondary`."""

from console.cluster.snapshot import Snapshot
from tests.change.action_cases import ActionCase, Example
from tests.faults.killed_actions import Case, any_of, secondaries


def list_spares(snapshot: Snapshot) -> list[str]:
    """Names of the spare members, if every member has caught up."""
    return [member.name for member in snapshot.spare_members] if secondaries(snapshot) else []


CASE = ActionCase(
    examples=(Example("db4", reverse="remove-member db4"),),
    kills=(
        Case(
            "add a fourth member",
            "add-secondary",
            lambda snapshot, chance: any_of(list_spares(snapshot), chance),
            lambda now, asked: now.of(f"member {asked[0]}") == {"votes 0 priority 0"},
        ),
        Case(
            "add a voter",
            "add-secondary",
            lambda snapshot, chance: any_of(list_spares(snapshot), chance, votes="1"),
            lambda now, asked: now.of(f"member {asked[0]}") == {"votes 1 priority 1"},
        ),
    ),
)
