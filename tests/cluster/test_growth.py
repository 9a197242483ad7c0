"""The cost of a snapshot grows no faster than the cluster; it is counted in executed lines."""

import sys
from collections.abc import Callable

import pytest
from msgspec.structs import replace

from console.cluster.events.changes import diff_snapshots
from console.cluster.layout import Layout, NodeLine
from console.cluster.merging.observation_store import ObservationStore
from console.cluster.merging.pool_reads import MAX_SERVERS_METERED_PER_S
from console.cluster.snapshot import Admin, Health, PoolMember
from console.cluster.views import BalancerView, HealthView, View
from tests.cluster.pictures import AT

TIMES = 4
SMALL_COUNT = MAX_SERVERS_METERED_PER_S + 1
"""A smaller pool is measured more often, which would hide the growth."""


def entry(balancer: str, number: int, named: str, sessions: int) -> PoolMember:
    return PoolMember(
        balancer=balancer,
        backend="app",
        server=f"{named}{number}",
        admin=Admin.READY,
        check=Health.UP,
        check_says="",
        weight=1,
        sessions=sessions,
        queue=0,
        address=f"{named}{number}:80",
    )


def servers(count: int, named: str, sessions: int) -> list[View]:
    """Health checks and two load balancers; every server has this many sessions."""
    checks = [HealthView(server=f"app{n}", health=Health.UP) for n in range(count)]
    pools = [
        BalancerView(
            balancer=name,
            health=Health.UP,
            backends=("app",),
            servers=tuple(entry(name, number, named, sessions) for number in range(count)),
        )
        for name in ("lb1", "lb2")
    ]
    return [*checks, *pools]


def fail_servers(view: View) -> View:
    if isinstance(view, BalancerView):
        return replace(view, servers=tuple(replace(server, check=Health.DOWN) for server in view.servers))
    return replace(view, health=Health.DOWN)


def count_lines(work: Callable[[], object]) -> int:
    """A count of function calls would miss a search through all nodes, because that is a single call."""
    count = 0

    def trace(*_: object) -> object:
        nonlocal count
        count += 1
        return trace

    previous = sys.gettrace()
    sys.settrace(trace)
    try:
        work()
    finally:
        sys.settrace(previous)
    return count


def measure_cost(before: list[View], after: list[View]) -> int:
    """The lines for one new observation of everything, a snapshot, and its changes."""
    nodes = tuple(NodeLine(name=f"app{n}", address=f"app{n}", roles=("app",)) for n in range(len(before)))
    board = ObservationStore(Layout(cluster="growing", nodes=nodes))
    for view in before:
        board.put(view, 1.0)
    first = board.make_snapshot(1.0, AT)

    def update() -> None:
        for view in after:
            board.put(view, 2.0)
        diff_snapshots(first, board.make_snapshot(2.0, AT))

    return count_lines(update)


@pytest.mark.parametrize("named", ["app", "other"])
def test_the_cost_grows_with_the_number_of_servers(named: str) -> None:
    small, large = (
        measure_cost(servers(n, named, 1), servers(n, named, 2)) for n in (SMALL_COUNT, SMALL_COUNT * TIMES)
    )
    assert large < small * TIMES


def test_the_cost_grows_with_the_number_of_failed_servers() -> None:
    clusters = (servers(count, "app", 1) for count in (SMALL_COUNT, SMALL_COUNT * TIMES))
    small, large = (measure_cost(views, list(map(fail_servers, views))) for views in clusters)
    assert large < small * TIMES


def test_an_observation_without_a_change_costs_less() -> None:
    count = 2 * MAX_SERVERS_METERED_PER_S  # in a smaller pool, each read evaluates the counters of all entries
    measure_cost(servers(count, "app", 1), servers(count, "app", 2))  # fills the caches
    same, other = (measure_cost(servers(count, "app", 1), servers(count, "app", n)) for n in (1, 2))
    assert same < other


@pytest.mark.parametrize("count", [MAX_SERVERS_METERED_PER_S, 2 * MAX_SERVERS_METERED_PER_S])
def test_an_observation_without_a_change_needs_no_snapshot(count: int) -> None:
    store = ObservationStore(Layout(cluster="growing"))
    reads = [(1.0, 1), (2.0, 1), (3.0, 2)]
    changes = [sum(store.put(view, at_s) for view in servers(count, "app", sessions)) for at_s, sessions in reads]
    assert changes == [count + 2, 0, 2]
