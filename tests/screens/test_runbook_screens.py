"""Every screen of a runbook is as approved: read, gone through, asked about, paused, stopped and gone on with."""

from collections.abc import Callable
from copy import replace
from datetime import timedelta
from pathlib import Path
from typing import Any, cast

import pytest
from textual.widgets import Input

from console.change.review.shown_plan import ShownPlan
from console.change.runbook.execution import RunbookRun
from console.change.runbook.operator import DEFAULT_CHOICES, OperatorChoice, RunbookEvent, StageQuestion, StageTask
from console.change.runbook.tables import StageTable
from console.change.values.events import Event, EventKind
from console.change.values.plan import Plan
from console.cluster.fault_tolerance.tolerance import measure_fault_tolerance
from console.cluster.prediction import simulate_member_down
from console.cluster.snapshot import Approval, Snapshot
from console.tui.screens.runbooks.preview import RunbookPreviewScreen
from console.tui.screens.runbooks.run import RunbookRunScreen
from console.tui.widgets.table import Table
from tests.cluster.pictures import calm, draining, primary_lost
from tests.screens.approved import Gallery
from tests.screens.steps import ONE_IN_MAINT, Steps, keys
from tests.tui.driver import Driver
from tests.tui.fakes import StillSession, console_on
from tests.tui.records import UnreadableJournal
from tests.tui.scripted import (
    AT,
    Clock,
    ScriptedRun,
    Told,
    at,
    earlier_runs,
    gone_through,
    progress,
    stopped_clock,
    task,
)

pytestmark = pytest.mark.thorough

MISTAKEN = """title = "Restart of the site"
purpose = "a test"

[[stages]]
name = "drain"
acton = "drain"
on = "each app server"
"""
WAITED_FOR = replace(
    calm(),
    approvals=(
        Approval(
            id="9c0d1e2f/5", owner="bob@bastion2", says="Decommission db3: Remove db3", reason="rack c moves", since=AT
        ),
    ),
)
FIRST = ("1", "2", "3", "4", *(f"5/app1/{number}" for number in range(1, 7)))
TARGETS = {"5": ("app1", "app2", "app3")}
EVERY_WAY: tuple[OperatorChoice, ...] = ("again", *DEFAULT_CHOICES, "unwind")


@pytest.fixture(autouse=True)
def clock(monkeypatch: pytest.MonkeyPatch) -> Clock:
    return stopped_clock(monkeypatch)


def runs(told: Callable[[StillSession], dict[str, Any]], moved: Snapshot | None = None) -> Callable[[Clock], Steps]:
    """The console goes through a runbook, and that is what is told, and asked; then the cluster is another."""

    def with_clock(clock: Clock) -> Steps:
        async def follow(pilot: Driver, session: StillSession) -> None:
            run = ScriptedRun(pilot.app.navigator.runbook_driver, clock, **told(session))
            pilot.app.navigator.runbook_driver.run_in_background(cast(RunbookRun, run))
            await pilot.app.push_screen(RunbookRunScreen(pilot.app.feed, pilot.app.navigator.runbook_driver))
            await pilot.pause()
            if moved is not None:
                session.picture = moved
                pilot.app.feed.publish(moved)
                await pilot.pause()

        return follow

    return with_clock


def drained(app: str, session: StillSession) -> Plan:
    """What a stage carries out, made while the server was still ready."""
    return StillSession(calm()).make_plan("drain", app)


def then(steps: Callable[[Clock], Steps], *names: str) -> Callable[[Clock], Steps]:
    """The same, and then these keys."""

    def with_clock(clock: Clock) -> Steps:
        async def press(pilot: Driver, session: StillSession) -> None:
            await steps(clock)(pilot, session)
            await pilot.press(*names)
            await pilot.pause()

        return press

    return with_clock


def running(session: StillSession) -> dict[str, Any]:
    run = progress(targets=TARGETS)
    plan = drained("app2", session)
    told: list[Told] = [
        *gone_through(run, *FIRST),
        (0.0, at(run, "5/app2/1", "stage")),
        (0.0, RunbookEvent(kind="plan", task=task(run, "5/app2/1"), plan=plan, message=plan.title)),
    ]
    for second, (kind, step, says) in enumerate(
        (
            (EventKind.STEP_STARTED, 1, "drain app2 on every load balancer"),
            (EventKind.STEP_VERIFIED, 1, "drain on lb1 and lb2, 4 of 4 places"),
            (EventKind.STEP_STARTED, 2, "8 sessions left on app2"),
        ),
        21,
    ):
        event = Event(at=AT.replace(second=second), run_id="0123abcd", kind=kind, step=step, message=says)
        told.append((1.0, RunbookEvent(kind="event", task=task(run, "5/app2/1"), action_event=event)))
    return {"progress": run, "told": told}


def asked(session: StillSession) -> dict[str, Any]:
    run = progress(targets=TARGETS)
    plan = session.make_plan("drain", "app2")
    shown = ShownPlan(session, lambda: session.make_plan("drain", "app2"), plan)
    here = task(run, "5/app2/1")
    told = [*gone_through(run, *FIRST), (0.0, at(run, "5/app2/1", "stage"))]
    return {
        "progress": run,
        "told": told,
        "asks": StageQuestion(
            kind="plan", task=here, message=plan.title, plan=plan, choices=EVERY_WAY, shown_plan=shown
        ),
    }


def restarting(session: StillSession) -> dict[str, Any]:
    run = progress("rolling-restart", targets={"4": TARGETS["5"], "5": ("db2", "db3", "db1")})
    here = task(run, "5/db2/1")
    plan = session.make_plan("restart", "db2")
    done = ("1", "2", "3", *(f"4/{server}/{number}" for server in TARGETS["5"] for number in (1, 2)))
    asks = StageQuestion(kind="plan", task=here, message=plan.title, plan=plan, choices=EVERY_WAY)
    return {"progress": run, "told": [*gone_through(run, *done), (0.0, at(run, here.key, "stage"))], "asks": asks}


def unwinding(session: StillSession) -> dict[str, Any]:
    run = progress(
        targets=TARGETS, is_rolling_back=True, stage_outcomes=dict.fromkeys((*FIRST, "back/6/db2/1/db2"), "done")
    )
    stage = StageTable(name="ready", action="ready", on="app1")
    here = StageTask(key="back/5/app1/1/app1", stage=stage, target="app1", values={})
    plan = session.make_plan("ready", "app1")
    says = "rolling back completed changes, newest first"
    told: list[Told] = [
        (0.0, RunbookEvent(kind="unwinding", message=says)),
        (4.0, RunbookEvent(kind="stage", task=here)),
    ]
    return {
        "progress": run,
        "told": told,
        "asks": StageQuestion(kind="plan", task=here, message=plan.title, plan=plan, choices=DEFAULT_CHOICES),
    }


def question(session: StillSession) -> dict[str, Any]:
    run = progress("failover-drill")
    here = task(run, "3")
    asks = StageQuestion(kind="question", task=here, message=here.stage.question, choices=(*DEFAULT_CHOICES, "unwind"))
    return {"progress": run, "told": [*gone_through(run, "1", "2"), (0.0, at(run, "3", "stage"))], "asks": asks}


def identify_hosts(snapshot: Snapshot) -> Snapshot:
    """SSH has reached another system for each node, so the reboot needs no warning."""
    return replace(snapshot, nodes=tuple(replace(node, system_id=node.name) for node in snapshot.nodes))


def patching(session: StillSession) -> dict[str, Any]:
    changed = {"db2": session.snapshot.at - timedelta(minutes=12)}
    run = progress(targets={**TARGETS, "6": ("db2", "db3", "db1")}, changed_at_by_target=changed)
    here = task(run, "6/db2/2")
    asks = StageQuestion(
        kind="manual",
        task=here,
        message=here.fill_placeholders(here.stage.manual),
        choices=(*DEFAULT_CHOICES, "unwind"),
    )
    done = (*FIRST[:4], "6/db2/1")
    return {"progress": run, "told": [*gone_through(run, *done), (0.0, at(run, "6/db2/2", "stage"))], "asks": asks}


def paused(session: StillSession) -> dict[str, Any]:
    run = progress(targets=TARGETS)
    told = [*gone_through(run, *FIRST), (0.0, at(run, "5/app2/1", "paused", "paused before 'stop app2'"))]
    return {"progress": run, "told": told, "paused": True}


def problem(session: StillSession) -> dict[str, Any]:
    run = progress(targets=TARGETS)
    here = task(run, "5/app2/1")
    differs = ("db1 was PRIMARY, is DOWN",)
    summary = "the cluster has changed since the previous stage: "
    says = f"{here.title}: {summary}{differs[0]}"
    told = [*gone_through(run, *FIRST), (10.0, at(run, "5/app2/1", "problem", says))]
    asks = StageQuestion(
        kind="problem", task=here, message=says, problem=summary, regressions=differs, choices=EVERY_WAY
    )
    return {"progress": run, "told": told, "asks": asks}


def resumed(session: StillSession) -> dict[str, Any]:
    run = progress(targets=TARGETS, stage_outcomes=dict.fromkeys(FIRST, "done"), current_stage="5/app2/1")
    again = "Stop app1 (stage 4.1 for app1) is no longer in effect: app1 is in drain. The stage is repeated"
    del run.stage_outcomes["5/app1/1"]
    told: list[Told] = [(0.0, RunbookEvent(kind="check", message=again)), (0.0, at(run, "5/app1/1", "stage"))]
    return {"progress": run, "told": told}


def before_question(session: StillSession) -> dict[str, Any]:
    """A stage with a question has begun, but nobody is asked yet."""
    run = progress(targets={**TARGETS, "6": ("db2", "db3", "db1")})
    run.runbook = run.runbook.choose_stage_kinds(run.parameter_values)
    return {"progress": run, "told": [*gone_through(run, "1", "2", "3", "4"), (0.0, at(run, "6/db2/2", "stage"))]}


def finished(session: StillSession) -> dict[str, Any]:
    run = progress("failover-drill", outcome="done")
    told = [
        *gone_through(run, "1", "2", "3", "4", "5", "6"),
        (0.0, RunbookEvent(kind="finished", message="Planned failover drill: done")),
    ]
    return {"progress": run, "told": told, "ends": True}


def stopped(session: StillSession) -> dict[str, Any]:
    run = progress(targets=TARGETS, outcome="stopped")
    says = "stopped by the operator before 'stop app2'. To resume: `watchkeeper runbook resume 4f3a9c21`"
    told: list[Told] = [*gone_through(run, *FIRST), (0.0, RunbookEvent(kind="stopped", message=says))]
    return {"progress": run, "told": told, "ends": True}


def read(name: str, **fields: str) -> Callable[[Clock], Steps]:
    async def open_it(pilot: Driver, _: StillSession) -> None:
        await pilot.press("r")
        await pilot.until(lambda: "Unfinished" in pilot.read("left"))
        pilot.select_row("shelf", name)
        await pilot.press("enter")
        await pilot.pause()
        if fields.keys() - {"reason"}:
            await pilot.press("ctrl+o")
        for field, value in fields.items():
            pilot.app.screen.query_one(f"#field-{field} Input", Input).value = value
        screen = pilot.app.screen
        assert isinstance(screen, RunbookPreviewScreen)
        await pilot.until(lambda: not screen.dry_run_pending)

    return lambda _: open_it


def listed(*names: str) -> Callable[[Clock], Steps]:
    """The list of runbooks, once it has read the journal; then these keys."""

    async def open_it(pilot: Driver, _: StillSession) -> None:
        await pilot.press("r")
        await pilot.until(lambda: "Unfinished" in pilot.read("left"))
        await pilot.press(*names)
        await pilot.pause()

    return lambda _: open_it


async def resume(pilot: Driver, _: StillSession) -> None:
    await pilot.press("u")
    await pilot.until(lambda: isinstance(pilot.app.focused, Table) and bool(pilot.app.focused.selected_key))
    await pilot.press("enter")
    await pilot.until(
        lambda: isinstance(pilot.app.screen, RunbookPreviewScreen) and not pilot.app.screen.dry_run_pending
    )


def marked(action: str, *targets: str) -> Callable[[Clock], Steps]:
    """One action for several marked rows."""

    async def open_it(pilot: Driver, _: StillSession) -> None:
        pilot.app.navigator.open_plans(action, targets)
        await pilot.pause()
        screen = pilot.app.screen
        assert isinstance(screen, RunbookPreviewScreen)
        await pilot.until(lambda: not screen.dry_run_pending)

    return lambda _: open_it


def without_db2() -> Snapshot:
    snapshot = simulate_member_down(calm(), "db2")
    return replace(snapshot, fault_tolerance=measure_fault_tolerance(snapshot))


SCREENS: dict[str, tuple[Snapshot, Callable[[Clock], Steps]]] = {
    "list": (calm(), listed("end", "up", "up", "up")),
    "list-mistake": (calm(), listed()),
    "list-approval": (WAITED_FOR, listed("up")),
    "list-agree": (WAITED_FOR, listed("up", "y")),
    "list-unreadable": (calm(), lambda _: keys("r")),
    "reading-left": (calm(), lambda _: resume),
    "running": (draining(), runs(running)),
    "before-question": (without_db2(), runs(before_question)),
    "asked": (calm(), runs(asked)),
    "asked-details": (calm(), then(runs(asked), "ctrl+e")),
    "asked-member": (calm(), runs(restarting)),
    "asked-skip": (calm(), then(runs(asked), "s")),
    "asked-stop": (calm(), then(runs(asked), "x")),
    "asked-degraded": (ONE_IN_MAINT, runs(asked)),
    "dashboard-asks": (calm(), then(runs(asked), "escape")),
    "dashboard-runs": (draining(), then(runs(running), "escape")),
    "asked-moved": (calm(), runs(asked, moved=draining())),
    "unwinding": (draining("app1"), runs(unwinding)),
    "question": (calm(), runs(question)),
    "patching": (identify_hosts(without_db2()), runs(patching)),
    "paused": (calm(), runs(paused)),
    "paused-question": (without_db2(), then(runs(patching), "p")),
    "problem": (primary_lost(), runs(problem)),
    "resumed": (draining("app1"), runs(resumed)),
    "finished": (calm(), runs(finished)),
    "stopped": (calm(), runs(stopped)),
    "reading": (calm(), read("rolling-patch", reason="kernel 6.1.115")),
    "reading-options": (calm(), then(read("rolling-restart"), "ctrl+o")),
    "reading-details": (calm(), then(read("rolling-restart"), "ctrl+e")),
    "reading-refused": (primary_lost(), read("rolling-patch", reason="kernel 6.1.115")),
    "reading-several": (calm(), marked("resize", "db2", "db3")),
    "reading-stops": (calm(), marked("drain", "app1", "app2", "app3")),
    "reading-mistake": (calm(), read("rolling-patch", reason="kernel 6.1.115", deadline="soon")),
}


def _own_runbooks() -> Path:
    own = Path("watchkeeper", "runbooks")
    own.mkdir(parents=True)
    (own / "a-site-restart.toml").write_text(MISTAKEN)
    return own


@pytest.mark.parametrize("which", SCREENS)
async def test_a_screen_of_a_runbook_is_as_approved(
    which: str, as_approved: Gallery, clock: Clock, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    snapshot, steps = SCREENS[which]
    kept = UnreadableJournal() if which.endswith("unreadable") else earlier_runs(snapshot.cluster)
    session = StillSession(snapshot, kept)
    monkeypatch.chdir(tmp_path)  # a mistake tells the path of its file
    own = _own_runbooks()
    follow = steps(clock)
    await as_approved(console_on(session, own.parent), f"runbook-{which}", lambda pilot: follow(pilot, session))
