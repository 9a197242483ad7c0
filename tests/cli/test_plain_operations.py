"""Running operations in plain mode and on the screens."""

import asyncio
from pathlib import Path

import pytest

from console.tui.screens.node.offers import find_unavailable_reason
from tests.cli.effects import by_keys, by_lines
from tests.cluster.running import SLOW_QUERY, WRITE
from tests.memory import WORLDS_BY_NAME, World
from tests.memory.maintenance import MemoryMaintenance
from tests.tui.driver import Driver

pytestmark = pytest.mark.virtual_time(step_s=0.25)


@pytest.fixture
def world(monkeypatch: pytest.MonkeyPatch) -> World:
    monkeypatch.setitem(WORLDS_BY_NAME, "running", world := World())
    world.operations.update(db1=[WRITE], db2=[SLOW_QUERY])
    return world


def test_plain_mode_lists_and_ends(world: World, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    world.kill("db3")
    lines = [
        *("operations", "operations db22", f"runbook run end-operation db2 --param id={SLOW_QUERY.id} --dry-run"),
        *(f"end-operation db2 --id {SLOW_QUERY.id} --reason slow --yes", "operations db2"),
    ]
    listed, mistyped, dry_run, _, after = by_lines(tmp_path, "running", lines, monkeypatch)
    for text in (SLOW_QUERY.id, SLOW_QUERY.client, "vault.items for 94 s", "COLLSCAN", "for a lock", "db3: unknown"):
        assert text in listed
    assert "did you mean 'db2'" in mistyped
    assert "only reads" in dry_run
    assert after == "db2: no running operations"


@pytest.mark.thorough
def test_the_menu_leads_to_the_list_of_its_member(world: World, tmp_path: Path) -> None:
    async def use(screens: Driver) -> None:
        assert not find_unavailable_reason(screens.app.feed.session, "end-operation", ("db2",))
        screens.app.navigator.open_action_menu(("db2",))
        await screens.press(*"end", "enter")
        await screens.see("COLLSCAN")
        assert "update" not in screens.words
        await screens.press("enter")
        await screens.see("only reads")
        await screens.confirm()
        await screens.run()

    by_keys(tmp_path, "running", use)
    assert (world.operations["db1"], world.operations["db2"]) == ([WRITE], [])


@pytest.mark.thorough
def test_only_a_visible_screen_polls(world: World, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    reads, read = [], MemoryMaintenance.list_operations
    monkeypatch.setattr(MemoryMaintenance, "list_operations", lambda port, name: reads.append(name) or read(port, name))

    async def use(screens: Driver) -> None:
        for key, polls in (("1", False), ("o", True), ("enter", False), ("escape", True), ("escape", False)):
            await screens.press(key)
            reads.clear()
            await asyncio.sleep(5)
            assert bool(reads) == polls, key

    by_keys(tmp_path, "running", use)
