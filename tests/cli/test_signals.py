"""Signals at a prompt: each one is handled whenever it arrives, and Ctrl-C never closes the console."""

import os
import pty
import random
import select
import signal
import subprocess
import sys
import termios
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from console.cli.common.signals import SignalExit, SignalHandler
from tests.cli.conftest import Typing

pytestmark = pytest.mark.thorough

ROUNDS = 100


@pytest.fixture
def signals() -> Iterator[SignalHandler]:
    signals = SignalHandler()
    yield signals
    signals.close()


@pytest.fixture
def other_thread() -> Iterator[int]:
    """The kernel's id of a thread that only waits; a signal sent to it does not interrupt the main thread."""
    ends = threading.Event()
    thread = threading.Thread(target=ends.wait)
    thread.start()
    assert thread.native_id is not None
    yield thread.native_id
    ends.set()
    thread.join()


@pytest.fixture(params=[0, 2], ids=["idle", "busy"])
def load(request: pytest.FixtureRequest) -> Iterator[None]:
    """Other processes that keep all CPUs busy."""
    others = [subprocess.Popen([sys.executable, "-c", "while True: pass"]) for _ in range(request.param)]
    yield
    for other in others:
        other.kill()
        other.wait()


@pytest.fixture
def wait() -> Iterator[Callable[[], object]]:
    """Wait forever."""
    out, into = os.pipe()
    yield lambda: select.select([out], [], [])
    os.close(out)
    os.close(into)


@pytest.mark.usefixtures("load")
def test_ctrl_c_ends_a_wait_whenever_it_arrives(
    signals: SignalHandler, other_thread: int, wait: Callable[[], object]
) -> None:
    chance = random.Random(1)
    for _ in range(ROUNDS):
        delay_s = chance.choice([0, chance.uniform(0, 0.0005)])
        sender = threading.Thread(target=lambda s=delay_s: (time.sleep(s), os.kill(other_thread, signal.SIGINT)))
        sender.start()
        with pytest.raises(KeyboardInterrupt):
            signals.run_interruptible(wait)
        sender.join()


def test_ctrl_c_between_two_commands_takes_effect_at_the_next(
    signals: SignalHandler, wait: Callable[[], object]
) -> None:
    os.kill(os.getpid(), signal.SIGINT)
    with pytest.raises(KeyboardInterrupt):
        signals.run_interruptible(wait)


def test_ctrl_c_is_delayed_where_an_exception_would_be_lost(signals: SignalHandler, wait: Callable[[], object]) -> None:
    def completes() -> str:
        os.kill(os.getpid(), signal.SIGINT)
        return "completed"

    def reads() -> object:
        assert signals.run_with_interrupt_callback(completes, None) == "completed"
        return wait()

    with pytest.raises(KeyboardInterrupt):
        signals.run_interruptible(reads)


def test_the_first_sigterm_quits_and_later_ones_do_not_disturb_the_shutdown(
    signals: SignalHandler, wait: Callable[[], object]
) -> None:
    os.kill(os.getpid(), signal.SIGTERM)
    with pytest.raises(SignalExit, match=str(128 + signal.SIGTERM)):
        signals.run_interruptible(wait)
    assert signals.run_interruptible(lambda: os.kill(os.getpid(), signal.SIGTERM) or "closed") == "closed"


def test_only_a_script_keeps_ignoring_signals_ignored_at_its_start() -> None:
    master, terminal = pty.openpty()
    mode = termios.tcgetattr(terminal)
    before = signal.signal(signal.SIGHUP, signal.SIG_IGN)  # as with nohup
    try:
        signals = SignalHandler()
        assert signal.getsignal(signal.SIGHUP) == signal.SIG_IGN
        signals.close()
        signals = SignalHandler(terminal)
        assert signal.getsignal(signal.SIGHUP) != signal.SIG_IGN
        signals.close()
        assert signal.getsignal(signal.SIGHUP) == signal.SIG_IGN
        assert termios.tcgetattr(terminal) == mode
    finally:
        signal.signal(signal.SIGHUP, before)
        os.close(terminal)
        os.close(master)


@pytest.mark.usefixtures("load")
def test_ctrl_c_right_after_the_prompt_prints_a_new_one(typing: Typing) -> None:
    somebody = typing("prompt-often")
    somebody.read_until("prompt-often> ")
    for _ in range(ROUNDS):
        somebody.control("C")
        somebody.read_until("prompt-often> ")
    somebody.control("D")
    assert somebody.ended() == 0


@pytest.mark.usefixtures("load")
def test_ctrl_c_between_a_command_and_its_prompt_does_not_quit(typing: Typing) -> None:
    somebody = typing("prompt-between")
    somebody.read_until("prompt-between> ")
    chance = random.Random(1)
    for _ in range(ROUNDS):
        somebody.type("whoami")
        time.sleep(chance.uniform(0, 0.005))
        somebody.control("C")
        somebody.read_until("prompt-between> ")
    told = ""
    while "Unknown command" not in told:  # Ctrl-C also discards what is typed right after it
        somebody.type("zz")
        told = somebody.read_until("prompt-between> ")
    somebody.type("quit")
    assert somebody.ended() == 0


def test_the_line_editor_installs_no_signal_handlers(typing: Typing) -> None:
    somebody = typing("prompt-handlers")
    somebody.read_until("prompt-handlers> ")
    somebody.type("whoami")
    somebody.read_until("changes are allowed")
    somebody.read_until("prompt-handlers> ")
    status = Path(f"/proc/{somebody.pid}/status").read_text()
    caught = int(status.partition("SigCgt:")[2].split()[0], 16)
    assert not caught & 1 << (signal.SIGQUIT - 1)  # editline would catch it, and the console does not


def test_ctrl_c_works_if_the_parent_shell_ignores_it(typing: Typing) -> None:
    somebody = typing("prompt-ignored", through=("/bin/sh", "-c", "trap '' INT; exec \"$@\"", "sh"))
    somebody.read_until("prompt-ignored> ")
    somebody.control("C")
    somebody.read_until("prompt-ignored> ")


def test_ctrl_c_in_generated_code_does_not_change_the_exit_code(tmp_path: Path) -> None:
    """Imports generate code, for example for each named tuple."""
    (tmp_path / "program.py").write_text("""
import signal
from console.cli.common.signals import SignalHandler
signals = SignalHandler()
try:
    signals.run_interruptible(lambda: exec("signal.raise_signal(signal.SIGINT)"))
except KeyboardInterrupt:
    signals.close()
    raise SystemExit(7)
""")
    assert subprocess.run([sys.executable, "-m", "program"], cwd=tmp_path).returncode == 7


def test_sigterm_ends_the_console_even_if_its_exception_is_lost(signals: SignalHandler) -> None:
    def read_line() -> None:
        """Like input() when a second signal arrives while it handles the first."""
        with suppress(SignalExit):
            signal.raise_signal(signal.SIGTERM)
        raise KeyboardInterrupt

    with pytest.raises((SignalExit, KeyboardInterrupt)) as raised:
        signals.run_interruptible(read_line)
    assert repr(raised.value) == "SignalExit(143)"
