"""What is predicted of a plan, held against what the plan has done to a cluster in memory."""

import asyncio
from pathlib import Path
from typing import Any

import pytest

from console.change.engine.run import Confirmation
from console.change.model.events import Outcome
from console.change.model.plan import Step
from console.change.nodes.operations import TurnService
from console.change.nodes.proofs import ServiceIs
from console.change.planning.prediction import outage, predicted
from console.change.runbook.observation import seen
from console.cluster.snapshot import Health, MemberState, ServiceState, Snapshot
from tests.change.memory_session import memory_session
from tests.cluster.pictures import calm, with_member

MIB = 2**20
PLANS: list[tuple[str, str, dict[str, str | int | float]]] = [
    ("drain", "app1", {}),
    ("maint", "app1", {}),
    ("set-weight", "app2", {"weight": 30}),
    ("add-server", "app4", {"hold": 1}),
    ("remove-server", "app1", {}),
    ("remove-server", "app1", {"persist": "yes"}),
    ("start", "app1", {}),
    ("start", "db2", {}),
    ("start", "db1", {}),
    ("restart", "app1", {}),
    ("restart", "db2", {}),
    ("restart", "db1", {}),
    ("stop", "app1", {}),
    ("stop", "db2", {}),
    ("stop", "db1", {}),
    ("resize", "db2", {"memory": 4096 * MIB}),
    ("resize", "app1", {"memory": 4096 * MIB, "cpus": 2.0}),
    ("step-down", "db1", {}),
    ("step-down", "db1", {"to": "db3"}),
    ("add-secondary", "db4", {}),
    ("remove-member", "db3", {}),
    ("set-priority", "db3", {"priority": 2.0}),
]


def compared(snapshot: Snapshot) -> dict[str, Any]:
    """All that a later stage may look at."""
    picture = seen(snapshot)
    replica_set = snapshot.replica_set
    return {
        **{kind: picture[kind] for kind in ("servers", "members", "primary")},
        "pools": {
            server.name: sorted((p.balancer, p.backend, p.admin, p.weight) for p in server.pools)
            for server in snapshot.app_servers
        },
        "spares": (
            sorted(server.name for server in snapshot.spare_servers),
            sorted(member.name for member in snapshot.spare_members),
        ),
        "lines": sorted((m.name, m.votes, m.priority, m.hidden) for m in replica_set.members),
        "majority": (replica_set.votes, replica_set.majority),
        "sizes": {node.name: node.size for node in snapshot.nodes if node.size},
        "tolerates": snapshot.tolerates,
        "findings": sorted((finding.code, finding.subject) for finding in snapshot.findings),
    }


@pytest.mark.parametrize(
    ("action", "target", "given"), PLANS, ids=[" ".join(map(str, (*plan[:2], *plan[2].values()))) for plan in PLANS]
)
async def test_what_is_foreseen_is_what_comes(
    tmp_path: Path, action: str, target: str, given: dict[str, str | int | float]
) -> None:
    async with memory_session(tmp_path) as (session, _):
        if action == "start":
            await session.reach.service(target).turn("stop")
            while (await session.look()).replica_set.primary is None:  # noqa: ASYNC110 - the election
                await asyncio.sleep(0.05)
        nodes = [node.name for node in session.file.table.nodes]
        before = await session.look(*nodes)
        plan = session.plan(action, target, given)
        expected = compared(predicted(before, plan))
        run = session.start(plan, Confirmation("a test", words=plan.confirm_words, again=True))
        assert await run.finished() is Outcome.DONE, run.events[-1].says
        after = compared(await session.look(*nodes))
        assert {name: (expected[name], value) for name, value in after.items() if expected[name] != value} == {}


def test_a_rollback_that_would_stop_writes_is_named() -> None:
    started = Step(
        does="start the service of db2",
        op=TurnService("db2", "start"),
        proof=ServiceIs("db2", ServiceState.RUNNING),
        undo=TurnService("db2", "stop"),
    )
    assert outage(calm(), [started]) == ""
    lost = with_member(calm(), "db3", health=Health.DOWN, state=MemberState.DOWN)
    assert outage(lost, [started]) == "to roll back 'start the service of db2' would stop writes"
