"""The terminal is lost while a plan waits for its confirmation."""

import os
import sys
from pathlib import Path

import pytest

from console.change.journal import JOURNAL_FILE, Journal
from tests.bench.terminal import Terminal
from tests.memory import cluster_file


def has_runs(state: Path) -> bool:
    """Whether a change was begun."""
    if not (state / JOURNAL_FILE).exists():
        return False
    journal = Journal.open(state, "w", read_only=True)
    try:
        return any(record.run_id for record in journal.read_records())
    finally:
        journal.close()


@pytest.mark.thorough
def test_a_plan_that_was_not_confirmed_changes_nothing(tmp_path: Path) -> None:
    (tmp_path / "memory.toml").write_text(cluster_file("w"))
    state = tmp_path / "state"
    place = ("--cluster", str(tmp_path / "memory.toml"), "--state-dir", str(state))
    terminal = Terminal([sys.executable, "-m", "console", *place])
    terminal.until(b"3 of 3 serving")
    terminal.press(b":drain app2\r")
    terminal.until(b"Cancel")
    os.close(terminal._master)
    assert terminal.process.wait(60) == 129
    assert not has_runs(state)
