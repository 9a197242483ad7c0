"""The view "what if": how it is opened, the way through it, and what is done from it."""

from pathlib import Path

import pytest

from console.cluster.snapshot import Health, Snapshot
from console.cluster.snapshot.inspection import Verification
from console.cluster.verdict.topology import list_failure_domains
from console.presentation.places import summarize_domains
from console.tui.screens.node.actions import ActionMenu
from console.tui.screens.node.screen import DetailScreen
from console.tui.screens.what_if.screen import CHOOSE_NODE_NOTICE, WhatIfScreen
from tests.change.unmanaged_site import open_unmanaged_site
from tests.cluster.pictures import calm, large, primary_lost, with_server
from tests.cluster.readiness.sites import BAD_FILE, with_access, with_address, with_reports
from tests.cluster.replica_sets import with_lost
from tests.cluster.small_site import make_small_site
from tests.tui.driver import Driver, drive
from tests.tui.fakes import StillSession, console_on, opened
from tests.tui.what_if_sites import make_differing_site, with_domain

pytestmark = pytest.mark.virtual_time


def read_words(pilot: Driver, id: str) -> list[str]:
    return [" ".join(row.replace("─►", "").split()) for row in pilot.read_rows(id)]


def get_selection(pilot: Driver) -> tuple[str, str] | None:
    assert isinstance(pilot.app.screen, WhatIfScreen)
    return pilot.app.screen.selected_node


@pytest.mark.parametrize("keys", ["t", "2", "w"])
async def test_each_released_key_opens_it(keys: str) -> None:
    async with opened(StillSession(calm())) as pilot:
        await pilot.press(keys)
        assert isinstance(pilot.app.screen, WhatIfScreen)


@pytest.mark.parametrize("name", ["topology", "readiness", "what if"])
async def test_each_name_opens_it_in_the_finder(name: str) -> None:
    async with opened(StillSession(calm())) as pilot:
        await pilot.press("colon", *name, "enter")
        await pilot.until(lambda: isinstance(pilot.app.screen, WhatIfScreen))


@pytest.mark.parametrize("scope", ["topology", "readiness"])
async def test_changed_keys_of_either_former_view_work(scope: str, tmp_path: Path) -> None:
    """The other view's commands keep Enter and Esc."""
    keys = f'"view.{scope}" = "f6"\n"{scope}.detail" = "f7"\n"{scope}.back" = "f8"\n'
    (tmp_path / "keys.toml").write_text(keys)
    async with opened(StillSession(calm()), tmp_path) as pilot:
        for open_key, close_key in (("f7", "f8"), ("enter", "escape")):
            await pilot.press("f6", open_key)
            assert "takeover" in pilot.read("text")
            await pilot.press("escape", close_key)
            assert pilot.app.screen is pilot.app.dashboard
        assert pilot.notices == []


async def test_tab_goes_along_the_path_and_checks_that_differ_are_named() -> None:
    async with opened(StillSession(make_differing_site())) as pilot:
        await pilot.press("t", "tab", "down")
        assert get_selection(pilot) == ("balancer", "lb2")
        await pilot.press("tab")
        assert "▲[app2] checks differ" in pilot.read_rows("places")[1]
        assert "DOWN on lb1, own health check UP" in pilot.read("selection")
        await pilot.press("right")
        assert get_selection(pilot) == ("replica_set", "db2")
        await pilot.press("tab")
        assert "no server is left" in pilot.read("selection")


async def test_a_node_has_its_details_and_actions() -> None:
    async with opened(StillSession(calm())) as pilot:
        await pilot.press("2", "tab", "tab", "enter")
        assert isinstance(pilot.app.screen, DetailScreen)
        await pilot.press("escape", "space", "space")
        assert pilot.app.screen.marked_names == ("app1", "app2")
        await pilot.press("a")
        assert isinstance(pilot.app.screen, ActionMenu)


async def test_a_failure_domain_has_no_actions_and_the_same_answer_in_both_tables() -> None:
    async with opened(StillSession(calm())) as pilot:
        await pilot.press("2", "a")
        assert pilot.notices == [CHOOSE_NODE_NOTICE]
        assert "rack-a has app1, db1 and lb1; without it: 2 of 3 servers in service" in pilot.read("selection")
        await pilot.press("tab", "end", "enter")  # rack-c has no load balancer
        assert "if it fails now ● service continues" in " ".join(pilot.read("text").split())


async def test_a_fault_is_first_with_its_fix_and_its_node_has_actions() -> None:
    snapshot = with_reports(with_access(with_address(calm())), lb2={"configuration": BAD_FILE})
    async with opened(StillSession(snapshot)) as pilot:
        await pilot.press("w")
        assert read_words(pilot, "losses")[0] == "▌lb2 ● service continues ▲ would fail: configuration"
        _title, fault, fix, *_ = pilot.read("selection").splitlines()
        assert ("No Private Key" in fault, fix.strip()) == (True, "next: correct the file")
        assert pilot.app.screen.clipboard_text == "correct the file"
        await pilot.press("a")
        assert isinstance(pilot.app.screen, ActionMenu)


async def test_a_long_quote_does_not_hide_the_fix(tmp_path: Path) -> None:
    error = Verification(False, f"parsing /etc/haproxy/haproxy.cfg: {'unknown keyword ' * 30}", "correct the file")
    snapshot = with_reports(calm(), lb2={"configuration": error})
    async with drive(console_on(StillSession(snapshot), tmp_path), (80, 24)) as pilot:
        await pilot.press("w")
        screen = "\n".join(pilot.lines)
        assert "configuration: parsing haproxy.cfg: unknown keyword" in screen
        assert "next: correct the file" in screen


async def test_the_parts_keep_their_places_during_a_fault(tmp_path: Path) -> None:
    session = StillSession(calm())
    async with drive(console_on(session, tmp_path), (80, 24)) as pilot:
        await pilot.press("2")
        frames = [number for number, line in enumerate(pilot.lines) if line.startswith("╭")]
        session.picture = primary_lost()
        session.publish()
        await pilot.until(lambda: "writes stop" in "".join(pilot.lines))
        assert [number for number, line in enumerate(pilot.lines) if line.startswith("╭")] == frames
        assert len(frames) == 3


@pytest.mark.parametrize(
    ("snapshot", "line"),
    [
        (calm(), "rack-b ● lb2 ● app2 ● db2 copies from db1"),
        (with_domain(calm(), ""), "● lb2 ● app2 ● db2 copies from db1"),
        (with_domain(make_small_site(), ""), "pw2 ● lb2 ● app2 ● db2 copies from db1"),
        (with_domain(make_small_site(), "hall"), "hall pw2 ● lb2 ● app2 ● db2 copies from db1"),
    ],
)
async def test_a_line_names_its_failure_domain_and_its_shared_machine(snapshot: Snapshot, line: str) -> None:
    async with opened(StillSession(snapshot)) as pilot:
        await pilot.press("2")
        assert read_words(pilot, "places")[1] == line


async def test_of_many_servers_the_unusual_ones_are_listed_and_a_filter_finds_the_others() -> None:
    async with opened(StillSession(with_server(large(), "app100", health=Health.DOWN))) as pilot:
        await pilot.press("2")
        await pilot.until(lambda: "65 more" in "".join(pilot.read_rows("places")))
        assert "■ app100 down" in read_words(pilot, "places")[0]
        await pilot.press("tab", "tab", "slash", *"app177", "enter")
        assert get_selection(pilot) == ("app", "app177")


async def test_an_unmanaged_load_balancer_is_neither_up_nor_lost(tmp_path: Path) -> None:
    async with open_unmanaged_site(tmp_path, has_flags=False) as (session, _):
        snapshot = session.snapshot
    async with opened(StillSession(snapshot)) as pilot:
        await pilot.press("2")
        assert any("not managed" in row for row in pilot.read_rows("places"))
        assert snapshot.balancers[0].name not in "".join(pilot.read_rows("losses"))
        await pilot.press("enter")
        assert "ask its owner" in pilot.read("text")


def test_the_summary_names_the_domains_that_must_not_be_lost() -> None:
    def summarize(snapshot: Snapshot) -> str:
        return summarize_domains(list_failure_domains(snapshot)).label

    assert summarize(with_address(calm())) == "can lose 3 of 3 domains, one at a time"
    assert summarize(calm()) == "can lose 1 of 3 domains; 2 unknown"
    assert summarize(with_lost(calm(), "db3")) == "cannot lose rack-a or rack-b"
