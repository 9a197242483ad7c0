"""A runbook for some of the nodes: the operator names them, and only they are changed."""

from pathlib import Path

import pytest

from console.change.runbook import Runbook, RunbookError
from console.change.runbook.dry_run import dry_run
from console.change.runbook.execution import RunbookRun
from console.change.runbook.operator import RunbookEvent
from console.change.values.action import ParameterValue
from console.config.locations import BUNDLED_RUNBOOKS_DIR
from console.session import Session
from tests.change.memory_session import memory_session
from tests.change.runbook.examples import bundled
from tests.change.runbook.operator import Says, followed, told
from tests.cluster.pictures import calm

pytestmark = pytest.mark.virtual_time


async def begun(session: Session, **given: ParameterValue) -> RunbookRun:
    runbook = bundled("rolling-restart")
    return await RunbookRun.start(session, Says(), runbook, runbook.resolve_values(given), "a test")


@pytest.mark.thorough
async def test_only_the_named_nodes_are_changed(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        run, moments = await followed(await begun(session, only=" app2, db3,app2"))
        assert run.progress.outcome == "done", told(moments, "problem")
        assert run.progress.targets == {"4": ("app2",), "5": ("db3",)}
        assert {command.partition(":")[0] for command in world.command_log if "systemctl" in command} == {"app2", "db3"}


@pytest.mark.thorough
async def test_a_named_node_that_fails_before_its_turn_stops_the_run(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):

        def fail(run: RunbookRun, moment: RunbookEvent) -> None:
            if moment.kind == "done" and moment.task and moment.task.key == "3":
                world.kill("db3")

        run, moments = await followed(await begun(session, only="db3"), fail)
        assert run.progress.outcome == "stopped"
        assert "db3 is down, or no longer in the cluster" in moments[-1].message


@pytest.mark.parametrize("name", ["rolling-patch", "rolling-restart", "rolling-update", "vertical-resize"])
def test_an_unknown_name_is_refused_with_the_nearest_one(name: str) -> None:
    runbook, (known, wrong) = bundled(name), ("db2", "db22") if name == "vertical-resize" else ("app2", "app22")
    runbook.check_node_names(
        runbook.resolve_values({"only": known, "memory": "2GiB"} if "db" in known else {"only": known}), calm()
    )
    given: dict[str, ParameterValue] = {"only": f"{known},{wrong}", **({"memory": "2GiB"} if "db" in known else {})}
    with pytest.raises(RunbookError, match=f"--param only: no available .* '{wrong}'; did you mean '{known}'"):
        runbook.check_node_names(runbook.resolve_values(given), calm())


def test_a_text_without_a_name_does_not_mean_all() -> None:
    with pytest.raises(RunbookError, match="--param only: expected nodes, got ','"):
        bundled("rolling-patch").resolve_values({"only": ","})
    assert bundled("rolling-patch").resolve_values({"only": " "})["only"] == ""


async def test_the_dry_run_leaves_out_a_stage_without_targets(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        runbook = bundled("rolling-patch")
        stages = dry_run(runbook, runbook.resolve_values({"only": "app1"}), session.snapshot, session.plan_on_snapshot)
        assert {stage.key.split("/")[1] for stage in stages if "/" in stage.key} == {"app1"}
        assert [stage.key for stage in stages if (stage.status, stage.message) == ("left out", "no targets")] == ["6"]


@pytest.mark.parametrize("only", ["app1", "{deadline}"])
def test_targets_are_only_restricted_by_a_parameter_for_several_nodes(only: str) -> None:
    text = (
        (BUNDLED_RUNBOOKS_DIR / "rolling-restart.toml")
        .read_text("utf-8")
        .replace('only = "{only}"', f'only = "{only}"', 1)
    )
    with pytest.raises(RunbookError, match="stage 4, only: no parameter for several nodes"):
        Runbook.decode("wrong", text, Path("wrong.toml"))
