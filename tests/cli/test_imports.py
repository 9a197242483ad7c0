"""What a command must not import, because imports are most of the CPU time of its start."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.cli.conftest import environment
from tests.memory import cluster_file

MASKING = "console.cluster.evidence.masking"
"""Its patterns take as long to compile as fifty other modules take to load."""
RUN_COMMAND = """
from console.cli import main
try:
    main()
except SystemExit as end:
    assert end.code == 0
"""
LOAD_EVERY_COMMAND = """
from console.cli.root import root
from console.cli.command_list import COMMANDS
assert all(root.get_command(None, name).name == name for name in COMMANDS)
"""
MAKE_DRAIN_COMMAND = """
from console.cli.commands.change import run
assert run.get_command(None, "drain")
"""
IMPORT_WITHOUT_COLLECTION = """
import gc
from console.cli import GC_THRESHOLD
gc.set_threshold(GC_THRESHOLD)
before = gc.get_stats()
import console.cli.commands.change, console.tui.app, console.tui.navigation
import plugins.haproxy, plugins.mongodb, plugins.ssh.hosts
assert gc.get_stats() == before, "the garbage collector has run"
"""
CREATE_DATABASE_CLIENT = """
from plugins.mongodb.client import make_client
make_client("127.0.0.1:27017", {}, None, 1.0, connect=False)
"""


def list_imports(home: Path, code: str, *arguments: str) -> set[str]:
    """The modules that this code imports in a new process."""
    argv = [sys.executable, "-c", f"{code}\nimport sys; print(); print(*sys.modules)", *arguments]
    done = subprocess.run(argv, capture_output=True, text=True, check=False, env=environment(home))
    assert done.returncode == 0, done.stderr
    return set(done.stdout.splitlines()[-1].split())


@pytest.fixture
def cluster(tmp_path: Path) -> str:
    path = tmp_path / "shop.toml"
    path.write_text(cluster_file())
    return str(path)


@pytest.mark.parametrize("option", ["--help", "--version"])
def test_help_and_version_import_no_command(tmp_path: Path, option: str) -> None:
    imports = list_imports(tmp_path, RUN_COMMAND, option)
    assert "console.cli.root" in imports
    assert not imports & {"console.cli.commands", "console.cluster", "console.config", "console.change"}
    assert not imports & {"asyncio", "textual", "rich", "sqlite3", "psutil"}


def test_the_status_of_a_healthy_cluster_imports_none_of_the_changes(tmp_path: Path, cluster: str) -> None:
    imports = list_imports(tmp_path, RUN_COMMAND, "status", "--cluster", cluster)
    assert "console.watch.monitor" in imports
    assert not imports & {"console.change", "console.session", "console.config.editing", MASKING}
    assert not imports & {"cryptography", "textual", "sqlite3"}


def test_a_drain_imports_neither_the_search_for_repairs_nor_the_masking_of_logs(tmp_path: Path, cluster: str) -> None:
    imports = list_imports(tmp_path, RUN_COMMAND, "run", "drain", "app2", "--cluster", cluster, "--reason=x", "--yes")
    assert "console.change.engine.execution" in imports
    assert not imports & {"console.change.repair.search", "console.change.runbook.dry_run", MASKING}
    assert not imports & {"cryptography", "textual"}


def test_a_drain_imports_neither_other_actions_nor_runbooks(tmp_path: Path, cluster: str) -> None:
    imports = list_imports(tmp_path, RUN_COMMAND, "run", "drain", "app2", "--cluster", cluster, "--reason=x", "--yes")
    others = {"members.add_secondary", "maintenance.resync", "sizes.resize", "pools.add_server"}
    assert not imports & {"console.change.runbook", *(f"console.change.actions.{name}" for name in others)}


def test_the_counters_can_be_read_before_the_engine_and_the_findings_are_imported(tmp_path: Path) -> None:
    imports = list_imports(tmp_path, MAKE_DRAIN_COMMAND)
    assert "console.watch.head_start" in imports
    assert not imports & {"console.change.engine", "console.cluster.findings", "console.watch.monitor", "rich"}


def test_no_command_imports_textual_or_a_vendor_library_before_it_runs(tmp_path: Path) -> None:
    assert not list_imports(tmp_path, LOAD_EVERY_COMMAND) & {"textual", "pymongo", "asyncssh", "httpx"}


def test_the_usual_plugins_import_no_library_that_the_first_read_does_not_need(tmp_path: Path) -> None:
    plugins = ("haproxy", "linux", "mongodb", "nginx", "passwork", "probe", "ssh", "systemd")
    imports = list_imports(tmp_path, "\n".join(f"import plugins.{name}" for name in plugins))
    assert not imports & {"asyncssh", "cramjam", "cryptography", "html", "yaml", MASKING}


def test_a_new_database_client_formats_no_call_stack(tmp_path: Path) -> None:
    """Python imports its colors only for that."""
    assert "_colorize" not in list_imports(tmp_path, CREATE_DATABASE_CLIENT)


def test_the_imports_of_a_start_cause_no_garbage_collection(tmp_path: Path) -> None:
    assert {"textual", "pymongo", "asyncssh"} <= list_imports(tmp_path, IMPORT_WITHOUT_COLLECTION)
