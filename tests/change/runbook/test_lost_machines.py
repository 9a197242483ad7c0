"""Runbooks on a site whose members have died together with their servers."""

from pathlib import Path

import pytest

from console.change.runbook.conditions import CONDITIONS
from console.change.runbook.execution import RunbookRun
from console.change.runbook.library import load_runbook
from console.change.runbook.operator import CONTINUE_CHOICE, Answer, StageQuestion
from console.cluster.snapshot import Health
from tests.change.memory_session import memory_session
from tests.change.runbook.operator import followed
from tests.cluster.pictures import with_server
from tests.cluster.small_site import NO_ANSWER, make_small_site, switch_off

pytestmark = pytest.mark.virtual_time(step_s=0.5)


class AgreeingOperator:
    async def answer(self, question: StageQuestion) -> Answer:
        assert question.kind != "problem", question.message
        confirmation = question.plan and question.required_confirmation.confirm("test", question.text_to_type or "")
        return Answer(choice=CONTINUE_CHOICE, confirmation=confirmation)


@pytest.mark.thorough
async def test_recover_majority_finishes_without_the_servers_that_died(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        for name in ("app2", "db2", "app3", "db3"):
            world.silent_hosts.add(name)
            world.pause(name)
        world.primary = None
        runbook = load_runbook("recover-majority", tmp_path)
        stages = await session.read_and_dry_run(runbook, {"survivor": "db1"})
        assert (stages[-1].status, stages[-1].message.endswith("1 of 1; lost: app2, app3")) == ("ok", True), stages
        run, _ = await followed(await RunbookRun.start(session, AgreeingOperator(), runbook, {"survivor": "db1"}, "x"))
        assert run.progress.result.is_completed


def test_a_server_that_waits_for_its_database_or_reports_a_fault_has_not_died() -> None:
    check = CONDITIONS["every remaining app server serves"]
    site = switch_off(make_small_site(), "pw3")
    assert check(site).ok
    assert not check(with_server(site, "app2", **NO_ANSWER)).ok
    assert not check(with_server(site, "app2", health=Health.DOWN, reason="mongodb: fail")).ok
