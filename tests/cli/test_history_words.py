"""With `--plain` at a terminal, `timeline` and `journal` print words; without one, the lines that scripts read."""

import os
import pty
import subprocess
import sys
from pathlib import Path

import pytest

from console.change.journal import Journal
from plugins.memory import cluster_file


def run_command(folder: Path, *words: str, at_terminal: bool) -> str:
    reader, writer = pty.openpty() if at_terminal else os.pipe()
    options = "--plain", "--cluster", str(folder / "memory.toml"), "--state-dir", str(folder)
    subprocess.run([Path(sys.executable).with_name("watchkeeper"), *options, *words], stdout=writer, check=True)
    output = os.read(reader, 65536).decode()
    os.close(writer)
    os.close(reader)
    return output


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("command", "for_people", "for_scripts"),
    [
        ("timeline", 'drain app2 ("patch")  done', "drain app2, Drain app2: done"),
        ("journal", "a3f2  ended  drain app2  Drain app2: done", "a3f2  plan.finished  drain app2  done  Drain app2"),
    ],
)
def test_codes_are_printed_only_without_a_terminal(
    tmp_path: Path, command: str, for_people: str, for_scripts: str
) -> None:
    (tmp_path / "memory.toml").write_text(cluster_file())
    journal = Journal.open(tmp_path, "default")
    run = {"run": "a3f2", "action": "drain", "target": "app2"}
    journal.append_blocking("plan.confirmed", **run, reason="patch", detail={"title": "Drain app2"})
    journal.append_blocking("plan.finished", **run, outcome="done", detail={"says": "Drain app2: done"})
    journal.close()
    at_terminal = run_command(tmp_path, command, at_terminal=True)
    assert for_people in at_terminal
    assert for_scripts not in at_terminal
    assert for_scripts in run_command(tmp_path, command, at_terminal=False)
