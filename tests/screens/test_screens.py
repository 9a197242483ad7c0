"""Every screen is as approved, at the sizes that terminals have."""

from copy import replace
from datetime import timedelta
from pathlib import Path

import pytest
from textual.containers import VerticalScroll
from textual.widgets import Input

from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation
from console.change.journal import Journal, JournalIntegrityProblem, VerificationResult
from console.change.values.events import Event, EventKind
from console.cluster.snapshot import Admin, Snapshot
from console.tui.screens.node.actions import ActionMenu
from console.tui.screens.runbooks.preview import RunbookPreviewScreen
from console.tui.screens.text import QuestionDialog
from console.tui.tour import Tour
from console.tui.widgets.table import Table
from tests.change.actions.nodes.stopped_nodes import stopped
from tests.cluster.evidence import situations
from tests.cluster.faults import FAULTS, electing, healthy, taken_over
from tests.cluster.pictures import (
    AT,
    begun,
    calm,
    crowd,
    draining,
    empty,
    failing,
    large,
    primary_lost,
    unknown,
    with_frontend,
    with_member,
    with_pools,
    with_spare,
    with_spare_server,
    with_spares,
)
from tests.screens.approved import OTHER_THEMES, Gallery
from tests.screens.steps import ONE_IN_MAINT, Steps, keys, plan
from tests.tui.driver import Driver
from tests.tui.fakes import StillSession, checking, console_on, never_connected
from tests.tui.records import FixedJournal, SlowJournal, UnreadableJournal, interrupted, journal, left_drained
from tests.tui.samples import samples, samples_until_fault

pytestmark = pytest.mark.thorough

State = tuple[Snapshot, Steps]
Told = tuple[EventKind, int | None, str, tuple[str, ...]]


def then(steps: Steps, *pressed: str) -> Steps:
    async def run_both(pilot: Driver, session: StillSession) -> None:
        await steps(pilot, session)
        await pilot.press(*pressed)

    return run_both


def progress(*events: Told, end: tuple[Outcome, str] | None = None) -> Steps:
    async def run_it(pilot: Driver, session: StillSession) -> None:
        run = session.start(session.make_plan("drain", "app2"), Confirmation("kernel update"))
        for second, (kind, step, says, choices) in enumerate(events, 5):
            at = AT.replace(second=second)
            run.events.append(
                Event(
                    at=at,
                    run_id=run.id,
                    kind=kind,
                    step=step,
                    message=says,
                    choices=choices,
                    question=says.partition(":")[0],
                )
            )
        if end is not None:
            run.outcome = end[0]
            last = Event(at=AT.replace(minute=1), run_id=run.id, kind=EventKind(str(end[0])), step=None, message=end[1])
            run.events.append(last)
        await pilot.press("R")
        await pilot.pause()

    return run_it


def events(before: Snapshot) -> Steps:
    """The picture was another one first."""

    async def change(pilot: Driver, session: StillSession) -> None:
        after = session.picture
        pilot.app.feed.is_recording = False
        pilot.app.feed.publish(before)
        pilot.app.feed.is_recording = True
        pilot.app.feed.publish(after)
        await pilot.pause()

    return change


def theme(name: str) -> Steps:
    async def choose(pilot: Driver, _: StillSession) -> None:
        pilot.app.theme = name
        await pilot.pause()

    return choose


async def read_journal(pilot: Driver, _: StillSession) -> None:
    await pilot.press("6")
    while pilot.app.screen.query_one(Table).selected_key is None:
        await pilot.pause()


async def a_change(pilot: Driver, session: StillSession) -> None:
    """The drain that ended well."""
    await read_journal(pilot, session)
    await pilot.press("end", "enter")
    await pilot.pause()


async def its_records(pilot: Driver, session: StillSession) -> None:
    await a_change(pilot, session)
    await pilot.press("enter")
    await pilot.until(lambda: "verifying" not in pilot.read("verdict"))


async def a_record(pilot: Driver, session: StillSession) -> None:
    await its_records(pilot, session)
    await pilot.press("enter")


async def paused(pilot: Driver, session: StillSession) -> None:
    """What is on screen is 12 s old, and the Primary is lost since."""
    await pilot.press("Z")
    pilot.app.feed.publish(replace(primary_lost(), at=session.picture.at + timedelta(seconds=12)))
    await pilot.pause()


async def marked_menu(pilot: Driver, _: StillSession) -> None:
    """What can be done to two, once that is known."""
    await pilot.press("space", "space", "a")
    menu = pilot.app.screen
    assert isinstance(menu, ActionMenu)
    await pilot.until(lambda: not checking(menu))
    await pilot.pause()


async def together(pilot: Driver, session: StillSession) -> None:
    """Two servers are marked, and what draining both would do is read."""
    await pilot.press("space", "space", "a", "enter")
    await pilot.pause()
    screen = pilot.app.screen
    assert isinstance(screen, RunbookPreviewScreen)
    screen.query_one("#field-reason Input", Input).value = "kernel update"
    await pilot.until(lambda: not screen.dry_run_pending)
    screen.query_one("#page", VerticalScroll).scroll_to(y=4, animate=False)


def moved(then: Snapshot, steps: Steps) -> Steps:
    """The cluster is another one after these steps."""

    async def move(pilot: Driver, session: StillSession) -> None:
        await steps(pilot, session)
        session.picture = then
        pilot.app.feed.publish(then)

    return move


async def a_tour(pilot: Driver, _: StillSession) -> None:
    pilot.app.tour = Tour({})
    pilot.app.redraw_key_bar()


async def leave_with_changes(pilot: Driver, _: StillSession) -> None:
    await pilot.press("q")
    await pilot.until(lambda: isinstance(pilot.app.screen, QuestionDialog))


async def leave_while_running(pilot: Driver, session: StillSession) -> None:
    await progress(*DRAINED)(pilot, session)
    await pilot.press("escape", "q")


READ_ONLY = "journal /var/lib/watchkeeper/journal.sqlite3 cannot be written: disk full"
CHANGED = JournalIntegrityProblem(7, "changed", "record 7 was changed: its content does not match its hash")
ALONE = with_pools(ONE_IN_MAINT, "app1", admin=Admin.DRAIN, sessions=3)
DRAINED: tuple[Told, ...] = (
    (EventKind.STEP_STARTED, 1, "drain app2 on every load balancer", ()),
    (EventKind.STEP_VERIFIED, 1, "drain on lb1 and lb2, 4 of 4 places", ()),
    (EventKind.STEP_STARTED, 2, "wait until app2 has no sessions", ()),
    (EventKind.STEP_STARTED, 2, "8 sessions left on app2", ()),
)
ASKED: Told = (
    EventKind.STEP_STARTED,
    2,
    "3 sessions left on app2 after 60 s: wait, extend, end-sessions, undo?",
    ("wait", "extend", "end-sessions", "undo"),
)
FINISHED: tuple[Told, ...] = (
    (EventKind.STEP_VERIFIED, 2, "no session left on lb1 and lb2", ()),
    (EventKind.STEP_STARTED, 3, "put app2 into maintenance on every load balancer", ()),
    (EventKind.STEP_VERIFIED, 3, "app2 is in maintenance on lb1 and lb2", ()),
    (EventKind.STEP_STARTED, 4, "wait until app2 has no requests in flight", ()),
    (EventKind.STEP_VERIFIED, 4, "no session left on lb1 and lb2", ()),
    (EventKind.STEP_STARTED, 5, "disable app2 in the configuration", ()),
    (EventKind.STEP_VERIFIED, 5, "the configuration of lb1 and lb2 has the new line for app2", ()),
)
FAILED = "3 sessions left on app2. Rolled back; no changes remain"
LOST = "lb1 was asked and its answer is lost; look at app2 before anything else"
UNDONE: tuple[Told, ...] = (
    (EventKind.FAILED, 2, "timed out after 60 s: 3 sessions left on app2", ()),
    (EventKind.UNDOING, 1, "roll back: drain app2 on every load balancer", ()),
    (EventKind.UNDONE, 1, "ready on lb1 and lb2, 4 of 4 places", ()),
)
SCREENS: dict[str, State] = {
    "dashboard-calm": (healthy(), keys()),
    **{f"dashboard-fault-{name}": (make(), events(healthy())) for name, make in FAULTS.items()},
    "dashboard-evidence-socket-moved": (situations.socket_moved().explain(), events(healthy())),
    "dashboard-evidence-open-files": (situations.open_files().explain(), events(healthy())),
    "dashboard-evidence-crash-loop": (situations.hidden_crash_loop().explain(), events(healthy())),
    "dashboard-evidence-no-index": (situations.no_index().explain(), events(healthy())),
    "dashboard-evidence-denied": (situations.unreadable_log().explain(), events(healthy())),
    "dashboard-taken-over": (taken_over(), events(healthy())),
    "dashboard-primary-lost": (primary_lost(), events(calm())),
    "dashboard-draining": (draining(), events(calm())),
    "dashboard-unknown": (unknown(), keys()),
    "dashboard-empty": (empty(), keys()),
    "dashboard-large": (large(150), keys()),
    "dashboard-crowd": (crowd(), keys()),
    "dashboard-spares": (with_spares(draining()), keys()),
    "dashboard-failing": (failing("app1", "app3"), events(calm())),
    "dashboard-closed": (with_frontend(calm(), "lb1", "lb2", closed=True), events(calm())),
    "dashboard-locked": (with_member(calm(), "db1", backup_lock=True), events(calm())),
    "findings-failing": (failing("app1", "app3"), keys("f")),
    "plan-no-replacement": (failing("app1", "app3"), plan("drain", "app2")),
    "dashboard-read-only": (calm(), keys()),
    "dashboard-filter": (large(), keys("slash", "1", "9", "enter")),
    "dashboard-no-pattern": (large(), keys("slash", "left_square_bracket")),
    "dashboard-begun": (begun(), keys()),
    "dashboard-sorted": (draining(), keys("S", "S")),
    "dashboard-faults": (primary_lost(), keys("exclamation_mark")),
    "dashboard-paused": (draining(), paused),
    "dashboard-enlarged-servers": (large(150), keys("ctrl+e")),
    "dashboard-enlarged-hosts": (primary_lost(), keys("ctrl+e", "tab", "tab")),
    "dashboard-enlarged-charts": (healthy(), keys("ctrl+e", "tab", "tab", "tab")),
    "dashboard-marked": (calm(), keys("space", "space")),
    "detail-held": (with_spares(draining()), keys("down", "enter")),
    "detail-spare": (with_spares(draining()), keys("tab", "end", "enter")),
    "plan-safe": (calm(), plan("drain", "app2")),
    "plan-details": (calm(), then(plan("restart", "db1"), "ctrl+e")),
    "plan-options": (calm(), then(plan("drain", "app2"), "ctrl+o")),
    "plan-degraded": (ONE_IN_MAINT, plan("drain", "app2")),
    "plan-moved": (calm(), moved(ONE_IN_MAINT, plan("drain", "app2"))),
    "plan-read-only": (calm(), plan("drain", "app2")),
    "plan-refused": (ALONE, plan("drain", "app2")),
    "plan-step-down": (calm(), plan("step-down", "db1")),
    "plan-add-server": (with_spare_server(calm()), plan("add-server", "app4")),
    "plan-add-secondary": (with_spare(calm()), plan("add-secondary", "db4")),
    "plan-resize": (calm(), plan("resize", "db2", memory="8GiB")),
    "plan-resize-form": (calm(), plan("resize", "db2")),
    "plan-start": (stopped("db2"), plan("start", "db2")),
    "plan-resize-primary": (calm(), plan("resize", "db1", memory="8GiB")),
    "menu": (calm(), keys("down", "a")),
    "menu-down": (stopped("db2"), keys("tab", "down", "a")),
    "menu-refused": (ALONE, keys("down", "a")),
    "menu-read-only": (calm(), keys("down", "a")),
    "menu-marked": (calm(), marked_menu),
    "menu-balancer": (calm(), keys("shift+tab", "a")),
    "runbook-reading-marked": (calm(), together),
    "findings": (electing(), keys("f")),
    "findings-mended": (ALONE, keys("f")),
    "findings-filter": (unknown(), keys("f", "slash", *"db3", "enter")),
    "findings-none": (calm(), keys("f")),
    "findings-unknown": (unknown(), keys("f")),
    "headroom": (calm(), keys("h")),
    "headroom-unknown": (unknown(), keys("h")),
    "headroom-begun": (begun(), keys("h")),
    "headroom-empty": (empty(), keys("h")),
    "progress": (calm(), progress(*DRAINED)),
    "progress-question": (calm(), progress(*DRAINED, ASKED)),
    "progress-done": (calm(), progress(*DRAINED, *FINISHED, end=(Outcome.DONE, "Drain app2: done"))),
    "progress-undone": (calm(), progress(*DRAINED, ASKED, *UNDONE, end=(Outcome.FAILED, FAILED))),
    "progress-result-unknown": (calm(), progress(*DRAINED[:1], end=(Outcome.UNKNOWN, LOST))),
    "journal": (calm(), read_journal),
    "journal-change": (calm(), a_change),
    "journal-records": (calm(), its_records),
    "journal-record": (calm(), a_record),
    "journal-filter": (calm(), keys("6", "slash", *"maint", "enter")),
    "journal-empty": (calm(), keys("6")),
    "journal-loading": (calm(), keys("6")),
    "journal-unreadable": (calm(), keys("6")),
    "unfinished": (calm(), keys("u")),
    "unfinished-undone": (calm(), keys("u", "down")),
    "unfinished-sure": (calm(), keys("u", "u")),
    "unfinished-unreadable": (calm(), keys("u")),
    "unfinished-none": (calm(), keys("u")),
    "help": (calm(), keys("question_mark")),
    "help-search": (calm(), keys("question_mark", "slash", *"save", "enter")),
    "themes": (calm(), keys("T")),
    "finder": (calm(), keys("ctrl+p", *"failover")),
    "finder-empty": (calm(), keys("colon")),
    "finder-no-match": (calm(), keys("colon", *"jurnal")),
    "quit-while-running": (calm(), leave_while_running),
    "quit-with-changes": (draining(), leave_with_changes),
    **{f"dashboard-{name}": (electing(), theme(name)) for name in OTHER_THEMES},
    "dashboard-tour": (healthy(), a_tour),
    "too-small": (calm(), keys()),
}
CONNECTING = ("dashboard", "topology")


def _kept(name: str, snapshot: Snapshot) -> Journal:
    """The journal that a state needs."""
    if name.endswith("-unreadable"):
        return UnreadableJournal()
    if name.endswith("-loading"):
        return SlowJournal()
    if name in ("journal-empty", "unfinished-none"):
        return FixedJournal()
    if name == "quit-with-changes":
        return left_drained(snapshot.cluster)
    if name.startswith("dashboard-") and name != "dashboard-marked":
        return FixedJournal(*(record for record in journal().read_records() if record.run_id == "0123abcd"))
    return interrupted(snapshot.cluster) if name.startswith("unfinished") else journal()


@pytest.mark.parametrize("name", SCREENS)
async def test_a_screen_is_as_approved(
    name: str, as_approved: Gallery, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    snapshot, steps = SCREENS[name]
    kept = _kept(name, snapshot)
    session = StillSession(snapshot, kept, READ_ONLY if name.endswith("read-only") else "")
    if name.startswith("dashboard-") and snapshot.has_been_read:
        is_fault = "-fault-" in name or snapshot.availability.is_failing
        session.samples = samples_until_fault(healthy(), snapshot) if is_fault else samples(snapshot)
    monkeypatch.setattr(
        "console.tui.screens.records.verify_chain", lambda _: VerificationResult(9, "5be2f00d00112233", (CHANGED,))
    )
    try:
        await as_approved(console_on(session, tmp_path), name, lambda pilot: steps(pilot, session))
    finally:
        if isinstance(kept, SlowJournal):
            kept.may_answer.set()


@pytest.mark.parametrize("opens", CONNECTING)
async def test_a_screen_before_the_first_picture_is_as_approved(
    opens: str, as_approved: Gallery, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It says what is awaited."""
    monkeypatch.setattr("console.tui.screens.dashboard.screen.LOADING_TIMER_INTERVAL_S", 3600.0)
    app = never_connected("passwork-prod")
    app.first_view = opens
    await as_approved(app, f"{opens}-connecting", None)
