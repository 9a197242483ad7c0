"""Runbooks in the console, with real keys and the real engine, on a cluster in memory."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock, patch

import pytest
from textual.widgets import Button, Input

from console.change.journal import Journal, JournalError
from console.change.runbook.execution import RunbookRun
from console.change.runbook.library import load_runbook
from console.change.runbook.operator import Answer, RunbookEvent
from console.change.runbook.progress import RunbookProgress, list_runbook_runs
from console.change.values.events import EventKind
from console.cluster.snapshot import Approval
from console.tui.app import Console
from console.tui.screens.confirm import ConfirmDialog
from console.tui.screens.dashboard.screen import Dashboard
from console.tui.screens.runbooks.library import RunbooksScreen
from console.tui.screens.runbooks.preview import RunbookPreviewScreen
from console.tui.screens.runbooks.run import RunbookRunScreen
from console.tui.screens.text import QuestionDialog
from console.tui.widgets.fields import ConfirmButton, ConfirmInput
from tests.change.memory_session import memory_session
from tests.change.runbook.operator import Says, followed
from tests.memory import World
from tests.tui.driver import Driver, drive
from tests.tui.fakes import console_on

pytestmark = [pytest.mark.virtual_time(step_s=0.25), pytest.mark.thorough]

TEXT = """
title = "Out and in again"
purpose = "a test"

[[parameters]]
name = "server"
type = "app server"

[[parameters]]
name = "weight"
type = "integer"
default = 0

[[stages]]
name = "out"
action = "set-weight"
on = "{server}"
with = { weight = "{weight}" }

[[stages]]
name = "look"
question = "Is {server} idle?"

[[stages]]
name = "all replicate"
check = "every member replicates"

[[stages]]
name = "in"
action = "set-weight"
on = "{server}"
"""


@asynccontextmanager
async def opened(folder: Path, size: tuple[int, int] = (120, 40)) -> AsyncIterator[tuple[Driver, Console, World]]:
    """The console on a cluster in memory, with the bundled runbooks and the one of these tests."""
    (folder / "runbooks").mkdir()
    (folder / "runbooks" / "turns.toml").write_text(TEXT)
    async with memory_session(folder) as (session, world), drive(console_on(session, folder), size) as pilot:
        yield pilot, pilot.app, world


async def read(pilot: Driver, *, server: str = "app2", reason: str = "kernel") -> RunbookPreviewScreen:
    """Open the runbook of these tests and fill in its fields."""
    await pilot.press("r")
    pilot.select_row("shelf", "turns")
    await pilot.press("enter")
    await pilot.pause()
    screen = pilot.app.screen
    assert isinstance(screen, RunbookPreviewScreen)
    screen.query_one("#field-server Input", Input).value = server
    screen.query_one("#field-reason Input", Input).value = reason
    await pilot.pause()
    await pilot.until(lambda: not screen.dry_run_pending)
    return screen


async def test_the_screen_asks_to_wait_only_while_the_dry_run_lasts(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with opened(tmp_path) as (pilot, console, _):
        screen = await read(pilot)
        may_end = asyncio.Event()
        dry_run = console.feed.session.read_and_dry_run

        async def wait_and_dry_run(*arguments: Any) -> object:
            await may_end.wait()
            return await dry_run(*arguments)

        monkeypatch.setattr(console.feed.session, "read_and_dry_run", wait_and_dry_run)
        await pilot.press("ctrl+r")
        screen.query_one("#go", Button).press()
        await pilot.see("Wait for the result of the dry run")
        may_end.set()
        await pilot.see("To start:")
        assert (screen.start_requested, pilot.notices) == (False, [])


async def test_without_a_reason_the_runbook_does_not_start_and_the_reason_is_requested(tmp_path: Path) -> None:
    async with opened(tmp_path) as (pilot, console, _):
        screen = await read(pilot, reason="")
        screen.query_one("#go").focus()
        await pilot.press("enter")
        await pilot.until(lambda: "enter a reason" in pilot.read("says-reason"))
        assert console.screen is screen
        assert not console.navigator.runbook_driver.is_active
        await pilot.press(*"disk")
        await pilot.until(lambda: "required" in pilot.read("says-reason"))


async def test_the_form_of_a_runbook_starts_in_its_first_empty_field_and_enter_leads_to_the_button(
    tmp_path: Path,
) -> None:
    async with opened(tmp_path) as (pilot, console, _):
        screen = await read(pilot, server="", reason="")
        assert console.focused is screen.query_one("#field-server Input")
        await pilot.press(*"app2", "enter")
        assert console.focused is screen.query_one("#field-reason Input")
        await pilot.press("enter", *"disk", "enter")
        assert console.focused is screen.query_one("#go")
        assert not console.navigator.runbook_driver.is_active


async def test_a_runbook_that_would_stop_early_says_what_stays_changed_and_needs_the_cluster_s_name(
    tmp_path: Path,
) -> None:
    async with opened(tmp_path) as (pilot, console, world):
        world.kill("db3")
        console.feed.publish(await console.feed.session.refresh())
        screen = await read(pilot)
        assert "Would stop at stage 3, all replicate" in pilot.read("state")
        assert "stays changed: Set the weight of app2 to 0" in pilot.read("state")
        assert str(screen.query_one("#go", Button).label) == "Start, up to stage 2"
        screen.query_one("#go").focus()
        await pilot.press("enter")
        typed = screen.query_one(ConfirmInput)
        await pilot.until(lambda: console.focused is typed)
        await pilot.press("x", "enter")
        assert not console.navigator.runbook_driver.is_active
        typed.value = console.feed.session.cluster
        await pilot.press("enter")
        await pilot.until(lambda: console.navigator.runbook_driver.is_active)


async def test_a_dry_run_that_has_found_a_problem_is_repeated_until_the_problem_is_over(tmp_path: Path) -> None:
    async with opened(tmp_path) as (pilot, console, world):
        world.kill("db3")
        console.feed.publish(await console.feed.session.refresh())
        screen = await read(pilot)
        assert "Would stop at stage 3" in pilot.read("state")
        screen.query_one(ConfirmInput).focus()
        world.revive("db3")
        await console.feed.session.refresh()
        await pilot.until(lambda: "Would stop" not in pilot.read("state"))
        await pilot.pause()
        assert console.focused is screen.query_one("#go"), "its field for the confirmation is gone"


async def test_an_invalid_value_is_explained_in_full_above_the_fields(tmp_path: Path) -> None:
    async with opened(tmp_path) as (pilot, _, _):
        await read(pilot, server="ap2")
        says = " ".join(pilot.read("state").split())
        assert "server: no app server 'ap2'; did you mean 'app2'? there are: app1, app2, app3" in says


async def test_an_action_for_several_nodes_starts_only_when_its_values_are_given(tmp_path: Path) -> None:
    async with opened(tmp_path) as (pilot, console, _):
        console.navigator.open_plans("resize", ("db2", "db3"))
        await pilot.until(lambda: isinstance(console.screen, RunbookPreviewScreen) and console.screen.is_mounted)
        await pilot.until(lambda: "Cannot start: No new size for db2" in pilot.read("state"))
        go = console.screen.query_one("#go", Button)
        assert not go.display
        console.screen.query_one("#field-cpus Input", Input).value = "4"
        await pilot.until(lambda: go.display)


async def begin(pilot: Driver, console: Console) -> RunbookRunScreen:
    """Start the runbook, up to the plan of its first stage. Each plan is asked, as if it had become worse."""
    screen = await read(pilot)
    screen.query_one(ConfirmInput).value = console.feed.session.cluster
    screen.query_one("#go").focus()
    await pilot.pause()
    with patch.object(RunbookRun, "confirm"):
        await pilot.press("enter")
        driver = console.navigator.runbook_driver
        await pilot.until(lambda: driver.question is not None and isinstance(console.screen, RunbookRunScreen))
    await pilot.pause()
    assert isinstance(console.screen, RunbookRunScreen)
    return console.screen


async def yes(pilot: Driver, console: Console) -> None:
    """Answer yes, and wait for the next question."""
    asked = console.navigator.runbook_driver.question
    console.screen.query_one("#go").focus()
    await pilot.pause()
    await pilot.press("enter")
    await pilot.until(
        lambda: (
            console.navigator.runbook_driver.question is not asked
            and (
                console.navigator.runbook_driver.question is not None or not console.navigator.runbook_driver.is_active
            )
        ),
    )
    await pilot.pause()


def kept(console: Console) -> RunbookProgress:
    """The run as recorded in the journal."""
    journal = console.feed.session.journal
    assert journal is not None
    [found] = list_runbook_runs(journal.read_records())
    return found


async def test_a_new_question_is_visible_after_the_page_was_scrolled(tmp_path: Path) -> None:
    async with opened(tmp_path, (80, 24)) as (pilot, console, _):
        screen = await begin(pilot, console)
        page = screen.query_one("#page")
        await pilot.press("ctrl+e")
        await pilot.until(lambda: page.max_scroll_y > 0)
        page.scroll_end(animate=False)
        await pilot.until(lambda: page.scroll_offset.y > 0)
        screen.query_one("#go").focus()
        await pilot.press("enter")
        await pilot.until(
            lambda: (
                console.navigator.runbook_driver.question is not None
                and console.navigator.runbook_driver.question.kind == "question"
            ),
        )
        await pilot.until(lambda: page.scroll_offset.y == 0)


async def test_a_runbook_is_read_confirmed_once_answered_and_finished(tmp_path: Path) -> None:
    async with opened(tmp_path) as (pilot, console, world):
        (await read(pilot)).query_one("#go").focus()
        await pilot.see("This confirms all changes.")
        await pilot.press("enter")
        await pilot.see("Is app2 idle?")
        assert "lb1: set server app/app2 weight 0" in world.command_log
        await yes(pilot, console)
        assert "● DONE" in pilot.read("text")
        found = kept(console)
        assert (found.outcome, found.reason, found.parameter_values) == (
            "done",
            "kernel",
            {"server": "app2", "weight": 0},
        )


async def test_enter_confirms_a_safe_plan_and_a_question_without_tab(tmp_path: Path) -> None:
    async with opened(tmp_path) as (pilot, console, world):
        await begin(pilot, console)
        await pilot.press("enter")
        await pilot.see("Is app2 idle?")
        assert "lb1: set server app/app2 weight 0" in world.command_log
        await pilot.press("enter")
        await pilot.until(lambda: kept(console).stage_outcomes.get("2") == "done")


async def test_an_enter_that_arrives_together_with_the_question_confirms_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with opened(tmp_path) as (pilot, console, world):
        await begin(pilot, console)
        driver = console.navigator.runbook_driver
        first = driver.question
        monkeypatch.setattr("console.tui.widgets.fields.CONFIRM_DELAY_S", 5.0)  # this clock moves in large steps
        await pilot.pause(5.0)
        await pilot.press("r")
        await pilot.until(lambda: driver.question not in (None, first))
        await pilot.press("enter", "enter")
        assert console.screen.query_one("#go", ConfirmButton).was_pressed_too_soon
        assert not world.command_log


async def test_the_details_of_a_plan_are_on_ctrl_e_and_do_not_hide_the_next_question(tmp_path: Path) -> None:
    async with opened(tmp_path) as (pilot, console, _):
        await begin(pilot, console)
        assert "set server app/app2 weight 0" not in pilot.read("text")
        await pilot.press("ctrl+e")
        await pilot.see("set server app/app2 weight 0")
        await pilot.press("enter")
        await pilot.see("Is app2 idle?")


async def test_an_empty_field_shows_its_valid_values(tmp_path: Path) -> None:
    async with opened(tmp_path) as (pilot, _, _):
        await pilot.press("r")
        pilot.select_row("shelf", "turns")
        await pilot.press("enter")
        await pilot.pause()
        assert "app server (app1, app2, app3)" in pilot.read("says-server")
        assert "required" in pilot.read("says-reason")


async def test_it_does_not_start_without_a_reason_or_with_an_invalid_value(tmp_path: Path) -> None:
    async with opened(tmp_path) as (pilot, console, _):
        screen = await read(pilot, server="ap2", reason="")
        assert "no app server 'ap2'; did you mean 'app2'?" in pilot.read("says-server")
        screen.query_one("#go").focus()
        await pilot.pause()
        await pilot.press("enter")
        assert console.screen is screen
        screen.query_one("#field-server Input", Input).value = "app2"
        await pilot.pause()
        screen.query_one("#go").focus()
        await pilot.pause()
        await pilot.press("enter")
        assert console.screen is screen
        assert console.focused is screen.query_one("#field-reason Input")
        assert not console.navigator.runbook_driver.is_active


async def test_a_runbook_with_a_degraded_plan_needs_the_name_of_the_cluster_once(tmp_path: Path) -> None:
    async with opened(tmp_path) as (pilot, console, world):
        world.kill("app3")
        await console.feed.session.refresh()
        (await read(pilot)).query_one(ConfirmInput).focus()
        await pilot.press(*"app2", "enter")
        assert not console.navigator.runbook_driver.is_active
        await pilot.press(*["backspace"] * 4, *console.feed.session.cluster, "enter")
        await pilot.see("Is app2 idle?")


async def test_a_degraded_plan_is_confirmed_by_typing_its_target(tmp_path: Path) -> None:
    async with opened(tmp_path) as (pilot, console, world):
        world.kill("app3")
        await console.feed.session.refresh()
        screen = await begin(pilot, console)
        assert "type app2" in pilot.read("says-confirm")
        screen.query_one(ConfirmInput).focus()
        await pilot.press("a", "p", "p", "1", "enter")
        assert not world.command_log
        await pilot.press("backspace", "2", "enter")
        await pilot.until(lambda: bool(world.command_log))


async def test_the_key_to_stop_works_in_the_empty_confirmation_field(tmp_path: Path) -> None:
    async with opened(tmp_path) as (pilot, console, world):
        world.kill("app3")
        await console.feed.session.refresh()
        field = (await begin(pilot, console)).query_one(ConfirmInput)
        await pilot.press("a", "x")
        assert (field.value, "x stop" in pilot.read("keys")) == ("ax", False)
        await pilot.press("backspace", "backspace")
        assert "x stop" in pilot.read("keys")
        await pilot.press("x")
        await pilot.until(lambda: "Stop the runbook?" in pilot.words)
        assert field.value == ""


async def test_a_problem_is_shown_with_its_choices_and_the_stage_can_be_retried_when_it_is_fixed(
    tmp_path: Path,
) -> None:
    async with opened(tmp_path) as (pilot, console, world):
        await begin(pilot, console)
        await yes(pilot, console)
        world.kill("db3")
        await yes(pilot, console)
        assert console.navigator.runbook_driver.question is not None
        assert console.navigator.runbook_driver.question.kind == "problem"
        assert "2 of 3; missing: db3" in pilot.read("text")
        assert "Read the cluster again" in pilot.read("state")
        world.revive("db3")
        await pilot.press("r")
        await pilot.until(
            lambda: (
                console.navigator.runbook_driver.question is not None
                and console.navigator.runbook_driver.question.kind == "plan"
            ),
        )


async def test_a_stage_is_skipped_only_with_a_reason(tmp_path: Path) -> None:
    async with opened(tmp_path) as (pilot, console, world):
        await begin(pilot, console)
        await pilot.press("s")
        sure = console.screen
        assert isinstance(sure, ConfirmDialog)
        sure.query_one("#go").focus()
        await pilot.pause()
        await pilot.press("enter")
        await pilot.until(lambda: console.focused is sure.query_one("#why"))
        assert console.screen is sure
        await pilot.until(lambda: not sure.query_one("#go").has_class("-active"))  # until then it ignores keys
        sure.query_one("#why", Input).value = "it is out already"
        sure.query_one("#go").focus()
        await pilot.pause()
        await pilot.press("enter")
        await pilot.until(lambda: kept(console).stage_outcomes.get("1") == "skipped")
        assert not world.command_log


async def test_the_runbook_continues_when_its_screen_is_closed_and_r_reopens_it(tmp_path: Path) -> None:
    async with opened(tmp_path) as (pilot, console, _):
        await begin(pilot, console)
        await pilot.press("escape")
        assert isinstance(console.screen, Dashboard)
        assert "answer (r): out" in pilot.read("header")
        await pilot.press("r")
        assert isinstance(console.screen, RunbookRunScreen)
        assert console.navigator.runbook_driver.is_active


async def test_a_pause_begins_before_the_next_stage_and_lasts_until_it_is_ended(tmp_path: Path) -> None:
    async with opened(tmp_path) as (pilot, console, _):
        await begin(pilot, console)
        await pilot.press("p")
        await pilot.until(lambda: "PAUSED  Press c to continue" in pilot.read("state"))
        console.screen.query_one("#go").focus()
        await pilot.pause()
        await pilot.press("enter")
        await pilot.until(lambda: console.navigator.runbook_driver.events[0][1].kind == "paused")
        assert "PAUSED" in pilot.read("state")
        assert kept(console).current_stage == "1"
        await pilot.press("c")
        await pilot.until(lambda: console.navigator.runbook_driver.question is not None)
        assert kept(console).current_stage == "2"
        await pilot.until(lambda: "Waiting for your answer" in pilot.read("state"))
        assert str(console.screen.query_one("#no", Button).label) == "No, stop"
        await pilot.press("p")
        await pilot.until(lambda: "PAUSED" in pilot.read("state"))
        assert "Waiting for your answer" not in pilot.read("state")


async def test_stop_asks_for_confirmation_and_the_run_can_be_resumed(tmp_path: Path) -> None:
    async with opened(tmp_path) as (pilot, console, _):
        await begin(pilot, console)
        await yes(pilot, console)
        await pilot.press("x")
        assert isinstance(console.screen, QuestionDialog)
        await pilot.press("enter")
        assert console.navigator.runbook_driver.is_active, "staying has the focus"
        await pilot.press("x", "tab", "enter")
        await pilot.until(lambda: not console.navigator.runbook_driver.is_active)
        assert kept(console).outcome == "stopped"
        await pilot.press("escape", "r")
        assert isinstance(console.screen, RunbooksScreen)
        await pilot.until(lambda: "To resume or roll back, press u" in pilot.read("left"))
        await pilot.press("u")
        await pilot.until(lambda: kept(console).id in (getattr(console.focused, "selected_key", "") or ""))
        await pilot.press("enter")
        await pilot.until(
            lambda: isinstance(console.screen, RunbookPreviewScreen) and not console.screen.dry_run_pending
        )
        await pilot.until(lambda: "press Enter on [Resume]" in pilot.read("state"))
        assert console.focused is console.screen.query_one("#go")
        await pilot.press("enter")
        await pilot.until(lambda: console.navigator.runbook_driver.question is not None)
        assert console.navigator.runbook_driver.question is not None
        assert console.navigator.runbook_driver.question.task.key == "2", "what was done is not asked again"


async def test_a_resumed_change_shows_its_completed_steps_with_their_results(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("console.change.journal.run_state.is_writer_alive", lambda body: False)
    async with opened(tmp_path) as (pilot, console, _):
        runbook = load_runbook("rolling-patch", tmp_path)
        run = await RunbookRun.start(console.feed.session, Says(), runbook, runbook.resolve_values({}), "a test")
        with monkeypatch.context() as killed, suppress(JournalError):

            def at(_: RunbookRun, moment: RunbookEvent) -> None:
                if moment.action_event and (moment.action_event.kind, moment.action_event.step) == (
                    EventKind.STEP_VERIFIED,
                    2,
                ):
                    killed.setattr(Journal, "append", AsyncMock(side_effect=JournalError("killed")))

            await followed(run, at)
        await console.navigator.runbook_driver.resume(console.feed.session, run.progress.id)
        await console.push_screen(RunbookRunScreen(console.feed, console.navigator.runbook_driver))
        await pilot.until(lambda: console.navigator.runbook_driver.question is not None)
        await pilot.pause()
        await yes(pilot, console)
        assert console.navigator.runbook_driver.question is not None
        assert console.navigator.runbook_driver.question.task.key == "5/app1/2"
        await pilot.press("ctrl+e")
        events = pilot.read("text").partition("EVENTS, NEWEST FIRST")[2].partition("COMMAND TO RESUME")[0]
        assert "● proved   step 2" in events
        assert "running" not in events


async def test_a_rollback_consists_of_plans_that_are_confirmed(tmp_path: Path) -> None:
    async with opened(tmp_path) as (pilot, console, world):
        await begin(pilot, console)
        await yes(pilot, console)
        await pilot.press("u", "tab", "enter")
        await pilot.until(
            lambda: (
                console.navigator.runbook_driver.question is not None
                and console.navigator.runbook_driver.question.kind == "plan"
            ),
        )
        await pilot.pause()
        assert "roll back stage 1 for app2" in pilot.read("stages")
        await pilot.press("x", "tab", "enter")
        await pilot.until(lambda: not console.navigator.runbook_driver.is_active)
        assert "Esc, then u" in " ".join(pilot.read("text").split())
        await pilot.press("escape", "u")
        await pilot.until(lambda: kept(console).id in (getattr(console.focused, "selected_key", "") or ""))
        await pilot.press("enter")
        await pilot.until(lambda: "Each rollback asks for confirmation" in pilot.read("state"))
        await pilot.press("ctrl+e")
        assert "DRY RUN" not in pilot.read("text")
        await pilot.press("enter")
        await pilot.until(lambda: console.navigator.runbook_driver.question is not None)
        await pilot.pause()
        await yes(pilot, console)
        assert kept(console).outcome == "unwound"
        assert "ROLLED BACK" in pilot.read("text")
        assert world.command_log[-1].endswith("weight 100")


async def test_a_plan_must_be_updated_before_confirmation_if_the_cluster_has_changed(tmp_path: Path) -> None:
    async with opened(tmp_path) as (pilot, console, world):
        screen = await begin(pilot, console)
        for balancer in world.balancers.values():
            balancer.weights |= {place: 7 for place in balancer.weights if place[1] == "app2"}
        console.feed.publish(await console.feed.session.refresh())
        await pilot.until(lambda: "The cluster has changed" in pilot.read("state"))
        assert not screen.query_one("#buttons").display
        asked = console.navigator.runbook_driver.question
        await pilot.press("r")
        await pilot.until(lambda: console.navigator.runbook_driver.question not in (asked, None))
        await yes(pilot, console)
        assert "lb1: set server app/app2 weight 0" in world.command_log


async def test_the_field_gets_the_focus_back_when_its_plan_is_current_again(tmp_path: Path) -> None:
    async with opened(tmp_path) as (pilot, console, world):
        screen = await begin(pilot, console)
        world.kill("app3")
        await pilot.press("r")
        field = screen.query_one(ConfirmInput)
        await pilot.until(lambda: console.focused is field)
        world.pause("lb1")
        world.pause("lb2")
        await pilot.until(lambda: console.focused is not field)
        world.revive("lb1")
        world.revive("lb2")
        await pilot.until(lambda: screen.query_one("#buttons").display)
        await pilot.press(*"app2")
        assert field.value == "app2"


async def test_quitting_during_a_question_stops_the_runbook_and_it_can_be_resumed(tmp_path: Path) -> None:
    async with opened(tmp_path) as (pilot, console, world):
        await begin(pilot, console)
        await pilot.press("q")
        await pilot.until(lambda: isinstance(console.screen, QuestionDialog))
        await pilot.press("tab", "enter")
        await pilot.until(lambda: console.return_code == 0)
        assert kept(console).outcome == "stopped"
        assert not world.command_log


async def test_another_operator_approves_in_their_own_console_after_a_confirmation(tmp_path: Path) -> None:
    async with opened(tmp_path) as (pilot, console, world):
        says, since = "Remove db3", console.feed.session.snapshot.at
        asked = Approval(id="9c0d1e2f/5", owner="bob@bastion2", says=says, reason="rack c moves", since=since)
        world.lease_store.approvals[asked.id] = asked
        console.feed.publish(await console.feed.session.refresh())
        await pilot.press("r")
        console.screen.query_one("#approvals").focus()
        await pilot.pause()
        assert "Remove db3, requested by bob@bastion2" in pilot.read("whole")
        await pilot.press("y", "enter")
        assert world.lease_store.approvals[asked.id].agreed is None, "to do nothing has the focus"
        await pilot.press("y", "tab", "enter")
        await pilot.until(lambda: world.lease_store.approvals[asked.id].agreed is True)
        journal = console.feed.session.journal
        assert journal is not None
        assert [record.kind for record in journal.read_records()][-1] == "approval.given"


async def test_a_late_answer_does_not_answer_the_next_question(tmp_path: Path) -> None:
    async with opened(tmp_path) as (pilot, console, _):
        await begin(pilot, console)
        first = console.navigator.runbook_driver.question
        await yes(pilot, console)
        second = console.navigator.runbook_driver.question
        console.navigator.runbook_driver.submit_answer(first, Answer(choice="stop"))
        await pilot.pause(0.1)
        assert console.navigator.runbook_driver.question is second


async def test_a_journal_that_cannot_be_written_is_reported_and_only_ends_the_runbook(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with opened(tmp_path) as (pilot, console, _):

        async def full(*_: object, **__: object) -> None:
            raise JournalError("the journal cannot be written: disk full")

        await begin(pilot, console)
        monkeypatch.setattr(Journal, "append", full)
        console.screen.query_one("#go").focus()
        await pilot.pause()
        await pilot.press("enter")
        await pilot.until(lambda: not console.navigator.runbook_driver.is_active)
        await pilot.pause()
        assert "disk full" in pilot.read("state")
        assert "app2" in pilot.read_names("app")


async def test_a_second_runbook_cannot_replace_one_that_waits_for_an_answer(tmp_path: Path) -> None:
    async with opened(tmp_path) as (pilot, console, _):
        await begin(pilot, console)
        first = console.navigator.runbook_driver.question
        console.navigator.open_plans("drain", ("app1", "app3"))
        await pilot.until(lambda: isinstance(console.screen, RunbookPreviewScreen) and console.screen.is_mounted)
        await pilot.until(lambda: "Out and in again is running in this console" in pilot.read("state"))
        assert not console.screen.query_one("#go").display
        assert console.navigator.runbook_driver.question is first


async def test_a_safe_stage_without_the_lease_is_confirmed_with_the_name_of_the_cluster(tmp_path: Path) -> None:
    async with opened(tmp_path) as (pilot, console, world):
        text = TEXT.replace('name = "out"', 'name = "out"\nwithout_lease = true')
        (tmp_path / "runbooks" / "turns.toml").write_text(text)
        world.lease_store.refusal_reason = "no Primary"
        screen = await begin(pilot, console)
        cluster = console.feed.session.cluster
        assert f"To run it, type {cluster}." in " ".join(pilot.read("state").split())
        await pilot.press("enter")
        assert world.command_log == []
        screen.query_one(ConfirmInput).value = cluster
        await yes(pilot, console)
        assert console.navigator.runbook_driver.question.kind == "question"
        assert world.command_log
