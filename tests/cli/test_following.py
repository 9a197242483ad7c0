"""Following a change or a runbook: a closed output, and the question at a deadline."""

import sys
from pathlib import Path

import pytest

from tests.cli.conftest import Typing
from tests.cli.console_process import NAME, ConsoleProcess

pytestmark = pytest.mark.thorough

RUNBOOK = ("runbook", "run", "drain", "app2", "--reason", "test", "--confirm", NAME)
ACTION = ("run", "drain", "app2", "--reason", "test", "--yes")
OPEN_SESSIONS = f"world({NAME!r}).set_sessions('app2', 2)"


@pytest.mark.parametrize("args", [ACTION, RUNBOOK, (*RUNBOOK, "--json")], ids=["action", "runbook", "json"])
def test_a_closed_pipe_does_not_end_the_run(tmp_path: Path, args: tuple[str, ...]) -> None:
    console = ConsoleProcess(tmp_path)
    with console.start(*args) as process:
        assert process.stdout
        assert process.stderr
        process.stdout.close()
        errors = process.stderr.read()
    assert (process.returncode, errors) == (0, "")
    assert [record.outcome for record in console.records() if record.kind == "plan.finished"] == ["done"]


def test_a_runbook_at_a_terminal_asks_at_the_deadline_of_a_drain(typing: Typing) -> None:
    program = f"""
import sys
from tests.memory import world
from console.cli import main
{OPEN_SESSIONS}
del sys.argv[1:4]  # python -m console
main()
"""
    operator = typing(NAME, through=(sys.executable, "-c", program))
    operator.read_until(f"{NAME}> ")
    operator.type(" ".join((*RUNBOOK[:-2], "--param", "deadline=1")))
    operator.read_until("Type yes to run all stages")
    operator.type("yes")
    operator.read_until("choose (1 to 4) [wait]: ")
    operator.type("end-sessions")
    assert "\n  Drain app2: done" in operator.read_until(f"{NAME}> ")


def test_a_runbook_is_confirmed_in_its_short_form_and_counts_its_machines(typing: Typing) -> None:
    operator = typing(NAME)
    operator.read_until(f"{NAME}> ")
    operator.type("runbook run rolling-restart --reason test --param only=app1,db2")
    short = operator.read_until("Type yes to run all stages")
    assert "WARNING: at worst: can still lose 1 server; cannot lose another member" in short
    assert "secondaries first, the Primary last: db2" in short
    assert "every member replicates" not in short
    operator.type("details")
    assert "every member replicates" in operator.read_until("Type yes to run all stages")
    operator.type("yes")
    assert "Machine 1 of 2: restart app1" in operator.read_until("Machine 2 of 2: restart db2")
    operator.read_until("Rolling restart: done")
