"""A tier is unread, absent or present, and a selector without targets never leads to "done"."""

from pathlib import Path

import pytest

from console.change.runbook import Runbook, RunbookError
from console.change.runbook.execution import RunbookRun
from tests.change.memory_session import memory_session, open_cluster_file
from tests.change.runbook.examples import bundled
from tests.change.runbook.operator import Says, begun, followed, told
from tests.memory import cluster_file, world

pytestmark = pytest.mark.virtual_time(step_s=0.5)

RESTART_EACH = """
title = "Restart"
purpose = "A test."

[[stages]]
name = "in turn"
each = "SELECTOR"
stages = [{ name = "restart", action = "restart", on = "{target}" }]
"""


def drop_tables(text: str, *words: str) -> str:
    return "\n\n".join(table for table in text.split("\n\n") if not any(word in table for word in words))


def make_servers_only_file(name: str) -> str:
    return drop_tables(cluster_file(name), "[replica_set]", '["member"]')


async def test_an_unread_load_balancer_stops_the_run_and_is_named(tmp_path: Path) -> None:
    balancer = f'[[balancers]]\nname = "lb1"\nplugin = "haproxy"\nsocket = "unix://{tmp_path}/missing.sock"\n'
    text = RESTART_EACH.replace("SELECTOR", "each app server")
    async with open_cluster_file(
        tmp_path, f"{drop_tables(cluster_file('unread'), '[[balancers]]')}\n{balancer}"
    ) as session:
        await session.refresh()
        [stage] = await session.read_and_dry_run(Runbook.decode("t", text, Path("t.toml")), {})
        run, moments = await followed(await begun(session, Says(), text))
        runbook = bundled("rolling-restart")
        with pytest.raises(
            RunbookError, match="cannot use 'app1': the servers are unknown, because lb1 cannot be read"
        ):
            runbook.check_node_names(runbook.resolve_values({"only": "app1"}), session.snapshot)
    assert (stage.status, run.progress.outcome, run.progress.targets) == ("refused", "stopped", {})
    assert "lb1 cannot be read" in stage.message
    assert "lb1 cannot be read" in moments[-1].message


async def test_without_a_replica_set_its_checks_and_stages_are_omitted(tmp_path: Path) -> None:
    runbook = bundled("rolling-restart")
    values = runbook.resolve_values({"only": "app1"})
    async with open_cluster_file(tmp_path, make_servers_only_file("servers")) as session:
        await session.refresh()
        predicted = await session.read_and_dry_run(runbook, values)
        run, moments = await followed(await RunbookRun.start(session, Says(), runbook, values, "a test"))
    assert [stage.key for stage in predicted if stage.status != "ok"] == ["2", "3", "5"]
    assert (run.progress.outcome, told(moments, "left out")) == ("done", ["2", "3"])
    assert any("start app1" in command for command in world("servers").command_log)


@pytest.mark.parametrize(
    "text",
    [
        RESTART_EACH.replace("SELECTOR", "each member"),
        'title = "t"\npurpose = "p"\nstages = [{ name = "s", action = "step-down", on = "primary" }]',
        'title = "t"\npurpose = "p"\nstages = [{ name = "s", check = "one primary" }]',
    ],
)
async def test_a_run_that_is_only_about_an_absent_tier_is_not_done(tmp_path: Path, text: str) -> None:
    async with open_cluster_file(tmp_path, make_servers_only_file("absent")) as session:
        await session.refresh()
        run, moments = await followed(await begun(session, Says(), text))
    assert run.progress.outcome == "incomplete"
    assert "No stage had a target: the cluster has no replica set" in moments[-1].message


async def test_a_selector_that_finds_nothing_in_a_present_tier_stops_the_run(tmp_path: Path) -> None:
    async with open_cluster_file(tmp_path, drop_tables(cluster_file("no-spares"), "spare = true")) as session:
        await session.refresh()
        run, moments = await followed(
            await begun(session, Says(), RESTART_EACH.replace("SELECTOR", "each spare member"))
        )
    assert run.progress.outcome == "stopped"
    assert "`each spare member` finds no node" in moments[-1].message


async def test_a_member_that_is_down_is_not_left_out_silently(tmp_path: Path) -> None:
    text = RESTART_EACH.replace("SELECTOR", "each member").replace(
        'action = "restart", on = "{target}"', 'manual = "Look."'
    )
    async with memory_session(tmp_path) as (session, site):
        site.kill("db3")
        run, moments = await followed(await begun(session, Says(), text))
    assert run.progress.outcome == "incomplete"
    assert "Left out, because it was not available: db3" in moments[-1].message
