"""No cost grows faster than its input, and that of a grade follows what the change touches. Costs are calls."""

import cProfile
import pstats
from collections.abc import Callable

import pytest
from msgspec.structs import replace

from console.base.values.freshness import UNLISTED_REASON
from console.cluster.fault_tolerance.change import Change
from console.cluster.fault_tolerance.grade import grade_change
from console.cluster.fault_tolerance.harm import describe_harm
from console.cluster.merging.observation_store import assess_snapshot
from console.cluster.prediction import simulate_node_stopped, simulate_server_in_maint
from console.cluster.site_model.site import Site
from console.cluster.snapshot import AppServer, Health, Snapshot
from tests.cluster.pictures import calm, large, with_pools, with_server

MAX_GROWTH = 11
"""For ten times the input."""


def count_calls(work: Callable[[], object], function: str = "") -> int:
    """All calls, or those of one function."""
    profile = cProfile.Profile()
    profile.runcall(work)
    return sum(counts[1] for (*_, name), counts in pstats.Stats(profile).stats.items() if function in ("", name))


def add_backends(count: int, *, has_same_servers: bool = False) -> Snapshot:
    """Further backends on each load balancer, each with the usual servers, or with three that are no nodes."""
    snapshot = calm()
    names = [f"other{number}" for number in range(count)]
    servers = []
    others = []
    for number, server in enumerate(snapshot.app_servers):
        models = [entry for entry in server.entries if entry.backend == "app"]
        if has_same_servers:
            added = (replace(entry, backend=name) for name in names for entry in models)
            servers.append(replace(server, entries=(*server.entries, *added)))
            continue
        servers.append(server)
        for name in names:
            host = f"{name}-{number}"
            entries = tuple(replace(entry, backend=name, server=host, address=f"{host}:80") for entry in models)
            others.append(AppServer(name=host, address=f"{host}:80", reason=UNLISTED_REASON, entries=entries))
    balancers = tuple(
        replace(
            each,
            backend_names=(*each.backend_names, *names),
            pools=(*each.pools, *(replace(each.pools[0], name=name, written=()) for name in names)),
            facts=replace(
                each.facts, backends=(*each.facts.backends, *(replace(each.facts.backends[0], name=n) for n in names))
            ),
        )
        for each in snapshot.balancers
    )
    return replace(snapshot, app_servers=(*servers, *others), balancers=balancers)


def grade_maint(snapshot: Snapshot) -> object:
    moment = simulate_server_in_maint(snapshot, snapshot.app_servers[1].name)
    return grade_change(Change(before=snapshot, moments=[moment]))


def grade_stop_of_balancer(snapshot: Snapshot) -> object:
    return grade_change(Change(before=snapshot, moments=[simulate_node_stopped(snapshot, "lb1")]))


def add_shared_backends(count: int) -> Snapshot:
    return add_backends(count, has_same_servers=True)


@pytest.mark.parametrize("make_site", [add_backends, add_shared_backends, large])
@pytest.mark.parametrize("work", [assess_snapshot, grade_maint, grade_stop_of_balancer])
def test_no_cost_grows_faster_than_the_site(
    work: Callable[[Snapshot], object], make_site: Callable[[int], Snapshot]
) -> None:
    usual = make_site(20)
    tenfold = make_site(200)
    assert count_calls(lambda: work(tenfold)) < MAX_GROWTH * count_calls(lambda: work(usual))


def test_the_search_for_harm_computes_only_the_pools_that_a_change_affects() -> None:
    def count_pools(snapshot: Snapshot) -> int:
        after = Site(simulate_server_in_maint(snapshot, "app2"))
        return count_calls(lambda: describe_harm(Site(snapshot), after, set()), "_compute_pool")

    assert 0 < count_pools(add_backends(100)) == count_pools(add_backends(0))


@pytest.mark.parametrize("count", [0, 100])
def test_doubts_about_other_backends_hide_no_harm(count: int) -> None:
    """All servers of `app` are down, and app2 may be the first that recovers."""
    snapshot = add_backends(count)
    for name in ("app1", "app2", "app3"):
        snapshot = with_pools(with_server(snapshot, name, health=Health.DOWN), name, check=Health.DOWN)
    snapshot = replace(snapshot, app_servers=snapshot.app_servers[::-1])
    assert "app2" in describe_harm(Site(snapshot), Site(simulate_server_in_maint(snapshot, "app2")), set())
