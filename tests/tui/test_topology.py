"""The topology on screen: the way along it, and what is done from it."""

import pytest

from console.cluster.snapshot import Health
from console.tui.screens.node.actions import ActionMenu
from console.tui.screens.node.screen import DetailScreen
from console.tui.screens.topology.screen import TopologyScreen
from console.tui.screens.topology.tables import make_domain_table
from console.tui.widgets.table import Table
from tests.cluster.pictures import calm, with_pools
from tests.cluster.readiness.sites import with_address
from tests.cluster.replica_sets import with_lost
from tests.tui.fakes import StillSession, opened

pytestmark = pytest.mark.virtual_time


def focused(screen: TopologyScreen) -> str | None:
    return screen.focused.id if screen.focused else None


async def test_tab_goes_along_the_path_and_the_selected_node_is_told() -> None:
    snapshot = with_pools(calm(), "app2", balancer="lb1", check=Health.DOWN)
    async with opened(StillSession(snapshot)) as pilot:
        await pilot.press("t")
        screen = pilot.app.screen
        assert isinstance(screen, TopologyScreen)
        await pilot.press("down")
        assert "DOWN on lb1, own health check UP" in pilot.read("about-node")
        await pilot.press("tab")
        assert focused(screen) == "replica_set"
        assert pilot.read("about-node").startswith("── member db1 in rack-a")
        await pilot.press("tab")
        assert focused(screen) == "domain"
        assert "clients must switch to lb2, writes continue: 2 of 3" in pilot.read("about-node")
        await pilot.press("tab")
        assert focused(screen) == "balancer"


@pytest.mark.thorough
async def test_enter_opens_the_node_or_the_failure_domain_and_a_the_actions_of_a_node_alone() -> None:
    async with opened(StillSession(calm())) as pilot:
        await pilot.press("2", "down", "enter")
        assert isinstance(pilot.app.screen, DetailScreen)
        await pilot.press("escape", "a")
        assert isinstance(pilot.app.screen, ActionMenu)
        await pilot.press("escape", "tab", "tab", "a")
        assert isinstance(pilot.app.screen, TopologyScreen)
        await pilot.press("enter")
        assert "clients must switch to lb2, writes continue" in pilot.read("text")
        await pilot.press("escape")
        await pilot.press("escape")
        assert not isinstance(pilot.app.screen, TopologyScreen)


@pytest.mark.thorough
async def test_what_stands_in_one_domain_stands_at_one_height() -> None:
    async with opened(StillSession(calm())) as pilot:
        await pilot.press("2")
        screen = pilot.app.screen
        balancers, servers, members = (screen.query_one(f"#{id}", Table) for id in ("balancer", "app", "replica_set"))
        assert [table.full_height for table in (balancers, servers, members)] == [5, 5, 5]
        balancers.focus()
        await pilot.press("end")
        assert pilot.read("about-node").startswith("── failure domain rack-c")  # it has no balancer


def test_the_summary_names_the_domains_that_must_not_be_lost() -> None:
    assert make_domain_table(with_address(calm())).summary.text == "can lose 3 of 3 domains, one at a time"
    assert make_domain_table(calm()).summary.text == "can lose 1 of 3 domains; 2 unknown"
    degraded = with_lost(calm(), "db3")
    assert make_domain_table(degraded).summary.text == "cannot lose rack-a or rack-b"
