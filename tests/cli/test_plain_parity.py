"""Every function of the console has a line in plain mode, with the same effect, except those that only concern screens.

The effect is compared for the views, for changes, for answers to a running change, and for interrupted runs.
"""

import asyncio
import shlex
from pathlib import Path
from typing import cast

import pytest
from textual.widgets import OptionList

from console.change.planning.registry import ACTIONS
from console.cli.commands.plain_commands import PLAIN_COMMANDS, PromptContext, parse_line
from console.session import Session
from console.tui.commands import COMMANDS, Command
from tests.change.engine.interrupted_runs import sent, tell, whole, written
from tests.cli.effects import by_keys, by_lines
from tests.memory import WORLDS_BY_NAME, World
from tests.tui.driver import Driver
from tests.tui.shortcuts import skip_unused_work

pytestmark = pytest.mark.virtual_time(step_s=0.25)

MOVES = "next previous up down page-up page-down first last earlier later"
LEAVES = "clear back tour pause wrap search themes keep remember"
SCREEN = frozenset(f"{MOVES} {LEAVES} copy command enlarge palette redraw shell".split())
"""Functions without meaning in plain mode: they move a cursor, open or close a screen, or copy text."""
PLACES = frozenset({"text", "question", "table", "finder"})
"""Key groups that only have such functions."""
PLAIN = {
    "dashboard.actions": "show app2",
    "dashboard.detail": "show app2",
    "dashboard.drain": "plan drain app2",
    "dashboard.resize": "plan resize db2 --memory 3GiB",
    "dashboard.step-down": "plan step-down",
    "dashboard.add-secondary": "plan add-secondary db4",
    "dashboard.wayback": "wayback",
    "dashboard.run": "follow",
    "view.dashboard": "status",
    "view.topology": "topology",
    "view.timeline": "timeline",
    "view.faults": "findings",
    "view.look": "status",
    "view.findings": "findings",
    "view.runbooks": "runbooks",
    "view.journal": "journal",
    "view.headroom": "headroom",
    "view.readiness": "readiness",
    "readiness.detail": "readiness",
    "readiness.step": "readiness",
    "readiness.again": "readiness",
    "view.unfinished": "unfinished",
    "view.connections": "connections",
    "view.operations": "operations",
    "operations.end": "plan end-operation db1 --id 1-1a2b3c4d",
    "view.fleet": "fleet",
    "fleet.open": "fleet",
    "connections.detail": "connections",
    "connections.again": "connections",
    "view.filter": "servers app[12]",
    "view.mark": "drain app1 app2",
    "menu.choose": "plan drain app2",
    "detail.actions": "show app2",
    "dashboard.raw": "raw app2",
    "dashboard.logs": "logs",
    "detail.raw": "raw app2",
    "detail.logs": "logs app2",
    "raw.again": "raw app2",
    "logs.lines": "logs --all",
    "logs.node": "logs app2",
    "logs.again": "logs app2",
    "logs.more": "logs app2 --lines 1000",
    "logs.connections": "logs db2 --connections",
    "logs.follow": "logs app2 --follow",
    "timeline.detail": "timeline",
    "timeline.verify": "journal verify",
    "timeline.export": "timeline --markdown",
    "topology.actions": "show app2",
    "topology.detail": "show app2",
    "plan.again": "plan drain app2",
    "plan.details": "plan drain app2 --details",
    "plan.options": "plan drain app2 --until 30m",
    "progress.details": "follow",
    "progress.wait": "follow",
    "progress.extend": "follow",
    "progress.end": "follow",
    "progress.cut-off": "follow",
    "progress.undo": "follow",
    "progress.move": "maint app2",
    "journal.verify": "journal verify",
    "journal.detail": "journal show",
    "records.detail": "journal show --json",
    "findings.mend": "plan drain app2",
    "dashboard.step": "plan drain app2",
    "progress.step": "plan drain app2",
    "unfinished.resume": "resume 1a2b3c4d",
    "unfinished.undo": "undo 1a2b3c4d",
    "unfinished.close": "close 1a2b3c4d",
    "runbooks.open": "runbook show patch",
    "runbooks.agree": "approve 1a2b3c4d",
    "runbooks.refuse": "approve 1a2b3c4d --no",
    "reading.again": "runbook run patch --dry-run",
    "reading.details": "runbook run patch --dry-run",
    "reading.options": "runbook run patch --param only=app1",
    "guided.confirm": "runbook resume 1a2b3c4d",
    "guided.details": "follow",
    "guided.again": "runbook resume 1a2b3c4d",
    "guided.accept": "runbook resume 1a2b3c4d --as-it-is",
    "guided.skip": "runbook resume 1a2b3c4d",
    "guided.pause": "runbook resume 1a2b3c4d",
    "guided.carry-on": "runbook resume 1a2b3c4d",
    "guided.stop": "runbook resume 1a2b3c4d",
    "logs.record": "logs app2",
    "logs.faults": "logs app2 --short",  # its lines begin with their severity
    "guided.unwind": "runbook resume 1a2b3c4d --roll-back",
    "guided.run": "follow",
    "replacement.next": "replace app3 app4",
    "replacement.again": "replace app3 app4 --dry-run",
    "dashboard.period": "charts 1h",
    "detail.period": "charts 1h app2",
    "dashboard.replay": "replay --event -1",
    "detail.replay": "replay --event -1",
    "journal.replay": "replay --at 03:10",
    "records.replay": "replay --at 03:10",
    "replay.step-back": "replay --at 03:10 --step -1",
    "replay.step": "replay --at 03:10 --step 1",
    "replay.previous-event": "replay --at 03:10 --event -1",
    "replay.next-event": "replay --at 03:10 --event 1",
    "replay.minute-back": "replay --at 03:09",
    "replay.minute": "replay --at 03:11",
    "replay.seek": "replay --at 03:10",
    "replay.export": "replay --at 03:10 --export night.sqlite3",
    "timeline.replay": "replay --at 03:10",
    "timeline.report": "report --at 03:10",
    "report.save": "report --html",
    "report.replay": "replay --at 03:10",
    "replay.live": "status",
    "everywhere.help": "help",
    "everywhere.manual": "help drain",
    "manual.links": "help drain",
    "topics.open": "help drain",
    "everywhere.quit": "quit",
}
"""Each function of the console, and the equivalent line; `run` and `follow` ask the questions of a running change."""


@pytest.fixture(autouse=True)
def _skip_unused_work(monkeypatch: pytest.MonkeyPatch) -> None:
    skip_unused_work(monkeypatch)


def of_the_screen(command: Command) -> bool:
    name = command.id.partition(".")[2]
    return command.scope in PLACES or name in SCREEN or name.startswith("sort-")


class _Actions:
    actions = ACTIONS


HERE = cast(PromptContext, type("HereOnly", (), {"session": cast(Session, _Actions)}))


@pytest.mark.parametrize("command", [c for c in COMMANDS if not of_the_screen(c)], ids=lambda c: c.id)
def test_every_function_of_the_console_has_a_command(command: Command) -> None:
    assert command.id in PLAIN, f"add '{command.help}' to PLAIN with its command in plain mode, or to SCREEN"
    act, words = parse_line(HERE, PLAIN[command.id])
    assert act is not None or words


def test_every_action_is_a_command() -> None:
    for action in ACTIONS:
        assert parse_line(HERE, f"{action.name} db1") == (None, ["run", action.name, "db1"])


def test_aliases_of_the_command_line_are_commands() -> None:
    for verb in PLAIN_COMMANDS:
        act, words = parse_line(HERE, verb.name if verb.name != "events" else "events on")
        assert act is verb.handler or words[0] == (shlex.split(verb.cli_equivalent) or [verb.name])[0]


@pytest.fixture(autouse=True)
def dead_console(monkeypatch: pytest.MonkeyPatch) -> None:
    """The console that was interrupted no longer runs."""
    monkeypatch.setattr("console.change.journal.run_state.is_writer_alive", lambda body: False)


VIEWS = {
    "view.topology": ("2", "topology", "2 of 3 servers in service, 2 of 3 votes"),
    "view.timeline": ("3", "timeline", "drain app1"),
    "view.findings": ("4", "requirements", "No failure domain is set for app4 and db4"),
    "view.runbooks": ("5", "runbooks", "Planned failover drill"),
    "runbooks.open": ("5 enter", "runbook show add-capacity", "every app server serves"),
    "view.journal": ("6", "journal", "drain app1"),
    "view.headroom": ("7", "headroom", "application servers in service"),
    "view.readiness": ("w", "readiness", "(expected)"),
    "view.unfinished": ("8", "unfinished", ""),
    "view.connections": ("0", "connections", "the settings of every plugin are valid"),
    "view.dashboard": ("1", "status", "db1"),
    "dashboard.detail": ("enter", "show app1", "L7OK/200 in 3 ms"),
    "dashboard.raw": ("y", "raw app1", "state of health"),
    "dashboard.logs": ("l", "logs app1", ""),
    "dashboard.run": ("R", "follow", "done"),
}
"""For each view its keys, its line, and words that both show after `drain app1`."""


@pytest.mark.thorough
def test_a_view_and_its_line_show_the_same_and_a_change_is_the_same(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def use(screens: Driver) -> None:
        await screens.press("a")
        await screens.until(lambda: bool(screens.app.screen.query(OptionList)))
        options = screens.app.screen.query_one(OptionList)
        options.highlighted = options.get_option_index("drain")
        await screens.press("enter")
        await screens.confirm()
        await (await screens.run()).wait()
        for key, _, words in VIEWS.values():
            await screens.press("escape", "1", *key.split())
            await screens.see(words)
        await screens.press("escape", "1", "b")
        await screens.confirm()
        await screens.run()

    WORLDS_BY_NAME["parity"] = World()
    by_keys(tmp_path / "keys", "parity", use)
    by_key = WORLDS_BY_NAME["parity"].command_log
    WORLDS_BY_NAME["parity"] = World()
    lines = ["drain app1 --reason x --yes", *(line for _, line, _ in VIEWS.values()), "wayback --reason x --yes"]
    outputs = by_lines(tmp_path / "lines", "parity", lines, monkeypatch)
    assert WORLDS_BY_NAME["parity"].command_log == by_key
    assert len(by_key) == 16, "three states in two backends of two load balancers, and each file twice"
    for (_, line, words), output in zip(VIEWS.values(), outputs[1:], strict=False):
        assert words in output, line


@pytest.mark.parametrize(
    ("keys", "choice"),
    [
        (("w",), "wait"),
        (("x",), "extend"),
        (("s", "tab", "enter"), "end-sessions"),
        (("u", "tab", "enter"), "undo"),
    ],
)
@pytest.mark.thorough
def test_an_answer_to_a_running_change_is_an_option_of_its_line(
    keys: tuple[str, ...], choice: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its sessions end after the answer."""

    async def use(screens: Driver) -> None:
        screens.app.navigator.open_plan("drain", "app2", {"deadline": "1"})
        await screens.confirm()
        run = await screens.run()
        await screens.until(lambda: bool(run.events and run.events[-1].choices))
        await screens.press(*keys)
        WORLDS_BY_NAME["parity"].set_sessions("app2", 0)

    WORLDS_BY_NAME["parity"] = World()
    WORLDS_BY_NAME["parity"].set_sessions("app2", 2)
    by_keys(tmp_path / "keys", "parity", use)
    by_key = WORLDS_BY_NAME["parity"].command_log
    WORLDS_BY_NAME["parity"] = world = World()
    world.set_sessions("app2", 2)
    if choice in ("wait", "extend"):  # the other choices need the sessions until the deadline
        world.balancers["lb1"].before_command_hook = lambda _: asyncio.get_running_loop().call_later(
            3, world.set_sessions, "app2", 0
        )
    by_lines(
        tmp_path / "lines", "parity", [f"drain app2 --deadline 1 --at-deadline {choice} --reason x --yes"], monkeypatch
    )
    assert world.command_log == by_key
    assert len(by_key) == {"end-sessions": 14, "undo": 8}.get(choice, 10)


@pytest.mark.parametrize(("key", "verb"), [("r", "resume"), ("u", "undo"), ("c", "close")])
@pytest.mark.thorough
def test_an_interrupted_run_is_ended_the_same_way(
    key: str, verb: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    done = asyncio.run(whole(tmp_path / "whole", "maint", "app2"))
    left = done.records[:4]
    run = left[0].run_id or ""

    def interrupted(folder: Path) -> World:
        WORLDS_BY_NAME[done.world] = world = World()
        for command in sent(left, newest_applied=True):
            tell(world, command)
        written(folder, done.world, left)
        return world

    async def use(screens: Driver) -> None:
        await screens.press("8")
        await screens.see(run)
        await screens.press(key)
        await screens.confirm(why="x")
        await screens.until(lambda: not screens.app.feed.session.list_unfinished_runs())

    by_key = interrupted(tmp_path / "keys")
    by_keys(tmp_path / "keys", done.world, use)
    by_line = interrupted(tmp_path / "lines")
    yes = "" if verb == "close" else " --yes"
    output = by_lines(tmp_path / "lines", done.world, [f"{verb} {run} --reason x{yes}", "unfinished"], monkeypatch)
    assert (by_line.command_log, by_line.get_admin_states("app2")) == (
        by_key.command_log,
        by_key.get_admin_states("app2"),
    )
    assert run not in output[1]
