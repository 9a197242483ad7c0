"""The dashboard answers without a key: a panel follows the selection, and one key opens each main action."""

import re
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.cluster.snapshot import Admin, Health, MemberState, Size, Snapshot, SyncProgress
from console.tui.screens.plan.screen import PlanScreen
from console.tui.screens.runbooks.preview import RunbookPreviewScreen
from tests.change.memory_session import open_cluster_file
from tests.cluster.faults import healthy
from tests.cluster.pictures import calm, primary_lost, with_member, with_pools, with_spares
from tests.memory import cluster_file
from tests.tui.driver import Driver, drive, make_console
from tests.tui.fakes import GIB, StillSession, console_on, opened
from tests.tui.records import journal

pytestmark = pytest.mark.virtual_time

SIZES = [(80, 24), (120, 40)]
TO_DB2 = ("tab", "down")


def read_screen(pilot: Driver) -> str:
    return "\n".join(" ".join(line.split()) for line in pilot.lines)


def with_size(snapshot: Snapshot, name: str, size: Size) -> Snapshot:
    return replace(snapshot, nodes=tuple(replace(n, size=size) if n.name == name else n for n in snapshot.nodes))


@pytest.mark.parametrize("size", SIZES)
async def test_backends_votes_and_the_last_change_need_no_key(size: tuple[int, int]) -> None:
    snapshot = with_member(healthy(), "db3", votes=0, priority=0)
    async with drive(console_on(StillSession(snapshot, journal())), size) as pilot:
        await pilot.until(lambda: 'ada: maint app3 ("disk")' in read_screen(pilot))
        assert "app, web" in read_screen(pilot)
        assert "backend app lb1 ready lb2 ready weight 100 share 33 %" in read_screen(pilot)
        assert ["no vote" in row for row in pilot.read_rows("replica_set")] == [False, False, True]
        for hint in ("X drain", "m resize", "s step down", "+ add secondary"):
            assert hint in read_screen(pilot)


@pytest.mark.parametrize("size", SIZES)
async def test_the_panel_follows_the_selection(size: tuple[int, int]) -> None:
    snapshot = with_size(healthy(), "db2", Size(memory_bytes=3 * GIB, cache_bytes=GIB))
    async with drive(console_on(StillSession(snapshot)), size) as pilot:
        await pilot.press(*TO_DB2)
        for text in ("db2 member in rack-b", "size 3 GiB of memory, 1 GiB of cache", "copies from db1, 0 s behind"):
            assert text in read_screen(pilot)
        assert "X drain" not in read_screen(pilot)
        await pilot.press("up")
        assert "if it fails ● writes pause 12 s" in read_screen(pilot)


@pytest.mark.parametrize("size", SIZES)
async def test_the_key_bar_has_the_keys_that_act_on_the_selected_row(size: tuple[int, int]) -> None:
    async with drive(console_on(StillSession(with_pools(calm(), "app2", admin=Admin.DRAIN))), size) as pilot:
        for key, hints in (
            ("home", ["X drain", "m resize"]),
            ("down", ["X make ready", "m resize"]),
            ("tab", ["m resize", "s step down"]),
            ("down", ["m resize"]),
        ):
            await pilot.press(key)
            assert re.findall(r"(?<= )[Xms+] \w+(?: \w+)?", pilot.read("keys")) == hints


async def test_the_size_of_the_selected_node_does_not_wait_for_its_turn(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("console.watch.polling.source.random.uniform", lambda _, latest: latest)
    text = cluster_file("first-size")
    async with drive(make_console("first-size", lambda _: open_cluster_file(tmp_path, text), tmp_path)) as pilot:
        await pilot.until(lambda: "GiB of memory" in pilot.read("selection"))
        assert pilot.app.feed.snapshot.find_node("app2").size is None


async def test_a_node_has_its_own_last_change() -> None:
    async with opened(StillSession(healthy(), journal())) as pilot:
        await pilot.press("down")
        await pilot.until(lambda: 'ada: drain app2 ("kernel update")' in pilot.read("selection"))
        await pilot.press("up")
        assert "last change" not in pilot.read("selection")  # the drain of app1 was refused


async def test_a_load_balancer_lists_its_backends() -> None:
    async with opened(StillSession(with_pools(calm(), "app2", weight=50))) as pilot:
        await pilot.press("shift+tab")
        assert "backend app app1 ready weight 100" in read_screen(pilot)
        assert "app2 ready weight 50" in read_screen(pilot)
        assert "backend web the same servers, states and weights" in read_screen(pilot)


async def test_a_member_in_its_initial_sync_has_its_progress() -> None:
    progress = SyncProgress(copied_bytes=30 * GIB, total_bytes=60 * GIB)
    async with opened(StillSession(with_member(calm(), "db2", state=MemberState.STARTUP2, progress=progress))) as pilot:
        await pilot.press(*TO_DB2)
        assert "30.0 of 60.0 GiB, 50 %" in pilot.read("selection")


async def test_servers_in_different_backends_each_name_theirs() -> None:
    first, *others = calm().app_servers
    only_app = replace(first, entries=tuple(entry for entry in first.entries if entry.backend == "app"))
    async with opened(StillSession(replace(calm(), app_servers=(only_app, *others)))) as pilot:
        assert ["web" in row for row in pilot.read_rows("app")] == [False, True, True]


async def test_the_root_disk_does_not_pass_for_that_of_a_member_that_is_down() -> None:
    async with opened(StillSession(with_member(calm(), "db2", health=Health.DOWN))) as pilot:
        disks = {row.split()[0].lstrip("~"): row.split()[-1] for row in pilot.read_rows("node")}
        assert disks["db2"] == "-"
        assert disks["db3"] != "-"


@pytest.mark.parametrize(
    ("snapshot", "keys", "title"),
    [
        (calm(), ("down", "X"), "Drain app2"),
        (with_pools(calm(), "app2", admin=Admin.DRAIN), ("down", "X"), "ready"),
        (calm(), ("s",), "Step down db1"),
        (calm(), (*TO_DB2, "m"), "Resize db2"),
        (with_spares(calm()), ("plus",), "Add db4"),
    ],
    ids=["drain", "ready", "step-down", "resize", "add-secondary"],
)
async def test_one_key_opens_the_plan(snapshot: Snapshot, keys: tuple[str, ...], title: str) -> None:
    session = StillSession(snapshot)
    async with opened(session) as pilot:
        await pilot.press(*keys)
        assert isinstance(pilot.app.screen, PlanScreen)
        assert title in pilot.read("title")
        assert not session.started


async def test_the_key_applies_to_all_marked_servers() -> None:
    async with opened(StillSession(calm())) as pilot:
        await pilot.press("space", "space", "X")
        assert isinstance(pilot.app.screen, RunbookPreviewScreen)


@pytest.mark.parametrize(
    ("snapshot", "keys", "notice"),
    [
        (calm(), (*TO_DB2, "X"), "first select one that is in a backend"),
        (primary_lost(), ("s",), "No Primary is known"),
    ],
    ids=["drain", "step-down"],
)
async def test_a_key_without_a_target_says_why(snapshot: Snapshot, keys: tuple[str, ...], notice: str) -> None:
    async with opened(StillSession(snapshot)) as pilot:
        await pilot.press(*keys)
        await pilot.until(lambda: any(notice in text for text in pilot.notices))
        assert pilot.app.screen is pilot.app.dashboard


async def test_a_users_own_key_keeps_its_meaning(tmp_path: Path) -> None:
    (tmp_path / "keys.toml").write_text('"dashboard.detail" = "s"')
    async with opened(StillSession(calm()), tmp_path) as pilot:
        assert "step down" not in read_screen(pilot)
        await pilot.press("s")
        assert (pilot.app.screen.key_scope, pilot.notices) == ("detail", [])


async def test_the_header_lists_the_views_and_a_click_opens_one() -> None:
    async with opened(StillSession(calm())) as pilot:
        assert "[1 dashboard] 2 what if  3 history  4 findings  5 runbooks" in pilot.lines[0]
        await pilot.click(offset=(pilot.lines[0].index("history"), 0))
        await pilot.until(lambda: "[3 history]" in pilot.lines[0])


async def test_a_click_on_a_heading_sorts_by_its_column() -> None:
    async with opened(StillSession(calm())) as pilot:
        table = pilot.app.screen.query_one("#app").region
        heading = table.x + pilot.lines[table.y + 1][table.x :].index("name"), table.y + 1
        for _ in range(2):
            await pilot.click(offset=heading)
        assert pilot.read_names("app") == ["app3", "app2", "app1"]
