"""Runbooks on a site whose members have died together with their servers."""

from pathlib import Path

import pytest

from console.change.runbook.conditions import CONDITIONS
from console.change.runbook.execution import RunbookRun
from console.change.runbook.library import load_runbook
from console.change.runbook.new_hosts import propose_new_hosts
from console.change.runbook.operator import CONTINUE_CHOICE, Answer, StageQuestion
from console.cluster.snapshot import Health
from tests.change.memory_session import memory_session
from tests.change.new_nodes import open_without_spares
from tests.change.runbook.operator import followed
from tests.cluster.pictures import with_server
from tests.cluster.small_site import NO_ANSWER, make_small_site, switch_off
from tests.memory import WORLDS_BY_NAME
from tests.tui.driver import drive
from tests.tui.fakes import console_on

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


@pytest.mark.thorough
async def test_replace_member_takes_a_host_that_is_not_in_the_cluster_file(tmp_path: Path) -> None:
    async with open_without_spares(tmp_path) as session:
        WORLDS_BY_NAME["growing"].kill("db3")
        runbook = load_runbook("replace-member", tmp_path)
        given = {"failed": "db3", "prepared": "db4=db4", "tags": "site=b"}
        values = await propose_new_hosts(runbook, runbook.resolve_values(given), session.reloader.propose_node)
        runbook.check_node_names(values, await session.refresh())
        run, _ = await followed(await RunbookRun.start(session, AgreeingOperator(), runbook, values, "x"))
        assert run.progress.result.is_completed
    assert WORLDS_BY_NAME["growing"].members == ("db1", "db2", "db4")
    assert WORLDS_BY_NAME["growing"].config[-1].tags == (("site", "b"),)
    assert 'name = "db4"' in (tmp_path / "shop.toml").read_text()


@pytest.mark.thorough
async def test_the_form_of_replace_member_reads_a_new_host(tmp_path: Path) -> None:
    async with open_without_spares(tmp_path) as session, drive(console_on(session, tmp_path)) as screens:
        await screens.app.navigator.run_command("runbook replace-member")
        await screens.see("lost member")
        await screens.press(*"db3", "enter", *"db4=db4")
        await screens.see("for a new host, press Enter")
        await screens.press("enter")
        await screens.see("not in the cluster file")
        await screens.confirm()
        await screens.see("add the new member safe")
        await screens.press("ctrl+e")
        await screens.see("Add db4 to the replica set")
        await screens.press("escape")
        assert not session.reloader.new_nodes
