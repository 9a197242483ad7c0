"""From a host that is not in the cluster file to its plan, and the adoption of a member."""

from pathlib import Path

import pytest

from console.api import Secret, SudoPasswords
from console.config.clusterfile import ClusterFile
from console.ports.sudo_passwords import keep_sudo_passwords
from console.tui.screens.new_host import AdoptMemberDialog
from console.tui.screens.plan.screen import PlanScreen
from console.tui.screens.text import QuestionDialog
from tests.change.new_nodes import TEXT
from tests.cluster.pictures import calm, with_spare
from tests.screens.approved import Gallery
from tests.tui.driver import Driver, drive
from tests.tui.fakes import StillSession, console_on

pytestmark = pytest.mark.thorough

SCREENS = ("host-form", "host-invalid", "host-plan", "host-adoption", "host-sudo")


def make_session(monkeypatch: pytest.MonkeyPatch) -> StillSession:
    """Its snapshot gets the spare member when the plugins for it are used."""
    session = StillSession(calm())
    Path("shop.toml").write_text(TEXT.replace('name = "growing"', f'name = "{session.cluster}"'))
    session.file = ClusterFile.read(Path("shop.toml"), session.file.plugins)
    session.reloader = type(session.reloader)(session)
    monkeypatch.setattr(session.poller, "switch_plugins", lambda *_: setattr(session, "picture", with_spare(calm())))
    return session


@pytest.mark.parametrize("name", SCREENS)
async def test_screen(as_approved: Gallery, name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    session = make_session(monkeypatch)
    app = console_on(session)
    if name == "host-sudo":
        keep_sudo_passwords(session.file.path, SudoPasswords(latest=Secret("right-password")))

    async def open_screen(pilot: Driver) -> None:
        if name == "host-adoption":
            app.push_screen(AdoptMemberDialog(session, "db4:27017"))
            return
        app.navigator.open_plan(
            "add-secondary", "db4:port" if name == "host-invalid" else "db4=10.0.2.14", {"domain": "rack-d"}
        )
        await pilot.pause()
        if name != "host-form":
            await pilot.press("enter", "enter", "enter")
        if name == "host-plan":
            await pilot.until(lambda: isinstance(app.screen, PlanScreen))
        if name == "host-sudo":
            await pilot.until(lambda: isinstance(app.screen, QuestionDialog))

    await as_approved(app, name, open_screen)


@pytest.mark.parametrize(("keys", "is_sent"), [(["enter"], False), (["escape"], False), (["tab", "enter"], True)])
async def test_the_answer_decides_whether_the_host_gets_the_sudo_password(
    keys: list[str], is_sent: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    session = make_session(monkeypatch)
    passwords = SudoPasswords(latest=Secret("right-password"))
    keep_sudo_passwords(session.file.path, passwords)
    async with drive(console_on(session), (80, 24)) as pilot:
        pilot.app.navigator.open_plan("add-secondary", "db4=10.0.2.14")
        await pilot.pause()
        await pilot.press("enter", "enter", "enter")
        await pilot.until(lambda: isinstance(pilot.app.screen, QuestionDialog))
        await pilot.press(*keys)
        await pilot.until(lambda: isinstance(pilot.app.screen, PlanScreen))
    assert (passwords.get("db4") is not None) is is_sent
