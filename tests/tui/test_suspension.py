"""A console in a real terminal works after a suspension as before, and can be quit."""

import os
import signal
import sys
import termios
from pathlib import Path

import psutil
import pytest

from tests.live.terminal import Terminal
from tests.memory import cluster_file

pytestmark = pytest.mark.thorough

CONSOLE_WITH_SIGNAL_IN_FRAME = """
import queue, runpy, signal

put = queue.Queue._put

def put_and_signal(self, text):
    put(self, text)
    if "HEALTHY" in str(text):
        queue.Queue._put = put
        signal.raise_signal(signal.SIGTSTP)

queue.Queue._put = put_and_signal
runpy.run_module("console", run_name="__main__")
"""
"""The signal arrives while the console holds the lock of its queue for the terminal."""


@pytest.mark.parametrize("stop_signal", [signal.SIGSTOP, signal.SIGTSTP], ids=lambda number: number.name)
def test_it_takes_keys_and_quits(tmp_path: Path, stop_signal: signal.Signals) -> None:
    with open_console(tmp_path, "-m", "console") as terminal:
        terminal.wait_for("HEALTHY")
        terminal.send_signal(stop_signal)
        assert continue_and_quit(terminal) == 0


def test_a_signal_in_the_middle_of_a_frame_suspends_it_too(tmp_path: Path) -> None:
    with open_console(tmp_path, "-c", CONSOLE_WITH_SIGNAL_IN_FRAME) as terminal:
        assert continue_and_quit(terminal) == 0


def open_console(folder: Path, *program: str) -> Terminal:
    file = folder / "memory.toml"
    file.write_text(cluster_file())
    environment = ["env", "--unset=COLUMNS", "--unset=LINES", "TERM=xterm-256color", "LC_ALL=C.UTF-8"]
    return Terminal([*environment, sys.executable, *program, "--cluster", str(file), "--state-dir", str(folder)])


def continue_and_quit(terminal: Terminal) -> int:
    """Wait until the console is suspended, use its terminal, and return its exit code after `fg` and `q`."""
    process = psutil.Process(terminal.process.pid)
    while process.status() != psutil.STATUS_STOPPED:
        terminal.read(0.1)
    use_terminal_as_a_shell(process.pid)
    terminal.wait_for(r"\Aprompt\Z")
    terminal.send_signal(signal.SIGCONT)
    terminal.wait_for("REPLICA SET", 30)
    terminal.send_signal(signal.SIGCONT)
    terminal.type("q")
    terminal.read_during(terminal.process.wait, 30)
    return terminal.process.returncode


def use_terminal_as_a_shell(pid: int) -> None:
    """Clear it, and make it pass on whole lines only."""
    device = os.open(f"/proc/{pid}/fd/0", os.O_RDWR | os.O_NOCTTY)
    settings = termios.tcgetattr(device)
    settings[3] |= termios.ICANON
    termios.tcsetattr(device, termios.TCSANOW, settings)
    os.write(device, b"\x1b[2J\x1b[Hprompt")
    os.close(device)
