from dataclasses import replace

import pytest

from console.cluster.analysis.capacity import burden
from console.cluster.analysis.whatif import Grade, impact, with_server, without_server
from console.cluster.snapshot import Admin, Load, ServerLoad, Snapshot
from tests.cluster.pictures import calm, draining, unknown, with_backend, with_pools

BUSY = Load(
    over_s=600.0,
    requests_s=50.0,
    peak_requests_s=90.0,
    peak_sessions=60,
    servers=tuple(ServerLoad(server=f"app{n}", peak_requests_s=30.0 + n, peak_sessions=20) for n in (1, 2, 3)),
)


def busy(load: Load = BUSY, limit: int | None = None) -> Snapshot:
    snapshot = replace(calm(), load=load)
    for name in ("app1", "app2", "app3"):
        snapshot = with_pools(snapshot, name, limit=limit)
    return snapshot


def test_three_equal_servers_carry_a_third_each() -> None:
    found = burden(busy())
    assert found.share == pytest.approx(1 / 3)
    assert found.requests_s == pytest.approx(30.0)
    assert found.of_limit is None
    assert found.of_seen == pytest.approx(30 / 33)


def test_the_server_with_the_largest_weight_is_the_busiest() -> None:
    found = burden(with_pools(busy(), "app2", weight=200))
    assert (found.server, found.share) == ("app2", 0.5)


def test_the_pool_in_which_a_server_carries_most_decides() -> None:
    only_here = with_pools(
        with_pools(busy(), "app2", backend="web", admin=Admin.MAINT), "app3", backend="web", weight=0
    )
    assert (burden(only_here).server, burden(only_here).share) == ("app1", 1.0)


def test_a_backup_carries_nothing_while_another_server_serves() -> None:
    backup = with_pools(busy(), "app3", backup=True)
    assert burden(backup).share == 0.5
    alone = without_server(without_server(backup, "app1"), "app2")
    assert (burden(alone).server, burden(alone).share) == ("app3", 1.0)


def test_the_first_backup_takes_over_alone_without_allbackups() -> None:
    one = with_pools(with_pools(busy(), "app2", backup=True, position=2), "app3", backup=True, position=1)
    left = without_server(one, "app1")
    assert (burden(left).server, burden(left).share) == ("app3", 1.0)
    for balancer in ("lb1", "lb2"):
        for backend in ("app", "web"):
            left = with_backend(left, balancer, backend, all_backups=True)
    assert burden(left).share == 0.5


def test_sessions_are_compared_with_the_limit_of_all_entries() -> None:
    assert burden(busy(limit=10)).of_limit == pytest.approx(20 / 40)
    assert burden(with_pools(busy(limit=10), "app2", backend="web", limit=0)).of_limit == pytest.approx(20 / 40)
    assert burden(busy(Load(), limit=10)).of_limit is None


def test_a_change_that_would_overload_a_server_is_not_safe() -> None:
    def grade(limit: int) -> Grade:
        return impact(busy(limit=limit), without_server(busy(limit=limit), "app1")).grade

    assert grade(limit=15) is Grade.SAFE  # 60 sessions on one server with a limit of 15 in each of 4 entries
    assert grade(limit=14) is Grade.DEGRADED


def test_the_peak_is_shown_with_its_unknown_parts() -> None:
    assert impact(busy(), without_server(busy(), "app1")).weighed == (
        "at the peak of 90 requests/s (watched for 10 min) one server would get 45, 90 after one more "
        "loss; highest load seen on one server: 33",
        "the servers have no session limit: their capacity is unknown",
    )
    assert impact(calm(), without_server(calm(), "app1")).weighed == (
        "the peak is unknown: the load balancers were watched for 0 s only",
    )
    short = busy(replace(BUSY, over_s=40.0), limit=100)
    assert impact(short, without_server(short, "app1")).weighed == (
        "at the peak of 90 requests/s (watched for 40 s only) one server would get 45, 90 after one more "
        "loss; highest load seen on one server: 33",
        "the peak of 60 sessions would fill 8% of one server's limit, 15% after one more loss",
    )


def test_a_server_made_ready_takes_its_share() -> None:
    found = impact(draining(), with_server(draining(), "app2"))
    assert found.before.burden.share == 0.5
    assert found.after.burden.share == pytest.approx(1 / 3)


def test_a_server_out_of_service_carries_nothing() -> None:
    assert burden(unknown()).server == ""
