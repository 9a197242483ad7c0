"""From a finding to the edit of the cluster file."""

from pathlib import Path

import pytest

from console.cluster.snapshot import Health
from console.config.clusterfile import ClusterFile
from console.tui.screens.file_update import FileUpdateDialog
from tests.change.new_nodes import TEXT
from tests.cluster.pictures import calm, with_member, with_node
from tests.screens.approved import Gallery
from tests.tui.driver import Driver
from tests.tui.fakes import StillSession, console_on

pytestmark = pytest.mark.thorough

SCREENS = {
    "update-removal": ("db3", with_member(calm(), "db3", configured=False, votes=0, health=Health.DOWN)),
    "update-unit": ("app2", with_node(calm(), "app2", renamed_units=(("php8.2-fpm", "php8.3-fpm"),))),
}


def use_stored_file(session: StillSession) -> None:
    service = 'service = { plugin = "systemd", unit = "php8.2-fpm" }'
    Path("shop.toml").write_text(TEXT.replace('service = { plugin = "memory", world = "growing" }', service, 3))
    session.file = ClusterFile.read(Path("shop.toml"), session.file.plugins)


@pytest.mark.parametrize("name", SCREENS)
async def test_screen(as_approved: Gallery, name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    node, snapshot = SCREENS[name]
    session = StillSession(snapshot)
    use_stored_file(session)

    async def open_dialog(pilot: Driver) -> None:
        pilot.app.navigator.open_next_step(next(finding for finding in snapshot.findings if finding.subject == node))
        await pilot.until(lambda: isinstance(pilot.app.screen, FileUpdateDialog))

    await as_approved(console_on(session), name, open_dialog)
