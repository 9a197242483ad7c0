"""The state of each node, and what clients get in a world."""

from typing import Any

import pytest

from console.cluster.fault_tolerance.harm import describe_harm
from console.cluster.prediction import simulate_node_stopped, simulate_server_in_maint
from console.cluster.repair.outage import Gain, Lack, Outage
from console.cluster.site_model.readings import State
from console.cluster.site_model.site import MAJORITY_WRITES, WRITES, read_site
from console.cluster.site_model.worlds import MAX_WORLDS, Doubt, list_server_doubts, list_worlds
from console.cluster.snapshot import Admin, Health, ServiceState, Snapshot
from tests.cluster.pictures import calm, failing, large, with_member, with_node, with_pools, with_server
from tests.cluster.readiness.sites import with_address

SILENT = {"health": Health.UNKNOWN, "reason": "no answer within 2 s"}
REFUSING = {"health": Health.DOWN, "reason": "connection refused"}


def take_down(snapshot: Snapshot, *names: str) -> Snapshot:
    for name in names:
        snapshot = with_pools(with_server(snapshot, name, **REFUSING), name, check=Health.DOWN)
    return snapshot


@pytest.mark.parametrize(
    ("snapshot", "states"),
    [
        (calm(), [State.WORKS]),
        (failing("app2"), [State.FAILING]),
        (take_down(calm(), "app2"), [State.DOWN]),
        (with_node(take_down(calm(), "app2"), "app2", service_state=ServiceState.STOPPED), [State.STOPPED]),
        (with_server(calm(), "app2", **SILENT), [State.WORKS, State.DOWN]),
        (with_pools(with_server(calm(), "app2", **SILENT), "app2", check=Health.UNKNOWN), [State.DOWN, State.WORKS]),
    ],
)
def test_the_states_of_a_server(snapshot: Snapshot, states: list[State]) -> None:
    assert list(read_site(snapshot).servers["app2"].possible_states) == states


@pytest.mark.parametrize(
    ("changes", "states"),
    [
        ({}, [State.WORKS]),
        ({"backup_lock": True}, [State.FAILING]),
        (SILENT, [State.WORKS, State.DOWN]),
        (SILENT | {"seen_by": ()}, [State.DOWN, State.WORKS]),
        (SILENT | {"had_backup_lock": True}, [State.FAILING, State.DOWN]),
    ],
)
def test_the_states_of_a_member(changes: dict[str, Any], states: list[State]) -> None:
    assert list(read_site(with_member(calm(), "db2", **changes)).members["db2"].possible_states) == states


@pytest.mark.parametrize(
    ("world", "ratio"),
    [
        ({}, 1.0),
        ({"app1": State.DOWN}, 1.0),
        ({"app1": State.FAILING}, 2 / 3),
        ({"app1": State.FAILING, "app2": State.STOPPED}, 1 / 2),
        ({"lb1": State.DOWN}, 1.0),
        ({"lb1": State.FAILING}, 0.0),
        ({"lb1": State.DOWN, "lb2": State.DOWN}, 0.0),
    ],
)
def test_the_share_of_requests_that_succeed(world: dict[str, State], ratio: float) -> None:
    assert read_site(with_address(calm())).serve(world).success_ratios["app"] == pytest.approx(ratio)


@pytest.mark.parametrize(
    ("world", "stopped", "has_database"),
    [
        ({"db1": State.DOWN}, set(), True),
        ({"db2": State.DOWN, "db3": State.FAILING}, {WRITES, MAJORITY_WRITES}, True),
        ({"db1": State.DOWN, "db3": State.FAILING}, {WRITES, MAJORITY_WRITES}, False),
        ({"db2": State.DOWN, "db3": State.STOPPED}, {WRITES, MAJORITY_WRITES}, False),
    ],
)
def test_what_the_members_serve(world: dict[str, State], stopped: set[str], has_database: bool) -> None:
    service = read_site(calm()).serve(world)
    assert (service.stopped_writes, service.has_database) == (stopped, has_database)


def test_the_simplest_worlds_come_first() -> None:
    doubts = [Doubt((name,), (State.DOWN, State.WORKS)) for name in "abcdefghij"]
    counts = [list(world.values()).count(State.WORKS) for world in list_worlds(doubts)]
    assert (counts[:12], len(counts)) == ([0, *[1] * 10, 2], MAX_WORLDS)


def test_many_equal_servers_are_few_doubts() -> None:
    snapshot = large(20)
    site = read_site(take_down(snapshot, *(server.name for server in snapshot.app_servers)))
    assert sum(len(doubt.names) for doubt in list_server_doubts(site, is_later=True)) == 20
    assert len(list(list_server_doubts(site, is_later=True))) < 8


@pytest.mark.parametrize(
    ("before", "restarted", "harm"),
    [
        (calm(), set(), None),
        (failing("app1"), set(), "more requests go to app1, where they fail"),
        (take_down(calm(), "app1", "app2"), set(), None),
        (take_down(calm(), "app1", "app2", "app3"), {"app2"}, None),
        (
            take_down(calm(), "app1", "app2", "app3"),
            set(),
            "if app2 recovers, this change leaves app and web without a server",
        ),
        (
            with_pools(take_down(calm(), "app1", "app3"), "app2", check=Health.DOWN),
            set(),
            "if a failed health check passes again, this change leaves app and web without a server",
        ),
    ],
)
def test_the_simplest_harmful_world_of_a_stop(before: Snapshot, restarted: set[str], harm: str | None) -> None:
    after = simulate_node_stopped(simulate_server_in_maint(before, "app2"), "app2")
    assert describe_harm(read_site(before), read_site(after), restarted) == harm


def test_an_action_restores_only_the_backends_that_lack_a_server() -> None:
    weightless = with_pools(take_down(calm(), "app1", "app3"), "app2", weight=0)
    outage = Outage(with_pools(weightless, "app2", backend="web", admin=Admin.MAINT))
    assert {Lack("servers", "app"), Lack("servers", "web")} <= outage.lacks
    assert outage.measure_gain(outage.site.snapshot, set()) == Gain()
    assert outage.measure_gain(with_pools(outage.site.snapshot, "app2", weight=100), set()).likeliest == 1
    assert outage.measure_gain(outage.site.snapshot, {"app1"}).likeliest == 2
    assert not Outage(calm())
