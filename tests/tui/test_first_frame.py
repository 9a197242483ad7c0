"""The first frame appears before the console is connected, and imports only what it needs."""

import json
import sys
from pathlib import Path

import pytest

from console.tui.screens.dashboard.screen import Dashboard
from tests.bench.terminal import Terminal
from tests.memory import cluster_file
from tests.tui.driver import drive
from tests.tui.fakes import never_connected

pytestmark = pytest.mark.virtual_time

CLUSTER = """
name = "nowhere"
[replica_set]
plugin = "mongodb"
uri = "mongodb://127.0.0.1:9/"
[health]
plugin = "http"
[shell]
plugin = "ssh"
[[nodes]]
name = "app1"
address = "127.0.0.1"
roles = ["app"]
"""
TELLING = """
import json, sys
from pathlib import Path
from textual.drivers.linux_driver import LinuxDriver
from console.cli import main
write, told, awaited = LinuxDriver.write, Path(sys.argv.pop(1)), sys.argv.pop(1)
def tell(self, data):
    if awaited in data and not told.exists():
        told.write_text(json.dumps(list(sys.modules)))
    write(self, data)
LinuxDriver.write = tell
main()
"""
ENDLESS_FIRST_READ = """
from console.tui import app
app.FIRST_READ_WAIT_S = app.FIRST_DRAW_WAIT_S = 60
"""
"""On a busy machine, these waits would end before the first answers are drawn."""


def list_imports_until(text: str, cluster: str, folder: Path, preparation: str = "") -> list[str]:
    """The modules that the console has imported when it first shows this text."""
    (folder / "cluster.toml").write_text(cluster)
    options = ["--cluster", str(folder / "cluster.toml"), "--state-dir", str(folder / "state")]
    terminal = Terminal([sys.executable, "-c", preparation + TELLING, str(folder / "told"), text, *options])
    try:
        terminal.until(text.encode(), 60)
    finally:
        terminal.close()
    modules: list[str] = json.loads((folder / "told").read_text())
    return modules


@pytest.mark.real_time
def test_the_primary_is_shown_before_the_changes_are_imported(tmp_path: Path) -> None:
    there = list_imports_until("PRIMARY", cluster_file(), tmp_path, ENDLESS_FIRST_READ)
    late = ("console.session", "console.change.actions", "console.cluster.evidence.masking", "cryptography")
    assert "console.watch.monitor" in there
    assert not [name for name in late if name in there]


@pytest.mark.real_time
def test_the_first_frame_needs_neither_vendor_libraries_nor_the_core(tmp_path: Path) -> None:
    there = list_imports_until("connecting", CLUSTER, tmp_path)
    late = ("pymongo", "httpx", "asyncssh", "sqlite3", "console.session", "console.change", "console.cluster.snapshot")
    assert "console.tui.screens.dashboard.screen" in there
    assert not [name for name in late if name in there]


@pytest.mark.thorough
async def test_the_time_since_the_start_is_shown_while_connecting() -> None:
    async with drive(never_connected(), (80, 24), connect=False) as pilot:
        await pilot.until(lambda: "connecting… for" in pilot.read("standing"))


async def test_only_help_and_quit_are_available_while_connecting() -> None:
    app = never_connected()
    async with drive(app, connect=False) as pilot:
        assert pilot.read("standing").strip() == "connecting…"
        assert pilot.read("keys").split() == ["?", "help", "q", "quit"]
        await pilot.press("a", "enter", "slash", "colon", "R", "escape", "tab", "f")
        assert isinstance(app.screen, Dashboard)
        await pilot.press("q")
    assert app.return_code == 0
