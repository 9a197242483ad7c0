"""A file in a directory that the user cannot read is not missing, whatever the version of Python."""

import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from console.change.journal import Journal
from tests.cli.conftest import environment
from tests.memory import cluster_file

WITHOUT_ROOT_ACCESS = ("setpriv", "--bounding-set=-dac_override,-dac_read_search") if os.geteuid() == 0 else ()


@pytest.fixture
def home(tmp_path: Path) -> Iterator[Path]:
    """Has a journal and a plugin folder that cannot be read."""
    Journal.open(tmp_path / "state", "c").close()
    (tmp_path / ".config/watchkeeper/plugins").mkdir(parents=True)
    (tmp_path / "c.toml").write_text(cluster_file("c"))
    unreadable = (tmp_path / "state", tmp_path / ".config/watchkeeper/plugins")
    for folder in unreadable:
        folder.chmod(0)
    yield tmp_path
    for folder in unreadable:
        folder.chmod(0o700)


def run(home: Path, command: str) -> subprocess.CompletedProcess[str]:
    argv = [*WITHOUT_ROOT_ACCESS, sys.executable, "-m", "console", "--cluster", str(home / "c.toml"), *command.split()]
    return subprocess.run(argv, env=environment(home), input="", capture_output=True, text=True, check=False)


@pytest.mark.parametrize("command", ["journal", "journal unfinished", "timeline", "runbook report 1"])
def test_the_journal_is_not_called_empty(home: Path, command: str) -> None:
    result = run(home, command)
    assert f"Cannot read journal {home}/state/journal.sqlite3: Permission denied" in result.stderr
    assert result.returncode == 2


def test_the_list_of_plugins_does_not_leave_out_the_folder(home: Path) -> None:
    result = run(home, "plugins")
    assert f"Cannot access {home}/.config/watchkeeper/plugins: Permission denied" in result.stderr
    assert result.returncode == 1


def test_a_plugin_is_not_called_unknown(home: Path) -> None:
    (home / "c.toml").write_text('name = "c"\n[replica_set]\nplugin = "own"\n')
    result = run(home, "config check")
    assert "cannot look for plugin 'own': Permission denied" in result.stdout + result.stderr
