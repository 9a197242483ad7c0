"""Examples of `drain`."""

from console.cluster.snapshot import Admin
from tests.change.action_cases import ActionCase, Example
from tests.faults.killed_actions import in_pools

CASE = ActionCase(
    examples=(Example("app1", reverse="ready app1"),),
    kills=(in_pools("drain", Admin.MAINT),),
)
