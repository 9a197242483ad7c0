"""The journal works with SQLite 3.26, which RHEL 8 has; OLD_SQLITE names the directory of that library."""

import os
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest

from console.change.journal import JOURNAL_FILE, Journal
from console.change.journal.database import CREATE_TABLE_SQL
from tests.change.journal.long_journal import append_bodies
from tests.memory import cluster_file

LIBRARY = os.environ.get("OLD_SQLITE", "")


def list_preloaded_libraries() -> list[str]:
    """The old SQLite, and behind it that of this Python, which does not start without some newer functions.

    LD_LIBRARY_PATH would have no effect, because a Python from conda-forge looks in its own folder first.
    """
    own_library = next(word for word in Path("/proc/self/maps").read_text().split() if "/libsqlite3.so" in word)
    return [f"{LIBRARY}/libsqlite3.so.0", own_library]


def test_a_new_journal_has_no_strict_table(tmp_path: Path) -> None:
    Journal.open(tmp_path, "shop").close()
    with closing(sqlite3.connect(tmp_path / JOURNAL_FILE)) as connection:
        [(statement,)] = connection.execute("SELECT sql FROM sqlite_master")
    assert "STRICT" not in statement


@pytest.mark.skipif(not LIBRARY, reason="OLD_SQLITE is not set")
@pytest.mark.parametrize("strict", [False, True], ids=["new journal", "journal of a released version"])
def test_changes_are_journaled_with_the_oldest_sqlite(tmp_path: Path, strict: bool) -> None:
    (tmp_path / "memory.toml").write_text(cluster_file())
    if strict:
        (tmp_path / JOURNAL_FILE).touch(0o600)
        with closing(sqlite3.connect(tmp_path / JOURNAL_FILE)) as connection:
            connection.execute(f"{CREATE_TABLE_SQL} STRICT")

    def run(command: str) -> str:
        options = ["--cluster", str(tmp_path / "memory.toml"), "--state-dir", str(tmp_path)]
        argv = [sys.executable, "-m", "console", *options, *command.split()]
        environment = {**os.environ, "LD_PRELOAD": " ".join(list_preloaded_libraries())}
        done = subprocess.run(argv, env=environment, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    assert "SQLite 3.26" in run("config test")
    assert "Drain app2: done" in run("run drain app2 --reason test --yes")
    append_bodies(tmp_path / JOURNAL_FILE, [{"event.kind": "plan.confirmed", "plan.id": "old"}, *[{}] * 100])
    assert "Drain app3: done" in run("run drain app3 --reason test --yes")
    assert (tmp_path / "journal.checkpoint").exists()
    assert "run old" in run("journal unfinished")
    assert len(run("journal show --last 5").splitlines()) == 5
    assert '"ok":true' in run("journal verify --json")
    with closing(Journal.open(tmp_path, "memory")) as journal:
        assert "plan.finished" in [record.kind for record in journal.read_records()]
