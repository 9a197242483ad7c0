"""A runbook whose returned server keeps requests waiting: what its total says."""

import asyncio
from pathlib import Path

import pytest

from console.base.system.tasks import TaskOwner
from console.change.runbook.operator import Answer, StageQuestion
from console.change.runbook.report_reader import read_report
from console.cluster.snapshot import Admin, AnswerCounters
from tests.change.engine.runs import finish, start_as_person
from tests.change.memory_session import memory_session
from tests.change.runbook.operator import Says, begun, followed

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time]

RETURN = 'title = "t"\npurpose = "p"\n[[stages]]\nname = "return"\naction = "ready"\non = "app2"\n'


@pytest.mark.parametrize(("answer_s", "do_time_out"), [(0, False), (30, False), (30, True)])
async def test_the_total_has_the_requests_that_wait_at_the_end(
    tmp_path: Path, answer_s: int, do_time_out: bool
) -> None:
    hanging = 0

    async def send() -> None:
        nonlocal hanging
        world.add_requests("app1", 1, 0)
        world.add_requests("app3", 1, 0)
        if world.get_admin_states("app2") == {Admin.READY}:
            hanging += 1
            world.set_sessions("app2", hanging)
        for balancer in world.balancers.values():
            for entry, answered in balancer.requests.items():
                arrivals = hanging if entry[1] == "app2" else answered
                balancer.pool_member_overrides[entry] = {"answers": AnswerCounters(), "arrivals": arrivals}

    class SlowOperator(Says):
        async def answer(self, question: StageQuestion) -> Answer:
            if question.kind == "problem":
                await asyncio.sleep(answer_s)
                if do_time_out:
                    world.set_sessions("app2", 0)
                    world.add_requests("app2", hanging, hanging)
            return await super().answer(question)

    async with memory_session(tmp_path) as (session, world), TaskOwner() as tasks:
        await finish(await start_as_person(session, "maint", "app2"))
        tasks.repeat("sending requests", send, 0.1)
        await asyncio.sleep(20)
        run = await begun(session, SlowOperator(), RETURN)
        tally = run.begin_tally()
        _, events = await followed(run, lambda _, event: tally.add_event(event, lambda: session.snapshot))
        assert session.journal
        report = dict(read_report(list(session.journal.read_records()), run.progress.id).facts)
    assert "app2 keeps requests waiting" in events[-1].message
    entry_count = sum(server == "app2" for balancer in world.balancers.values() for _, server in balancer.sessions)
    ending = f", {hanging * entry_count} still waiting"
    for total in (tally.summary, report["requests"]):
        assert not total.startswith(("none of", "0 of"))
        assert (ending in total, "failed" in total) == (not do_time_out, do_time_out), total
