"""The three tiers are always visible and never move; the other parts share what is left."""

from itertools import product
from types import SimpleNamespace
from typing import Any

import pytest
from msgspec.structs import replace

from console.cluster.snapshot import Health, Snapshot
from console.presentation.card import present_card
from console.tui.screens.dashboard.card import draw_card
from console.tui.screens.dashboard.layout import TIERS, compute_panel_heights, compute_tier_heights
from console.tui.tour import Tour
from console.tui.widgets.table import Table
from tests.cluster.faults import FAULTS, electing, healthy, taken_over
from tests.cluster.pictures import begun, calm, draining, with_member, with_server, with_spares
from tests.cluster.situations import one_member_left
from tests.tui.driver import Driver, drive
from tests.tui.fakes import StillSession, console_on
from tests.tui.samples import samples

pytestmark = pytest.mark.virtual_time

SERVING_NODES = ["lb1", "lb2", "app1", "app2", "app3", "db1", "db2", "db3"]
INCIDENT = "03:02 db1 failed, db2 took over"
LINES = {"findings": 6, "now": 2, "grid": 0, "node": 11}


def like_lab(snapshot: Snapshot) -> Snapshot:
    spares = with_spares(calm())
    return replace(snapshot, spare_servers=spares.spare_servers, spare_members=spares.spare_members)


def find_rows(pilot: Driver) -> dict[str, tuple[int, int]]:
    """Line and column of each serving node that the terminal shows in the table of its tier."""
    lines = pilot.lines
    regions = [pilot.app.screen.query_one(f"#{tier}", Table).region for tier in TIERS]
    rows = ((y, region.x, lines[y][region.x : region.right]) for region in regions for y in region.line_range)
    return {name: (y, x + text.index(name)) for y, x, text in rows for name in SERVING_NODES if name in text[:7]}


def list_columns(pilot: Driver) -> list[object]:
    tables = (pilot.app.screen.query_one(f"#{tier}", Table) for tier in TIERS)
    return [(table.region, table._columns.widths, table._columns.gap) for table in tables]


def show_incident_and_tour(pilot: Driver, monkeypatch: pytest.MonkeyPatch) -> None:
    tracker: Any = SimpleNamespace(incidents=())
    monkeypatch.setattr("console.tui.screens.dashboard.header.describe_recent_incident", lambda *_: (INCIDENT, 0))
    pilot.app.feed.tracker = tracker
    pilot.app.tour = Tour({})
    pilot.app.redraw_key_bar()


@pytest.mark.parametrize("size", [(60, 20), (80, 24), (120, 40)])
@pytest.mark.thorough
async def test_no_row_or_column_of_the_tiers_moves(size: tuple[int, int], monkeypatch: pytest.MonkeyPatch) -> None:
    session = StillSession(like_lab(healthy()))
    async with drive(console_on(session), size) as pilot:
        await pilot.press("down")
        rows, columns = find_rows(pilot), list_columns(pilot)
        assert list(rows) == SERVING_NODES
        session.samples = samples(healthy())
        show_incident_and_tour(pilot, monkeypatch)
        pilot.app.notify("a notice")
        old_data = with_server(healthy(), "app1", age_s=30.0)
        for snapshot in (electing(), taken_over(), healthy(), old_data, *(make() for make in FAULTS.values())):
            pilot.app.feed.publish(like_lab(snapshot))
            await pilot.pause()
            assert (find_rows(pilot), list_columns(pilot)) == (rows, columns)
            assert isinstance(pilot.app.focused, Table)
            assert pilot.app.focused.selected_key == "app2"


async def test_80x24_shows_all_serving_nodes_with_incident_card_and_tour(monkeypatch: pytest.MonkeyPatch) -> None:
    async with drive(console_on(StillSession(like_lab(healthy()))), (80, 24)) as pilot:
        show_incident_and_tour(pilot, monkeypatch)
        pilot.app.feed.publish(like_lab(taken_over()))
        await pilot.press(*["down"] * 7)
        assert list(find_rows(pilot)) == SERVING_NODES
        for text in (INCIDENT, "db1 is down: connection refused", "not affected", "start db1", "TOUR"):
            assert text in "\n".join(pilot.lines)


async def test_a_spare_without_room_is_counted_and_hides_no_server_once_it_is_left() -> None:
    async with drive(console_on(StillSession(like_lab(healthy()))), (60, 20)) as pilot:
        assert "SERVERS  ▼ 1 more" in "".join(pilot.lines)
        await pilot.press("end")
        assert "SERVERS  ▲ 1 more" in "".join(pilot.lines)
        await pilot.press("down")
        assert list(find_rows(pilot)) == SERVING_NODES


@pytest.mark.parametrize("size", [(80, 24), (120, 40), (160, 45)])
async def test_long_names_and_four_load_balancers_cut_off_no_essential_column(size: tuple[int, int]) -> None:
    snapshot = healthy()
    servers = tuple(replace(server, name=f"passwork-{server.name}") for server in snapshot.app_servers)
    more = tuple(replace(snapshot.balancers[0], name=name) for name in ("lb3", "lb4"))
    snapshot = replace(snapshot, app_servers=servers, balancers=(*snapshot.balancers, *more))
    async with drive(console_on(StillSession(snapshot)), size) as pilot:
        await pilot.pause()
        row = " ".join(pilot.read_rows("app")[0].replace("app, web", "").split())
        assert "passwork-app1 ● up ready ready absent absent 80 0 % 41" in row
        assert pilot.read_names("replica_set") == ["db1", "db2", "db3"]


async def test_the_tiers_have_their_places_before_anything_is_read() -> None:
    async with drive(console_on(StillSession(begun())), (120, 40)) as pilot:
        assert pilot.app.screen.query_one("#tiers").has_class("side-by-side")


@pytest.mark.parametrize(("wide", "is_beside"), [(True, True), (True, False), (False, False)])
def test_the_panels_take_exactly_the_room(wide: bool, is_beside: bool) -> None:
    for room, card, grid, taken in product(range(60), (0, 1, 6, 60), (0, 3, 50), (0, 3)):
        lines = LINES | {"findings": card, "grid": grid}
        heights = compute_panel_heights(room, lines, wide=wide, is_beside=is_beside, taken=taken)
        assert min(heights.values()) >= 0
        assert sum(heights[name] for name in ("findings", "now", "middle", "grid", "below")) == room
        assert heights["findings"] == min(room, card)


def test_a_panel_without_content_is_not_drawn() -> None:
    heights = compute_panel_heights(30, dict.fromkeys(LINES, 0), wide=True)
    assert [heights[name] for name in ("findings", "now", "grid", "node")] == [0] * 4


@pytest.mark.parametrize("size", [(120, 40), (200, 50)])
async def test_history_hosts_and_the_keys_of_the_actions_keep_their_places(size: tuple[int, int]) -> None:
    async with drive(console_on(StillSession(healthy())), size) as pilot:

        def find_places() -> tuple[object, ...]:
            history, hosts, selection = map(pilot.app.screen.query_one, ("#events", "#node", "#selection"))
            return history.region, hosts.region, selection.region.bottom, selection.region.width

        places = find_places()
        for snapshot in (draining(), electing(), taken_over(), healthy()):
            pilot.app.feed.publish(snapshot)
            await pilot.pause()
            assert find_places() == places


def test_many_servers_leave_room_for_the_other_tiers() -> None:
    heights = compute_tier_heights(24, {"balancer": 3, "app": 152, "replica_set": 4}, {}, side_by_side=False)
    assert [heights[tier] for tier in TIERS] == [3, 7, 4]


@pytest.mark.parametrize(
    ("height", "shown"),
    [
        (1, ["No Primary and no majority"]),
        (2, ["No Primary and no majority", "read the errors"]),
        (3, ["No Primary and no majority", "writes fail", "read the errors"]),
        (9, ["╭─ ■ No Primary and no majority", "is up, 2 are needed", "writes fail", "read the errors", "╰─"]),
    ],
)
def test_a_low_card_keeps_its_cause_and_its_step(height: int, shown: list[str]) -> None:
    card = present_card(one_member_left(Health.DOWN))
    assert card
    assert all(text in line.plain for text, line in zip(shown, draw_card(card, 80, height), strict=True))


@pytest.mark.parametrize("width", [60, 80, 120])
def test_the_card_wraps_its_text_while_there_is_room(width: int) -> None:
    card = present_card(with_member(calm(), "db1", backup_lock=True))
    assert card
    lines = draw_card(card, width, 20)
    words = " ".join(word for line in lines for word in line.plain.strip("│").split())
    assert {line.cell_length for line in lines} == {width}
    assert all(text.replace("`", "") in words for text in card.texts.values())


@pytest.mark.thorough
async def test_long_names_that_differ_only_at_the_end_are_shown_whole() -> None:
    snapshot = healthy()
    members = tuple(replace(member, name=f"mongo-replica-{member.name}") for member in snapshot.replica_set.members)
    snapshot = replace(snapshot, replica_set=replace(snapshot.replica_set, members=members))
    async with drive(console_on(StillSession(snapshot)), (80, 24)) as pilot:
        for member in members:
            assert any(member.name in line and str(member.state) in line for line in pilot.lines)


async def test_the_first_line_has_room_for_an_error_among_waiting_requests() -> None:
    snapshot = electing()
    requests = snapshot.availability.requests
    requests = replace(requests, traffic=replace(requests.traffic, failed=1))
    session = StillSession(replace(snapshot, availability=replace(snapshot.availability, requests=requests)))
    async with drive(console_on(session), (80, 24)) as pilot:
        assert "requests wait, 1 failed   writes wait" in pilot.lines[1]
