from copy import replace
from functools import reduce
from itertools import combinations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from console.cluster.fault_tolerance.capacity import estimate_peak_load, sum_session_limits
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.prediction import simulate_server_in_maint
from console.cluster.snapshot import Admin, BackendLoad, Load, ServerLoad, Snapshot
from tests.cluster.fault_tolerance.grades import assess_impact
from tests.cluster.pictures import calm, unknown, with_backend, with_pools

BUSY = Load(
    window_s=600.0,
    requests_per_s=50.0,
    peak_requests_per_s=90.0,
    peak_sessions=60,
    servers=tuple(ServerLoad(server=f"app{n}", peak_requests_per_s=30.0 + n, peak_sessions=20) for n in (1, 2, 3)),
)


def busy(load: Load = BUSY, limit: int | None = None) -> Snapshot:
    snapshot = replace(calm(), load=load)
    for name in ("app1", "app2", "app3"):
        snapshot = with_pools(snapshot, name, limit=limit)
    return snapshot


def test_three_equal_servers_carry_a_third_each() -> None:
    found = estimate_peak_load(busy())
    assert found.traffic_share == pytest.approx(1 / 3)
    assert found.requests_per_s == pytest.approx(30.0)
    assert found.session_limit_usage is None
    assert found.ratio_to_observed_peak == pytest.approx(30 / 33)


def test_the_server_with_the_largest_weight_is_the_busiest() -> None:
    found = estimate_peak_load(with_pools(busy(), "app2", weight=200))
    assert (found.server, found.traffic_share) == ("app2", 0.5)


def test_the_pool_in_which_a_server_carries_most_decides() -> None:
    only_here = with_pools(
        with_pools(busy(), "app2", backend="web", admin=Admin.MAINT), "app3", backend="web", weight=0
    )
    assert (estimate_peak_load(only_here).server, estimate_peak_load(only_here).traffic_share) == ("app1", 1.0)


def test_a_backup_carries_nothing_while_another_server_serves() -> None:
    backup = with_pools(busy(), "app3", backup=True)
    assert estimate_peak_load(backup).traffic_share == 0.5
    alone = simulate_server_in_maint(simulate_server_in_maint(backup, "app1"), "app2")
    assert (estimate_peak_load(alone).server, estimate_peak_load(alone).traffic_share) == ("app3", 1.0)


def test_the_first_backup_takes_over_alone_without_allbackups() -> None:
    one = with_pools(with_pools(busy(), "app2", backup=True, position=2), "app3", backup=True, position=1)
    left = simulate_server_in_maint(one, "app1")
    assert (estimate_peak_load(left).server, estimate_peak_load(left).traffic_share) == ("app3", 1.0)
    for balancer in ("lb1", "lb2"):
        for backend in ("app", "web"):
            left = with_backend(left, balancer, backend, all_backups=True)
    assert estimate_peak_load(left).traffic_share == 0.5


def test_sessions_are_compared_with_the_limit_of_all_entries() -> None:
    assert estimate_peak_load(busy(limit=10)).session_limit_usage == pytest.approx(20 / 40)
    assert estimate_peak_load(
        with_pools(busy(limit=10), "app2", backend="web", limit=0)
    ).session_limit_usage == pytest.approx(20 / 40)
    assert estimate_peak_load(busy(Load(), limit=10)).session_limit_usage is None


def test_a_change_that_would_overload_a_server_is_not_safe() -> None:
    def grade(limit: int) -> SafetyGrade:
        return assess_impact(busy(limit=limit), simulate_server_in_maint(busy(limit=limit), "app1")).grade

    assert grade(limit=15) is SafetyGrade.SAFE  # 60 sessions on one server with a limit of 15 in each of 4 entries
    assert grade(limit=14) is SafetyGrade.DEGRADED


def test_the_peak_is_shown_with_its_unknown_parts() -> None:
    assert assess_impact(busy(), simulate_server_in_maint(busy(), "app1")).considerations == (
        "at the peak of 90 requests/s (watched for 10 min) one server would get 45, 90 after one more "
        "loss; highest load seen on one server: 33",
        "the servers have no session limit: their capacity is unknown",
    )
    assert assess_impact(calm(), simulate_server_in_maint(calm(), "app1")).considerations == (
        "the peak is unknown: the load balancers were watched for 0 s only",
    )
    short = busy(replace(BUSY, window_s=40.0), limit=100)
    assert assess_impact(short, simulate_server_in_maint(short, "app1")).considerations == (
        "at the peak of 90 requests/s (watched for 40 s only) one server would get 45, 90 after one more "
        "loss; highest load seen on one server: 33",
        "the peak of 60 sessions would fill 8% of one server's limit, 15% after one more loss",
    )


def test_no_load_is_predicted_for_a_loss_that_empties_a_backend() -> None:
    before = with_pools(busy(), "app2", "lb1", admin=Admin.MAINT)
    impact = assess_impact(before, simulate_server_in_maint(before, "app1"))
    assert impact.after_next_loss.servers_up == 0
    assert "one server would get 90; highest load" in impact.considerations[0]


def test_a_server_out_of_service_carries_nothing() -> None:
    assert estimate_peak_load(unknown()).server == ""


def test_without_a_total_peak_there_is_no_ratio_to_that_of_a_server() -> None:
    assert estimate_peak_load(busy(replace(BUSY, peak_requests_per_s=None))).ratio_to_observed_peak is None


def test_one_entry_without_a_limit_leaves_the_server_without_one() -> None:
    snapshot = with_pools(busy(limit=10), "app2", backend="web", limit=None)
    assert [sum_session_limits(server) for server in snapshot.app_servers] == [40, None, 40]


@given(
    servers=st.lists(st.tuples(st.integers(1, 5), st.none() | st.integers(1, 12)), min_size=3, max_size=3),
    sessions=st.integers(0, 30),
)
def test_can_lose_holds_whichever_servers_are_lost(servers: list[tuple[int, int | None]], sessions: int) -> None:
    names = ("app1", "app2", "app3")
    snapshot = busy(Load(backends=(BackendLoad(balancer="lb1", backend="app", peak_sessions=sessions),)))
    for name, (weight, limit) in zip(names, servers, strict=True):
        snapshot = with_pools(snapshot, name, weight=weight, limit=limit)

    def fits(count: int) -> bool:
        states = (reduce(simulate_server_in_maint, lost, snapshot) for lost in combinations(names, count))
        return not any(estimate_peak_load(state).is_overloaded for state in states)

    assert snapshot.fault_tolerance.app_servers == max((count for count in (1, 2) if fits(count)), default=0)
