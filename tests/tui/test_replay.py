"""Replay in a console that may change the cluster, and charts that start in the past."""

import asyncio
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.change.planning.registry import ACTIONS
from console.presentation.replay.archive import Archive
from console.tui.commands import list_commands
from console.tui.keymap import Keymap
from console.tui.replay.feed import ReplayFeed
from console.tui.screens.node.actions import ActionMenu
from console.watch.recording.writer import RecordingWriter
from tests.presentation.replay.failover import CLUSTER, END_S, get_time, make_snapshot, record_failover
from tests.tui.driver import Driver
from tests.tui.fakes import StillSession, opened
from tests.tui.records import FixedJournal, journal

pytestmark = pytest.mark.virtual_time


async def enter_command(pilot: Driver, text: str) -> None:
    pilot.app.call_later(pilot.app.navigator.run_command, text)
    await asyncio.sleep(0.1)


async def press(pilot: Driver, *keys: str) -> None:
    for key in keys:
        await pilot.press(key)
        await asyncio.sleep(0.1)


def take_notices(pilot: Driver) -> str:
    messages = " ".join(pilot.notices)
    pilot.app.clear_notifications()
    return messages


async def test_keys_move_export_and_return_to_live(tmp_path: Path) -> None:
    record_failover(tmp_path)
    async with opened(StillSession(make_snapshot(END_S)), tmp_path) as pilot:
        app = pilot.app
        await enter_command(pilot, "replay 03:04")
        for key, seconds in ((".", 245), ("}", 300), ("n", 310), ("{", 300), (",", 295), (">", 355), ("<", 295)):
            await press(pilot, key)
            assert f"REPLAY 2026-11-23 {get_time(seconds):%T} UTC" in pilot.read("header")
        await press(pilot, *"@+5s", "enter")
        app.live_feed.refresh()
        await press(pilot, "x", "enter")
        assert "NO PRIMARY" in pilot.read("standing")
        assert "B live ● HEALTHY" in pilot.read("keys")
        assert "Saved 2026-11-23 03:00:00 to 03:07:00 UTC" in take_notices(pilot)
        assert (
            Archive.from_export(tmp_path / f"replay-{CLUSTER}-20261123T025000Z-20261123T032000Z.sqlite3").cluster
            == CLUSTER
        )
        await press(pilot, "2", "B")
        assert "REPLAY" not in pilot.read("header") + pilot.read("keys")
        await press(pilot, "a")
        assert isinstance(app.screen, ActionMenu)


async def test_escape_goes_back_one_step_at_a_time_and_ends_the_replay(tmp_path: Path) -> None:
    record_failover(tmp_path)
    async with opened(StillSession(make_snapshot(END_S)), tmp_path) as pilot:
        await press(pilot, "t")
        origin = pilot.app.screen
        await enter_command(pilot, "replay 03:04")
        assert "esc back" in pilot.read("keys")
        await press(pilot, *"/app1", "enter", "f", "escape", "escape")
        assert "REPLAY" in pilot.read("header")
        await press(pilot, "escape")
        assert (pilot.app.replay, pilot.app.screen) == (None, origin)


@pytest.mark.thorough
async def test_a_replay_says_that_it_has_no_logs(tmp_path: Path) -> None:
    record_failover(tmp_path)
    async with opened(StillSession(make_snapshot(END_S)), tmp_path) as pilot:
        await enter_command(pilot, "replay 03:05")
        assert "errors of all nodes" not in pilot.read("findings")
        for keys in (["l"], [*":logs", "enter"], [*":logs db1", "enter"]):
            await press(pilot, *keys)
            assert "logs are not recorded" in take_notices(pilot)


@pytest.mark.thorough
async def test_no_key_or_command_of_a_replay_reaches_the_session(tmp_path: Path) -> None:
    record_failover(tmp_path)
    async with opened(StillSession(make_snapshot(END_S)), tmp_path) as pilot:
        app = pilot.app
        await enter_command(pilot, "replay 03:05")
        dashboard = app.screen
        for text in (*(f"{action.name} db1" for action in ACTIONS), "drain app1 app2", "runbooks", "unfinished"):
            await enter_command(pilot, text)
            assert (app.screen, take_notices(pilot)) == (dashboard, ReplayFeed.no_session_text), text
        for command in list_commands("dashboard", "view"):
            if command.id not in ("view.filter", "view.command", "dashboard.clear"):
                await press(pilot, command.keys.split(",")[0], ".", ",", "enter")
                assert vars(app.screen)["_feed"] is app.replay, command.id
                assert "REPLAY" in pilot.read("header" if app.screen is dashboard else "title")
                app.action_open_view("dashboard")
        assert not app._reported_errors
        assert not {"action", "runbook"} & {entry.tag for entry in app.navigator.list_entries()}


@pytest.mark.thorough
async def test_a_journal_row_opens_its_moment_unless_that_was_not_recorded(tmp_path: Path) -> None:
    record_failover(tmp_path)
    record = next(journal().read_records())
    records = (replace(record, seq=seconds, run_id=str(seconds), at=get_time(seconds)) for seconds in (338, 100))
    async with opened(StillSession(make_snapshot(END_S), FixedJournal(*records)), tmp_path) as pilot:
        app = pilot.app
        await press(pilot, "6", "down", "p")
        origin = app.screen
        assert "03:01:40 UTC is not in the recording" in take_notices(pilot)
        await press(pilot, "up", "p")
        assert "REPLAY 2026-11-23 03:05:40" in pilot.read("header")
        await press(pilot, "B")
        assert app.screen is origin


@pytest.mark.thorough
async def test_charts_start_in_the_past_and_reach_back_a_week(tmp_path: Path) -> None:
    with RecordingWriter(tmp_path / "recordings" / f"{CLUSTER}.sqlite3", CLUSTER) as writer:
        for minutes in (6 * 1440, 1200, 300, 50, 10):
            writer.append(replace(make_snapshot(0), at=datetime.now(UTC) - timedelta(minutes=minutes)))
    async with opened(StillSession(make_snapshot(0)), tmp_path) as pilot:
        await press(pilot, "enter")
        for count, label in enumerate(("15 MIN", "1 H", "6 H", "24 H", "7 DAYS"), 1):
            assert f"LAST {label}" in pilot.read("charts")
            assert len(pilot.app.feed.charts.recorded) == count
            await press(pilot, "z")


@pytest.mark.thorough
async def test_an_own_key_stays_valid_if_replay_has_it_as_its_default(tmp_path: Path) -> None:
    (tmp_path / "keys.toml").write_text('"dashboard.actions" = "z"\n"view.findings" = "i"\n"view.journal" = ","\n')
    assert not Keymap.read(tmp_path).errors
    async with opened(StillSession(make_snapshot(0)), tmp_path) as pilot:
        await press(pilot, "z")
        assert isinstance(pilot.app.screen, ActionMenu)


@pytest.mark.thorough
async def test_details_and_the_dashboard_replay_their_event(tmp_path: Path) -> None:
    record_failover(tmp_path)
    session = StillSession(make_snapshot(295))
    async with opened(session, tmp_path) as pilot:
        app = pilot.app
        await press(pilot, "p")
        assert "no event to replay" in take_notices(pilot)
        session.picture = make_snapshot(300)
        app.live_feed.refresh()
        await press(pilot, "p")
        assert "REPLAY 2026-11-23 03:05:00" in pilot.read("header")
        await press(pilot, ">", "e", *"/db1 failed", "enter", "enter")
        assert (app.screen.key_scope, "p replay" in pilot.read("keys")) == ("report", True)
        await press(pilot, "p")
        assert "REPLAY 2026-11-23 03:05:00" in pilot.read("header")
        await press(pilot, "B")
        app.screen.query_one("#replica_set").focus()
        await pilot.pause()
        await press(pilot, "enter")
        assert "db1" in pilot.read("title")
        await press(pilot, "p")
        assert "REPLAY 2026-11-23 03:05:00" in pilot.read("header")


async def test_the_view_what_if_shows_the_replayed_time_and_tests_nothing(tmp_path: Path) -> None:
    record_failover(tmp_path)
    async with opened(StillSession(make_snapshot(0)), tmp_path) as pilot:
        await press(pilot, "colon", *"replay 2026-11-23T03:05:00", "enter")
        await pilot.until(lambda: pilot.app.replay)
        await press(pilot, "w")
        assert any("■ db1" in row for row in pilot.read_rows("places"))
        assert not {"refresh", "actions"} & {*pilot.read("keys").split()}
        await press(pilot, "enter")
        assert "takeover" in pilot.read("text")
