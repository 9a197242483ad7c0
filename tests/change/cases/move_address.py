"""Examples of `move-address`."""

from collections.abc import Callable

from tests.change.action_cases import ActionCase, Example
from tests.change.actions.balancers.pair import KILLED_IN_MEMORY
from tests.memory import World

Fault = Callable[[World], object]


def configure(*names: str, **fields: object) -> Fault:
    return lambda world: world.vrrp_election.configure(*names, **fields)


CASE = ActionCase(
    (
        Example("lb1", reverse="start lb1", failover=True),
        Example("lb1", reverse="move-address lb2", failover=True, arrange=configure(preempts=False)),
    ),
    (),
    KILLED_IN_MEMORY,
)
