"""Examples of `ready`."""

from console.cluster.snapshot import Admin
from tests.change.action_cases import ActionCase, Example
from tests.faults.killed_actions import in_pools

CASE = ActionCase(
    examples=(Example("app1", reverse="maint app1", after="drain"),),
    kills=(in_pools("ready", Admin.READY),),
)
