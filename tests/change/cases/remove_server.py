"""Examples of `remove-server`."""

from console.cluster.snapshot import Admin
from tests.change.action_cases import ActionCase, Example
from tests.faults.killed_actions import Case, any_of, servers

CASE = ActionCase(
    examples=(
        Example("app1", reverse="add-server app1"),
        Example("app1", {"persist": "no"}, "add-server app1 --persist no"),
    ),
    kills=(
        Case(
            "remove-server",
            "remove-server",
            lambda snapshot, chance: any_of([n for n in servers(snapshot, Admin.READY) if n == "app4"], chance),
            lambda now, asked: not now.admins(asked[0]),
        ),
    ),
)
