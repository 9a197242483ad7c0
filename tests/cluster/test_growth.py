"""The cost of a snapshot grows no faster than the cluster; it is counted in function calls."""

from cProfile import Profile

import pytest

from console.cluster.events.changes import diff_snapshots
from console.cluster.layout import Layout, NodeLine
from console.cluster.merging.observation_store import ObservationStore
from console.cluster.merging.pool_reads import MAX_SERVERS_METERED_PER_S
from console.cluster.snapshot import Admin, Health, PoolMember
from console.cluster.views import BalancerView, HealthView, View
from tests.cluster.pictures import AT

TIMES = 4
MARGIN = 1.2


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


def calls(before: list[View], after: list[View]) -> int:
    """The function calls for one new observation of everything, a snapshot, and its changes."""
    nodes = tuple(NodeLine(name=f"app{n}", address=f"app{n}", roles=("app",)) for n in range(len(before)))
    board = ObservationStore(Layout(cluster="growing", nodes=nodes))
    for view in before:
        board.put(view, 1.0)
    first = board.make_snapshot(1.0, AT)
    with Profile() as profile:
        for view in after:
            board.put(view, 2.0)
        diff_snapshots(first, board.make_snapshot(2.0, AT))
    return sum(one.callcount for one in profile.getstats())


@pytest.mark.parametrize("named", ["app", "other"])
def test_the_cost_grows_with_the_number_of_servers(named: str) -> None:
    small, large = (calls(servers(n, named, 1), servers(n, named, 2)) for n in (50, 50 * TIMES))
    assert large < small * TIMES * MARGIN


def test_an_observation_without_a_change_costs_less() -> None:
    count = 2 * MAX_SERVERS_METERED_PER_S  # in a smaller pool, each read evaluates the counters of all entries
    calls(servers(count, "app", 1), servers(count, "app", 2))  # fills the caches
    same, other = (calls(servers(count, "app", 1), servers(count, "app", n)) for n in (1, 2))
    assert same < other


@pytest.mark.parametrize("count", [MAX_SERVERS_METERED_PER_S, 2 * MAX_SERVERS_METERED_PER_S])
def test_an_observation_without_a_change_needs_no_snapshot(count: int) -> None:
    store = ObservationStore(Layout(cluster="growing"))
    reads = [(1.0, 1), (2.0, 1), (3.0, 2)]
    changes = [sum(store.put(view, at_s) for view in servers(count, "app", sessions)) for at_s, sessions in reads]
    assert changes == [count + 2, 0, 2]
