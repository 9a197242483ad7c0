"""Who gets a shell on which node, and what the journal says about it."""

from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from console.base.system.error import OperatorError
from console.change.journal import Journal, JournalError, events
from console.change.journal.past_changes import read_newest_records
from console.session import Session
from console.tui.app import Console
from console.tui.replay.feed import ReplayFeed
from console.tui.widgets.table import Table
from console.web.server import LOGIN_ENV_VAR
from tests.change.memory_session import memory_session
from tests.change.new_nodes import open_without_spares
from tests.memory.nodes import MemoryShells
from tests.presentation.replay.failover import END_S, make_snapshot, record_failover
from tests.tui.driver import drive, make_console
from tests.tui.fakes import StillSession, opened

pytestmark = pytest.mark.virtual_time


@pytest.fixture(autouse=True)
def logins(monkeypatch: pytest.MonkeyPatch) -> list[Sequence[str]]:
    """The commands that would have got the terminal."""
    started: list[Sequence[str]] = []

    async def make_login_argv(_: object, host: str) -> Sequence[str]:
        return "ssh", host

    async def run_login(_: object, greeting: str, argv: Sequence[str]) -> int:
        started.append(argv)
        return 0

    monkeypatch.setattr(MemoryShells, "make_login_argv", make_login_argv, raising=False)
    monkeypatch.setattr(Console, "run_login", run_login)
    return started


def make_app(folder: Path, *, interactive: object = True, read_only: bool = False) -> Console:
    @asynccontextmanager
    async def open_session(_: object) -> AsyncIterator[Session]:
        async with memory_session(folder, read_only=read_only) as (session, _):
            session.file.table.shell = {"interactive": interactive}
            yield session

    return make_console("shop", open_session, folder)


async def refuse_to_run(argv: Sequence[str]) -> int:
    raise AssertionError(f"{argv} must not run")


async def test_the_key_opens_one_shell_on_the_selected_node(tmp_path: Path, logins: list[Sequence[str]]) -> None:
    async with drive(make_app(tmp_path)) as pilot:
        assert "S shell" in pilot.read("keys")
        pilot.send("down", "S", "S")
        await pilot.until(lambda: "The shell on app2 has ended" in pilot.notices)
        await pilot.press("down", "enter", "S")
        await pilot.until(lambda: "The shell on app3 has ended" in pilot.notices)
        assert pilot.app.screen.key_scope == "detail"
    assert logins == [("ssh", "app2"), ("ssh", "app3")]
    first, second, *_ = read_newest_records(None, tmp_path)
    assert (first.target, first.event) == ("app2", events.ShellOpened("opened a shell on app2", command="ssh app2"))
    assert (second.target, second.kind) == ("app2", "shell.closed")


async def test_the_key_is_text_in_a_filter(tmp_path: Path, logins: list[Sequence[str]]) -> None:
    async with drive(make_app(tmp_path)) as pilot:
        await pilot.press("slash", "S")
        assert (pilot.app.screen.query_one("#app", Table).filter_text, logins) == ("S", [])


@pytest.mark.parametrize(
    ("case", "reason"),
    [("off", "set `interactive = true`"), ("read-only", "read-only"), ("browser", "not available in a browser")],
)
async def test_without_a_shell_the_key_sorts_and_the_command_says_why(
    tmp_path: Path, logins: list[Sequence[str]], monkeypatch: pytest.MonkeyPatch, case: str, reason: str
) -> None:
    app = make_app(tmp_path, interactive=case != "off", read_only=case == "read-only")
    async with drive(app) as pilot:
        if case == "browser":
            monkeypatch.setenv(LOGIN_ENV_VAR, "link from 127.0.0.1")
        await pilot.press("S")
        assert app.screen.query_one("#app", Table).row_order is not None
        await pilot.press(*":shell", "enter")
        await pilot.until(lambda: any(reason in notice for notice in pilot.notices))
        await pilot.press("question_mark")
        assert "Open a shell" not in pilot.words
        with pytest.raises(OperatorError, match=reason):
            await app.feed.session.open_shell("app1", refuse_to_run)
    assert not logins


async def test_a_replay_has_no_shell(tmp_path: Path, logins: list[Sequence[str]]) -> None:
    record_failover(tmp_path)
    session = StillSession(make_snapshot(END_S))
    session.file.table.shell = {"interactive": True}
    async with opened(session, tmp_path) as pilot:
        await pilot.press(*":replay 03:05", "enter")
        await pilot.until(lambda: pilot.app.replay)
        await pilot.press("S", *":shell", "enter")
        assert ReplayFeed.no_session_text in pilot.notices
        assert "S shell" not in pilot.read("keys")
    assert not logins


async def test_a_host_that_was_only_typed_gets_no_shell(tmp_path: Path) -> None:
    async with open_without_spares(tmp_path) as session:
        await session.reloader.propose_node("app", "app4=app4")
        session.file.table.shell = {"interactive": True}
        with pytest.raises(OperatorError, match="not in the cluster file yet"):
            await session.open_shell("app4", refuse_to_run)
        with pytest.raises(OperatorError, match=r"needs a \[\[nodes\]\] table"):
            await session.open_shell("-oProxyCommand=id", refuse_to_run)


async def test_no_shell_opens_without_its_record(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async def fail(*_: object, **__: object) -> None:
        raise JournalError("the disk is full")

    async with memory_session(tmp_path) as (session, _):
        session.file.table.shell = {"interactive": True}
        monkeypatch.setattr(Journal, "write", fail)
        with pytest.raises(JournalError):
            await session.open_shell("app1", refuse_to_run)


@pytest.mark.parametrize(
    ("line", "key"), [('"table.sort-s" = "f6"\n"dashboard.detail" = "S"', ""), ('"view.shell" = "$"', "dollar_sign")]
)
async def test_the_keys_of_the_user_come_first(
    tmp_path: Path, logins: list[Sequence[str]], line: str, key: str
) -> None:
    config_dir = make_app(tmp_path).config_dir
    config_dir.mkdir(exist_ok=True)
    (config_dir / "keys.toml").write_text(line)
    app = make_app(tmp_path)
    async with drive(app) as pilot:
        await pilot.press("S")
        assert (app.keymap.errors, logins) == ((), [])
        assert app.screen.key_scope == ("dashboard" if key else "detail")
        if key:
            await pilot.press(key)
            await pilot.until(lambda: logins)
