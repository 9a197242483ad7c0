"""Keys that are typed ahead act in their order, and confirm no plan that the terminal has not shown."""

import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from textual.events import Key

from console.tui.terminal.app import CURSOR_POSITION_QUERY
from console.tui.terminal.keys import AltKey, KeyParser
from console.tui.widgets.fields import CONFIRM_DELAY_S
from tests.live.terminal import Terminal
from tests.memory import cluster_file

ESCAPE = "\x1b"
POSITION_REPORT = "\x1b[1;1R"
PLAN = r"(?s)\A Drain app2 .*\n│ reason +"
BUSY_CONSOLE = """
import time
from console.tui.app import Console
from console.tui.widgets.fields import CONFIRM_DELAY_S
from textual.events import Key
handle = Console.on_event
async def handle_slowly(self, event):
    if isinstance(event, Key) and event.key == "enter" and not event.is_forwarded:
        time.sleep(2 * CONFIRM_DELAY_S)
    await handle(self, event)
Console.on_event = handle_slowly
from console.cli import main
main()
"""


def parse_keys(*chunks: str) -> list[str]:
    parser = KeyParser()
    messages = [message for chunk in chunks for message in parser.feed(chunk)]
    parts = [part for message in messages for part in (message.parts if isinstance(message, AltKey) else (message,))]
    return [part.key for part in parts if isinstance(part, Key)]


@pytest.mark.parametrize(
    ("chunks", "keys"),
    [
        (["\x1b:d"], ["escape", "colon", "d"]),
        (["\x1b", "\r"], ["escape", "enter"]),
        (["\x1b\x1bf\x1b[A"], ["escape", "escape", "f", "up"]),
        (["\x1b1" + "x" * 40], ["escape", "1", *"x" * 40]),
        (["\x1b", "[B", "\x1bOP"], ["down", "f1"]),
    ],
)
def test_an_escape_before_other_keys_is_kept(chunks: list[str], keys: list[str]) -> None:
    assert parse_keys(*chunks) == keys


@contextmanager
def open_console(folder: Path, program: tuple[str, ...] = ("-m", "console")) -> Iterator[Terminal]:
    (folder / "memory.toml").write_text(cluster_file("w"))
    options = ["--cluster", str(folder / "memory.toml"), "--state-dir", str(folder / "state")]
    with Terminal(["env", f"XDG_CONFIG_HOME={folder}", sys.executable, *program, *options]) as terminal:
        terminal.wait_for("3 of 3 serving")
        yield terminal


def press_enter_after_pause(terminal: Terminal) -> None:
    terminal.read_during(time.sleep, 2 * CONFIRM_DELAY_S)
    terminal.type("\r")


@pytest.mark.thorough
def test_keys_that_arrive_together_reach_the_screens_that_they_open(tmp_path: Path) -> None:
    with open_console(tmp_path) as terminal:
        terminal.type(f"a{ESCAPE}:drain app2\rfirst")
        terminal.wait_for(f"{PLAN}first")

        terminal.type(f"{ESCAPE}a")
        terminal.wait_for("Actions for")
        terminal.type(f"{ESCAPE}:drain app2\rsecond")
        terminal.wait_for(f"{PLAN}second")

        terminal.type(f"{ESCAPE}amaint\rthirx\x7fd")
        terminal.wait_for(r"(?s)\A Put app1 into maintenance .*\n│ reason +third")


@pytest.mark.thorough
def test_alt_with_a_key_stays_one_key_where_it_has_a_meaning(tmp_path: Path) -> None:
    (tmp_path / "watchkeeper").mkdir()
    (tmp_path / "watchkeeper/keys.toml").write_text('"view.command" = "alt+x"\n')
    with open_console(tmp_path) as terminal:
        terminal.type(f"{ESCAPE}xdrain app2\rkernel{ESCAPE}bnew-")
        terminal.wait_for(f"{PLAN}new-kernel")


@pytest.mark.thorough
def test_a_busy_console_does_not_take_an_old_enter_for_a_confirmation(tmp_path: Path) -> None:
    with open_console(tmp_path, ("-c", BUSY_CONSOLE)) as terminal:
        terminal.type(":drain app2\rkernel\r\r\r")
        terminal.wait_for("Press Enter again")
        terminal.type(f"{ESCAPE}R")
        terminal.wait_for("none was made in this session")


@pytest.mark.thorough
def test_enter_confirms_only_after_the_terminal_has_reported_that_it_shows_the_plan(tmp_path: Path) -> None:
    with open_console(tmp_path) as terminal:
        assert terminal.output.count(CURSOR_POSITION_QUERY) == 1
        terminal.type(f"{POSITION_REPORT}:drain app2\rkernel")
        terminal.wait_for(f"{PLAN}kernel")
        terminal.type("\r")
        terminal.wait_for(r"Cancel +\w", bold=True)
        press_enter_after_pause(terminal)  # on a slow link, the plan would still be on its way
        terminal.wait_for("Press Enter again")

        terminal.type(POSITION_REPORT * (terminal.output.count(CURSOR_POSITION_QUERY) - 1))
        press_enter_after_pause(terminal)
        terminal.wait_for("Done in")
