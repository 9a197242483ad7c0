"""A running runbook counts its machines, knows the time left, and announces no stage that it will omit."""

import pytest

from console.change.journal import events
from console.change.runbook.library import adapt_to_machines, load_runbook
from console.change.runbook.operator import RunbookEvent, StageTask, find_task
from console.change.runbook.progress import RunbookProgress
from console.change.values.events import Event, EventKind
from console.cli.output.runbook_progress import RunbookDisplay
from console.cluster.snapshot import Snapshot
from console.presentation.runbook_outlook import RunbookOutlook
from console.presentation.runbooks import describe_stage, join_equal_warnings
from tests.change.sharing.colleagues import NO_CONFIG
from tests.cluster.pictures import calm
from tests.cluster.readiness.sites import with_address
from tests.cluster.small_site import make_small_site

SMALL_SITE = with_address(make_small_site())
NODES = {"pw2": ("app2", "db2", "lb2"), "pw3": ("app3", "db3"), "pw1": ("app1", "db1", "lb1")}


def begin(name: str, snapshot: Snapshot, **values: str) -> tuple[RunbookProgress, RunbookOutlook]:
    runbook = adapt_to_machines(load_runbook(name, NO_CONFIG), snapshot.nodes)
    resolved = runbook.resolve_values(values)
    progress = RunbookProgress(
        id="1",
        runbook=runbook.choose_stage_kinds(resolved),
        parameter_values=resolved,
        cluster=snapshot.cluster,
        operator="ann",
        reason="kernel",
        started_at=snapshot.at,
    )
    return progress, RunbookOutlook(progress, snapshot)


def begin_patch() -> tuple[RunbookProgress, RunbookOutlook]:
    progress, outlook = begin("rolling-patch", SMALL_SITE, command="true")
    progress.apply(events.TargetsChosen(stage="5", targets=tuple(NODES), nodes=NODES), SMALL_SITE.at)
    return progress, outlook


def get_task(progress: RunbookProgress, key: str) -> StageTask:
    task = find_task(progress, key)
    assert task
    return task


def visit(progress: RunbookProgress, outlook: RunbookOutlook, target: str, began_s: float, ended_s: float) -> None:
    first, last = (get_task(progress, f"4/{target}/{number}") for number in (1, 2))
    outlook.add_event(RunbookEvent(kind="stage", task=first), began_s)
    progress.stage_outcomes |= dict.fromkeys((first.key, last.key), "done")
    outlook.add_event(RunbookEvent(kind="done", task=last), ended_s)


@pytest.mark.parametrize(
    ("snapshot", "key", "position"),
    [
        (calm(), "1", "Stage 1 of 6: every app server serves"),
        (calm(), "4/app2/1", "Machine 2 of 6: restart app2"),
        (calm(), "5/db1/1", "Machine 6 of 6: restart db1"),
        (SMALL_SITE, "4/app2/1", "Node 2 of 6: restart app2"),
    ],
)
def test_the_position_counts_the_targets_of_all_stages(snapshot: Snapshot, key: str, position: str) -> None:
    progress, outlook = begin("rolling-restart", snapshot)
    assert outlook.describe_position(get_task(progress, key)) == position


def test_a_machine_without_updates_is_neither_counted_nor_announced() -> None:
    progress, outlook = begin_patch()
    progress.apply(events.MachineOmitted(stage="4", machine="pw2", is_up_to_date=True), SMALL_SITE.at)
    following = outlook.find_next_task("4", SMALL_SITE)
    assert following
    assert outlook.describe_position(following) == "Machine 1 of 2: stop the server (pw3)"


@pytest.mark.parametrize(
    ("key", "label"),
    [
        ("5/pw2/1", "stop the load balancer (pw2)"),
        ("5/pw3/1", "stop the member (pw3)"),
        ("5/pw3/3", "patch pw3"),
        ("6", None),
        ("back/5/pw2/1/app2", None),
    ],
)
def test_the_next_stage_is_one_that_will_run(key: str, label: str | None) -> None:
    following = begin_patch()[1].find_next_task(key, SMALL_SITE)
    assert (following and following.label) == label


def test_the_next_stage_is_known_before_its_targets_are_chosen() -> None:
    following = begin("rolling-restart", calm())[1].find_next_task("4/app3/2", calm())
    assert (following and following.label) == "restart db2"


def test_the_time_left_follows_the_machines_that_are_done() -> None:
    progress, outlook = begin("rolling-restart", calm())
    assert outlook.describe_time_left(0) is None
    visit(progress, outlook, "app1", 0, 120)
    assert outlook.describe_time_left(120) == "about 10 min left"
    outlook.add_event(RunbookEvent(kind="stage", task=get_task(progress, "4/app2/1")), 120)
    assert outlook.describe_time_left(180) == "about 9 min left"
    assert outlook.describe_time_left(9000) == "about 8 min left"


def test_a_pause_does_not_count_as_the_time_of_a_machine() -> None:
    progress, outlook = begin("rolling-restart", calm())
    first, last = (get_task(progress, f"4/app1/{number}") for number in (1, 2))
    outlook.add_event(RunbookEvent(kind="stage", task=first), 0)
    outlook.add_event(RunbookEvent(kind="paused", task=last), 60)
    progress.stage_outcomes |= dict.fromkeys((first.key, last.key), "done")
    outlook.add_event(RunbookEvent(kind="done", task=last), 9000)
    assert outlook.describe_time_left(9000) is None


def test_a_time_limit_has_a_unit() -> None:
    task = get_task(begin_patch()[0], "5/pw2/5")
    assert "for at most 1 h: " in describe_stage(task.stage, task.values)


def test_a_person_reads_no_omitted_stage_and_no_repeated_line(capsys: pytest.CaptureFixture[str]) -> None:
    progress, _ = begin_patch()
    display = RunbookDisplay(progress, SMALL_SITE)
    omitted, following = get_task(progress, "5/pw3/2"), get_task(progress, "5/pw3/3")
    wait = Event(at=SMALL_SITE.at, run_id="2", kind=EventKind.STEP_STARTED, step=1, message="waiting", is_progress=True)
    display.show(RunbookEvent(kind="stage", task=omitted, is_omitted=True))
    display.show(RunbookEvent(kind="left out", task=omitted, message="pw3 has no load balancer"))
    display.show(RunbookEvent(kind="stage", task=following))
    for _ in range(3):
        display.show(RunbookEvent(kind="event", task=following, action_event=wait))
    heading, line = capsys.readouterr().out.splitlines()
    assert (heading, line.endswith("waiting")) == ("Machine 2 of 3: stop the member (pw3)", True)


def test_warnings_that_differ_only_in_their_target_are_joined() -> None:
    warnings = [(name, f"start of {name} at boot: disabled") for name in ("app1", "app2", "app10")]
    warnings += [(name, "lb1 is slow") for name in ("app1", "app2")]
    assert join_equal_warnings(warnings) == [
        "start of app1 at boot: disabled. The same applies to app10 and app2.",
        "lb1 is slow",
    ]
