"""What is predicted of a plan, held against what the plan has done to a cluster in memory."""

from pathlib import Path
from typing import Any

import pytest

from console.change.model.plan import Step
from console.change.nodes.operations import ControlService
from console.change.nodes.proofs import HasServiceState
from console.change.planning.prediction import predict_rollback_outage, predict_snapshot
from console.change.runbook.cluster_state import capture_state
from console.cluster.snapshot import Health, MemberState, ServiceState, Snapshot
from tests.change.action_cases import Example, complete, parametrize_examples
from tests.change.memory_session import memory_session
from tests.cluster.pictures import calm, with_member

pytestmark = pytest.mark.virtual_time(step_s=0.5)


def compared(snapshot: Snapshot) -> dict[str, Any]:
    """All that a later stage may look at."""
    picture = capture_state(snapshot)
    replica_set = snapshot.replica_set
    return {
        **{kind: picture[kind] for kind in ("servers", "members", "primary")},
        "pools": {
            server.name: sorted((p.balancer, p.backend, p.admin, p.weight) for p in server.entries)
            for server in snapshot.app_servers
        },
        "spares": (
            sorted(server.name for server in snapshot.spare_servers),
            sorted(member.name for member in snapshot.spare_members),
        ),
        "lines": sorted((m.name, m.votes, m.priority, m.hidden) for m in replica_set.members),
        "majority": (replica_set.votes, replica_set.majority),
        "sizes": {node.name: node.size for node in snapshot.nodes if node.size},
        "tolerates": snapshot.fault_tolerance,
        "findings": sorted((finding.code, finding.subject) for finding in snapshot.findings),
    }


@parametrize_examples()
async def test_what_is_foreseen_is_what_comes(tmp_path: Path, action: str, example: Example) -> None:
    async with memory_session(tmp_path, failover=example.failover) as (session, _):
        plan = await example.prepare(session, action)
        expected = compared(predict_snapshot(session.snapshot, plan))
        after = compared(await complete(session, plan))
        assert {name: (expected[name], value) for name, value in after.items() if expected[name] != value} == {}


def test_a_rollback_that_would_stop_writes_is_named() -> None:
    started = Step(
        description="start the service of db2",
        op=ControlService("db2", "start"),
        proof=HasServiceState("db2", ServiceState.RUNNING),
        undo=ControlService("db2", "stop"),
    )
    assert predict_rollback_outage(calm(), [started]) == ""
    lost = with_member(calm(), "db3", health=Health.DOWN, state=MemberState.DOWN)
    assert predict_rollback_outage(lost, [started]) == "to roll back 'start the service of db2' would stop writes"
