from copy import replace

import pytest

from console.cluster.history.rates import RateTracker
from console.cluster.layout import Layout, NodeLine
from console.cluster.merging.observation_store import ObservationStore
from console.cluster.snapshot import BalancerFacts, Health, PoolMember, Route
from console.cluster.views import BalancerView
from tests.cluster.pictures import AT
from tests.memory.views import make_balancer_view
from tests.memory.world import World

LAYOUT = Layout(cluster="memory", nodes=tuple(NodeLine(name=n, address=n, roles=("app",)) for n in ("app1", "app2")))

Seconds = float


class Watched:
    """A cluster that is read at given times."""

    def __init__(self) -> None:
        self.world, self.rates, self.at_s = World(), RateTracker(), 0.0

    def look(self, after_s: Seconds = 0.0, requests: int = 0, errors: int = 0) -> BalancerView:
        self.at_s += after_s
        self.world.add_requests("app1", requests, errors)
        return self.rates.add_rates(make_balancer_view(self.world, "lb1"), self.at_s)


def app1(view: BalancerView) -> tuple[float | None, float | None]:
    place: PoolMember = next(p for p in view.servers if (p.backend, p.server) == ("app", "app1"))
    return place.requests_s, place.errors_s


def test_a_rate_needs_two_reads() -> None:
    watched = Watched()
    assert app1(watched.look()) == (None, None)
    assert app1(watched.look(2.0, requests=50, errors=4)) == (25.0, 2.0)


def test_reads_in_quick_succession_give_no_rate() -> None:
    watched = Watched()
    watched.look()
    assert app1(watched.look(0.25, requests=1)) == (None, None)
    assert app1(watched.look(0.75, requests=1)) == (2.0, 0.0)


def test_a_rate_covers_only_the_last_seconds() -> None:
    watched = Watched()
    watched.look()
    for _ in range(10):
        busy = watched.look(1.0, requests=100)
    for _ in range(5):
        idle = watched.look(1.0)
    assert app1(busy) == (100.0, 0.0)
    assert app1(idle) == (0.0, 0.0)


def test_reads_far_apart_still_give_a_rate() -> None:
    watched = Watched()
    watched.look()
    assert app1(watched.look(30.0, requests=60)) == (2.0, 0.0)


@pytest.mark.parametrize(
    ("process", "requests", "rate"),
    [(2, 6, 8.0), (1, 6, 8.0), (2, 50_016, 8.0), (2, 40_000, 5.0)],
    ids=["reloaded", "cleared", "kept across a reload", "restored from an older file"],
)
def test_a_rate_continues_whatever_happens_to_the_counters(process: int, requests: int, rate: float) -> None:
    rates = RateTracker()
    for at_s, (process_id, count) in enumerate([(1, 50_000), (1, 50_010), (process, requests)]):
        facts = BalancerFacts(backends=(Route(name="app", requests=count, errors=0),))
        view = rates.add_rates(BalancerView(balancer="lb1", health=Health.UP, process_id=process_id, facts=facts), at_s)
    assert view.facts.backends[0].requests_s == rate


def test_a_rate_continues_after_a_missed_answer() -> None:
    watched = Watched()
    watched.look()
    watched.rates.add_rates(BalancerView(balancer="lb1", health=Health.DOWN), 1.0)
    assert app1(watched.look(2.0, requests=100)) == (50.0, 0.0)


def test_a_new_server_has_a_rate_since_it_was_added() -> None:
    watched = Watched()
    with_one = watched.look()
    watched.rates = RateTracker()
    watched.rates.add_rates(replace(with_one, servers=with_one.servers[1:]), 0.0)
    assert app1(watched.look(2.0, requests=100)) == (None, None)
    assert app1(watched.look(2.0, requests=100)) == (50.0, 0.0)


def test_the_rate_is_in_the_snapshot_while_the_balancer_is_known() -> None:
    board, world = ObservationStore(LAYOUT), World()
    board.put(make_balancer_view(world, "lb1"), 0.0)
    world.add_requests("app1", 30)
    board.put(make_balancer_view(world, "lb1"), 2.0)
    seen, old = board.make_snapshot(2.5, AT), board.make_snapshot(14.0, AT)
    assert [pool.requests_s for pool in seen.app_servers[0].entries] == [15.0, 15.0]
    assert seen.load.requests_per_s == 30.0
    assert [pool.requests_s for pool in old.app_servers[0].entries] == [None, None]
    assert old.load.requests_per_s is None


@pytest.mark.parametrize("health", [Health.DOWN, Health.UNKNOWN])
def test_a_failed_read_has_no_rate(health: Health) -> None:
    board, world = ObservationStore(LAYOUT), World()
    for at_s in (0.0, 2.0):
        board.put(make_balancer_view(world, "lb1"), at_s)
    board.put(BalancerView(balancer="lb1", health=health, reason="refused"), 3.0)
    assert board.make_snapshot(3.0, AT).load.requests_per_s is None
