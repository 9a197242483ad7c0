"""The dry run of a runbook: each stage is planned on the predicted result of the previous ones."""

from collections.abc import Mapping
from pathlib import Path

import pytest

from console.change.runbook import Runbook, RunbookError
from console.change.runbook.conditions import CONDITIONS
from console.change.runbook.dry_run import DryRunStage, combine_impacts, dry_run, validate_stage_arguments
from console.change.runbook.library import load_runbook
from console.change.values.action import ParameterValue
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.config.locations import BUNDLED_RUNBOOKS_DIR, find_runbooks
from tests.change.actions.maintenance.planning import set_versions
from tests.change.memory_session import memory_session
from tests.tui.scripted import progress

pytestmark = pytest.mark.virtual_time

TWICE = """
title = "Out, and out again"
purpose = "a test"

[[stages]]
name = "look"
check = "every app server serves"

[[stages]]
name = "out"
action = "drain"
on = "app1"

[[stages]]
name = "and one more"
action = "drain"
on = "app2"

[[stages]]
name = "all serve"
check = "every app server serves"

[[stages]]
name = "by hand"
manual = "Look at {who}."

[[parameters]]
name = "who"
"""


CHECKED = """
title = "Out, and by hand"
purpose = "a test"

[[stages]]
name = "out"
action = "drain"
on = "app1"

[[stages]]
name = "one at a time"
each = "each app server"

  [[stages.stages]]
  name = "by hand"
  manual = "Look at {target}."

  [[stages.stages]]
  name = "less"
  action = "set-weight"
  on = "{target}"
  with = { weight = "{weight}" }

[[stages]]
name = "another Primary"
action = "step-down"
on = "primary"
with = { to = "db2" }

[[parameters]]
name = "weight"
type = "integer"
"""


async def dry(
    tmp_path: Path, runbook: Runbook, given: Mapping[str, ParameterValue], *, checks: bool = False
) -> list[DryRunStage]:
    async with memory_session(tmp_path) as (session, world):
        if runbook.name == "upgrade-mongodb":
            given = {"version": "8.0", **given}
            set_versions(world, "7.0", "7.0.34")
        for node in runbook.table.rehearsal.breaks:
            world.kill(node)
        if runbook.table.rehearsal.until == "no primary":
            world.primary = None
        snapshot = await session.refresh(*(node.name for node in session.file.table.nodes))
        values = runbook.resolve_rehearsal_values(given, snapshot)
        if checks:
            validate_stage_arguments(runbook, values, snapshot, session.plan_on_snapshot)
        return list(dry_run(runbook, values, snapshot, session.plan_on_snapshot))


async def test_each_stage_is_planned_on_the_result_of_the_previous_one(tmp_path: Path) -> None:
    stages = await dry(tmp_path, Runbook.decode("twice", TWICE, Path("twice.toml")), {"who": "app1"})
    assert [(stage.key, stage.status) for stage in stages] == [
        ("1", "ok"),
        ("2", "ok"),
        ("3", "ok"),
        ("4", "refused"),
        ("5", "not reached"),
    ]
    assert [stage.has_warnings for stage in stages] == [False, False, False, True, False], (
        "then the whole is not called safe"
    )
    assert "2 of 3 application servers stay in service" in stages[1].message
    assert "1 of 3 application servers stays in service" in stages[2].message
    assert (
        stages[3].message
        == "application servers in service: 1 of 3; missing: app1, app2 (expected: all, seen within 5 s)"
    )


async def test_a_refused_stage_has_the_changes_that_stay_in_effect(tmp_path: Path) -> None:
    stages = await dry(tmp_path, Runbook.decode("twice", TWICE, Path("twice.toml")), {"who": "app1"})
    assert stages[3].remaining_changes == ("Drain app1", "Drain app2")
    reversed_one = TWICE.replace('action = "drain"\non = "app2"', 'action = "ready"\non = "app1"')
    text = reversed_one.replace('"every app server serves"', '"no primary"').replace('"no primary"', '"one primary"', 1)
    stages = await dry(tmp_path / "again", Runbook.decode("twice", text, Path("twice.toml")), {"who": "app1"})
    assert [stage.status for stage in stages[:4]] == ["ok", "ok", "ok", "refused"]
    assert stages[3].remaining_changes == ()


async def test_the_dry_run_of_an_interrupted_run_starts_where_it_stopped(tmp_path: Path) -> None:
    left = progress(
        targets={"5": ("app1", "app3")}, stage_outcomes=dict.fromkeys(("1", "2", "3", "4", "5/app1/1"), "done")
    )
    async with memory_session(tmp_path) as (session, _):
        stages = dry_run(left.runbook, left.parameter_values, session.snapshot, session.plan_on_snapshot, left)
    assert stages[0].key == "5/app1/2"
    assert {stage.key.split("/")[1] for stage in stages if stage.key.startswith("5/")} == {"app1", "app3"}


async def test_the_dry_run_of_a_run_that_is_rolled_back_has_no_stages(tmp_path: Path) -> None:
    left = progress(targets={"5": ("app1",)}, stage_outcomes={"1": "done"}, is_rolling_back=True)
    async with memory_session(tmp_path) as (session, _):
        assert dry_run(left.runbook, left.parameter_values, session.snapshot, session.plan_on_snapshot, left) == ()


async def test_a_group_without_targets_stays_without_targets_in_a_resumed_run(tmp_path: Path) -> None:
    left = progress(targets={"5": ()}, stage_outcomes=dict.fromkeys(("1", "2", "3", "4"), "done"))
    async with memory_session(tmp_path) as (session, _):
        stages = dry_run(left.runbook, left.parameter_values, session.snapshot, session.plan_on_snapshot, left)
    assert (stages[0].key, stages[0].status) == ("5", "left out")


async def test_parallel_changes_are_graded_by_their_combined_impact(tmp_path: Path) -> None:
    stages = await dry(tmp_path, Runbook.decode("twice", TWICE, Path("twice.toml")), {"who": "app1"})
    whole = combine_impacts(stages)
    assert whole is not None
    assert whole.grade is SafetyGrade.DEGRADED
    assert [one.servers_up for one in (whole.before, whole.after, whole.after_next_loss)] == [3, 1, 0]
    assert combine_impacts(stages[:2]) is None


async def test_rolling_changes_are_graded_with_one_target_out(tmp_path: Path) -> None:
    whole = combine_impacts(await dry(tmp_path, load_runbook("rolling-patch", BUNDLED_RUNBOOKS_DIR), {}))
    assert whole is not None
    assert (whole.before.servers_up, whole.before.votes_up) == (3, 3)
    assert (whole.after.servers_up, whole.after.votes_up) == (2, 2), "the worst moment of each tier, as its stages say"
    assert (whole.after_next_loss.servers_up, whole.after_next_loss.votes_up) == (1, 1)
    assert whole.summary.startswith("2 of 3 application servers stay in service; one more can be lost; 2 votes stay up")


def test_older_names_of_conditions_remain_valid() -> None:
    old = {"a member may be lost": "one member can fail", "an app server may be lost": "one app server can fail"}
    assert all(CONDITIONS[name] is CONDITIONS[now] for name, now in old.items())


async def test_completed_changes_and_manual_stages_are_marked(tmp_path: Path) -> None:
    text = TWICE.replace('on = "app2"', 'on = "app1"').replace(
        'check = "every app server serves"', 'check = "one primary"'
    )
    stages = await dry(tmp_path, Runbook.decode("twice", text, Path("twice.toml")), {"who": "app1"})
    assert [stage.status for stage in stages] == ["ok", "ok", "so already", "ok", "asked"]
    assert stages[4].message == "Look at app1."


async def test_an_unknown_target_is_refused_with_the_nearest_name(tmp_path: Path) -> None:
    text = TWICE.replace('on = "app2"', 'on = "ap2"')
    stages = await dry(tmp_path, Runbook.decode("twice", text, Path("twice.toml")), {"who": "app1"})
    assert stages[2].status == "refused"
    assert "did you mean 'app2'?" in stages[2].message or "'app2'" in stages[2].message


@pytest.mark.parametrize("name", sorted(find_runbooks(BUNDLED_RUNBOOKS_DIR).keys() - {"renew-site-certificate"}))
async def test_every_bundled_runbook_can_complete_on_a_suitable_cluster(tmp_path: Path, name: str) -> None:
    """test_renewal.py has the dry runs on clusters with TLS."""
    stages = await dry(tmp_path, load_runbook(name, BUNDLED_RUNBOOKS_DIR), {}, checks=True)
    assert [(stage.key, stage.message) for stage in stages if stage.status in ("refused", "not reached")] == []
    assert [stage for stage in stages if stage.message != "no targets"][-1].status in ("ok", "asked")


async def test_a_dry_run_changes_nothing(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        snapshot = await session.refresh(*(node.name for node in session.file.table.nodes))
        runbook = load_runbook("rolling-patch", BUNDLED_RUNBOOKS_DIR)
        assert len(dry_run(runbook, runbook.resolve_values({}), snapshot, session.plan_on_snapshot)) == 6 + 3 * (6 + 7)
        assert world.command_log == []


@pytest.mark.parametrize(
    ("was", "becomes", "mistake"),
    [
        ("", "", ""),
        (
            'on = "{target}"',
            'on = "ap1"',
            "out.toml:21: stage 2.2, on: no application server 'ap1'; did you mean 'app1'?",
        ),
        ("each app server", "each member", "out.toml:21: stage 2.2, on: no application server 'db2'; "),
        ('"{weight}"', "999", "out.toml:22: stage 2.2, with.weight: expected -1 to 256, got 999"),
        ('"db2"', '"db22"', "out.toml:28: stage 3, with.to: no member 'db22'; did you mean 'db2'?"),
        ('"db2"', '"db1"', ""),  # the Primary now, but perhaps not then
        ('on = "primary"', 'on = "app1"', "out.toml:27: stage 3, on: no member 'app1'; "),
    ],
)
async def test_names_and_parameters_of_all_stages_are_checked_before_the_first_change(
    tmp_path: Path, was: str, becomes: str, mistake: str
) -> None:
    runbook = Runbook.decode("out", CHECKED.replace(was, becomes, 1), Path("out.toml"))
    async with memory_session(tmp_path) as (session, _):
        told = ""
        try:
            validate_stage_arguments(
                runbook, runbook.resolve_values({"weight": 5}), await session.refresh(), session.plan_on_snapshot
            )
        except RunbookError as error:
            told = str(error)
        assert told.startswith(mistake) if mistake else not told
