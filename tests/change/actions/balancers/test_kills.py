"""Each action on a load balancer is killed before and after each operation; a new console resumes it or rolls back."""

from copy import deepcopy
from pathlib import Path

import pytest

from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation
from console.cluster.snapshot import Admin
from tests.change.action_cases import complete
from tests.change.actions.balancers.pair import Clients, make_plan, open_pair
from tests.change.engine.interrupted_runs import written
from tests.memory import WORLDS_BY_NAME, World

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]

CASES = ("stop", "start", "restart", "resize", "move-address", "move-address nopreempt", "reload", "reload read-only")


def make_world(case: str) -> World:
    world = World()
    world.vrrp_election.configure(preempts="nopreempt" not in case)
    for balancer in world.balancers.values():
        balancer.admin_states |= dict.fromkeys((("app", "app2"), ("web", "app2")), Admin.MAINT)
        balancer.config_read_only_reason = "read-only" * ("read-only" in case)
    if case == "start":
        world.stopped_nodes, world.vrrp_election.stopped_hosts = {"lb1"}, {"lb1"}
        world.kill("lb1")
    return world


def describe_state(world: World) -> object:
    pools = [(b.admin_states, b.config_lines) for name, b in world.balancers.items() if world.is_up(name)]
    return deepcopy(
        (pools, world.stopped_nodes, world.vrrp_election.stopped_hosts, world.vrrp_election.elect_master_hosts())
    )


@pytest.mark.parametrize(
    ("case", "resumes"), [*((case, True) for case in CASES), *((case, False) for case in CASES[:5])]
)
@pytest.mark.timeout(600)
async def test_a_kill_at_any_step(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, case: str, resumes: bool) -> None:
    monkeypatch.setattr("console.change.journal.run_state.is_writer_alive", lambda body: False)
    WORLDS_BY_NAME[cluster := tmp_path.name] = make_world(case)
    async with open_pair(tmp_path / "complete", cluster) as (session, finished):
        plan = await make_plan(session, case.split(maxsplit=1)[0], "lb1", **({"cpus": 1} if case == "resize" else {}))
        await complete(session, plan)
        records = [record for record in session.journal.read_records() if record.run_id == session.run.id]
    for count, record in enumerate(records, 1):
        for applied in (record.step - 1, record.step) if record.kind == "step.intent" else ():
            folder, WORLDS_BY_NAME[cluster] = tmp_path / f"{count}-{applied}", make_world(case)
            clients = Clients(WORLDS_BY_NAME[cluster])
            async with open_pair(folder / "before", cluster) as (session, _):
                for step in plan.steps[:applied]:
                    await step.op.apply(session.plugins)
            written(folder / "after", cluster, records[:count])
            async with open_pair(folder / "after", cluster) as (session, world):
                recover = session.resume if resumes else session.undo
                # The rollback of a start stops the standby while app2 is out, which needs its name.
                run = recover(record.run_id, Confirmation("a test", typed_text=plan.text_to_type or "lb1"))
                assert await run.wait() is Outcome.DONE, (record.step, applied, run.events[-1].message)
                assert describe_state(world) == describe_state(finished if resumes else make_world(case))
                assert not clients.list_problems()
                assert not resumes or clients == finished.command_log, "each command is sent exactly once"
