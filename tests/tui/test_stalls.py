"""A stalled terminal, as after a lost SSH connection, does not block the console."""

import signal
import sys
import termios
import time
from collections.abc import Iterator
from pathlib import Path

import pyte
import pytest

from console.change.journal import Journal
from tests.bench.terminal import Terminal
from tests.memory import cluster_file

pytestmark = pytest.mark.thorough

DRAWING_MUCH = """
import sys
from pathlib import Path
from console.tui import app
from tests.memory import world
ticks, app.TICK_INTERVAL_S = Path(sys.argv.pop(1)), 0.02
world("w").set_sessions("app2", 2)
def tick(self):
    with ticks.open("a") as lines:
        lines.write("tick\\n")
    if ticks.with_name("no sessions").exists():
        world("w").set_sessions("app2", 0)
    self.action_redraw()
app.Console._tick = tick
from console.cli import main
main()
"""


@pytest.fixture
def ticks(tmp_path: Path) -> Path:
    """A file with one line for each full redraw of the console."""
    return tmp_path / "ticks"


@pytest.fixture
def stalled(tmp_path: Path, ticks: Path) -> Iterator[Terminal]:
    """A console that has written much more than its terminal has read."""
    (tmp_path / "memory.toml").write_text(cluster_file("w"))
    options = ["--cluster", str(tmp_path / "memory.toml"), "--state-dir", str(tmp_path / "state")]
    terminal = Terminal([sys.executable, "-c", DRAWING_MUCH, str(ticks), *options])
    try:
        terminal.until(b"3 of 3 serving")
        wait_for_rounds(ticks, 50)
        yield terminal
    finally:
        terminal.close()


def wait_for_rounds(ticks: Path, number: int) -> None:
    before, ends_s = len(ticks.read_text()), time.monotonic() + 30
    while len(ticks.read_text()) < before + number * len("tick\n"):
        assert time.monotonic() < ends_s, "the loop is held up"
        time.sleep(0.1)


def whole(screen: pyte.Screen) -> bool:
    """Whether the whole dashboard is on screen."""
    lines = screen.display
    return "Watchkeeper" in lines[0] and "3 of 3 serving" in "\n".join(lines) and "quit" in lines[-1]


def test_the_loop_is_not_blocked_and_the_screen_is_complete_when_the_terminal_reads_again(
    stalled: Terminal, ticks: Path
) -> None:
    wait_for_rounds(ticks, 50)
    screen = pyte.Screen(120, 40)
    stream, ends_s = pyte.ByteStream(screen), time.monotonic() + 30
    stream.feed(stalled.seen)
    while not whole(screen):
        assert time.monotonic() < ends_s, "\n".join(screen.display)
        stream.feed(stalled.read(0.2))
    stalled.press(b"q")
    stalled.read(5, b"\x1b[?1049l")
    assert stalled.process.wait(20) == 0


def test_sigterm_ends_the_console_and_restores_the_terminal(stalled: Terminal) -> None:
    stalled.process.send_signal(signal.SIGTERM)
    assert stalled.process.wait(20) == 143
    local_flags = termios.tcgetattr(stalled._master)[3]
    assert local_flags & termios.ECHO
    assert local_flags & termios.ICANON


def test_a_running_change_is_verified_and_finishes_while_the_terminal_stalls(stalled: Terminal, ticks: Path) -> None:
    for keys, then in ((b":", b"who changed"), (b"drain app2\r", b"Cancel")):
        stalled.press(keys)
        shows(stalled, then)
    while b"#" not in stalled.read(1, b"#"):
        stalled.press(b"#")
    for _ in range(10):  # a button ignores Enter just after it got the focus
        stalled.press(b"\r")
        if b"sessions left" in stalled.read(3, b"sessions left"):
            break
    wait_for_rounds(ticks, 50)  # the terminal reads nothing from here on
    assert "plan.finished" not in kinds(ticks.parent / "state")
    ticks.with_name("no sessions").touch()
    ends_s = time.monotonic() + 30
    while "plan.finished" not in (told := kinds(ticks.parent / "state")):
        assert time.monotonic() < ends_s, told
        time.sleep(0.2)
    assert told[-2:] == ["hold.begun", "plan.finished"]  # drained, with a hold


def shows(terminal: Terminal, words: bytes) -> None:
    seen, ends_s = b"", time.monotonic() + 30
    while words not in seen:
        assert time.monotonic() < ends_s, seen[-400:]
        seen += terminal.read(0.5, words)


def kinds(state: Path) -> list[str]:
    journal = Journal.open(state, "w", read_only=True)
    try:
        return [record.kind for record in journal.read_records()]
    finally:
        journal.close()
