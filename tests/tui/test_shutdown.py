"""However the console ends, it restores the terminal and returns the correct exit code."""

import signal
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from console.change.journal import Journal
from console.change.runbook.progress import list_runbook_runs
from tests.bench.terminal import Terminal
from tests.memory import cluster_file

pytestmark = pytest.mark.thorough

CLUSTER = """
name = "nowhere"
[health]
plugin = "http"
port = 9
path = "/"
[[nodes]]
name = "app1"
address = "127.0.0.1"
roles = ["app"]
"""
DRAWN = b"SERVERS"
RESTORED = b"\x1b[?1049l"
FAILING = """
import sys
from console.tui.app import Console
def tick(self):
    secret = "hunter2"
    raise KeyError("no such thing")
Console._tick = tick
from console.cli import main
main()
"""

EARLY = """
import os, signal
from console.tui.app import Console
def get_default_screen(self, made=Console.get_default_screen):
    os.kill(os.getpid(), signal.SIGTERM)
    return made(self)
Console.get_default_screen = get_default_screen
from console.cli import main
main()
"""
BUSY_FOR_EVER = """
import time
from console.tui.app import Console
def tick(self):
    time.sleep(600)
Console._tick = tick
from console.cli import main
main()
"""

WITH_SESSIONS = """
from tests.memory import world
world("w").set_sessions("app2", 2)
from console.cli import main
main()
"""


@pytest.fixture
def cluster(tmp_path: Path) -> list[str]:
    (tmp_path / "nowhere.toml").write_text(CLUSTER)
    return ["--cluster", str(tmp_path / "nowhere.toml"), "--state-dir", str(tmp_path / "state")]


@pytest.fixture
def memory(tmp_path: Path) -> list[str]:
    (tmp_path / "memory.toml").write_text(cluster_file("w"))
    return ["--cluster", str(tmp_path / "memory.toml"), "--state-dir", str(tmp_path / "state")]


def ended(terminal: Terminal, seconds: float = 60) -> int:
    """The exit code; remaining output is read in the meantime."""
    ends_s = time.monotonic() + seconds
    while terminal.process.poll() is None and time.monotonic() < ends_s:
        terminal.read(0.1)
    terminal.read(0.1)
    code = terminal.process.poll()
    assert code is not None, "it did not end"
    return code


def press(terminal: Terminal, keys: bytes, then: bytes, seconds: float = 60) -> None:
    """Type keys, and wait for a text on screen."""
    before, ends_s = len(terminal.seen), time.monotonic() + seconds
    terminal.press(keys)
    while then not in terminal.seen[before:]:
        assert time.monotonic() < ends_s, f"{then!r} was not drawn after {keys!r}"
        terminal.read(0.2)


def press_until(terminal: Terminal, keys: bytes, then: bytes) -> None:
    """Repeat a key until it works: a button ignores Enter just after it got the focus."""
    for _ in range(10):
        terminal.press(keys)
        if then in terminal.read(2, then):
            return
    raise AssertionError(f"{then!r} was not drawn after {keys!r}")


class Opened:
    """Starts programs, each in a terminal."""

    def __init__(self) -> None:
        self.terminals: list[Terminal] = []

    def __call__(self, *argv: str, until: bytes = b"") -> Terminal:
        self.terminals.append(Terminal([sys.executable, *argv]))
        self.terminals[-1].until(until)
        return self.terminals[-1]


@pytest.fixture
def opened() -> Iterator[Opened]:
    """No console of a failed test keeps running."""
    opened = Opened()
    yield opened
    for terminal in opened.terminals:
        terminal.close()


def test_q_ends_with_0_and_the_terminal_is_restored(opened: Opened, cluster: list[str]) -> None:
    terminal = opened("-m", "console", *cluster, until=DRAWN)
    terminal.press(b"q")
    assert ended(terminal) == 0
    assert RESTORED in terminal.seen


def test_sigterm_ends_with_143_and_the_terminal_is_restored(opened: Opened, cluster: list[str]) -> None:
    terminal = opened("-m", "console", *cluster, until=DRAWN)
    terminal.process.send_signal(signal.SIGTERM)
    assert ended(terminal) == 143
    assert RESTORED in terminal.seen


def test_sigterm_before_the_first_frame_ends_with_143(opened: Opened, cluster: list[str]) -> None:
    terminal = opened("-c", EARLY, *cluster)
    assert ended(terminal) == 143
    assert terminal.seen.count(b"\x1b[?1049h") == terminal.seen.count(RESTORED) == 1


@pytest.mark.parametrize(("number", "code"), [(signal.SIGHUP, 129), (signal.SIGTERM, 143)])
def test_a_signal_ends_a_console_whose_event_loop_is_blocked(
    opened: Opened, number: signal.Signals, code: int, cluster: list[str]
) -> None:
    terminal = opened("-c", BUSY_FOR_EVER, *cluster, until=b"Watchkeeper")
    terminal.read(3)
    terminal.process.send_signal(number)
    assert ended(terminal) == code
    assert (RESTORED in terminal.seen) is (number is signal.SIGTERM)


def test_sighup_ends_with_129_and_nothing_more_is_drawn(opened: Opened, cluster: list[str]) -> None:
    terminal = opened("-m", "console", *cluster, until=DRAWN)
    terminal.process.send_signal(signal.SIGHUP)
    assert ended(terminal) == 129
    assert RESTORED not in terminal.seen


def test_a_closed_terminal_ends_the_console(opened: Opened, cluster: list[str]) -> None:
    terminal = opened("-m", "console", *cluster, until=DRAWN)
    terminal.hang_up()
    assert terminal.process.wait(60) == 129


def test_an_unexpected_error_is_shown_without_values(opened: Opened, cluster: list[str], tmp_path: Path) -> None:
    terminal = opened("-c", FAILING, *cluster, until=b"Watchkeeper")
    terminal.until(b"internal error at <string>:6: KeyError")
    terminal.press(b"q")
    assert ended(terminal) == 0
    assert b"hunter2" not in terminal.seen
    assert "KeyError: 'no such thing'" in (tmp_path / "state" / "errors.log").read_text()


def draining(opened: Opened, memory: list[str]) -> Terminal:
    """A console that waits for the sessions of app2."""
    terminal = opened("-c", WITH_SESSIONS, *memory, until=b"3 of 3 serving")
    press(terminal, b":", b"who changed")
    press(terminal, b"drain app2\r", b"Cancel")
    press_until(terminal, b"#", b"#")
    press_until(terminal, b"\r", b"sessions left")
    return terminal


@pytest.mark.parametrize("leaves", ["q", "SIGTERM"])
def test_after_the_console_has_ended_the_terminal_shows_what_a_stopped_change_leaves(
    opened: Opened, memory: list[str], leaves: str
) -> None:
    terminal = draining(opened, memory)
    if leaves == "q":
        press(terminal, b"q", b"app2 stays drained")
        terminal.press(b"\t")  # from Stay to Leave
        press_until(terminal, b"\r", RESTORED)
    else:
        terminal.process.send_signal(signal.SIGTERM)
    assert ended(terminal) == (0 if leaves == "q" else 143)
    assert b"app2 stays drained until you resume" in terminal.seen.partition(RESTORED)[2]


@pytest.mark.parametrize(("number", "code"), [(signal.SIGHUP, 129), (signal.SIGTERM, 143)])
def test_a_running_change_ends_between_two_steps_before_the_console_does(
    opened: Opened, number: signal.Signals, code: int, memory: list[str], tmp_path: Path
) -> None:
    terminal = draining(opened, memory)
    terminal.process.send_signal(number)
    assert ended(terminal) == code
    journal = Journal.open(tmp_path / "state", "w", read_only=True)
    kinds = [record.kind for record in journal.read_records()]
    journal.close()
    assert kinds[-2:] == ["session.lost", "plan.finished"]


@pytest.mark.parametrize(("number", "code"), [(signal.SIGHUP, 129), (signal.SIGTERM, 143)])
def test_a_runbook_with_an_open_question_is_stopped_before_the_console_ends_and_can_be_resumed(
    opened: Opened, number: signal.Signals, code: int, memory: list[str], tmp_path: Path
) -> None:
    (tmp_path / "memory.toml").write_text(cluster_file("w"))
    state = tmp_path / "state"
    terminal = opened(
        "-m", "console", "--cluster", str(tmp_path / "memory.toml"), "--state-dir", str(state), until=b"3 of 3 serving"
    )
    press(terminal, b"r", b"failover-drill")
    press(terminal, b"\x1b[B" * 3, b"The Primary steps down")  # three rows down
    press(terminal, b"\r", b"BEFORE YOU START")
    terminal.press(b"a drill")  # the focus is in the reason
    terminal.read(0.5)
    press_until(terminal, b"\r", b"Waiting for your answer")
    terminal.process.send_signal(number)
    assert ended(terminal) == code
    journal = Journal.open(state, "w", read_only=True)
    [left] = list_runbook_runs(journal.read_records())
    journal.close()
    assert (left.runbook.name, left.outcome, left.is_finished) == ("failover-drill", "stopped", False)
