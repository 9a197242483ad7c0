"""Examples of `end-operation`."""

from tests.change.action_cases import ActionCase, Example
from tests.cluster.running import SLOW_QUERY, WRITE
from tests.memory import World


def add_operations(world: World) -> None:
    world.operations["db1"] = [SLOW_QUERY, WRITE]


EXAMPLE = Example("db1", {"id": SLOW_QUERY.id}, arrange=add_operations)
CASE = ActionCase((EXAMPLE,), (), "test_kills.py and test_running_live.py kill it at each step")
