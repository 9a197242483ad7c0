from copy import replace

import pytest

from console.cluster.history.samples import RETENTION_S, SAMPLE_INTERVAL_S, History, make_sample
from console.cluster.layout import Layout, NodeLine
from console.cluster.merging.observation_store import ObservationStore
from console.cluster.snapshot import BackendLoad, Load, ServerLoad
from console.cluster.views import HealthView, View
from tests.cluster.history.peaks import find_peaks
from tests.cluster.pictures import AT, calm, primary_lost, unknown, with_member, with_pools
from tests.memory.members import MEMBERS
from tests.memory.views import make_balancer_view, make_health_view, make_member_view
from tests.memory.world import World

LAYOUT = Layout(cluster="memory", nodes=(NodeLine(name="app1", address="app1", roles=("app",)),))


def watched(seconds: int, requests: int = 10) -> tuple[ObservationStore, World]:
    board, world = ObservationStore(LAYOUT), World()
    for second in range(seconds + 1):
        board.put(make_balancer_view(world, "lb1"), float(second))
        world.add_requests("app1", requests)
    return board, world


@pytest.mark.thorough
def test_samples_are_taken_at_an_interval_and_the_oldest_are_dropped() -> None:
    assert [sample.at_s for sample in watched(21)[0].history] == [5.0, 10.0, 15.0, 20.0]
    long = watched(2000, requests=0)[0]
    assert len(long.history) == RETENTION_S / SAMPLE_INTERVAL_S
    assert long.make_snapshot(2000.0, AT).load.window_s == RETENTION_S


def test_old_samples_are_dropped_after_a_long_gap() -> None:
    history = History()
    for at_s in (0.0, 5.0, 10.0, 5000.0, 5005.0):
        history.sample_if_due(at_s, calm)
    assert [sample.at_s for sample in history.samples] == [5000.0, 5005.0]
    assert history.compute_load(calm()).window_s == 10.0


def test_the_peak_is_remembered() -> None:
    board, world = watched(10, requests=40)
    world.set_sessions("app1", 3)
    for second in range(11, 31):
        board.put(make_balancer_view(world, "lb1"), float(second))
    load = board.make_snapshot(30.0, AT).load
    assert (load.window_s, load.requests_per_s, load.peak_requests_per_s, load.peak_sessions) == (30.0, 0.0, 80.0, 6)
    assert load.servers[0] == ServerLoad(server="app1", peak_requests_per_s=80.0, peak_sessions=6)
    assert load.max_server_requests_per_s == 80.0


def test_before_the_first_sample_only_the_sessions_of_the_backends_have_a_peak() -> None:
    backends = tuple(BackendLoad(balancer="lb1", backend=name, peak_sessions=0) for name in ("app", "web"))
    assert watched(3)[0].make_snapshot(3.0, AT).load == Load(requests_per_s=20.0, errors_per_s=0.0, backends=backends)


def test_a_sample_contains_the_known_values() -> None:
    rated = with_pools(with_member(calm(), "db3", lag_s=4.0), "app1", requests_s=2.0, errors_s=0.5)
    sample = make_sample(rated, 7.0)
    assert (sample.requests_per_s, sample.errors_per_s, sample.lag_s, sample.term) == (8.0, 2.0, 4.0, 7)
    assert sample.latency_ms == 6.0
    assert sample.sessions == sum(server.sessions or 0 for server in calm().app_servers)
    assert make_sample(primary_lost(), 0.0).lag_s == 0.0


def test_a_sample_of_an_unknown_state_is_empty() -> None:
    sample = make_sample(unknown(), 0.0)
    assert (sample.requests_per_s, sample.errors_per_s, sample.sessions) == (None, None, 0)
    assert (sample.latency_ms, sample.lag_s) == (None, None)
    assert find_peaks(unknown()).peak_requests_per_s is None


def test_the_samples_cover_every_tier() -> None:
    board, world = ObservationStore(LAYOUT), World()
    world.set_lag("db2", 3.0)
    for second in range(6):
        views: list[View] = [make_balancer_view(world, "lb1"), make_health_view(world, "app1")]
        for view in (*views, *(make_member_view(world, m) for m in MEMBERS)):
            board.put(view, float(second))
    (sample,) = board.history
    assert (sample.latency_ms, sample.lag_s, sample.term, sample.requests_per_s) == (3.0, 3.0, 1, 0.0)


def test_snapshots_that_differ_only_in_load_are_equal() -> None:
    assert replace(calm(), load=Load(peak_requests_per_s=9.0)) == calm()


def test_every_source_advances_the_clock() -> None:
    board = ObservationStore(LAYOUT)
    for at_s in (0.0, 5.0):
        board.put(HealthView(server="app1", health=make_health_view(World(), "app1").health), at_s)
    assert len(board.history) == 1


def test_a_peak_is_forgotten_with_its_sample() -> None:
    history, busy = History(), with_pools(calm(), "app1", requests_s=50.0)
    for at_s in (0.0, SAMPLE_INTERVAL_S):
        history.sample_if_due(at_s, lambda: busy)
    highest = history.compute_load(calm()).peak_requests_per_s
    history.sample_if_due(SAMPLE_INTERVAL_S + RETENTION_S - 1, calm)
    assert history.compute_load(calm()).peak_requests_per_s == highest
    history.sample_if_due(SAMPLE_INTERVAL_S + RETENTION_S + SAMPLE_INTERVAL_S, calm)
    assert history.compute_load(calm()).peak_requests_per_s != highest


def test_equal_parts_of_two_samples_are_kept_once() -> None:
    before = make_sample(calm(), 0.0)
    after = make_sample(with_pools(calm(), "app2", requests_s=5.0), 5.0, before)
    assert [was is now for was, now in zip(before.servers, after.servers, strict=True)] == [True, False, True]
