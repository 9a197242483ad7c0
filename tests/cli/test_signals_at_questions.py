"""A signal ends a command that waits for an answer at a terminal."""

import os
import select
import signal
import sys
import time
from contextlib import suppress
from pathlib import Path

import pytest

from tests.cli.conftest import Typing, Typist
from tests.cli.console_process import NAME, ConsoleProcess

pytestmark = pytest.mark.thorough

PROGRAM = """
import sys
from tests.memory import world
from console.cli import main
world({name!r}).set_sessions("app2", 2)
sys.argv[1:] = [*{words!r}, *sys.argv[-2:]]  # the cluster file
main()
"""
HEAD = 'title = "t"\npurpose = "p"\n[[stages]]\nname = "s"\n'
PROBLEM = ('check = "no primary"', "choose (1 to 4) [stop]: ")
MANUAL = ('manual = "Look."', "Have you done this? [y/N]: ")
DEADLINE = ('action = "drain"\non = "app2"\nwith = { deadline = 1 }', "choose (1 to 4) [wait]: ")
END_TIMEOUT_S = 15.0


def start(typing: Typing, *words: str) -> Typist:
    return typing(NAME, through=(sys.executable, "-c", PROGRAM.format(name=NAME, words=words)))


def write_runbook(folder: Path, stage: str) -> tuple[str, ...]:
    """Return the command that runs it."""
    (folder / "t.toml").write_text(HEAD + stage)
    return "runbook", "run", str(folder / "t.toml"), "--reason", "test"


def end_by_signal(operator: Typist, number: int) -> int:
    """Return the exit code."""
    os.kill(operator.pid, number)
    end_s = time.monotonic() + END_TIMEOUT_S
    while not os.waitid(os.P_PID, operator.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT):
        assert time.monotonic() < end_s, f"it still runs: {operator.seen}"
        with suppress(OSError):  # it has closed the terminal
            if select.select([operator.master], [], [], 0.1)[0]:
                operator.seen += os.read(operator.master, 65536).decode(errors="replace")
    assert "Traceback" not in operator.seen
    return operator.ended()


@pytest.mark.parametrize(
    ("question", "number", "code"),
    [(PROBLEM, signal.SIGTERM, 3), (MANUAL, signal.SIGHUP, 3), (DEADLINE, signal.SIGINT, 5)],
    ids=["problem", "manual task", "deadline"],
)
def test_a_runbook_stops_and_records_that(
    tmp_path: Path, typing: Typing, question: tuple[str, str], number: int, code: int
) -> None:
    stage, prompt = question
    operator = start(typing, *write_runbook(tmp_path, stage), "--confirm", NAME)
    operator.read_until(prompt)
    assert end_by_signal(operator, number) == code
    assert [record.kind for record in ConsoleProcess(tmp_path).records()].count("runbook.finished") == 1


def test_a_change_stops_at_its_deadline_and_is_not_rolled_back(typing: Typing) -> None:
    operator = start(typing, "run", "drain", "app2", "--deadline", "1", "--reason", "test", "--yes")
    operator.read_until(DEADLINE[1])
    assert end_by_signal(operator, signal.SIGTERM) == 130


@pytest.mark.parametrize(("number", "code"), [(signal.SIGINT, 130), (signal.SIGTERM, -signal.SIGTERM)])
def test_the_question_before_a_runbook_ends(tmp_path: Path, typing: Typing, number: int, code: int) -> None:
    operator = start(typing, *write_runbook(tmp_path, DEADLINE[0]))
    operator.read_until("to run all stages: ")
    assert end_by_signal(operator, number) == code


def test_plain_mode_ends_at_the_question_of_a_runbook(tmp_path: Path, typing: Typing) -> None:
    operator = typing(NAME)
    operator.read_until(f"{NAME}> ")
    operator.type(" ".join((*write_runbook(tmp_path, PROBLEM[0]), "--confirm", NAME)))
    operator.read_until(PROBLEM[1])
    assert end_by_signal(operator, signal.SIGTERM) == 143
