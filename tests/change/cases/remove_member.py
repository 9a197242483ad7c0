"""Examples of `remove-member`."""

from tests.change.action_cases import ActionCase, Example
from tests.faults.killed_actions import Case, any_of, secondaries

CASE = ActionCase(
    examples=(Example("db3", reverse="add-secondary db3 --votes 1"),),
    kills=(
        Case(
            "remove-member",
            "remove-member",
            lambda snapshot, chance: any_of([m.name for m in secondaries(snapshot) if m.name == "db4"], chance),
            lambda now, asked: not now.of(f"member {asked[0]}"),
        ),
    ),
)
