"""After an address has moved, only the errors of its new holder count."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from console.change.engine.move_watch import MoveWatch
from console.cluster.snapshot import Fault, Route
from tests.change.memory_session import memory_session
from tests.cluster.pictures import with_balancer
from tests.memory.election import VIRTUAL_ADDRESS

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]


@pytest.mark.parametrize(
    ("holder", "faulty", "fault", "failure"),
    [
        ("lb2", "lb2", Fault.ERRORS, "the new holder counts errors in app"),
        ("lb2", "lb2", Fault.STALLED, None),
        ("lb2", "lb1", Fault.ERRORS, None),
        ("lb1", "lb1", Fault.ERRORS, None),
    ],
)
async def test_whose_errors_fail_a_move(
    tmp_path: Path, holder: str, faulty: str, fault: Fault, failure: str | None
) -> None:
    async with memory_session(tmp_path, failover=True) as (session, _):
        watch = MoveWatch(session.poller)
    snapshot = watch.before
    assert snapshot.find_balancer("lb1").failover.held_addresses
    for balancer in snapshot.balancers:
        failover = replace(balancer.failover, held_addresses=(VIRTUAL_ADDRESS,) if balancer.name == holder else ())
        backend = Route(name="app", fault=fault, errors=20) if balancer.name == faulty else Route(name="app")
        facts = replace(balancer.facts, backends=(backend,))
        snapshot = with_balancer(snapshot, balancer.name, failover=failover, facts=facts)
    assert watch.find_failure(snapshot) == failure
