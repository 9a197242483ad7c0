"""A plan is confirmed by as much friction as its impact asks for, once, and never by accident."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from copy import replace
from functools import partial
from pathlib import Path

import pytest
from textual import events
from textual.widgets import Input

from console.change.engine.run import Confirmation
from console.change.planning.data_wait import MAX_WAIT_S
from console.change.review.shown_plan import PLAN_EXPIRY_S, ShownPlan
from console.change.values.plan import Plan
from console.cli.output.plan_text import print_plan
from console.cluster.snapshot import Admin, Health, Hold, Lease, SetChange, Snapshot
from console.tui.screens.plan.run import RunScreen
from console.tui.screens.plan.screen import PlanScreen
from console.tui.shell_command import format_run_command
from console.tui.widgets.fields import ConfirmButton, ConfirmInput
from tests.change.engine.runs import finish, start_as_person
from tests.change.engine.test_member_drain import MIGRATION
from tests.change.memory_session import memory_session
from tests.cluster.pictures import calm, with_balancer, with_member, with_pools, with_server
from tests.tui.driver import Driver
from tests.tui.fakes import StillSession, opened

pytestmark = pytest.mark.virtual_time

ONE_IN_MAINT = with_pools(calm(), "app3", admin=Admin.MAINT)


@asynccontextmanager
async def planned(session: StillSession, *, action: str = "drain", target: str = "app2") -> AsyncIterator[Driver]:
    async with opened(session) as pilot:
        pilot.app.navigator.open_plan(action, target)
        await pilot.pause()
        yield pilot


def because(pilot: Driver, reason: str = "kernel") -> None:
    pilot.app.screen.query_one("#field-reason Input", Input).value = reason


def started(session: StillSession) -> list[tuple[Plan, Confirmation]]:
    return session.started


async def show(pilot: Driver, session: StillSession, snapshot: Snapshot) -> None:
    session.picture = snapshot
    pilot.app.feed.publish(snapshot)
    await pilot.pause()


@pytest.mark.thorough
async def test_an_unsafe_plan_needs_the_name_of_the_cluster_and_a_reason(monkeypatch: pytest.MonkeyPatch) -> None:
    session = StillSession(with_pools(with_pools(calm(), "app1", admin=Admin.MAINT), "app3", admin=Admin.MAINT))
    monkeypatch.setattr(Plan, "blocking_checks", ())
    async with planned(session, action="drain", target="app2") as pilot:
        assert pilot.read("says-confirm") == f"type {session.cluster}"
        field = pilot.app.screen.query_one(ConfirmInput)
        field.value = session.cluster
        field.focus()
        await pilot.press("enter")
        assert started(session) == []
        pilot.app.screen.query_one("#field-reason Input", Input).value = "the rack is on fire"
        field.focus()
        await pilot.press("enter")
        await pilot.pause()
        [(_, confirmation)] = started(session)
        assert (confirmation.reason, confirmation.typed_text) == ("the rack is on fire", session.cluster)


@pytest.mark.parametrize("keys", [("tab", "tab", "enter"), ("enter", "enter")])
@pytest.mark.thorough
async def test_a_tab_and_an_enter_that_come_at_once_are_a_paste_and_confirm_nothing(keys: tuple[str, ...]) -> None:
    session = StillSession(calm())
    async with planned(session) as pilot:
        because(pilot)
        await pilot.paste(*keys)
        assert started(session) == []
        go = pilot.app.screen.query_one(ConfirmButton)
        await pilot.pause()
        assert str(go.render()) == "Press Enter again: Run"
        assert go.region.width == len(str(go.render())) + 2
        await pilot.press("enter")
        assert len(started(session)) == 1


@pytest.mark.thorough
async def test_the_button_asks_for_enter_only_while_it_has_the_focus() -> None:
    async with planned(StillSession(calm())) as pilot:
        because(pilot)
        await pilot.paste("enter", "enter", "shift+tab")
        assert str(pilot.app.screen.query_one(ConfirmButton).render()) == "Run"


@pytest.mark.thorough
async def test_a_reason_and_the_words_that_come_at_once_are_a_paste_and_confirm_nothing() -> None:
    session = StillSession(ONE_IN_MAINT)
    async with planned(session) as pilot:
        await pilot.paste(*"disk", "enter", *"app2", "enter")
        assert started(session) == []
        await pilot.press("enter")
        assert len(started(session)) == 1


@pytest.mark.thorough
async def test_enter_alone_neither_starts_nor_cancels_because_the_reason_has_the_focus() -> None:
    session = StillSession(calm())
    async with planned(session) as pilot:
        await pilot.press("enter", "enter", "enter")
        assert isinstance(pilot.app.screen, PlanScreen)
        assert pilot.app.focused is pilot.app.screen.query_one("#field-reason Input")
        assert started(session) == []


@pytest.mark.thorough
async def test_enter_leads_from_each_field_to_the_next_missing_value_and_then_to_the_button() -> None:
    session = StillSession(calm())
    async with planned(session) as pilot:
        screen = pilot.app.screen
        await pilot.press("ctrl+o")
        assert pilot.app.focused is screen.query_one("#field-deadline Input")
        await pilot.press("enter")
        assert pilot.app.focused is screen.query_one("#field-reason Input")
        await pilot.press(*"disk", "enter")
        assert pilot.app.focused is screen.query_one("#go")
        await show(pilot, session, ONE_IN_MAINT)
        await pilot.press("ctrl+r")
        screen.query_one("#field-reason Input", Input).focus()
        await pilot.press("enter")
        assert isinstance(pilot.app.focused, ConfirmInput)
        assert started(session) == []


@pytest.mark.thorough
async def test_the_field_for_the_name_stays_while_it_is_typed_and_the_plan_becomes_safe() -> None:
    session = StillSession(ONE_IN_MAINT)
    async with planned(session) as pilot:
        await pilot.press(*"disk", "enter")
        await show(pilot, session, calm())
        await pilot.press("ctrl+r", *"app2")
        assert pilot.app.screen.query_one(ConfirmInput).value == "app2"
        assert pilot.app.screen.query_one("#field-reason Input", Input).value == "disk"
        await pilot.press("enter")
        assert [confirmation.reason for _, confirmation in started(session)] == ["disk"]


@pytest.mark.thorough
async def test_a_check_that_fails_while_the_reason_is_typed_leaves_the_focus_there() -> None:
    session = StillSession(calm())
    async with planned(session) as pilot:
        await pilot.press(*"dis")
        await show(pilot, session, with_balancer(calm(), "lb1", writable=False))
        await pilot.press("k", "enter")
        await show(pilot, session, calm())
        assert pilot.app.screen.query_one("#field-reason Input", Input).value == "disk"
        assert pilot.app.focused is pilot.app.screen.query_one("#field-reason Input")


async def test_a_safe_plan_takes_one_deliberate_move_to_the_button() -> None:
    session = StillSession(calm())
    async with planned(session) as pilot:
        pilot.app.screen.query_one("#field-reason Input", Input).value = "kernel"
        await pilot.press("enter", "enter")
        await pilot.pause()
        [(made, confirmation)] = started(session)
        assert (made.action, made.target) == ("drain", "app2")
        assert confirmation == Confirmation(reason="kernel", typed_text=None, plan_hash=made.hash)
        assert isinstance(pilot.app.screen, RunScreen)


async def test_the_arrow_keys_stop_at_the_last_button() -> None:
    session = StillSession(calm())
    async with planned(session) as pilot:
        await pilot.press("x", "enter", "right", "right", "right")
        assert pilot.app.focused is pilot.app.screen.query_one("#go")
        await pilot.press("left", "left")
        assert pilot.app.focused is pilot.app.screen.query_one("#cancel")


@pytest.mark.thorough
async def test_a_double_enter_starts_one_run() -> None:
    session = StillSession(calm())
    async with planned(session) as pilot:
        because(pilot)
        await pilot.press("enter", "enter", "enter", "enter")
        await pilot.pause()
        assert len(started(session)) == 1


async def test_a_degraded_plan_is_confirmed_by_typing_its_target() -> None:
    session = StillSession(ONE_IN_MAINT)
    async with planned(session) as pilot:
        because(pilot)
        pilot.app.screen.query_one(ConfirmInput).focus()
        await pilot.press("a", "p", "p", "1", "enter")
        assert started(session) == []
        await pilot.press("backspace", "2", "enter")
        await pilot.pause()
        [(_, confirmation)] = started(session)
        assert confirmation.typed_text == "app2"


@pytest.mark.thorough
async def test_a_change_needs_a_reason_and_enter_leads_to_its_field_and_back_to_the_button() -> None:
    session = StillSession(calm())
    async with planned(session) as pilot:
        assert pilot.read("says-reason") == "required"
        await pilot.press("tab", "tab", "enter")
        assert "enter a reason" in pilot.read("says-reason")
        await pilot.press("space", "enter")
        assert started(session) == []
        await pilot.press(*"disk", "enter", "enter")
        await pilot.pause()
        [(_, confirmation)] = started(session)
        assert confirmation.reason == "disk"


@pytest.mark.thorough
async def test_the_button_of_a_degraded_plan_does_nothing_without_the_words() -> None:
    session = StillSession(ONE_IN_MAINT)
    async with planned(session) as pilot:
        because(pilot)
        pilot.app.screen.query_one("#go").focus()
        await pilot.press("enter")
        assert started(session) == []
        assert isinstance(pilot.app.focused, ConfirmInput)


@pytest.mark.thorough
async def test_pasting_the_words_does_not_confirm() -> None:
    session = StillSession(ONE_IN_MAINT)
    async with planned(session) as pilot:
        field = pilot.app.screen.query_one(ConfirmInput)
        field.focus()
        await pilot.pause()
        pilot.app.post_message(events.Paste("app2\n"))
        await pilot.pause()
        assert field.value == ""
        await pilot.press("enter")
        assert started(session) == []


@pytest.mark.thorough
async def test_a_refused_plan_has_nothing_to_press_but_cancel() -> None:
    alone = with_pools(ONE_IN_MAINT, "app1", admin=Admin.DRAIN)
    session = StillSession(alone)
    async with planned(session) as pilot:
        assert not pilot.app.screen.query_one("#go").display
        assert "checks failed" in pilot.read("text")
        await pilot.press("tab", "enter", "tab", "enter", "tab", "enter")
        assert started(session) == []


@pytest.mark.thorough
async def test_a_plan_with_a_failed_check_is_never_called_safe(capsys: pytest.CaptureFixture[str]) -> None:
    lagging = with_member(calm(), "db3", lag_s=15.0)
    for snapshot, target, word in ((lagging, "db1", "▲ WARNING"), (calm(), "db2", "■ REFUSED")):
        session = StillSession(snapshot)
        async with planned(session, action="step-down", target=target) as pilot:
            assert word in pilot.read("text")
            assert "SAFE" not in pilot.read("text")
        print_plan(session.make_plan("step-down", target))
        printed = capsys.readouterr().out
        assert "impact: " in printed
        assert "safe" not in printed


@pytest.mark.thorough
async def test_a_change_without_the_lease_is_confirmed_with_the_name_of_the_cluster() -> None:
    session = StillSession(replace(calm(), lease_error="the replica set has no Primary"))
    async with planned(session) as pilot:
        assert "The lease is not available: the replica set has no Primary." in " ".join(pilot.read("state").split())
        assert "--confirm passwork-prod --without-lease" in pilot.app.screen.clipboard_text
        because(pilot)
        pilot.app.screen.query_one(ConfirmInput).focus()
        await pilot.press("enter")
        assert started(session) == []
        pilot.app.screen.query_one(ConfirmInput).value = session.cluster
        await pilot.press("enter")
        [(_, confirmation)] = started(session)
        assert (confirmation.typed_text, confirmation.without_lease) == (session.cluster, True)


@pytest.mark.thorough
async def test_a_step_down_without_the_lease_cannot_be_confirmed() -> None:
    session = StillSession(replace(calm(), lease_error="not authorized"))
    async with planned(session, action="step-down", target="db1") as pilot:
        assert "Not possible without the lease: not authorized" in pilot.read("state")
        assert not pilot.app.screen.query_one("#go").display


@pytest.mark.thorough
async def test_a_second_election_within_minutes_is_confirmed_with_a_name() -> None:
    change = SetChange(what="step-down db2", by="ann@one", run="0badcafe", at=calm().at, finished=True, ago_s=40.0)
    session = StillSession(replace(calm(), last_replica_set_change=change))
    async with planned(session, action="step-down", target="db1") as pilot:
        assert "was changed 40 s ago (step-down db2 by ann@one)" in " ".join(pilot.read("state").split())
        because(pilot)
        pilot.app.screen.query_one(ConfirmInput).value = session.cluster
        pilot.app.screen.query_one(ConfirmInput).focus()
        await pilot.press("enter")
        [(_, confirmation)] = started(session)
        assert confirmation.skip_cooldown


@pytest.mark.parametrize(
    ("action", "column", "says"),
    [("restart", "during", "▲ CAUTION  while this runs: cannot lose"), ("stop", "after", "▲ CAUTION  cannot lose")],
)
@pytest.mark.thorough
async def test_the_impact_of_a_restart_is_shown_as_temporary(action: str, column: str, says: str) -> None:
    async with planned(StillSession(ONE_IN_MAINT), action=action) as pilot:
        assert says in pilot.read("text")
        await pilot.press("ctrl+e")
        titles = next(row for row in pilot.read("text").splitlines() if row.split()[:1] == ["now"])
        assert titles.split()[1] == column


@pytest.mark.thorough
async def test_the_key_bar_shows_keys_that_work_in_the_focused_field() -> None:
    async with planned(StillSession(calm())) as pilot:
        assert "f1 help" in " ".join(pilot.read("keys").split())
        pilot.app.screen.query_one("#cancel").focus()
        await pilot.pause()
        assert "? help" in " ".join(pilot.read("keys").split())


@pytest.mark.thorough
async def test_a_field_shows_when_its_value_is_used() -> None:
    async with planned(StillSession(calm())) as pilot:
        await pilot.press("ctrl+o")
        await pilot.pause()
        assert pilot.read("says-at-deadline").startswith("if sessions remain: ask, wait, extend")


@pytest.mark.thorough
async def test_a_read_only_session_says_why_nothing_can_be_changed() -> None:
    session = StillSession(calm(), problem="the journal is not writable")
    async with planned(session) as pilot:
        assert "No changes possible: the journal is not writable" in pilot.read("state")
        assert not pilot.app.screen.query_one("#go").display


@pytest.mark.thorough
async def test_a_cluster_that_moved_is_told_with_the_difference_and_must_be_read_again() -> None:
    session = StillSession(calm())
    async with planned(session) as pilot:
        await show(pilot, session, with_pools(calm(), "app2", "lb1", "web", check=Health.DOWN))
        assert "lb1: web/app2 was ready, check up, is ready, check down" in pilot.read("state")
        assert not pilot.app.screen.query_one("#go").display
        await pilot.press("ctrl+r")
        await pilot.pause()
        assert pilot.app.screen.query_one("#go").display


@pytest.mark.thorough
async def test_an_impact_that_grew_while_reading_must_be_read_again() -> None:
    session = StillSession(calm())
    async with planned(session) as pilot:
        await show(pilot, session, ONE_IN_MAINT)
        assert "app3 went out of service, so this plan is now graded CAUTION. Ctrl+R shows" in pilot.read("state")
        await pilot.press("enter", "enter")
        assert started(session) == []


async def test_the_plan_of_a_runbook_is_stale_if_its_impact_grew_but_not_if_it_became_safe() -> None:
    session = StillSession(calm())
    make_plan = partial(session.make_plan, "drain", "app2")
    safe = ShownPlan(session, make_plan, make_plan())
    session.picture = ONE_IN_MAINT
    safe.recheck()
    assert "so this plan is now graded CAUTION" in safe.stale_reason
    degraded = ShownPlan(session, make_plan, make_plan())
    session.picture = calm()
    degraded.recheck()
    assert (degraded.stale_reason, degraded.plan.text_to_type) == (None, "app2")


@pytest.mark.thorough
async def test_checks_are_live_while_the_plan_is_read() -> None:
    session = StillSession(calm())
    async with planned(session) as pilot:
        await pilot.press("ctrl+e")
        assert "health of lb1: up, seen 0.3 s ago\n" in pilot.read("text")
        older = calm().balancers[0]
        await show(pilot, session, _aged(calm(), older.name, 7.0))
        await pilot.pause(MAX_WAIT_S + 1)
        await show(pilot, session, _aged(calm(), older.name, 7.0))
        assert "health of lb1: up, seen 7.0 s ago" in pilot.read("text")
        assert not pilot.app.screen.query_one("#go").display


@pytest.mark.thorough
async def test_the_button_gets_the_focus_back_after_a_check_has_failed_for_a_moment() -> None:
    session = StillSession(calm())
    async with planned(session) as pilot:
        await pilot.press("x", "enter")
        await show(pilot, session, with_balancer(calm(), "lb2", writable=False))
        pilot.app.screen.query_one("#page").focus()  # where textual may put the focus of a hidden widget
        await show(pilot, session, calm())
        assert isinstance(pilot.app.focused, ConfirmButton)


@pytest.mark.thorough
async def test_a_plan_that_was_read_long_ago_must_be_read_again() -> None:
    session = StillSession(calm())
    async with planned(session) as pilot:
        because(pilot)
        await pilot.pause(PLAN_EXPIRY_S + 1)
        await pilot.press("enter", "enter")
        assert started(session) == []
        assert "more than 120 s old" in pilot.read("state")


@pytest.mark.thorough
async def test_an_edited_parameter_is_in_the_plan_that_starts() -> None:
    session = StillSession(calm())
    async with planned(session) as pilot:
        field = pilot.app.screen.query_one("#field-deadline Input", Input)
        field.value = "x"
        await pilot.pause()
        assert "deadline: expected a duration such as 90s" in pilot.read("state")
        field.value = "5"
        await pilot.pause()
        assert "--deadline=5" in pilot.app.screen.clipboard_text
        because(pilot)
        pilot.app.screen.query_one("#go").focus()
        await pilot.press("enter")
        assert started(session)[0][0].parameters["deadline"] == 5.0


@pytest.mark.thorough
async def test_below_the_least_size_enter_does_nothing() -> None:
    session = StillSession(calm())
    async with planned(session) as pilot:
        pilot.app.screen.query_one("#go").focus()
        await pilot.resize_terminal(20, 5)
        await pilot.press("enter", "tab", "enter")
        assert started(session) == []
        await pilot.resize_terminal(120, 40)
        await pilot.pause()
        assert isinstance(pilot.app.screen, PlanScreen)


@pytest.mark.thorough
async def test_a_server_that_went_away_leaves_a_sentence_not_a_crash() -> None:
    session = StillSession(calm())
    async with planned(session) as pilot:
        await show(pilot, session, with_server(calm(), "app2", name="app9"))
        assert "no application server 'app2'" in pilot.read("state")
        assert not pilot.app.screen.query_one("#go").display


def _aged(snapshot: Snapshot, balancer: str, age_s: float) -> Snapshot:
    return replace(
        snapshot, balancers=tuple(replace(b, age_s=age_s) if b.name == balancer else b for b in snapshot.balancers)
    )


async def test_the_line_for_a_shell_says_only_what_is_otherwise_than_by_itself(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        drain, resize = session.make_plan("drain", "app2"), session.make_plan("resize", "db2", {"memory": "4GiB"})
        assert format_run_command(drain, "kernel update") == (
            f"watchkeeper run drain app2 --reason 'kernel update' --yes --plan {drain.hash}"
        )
        assert format_run_command(resize, "more memory").startswith(
            "watchkeeper run resize db2 --memory=4GiB --reason 'more memory' "
        )


@pytest.mark.thorough
async def test_the_page_turns_while_a_field_has_the_focus() -> None:
    async with planned(StillSession(calm())) as pilot:
        await pilot.resize_terminal(80, 24)
        page = pilot.app.screen.query_one("#page")
        assert pilot.app.focused is pilot.app.screen.query_one("#field-reason Input")
        await pilot.press("ctrl+e", "pagedown")
        assert page.scroll_y > 0
        await pilot.press("pageup")
        assert page.scroll_y == 0


async def test_a_takeover_shows_the_unfinished_step_and_needs_a_typed_name() -> None:
    step = "Restart db2: stop the service of db2"
    lease = Lease(owner="bob@two", run="0badcafe", says=step, reason="kernel", fence=4, left_s=-1.0)
    session = StillSession(replace(calm(), expired_lease=lease))
    async with planned(session) as pilot:
        assert f"bob@two, whose change did not finish ({step})" in " ".join(pilot.read("state").split())
        because(pilot)
        field = pilot.app.screen.query_one(ConfirmInput)
        field.focus()
        await pilot.press("enter")
        assert started(session) == []
        field.value = session.cluster
        await pilot.press("enter")
        [(_, confirmation)] = started(session)
        assert confirmation.typed_text == session.cluster


@pytest.mark.thorough
async def test_opening_a_plan_does_not_end_the_finding_about_a_lost_drain(tmp_path: Path) -> None:
    async with memory_session(tmp_path, read_only=True) as (session, world):
        await session.make_plan("drain", "app2").steps[0].op.apply(session.plugins)
        await asyncio.sleep(5)
        for balancer in world.balancers:
            world.reload(balancer)
        await session.refresh()
        async with planned(session, action="ready") as pilot:
            assert isinstance(pilot.app.screen, PlanScreen)
            assert "drain-lost" in [finding.code for finding in session.snapshot.findings]


@pytest.mark.thorough
async def test_a_lost_drain_is_repeated_with_its_own_reason(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.lease_store.holds["app2"] = Hold(
            target="app2", admin=Admin.DRAIN, owner="bob", reason="INC-101 fan", since=session.snapshot.at, until=None
        )
        await session.make_plan("drain", "app2").steps[0].op.apply(session.plugins)
        await asyncio.sleep(60)
        for balancer in world.balancers:
            world.reload(balancer)
        [finding] = [finding for finding in (await session.refresh()).findings if finding.code == "drain-lost"]
        async with opened(session) as pilot:
            pilot.app.navigator.open_next_step(finding)
            await pilot.until(lambda: isinstance(pilot.app.screen, PlanScreen) and pilot.app.screen.is_mounted)
            assert pilot.app.screen._reason == "INC-101 fan"


@pytest.mark.thorough
async def test_long_writes_are_cut_off_only_after_a_key_and_a_question(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world), opened(session) as pilot:
        await pilot.resize_terminal(80, 24)
        world.open_writes.append(MIGRATION)
        run = await start_as_person(session, "step-down", "db1", deadline=1)
        pilot.app.navigator.show_started_run(run)
        await pilot.see("cut off these writes")
        await pilot.press("n")
        await pilot.see("Step down now?")
        assert world.primary == "db1"
        await pilot.confirm()
        assert "The step-down cut off update on shop.users" in await finish(run)
