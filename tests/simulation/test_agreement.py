"""The header, the topology, readiness and the plan of a stop give the same answer on every simulated site."""

import asyncio
from collections.abc import Iterator
from itertools import product

import pytest
from msgspec.structs import replace

from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.readiness.failures import predict_failures
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.machines import find_machine
from console.cluster.snapshot.services import list_service_nodes
from console.cluster.verdict.topology import list_failure_domains
from console.cluster.verdict.verdict import Condition, assess_cluster
from tests.simulation import play as player
from tests.simulation.operator.desk import Desk
from tests.simulation.scenario import Event, FollowCard, Scenario
from tests.simulation.world.faults import Fault
from tests.simulation.world.site import Site

pytestmark = pytest.mark.thorough

MEMBERS = ("equal", "preferred", "remote", "arbiter", "delayed", "five")
SHARING = ({}, {"shares_machines": True}, {"shares_machines": True, "shares_service": True})
ADMIN_SERVERS = ((), ("app1",), ("app1", "app2"))
SITES = [
    Site(server_count=servers, balancer_count=balancers, members=members, admin_servers=admin, **sharing)
    for servers, balancers, members, admin, sharing in product((2, 3), (1, 2), MEMBERS, ADMIN_SERVERS, SHARING)
]
"""With UNMANAGED_SITES, every structure that the generator can choose."""
UNMANAGED_SITES = [
    Site(server_count=servers, balancer_count=0, members=members, has_flags=has_flags, shares_machines=shares)
    for servers, members, has_flags, shares in product((2, 3), MEMBERS, (False, True), (False, True))
]
LOST_NODES = ("app2", "db2", "lb1")


def put_each_machine_into_a_domain(snapshot: Snapshot) -> Snapshot:
    def place(parts: tuple) -> tuple:
        return tuple(replace(part, domain=find_machine(snapshot.nodes, part.name).name) for part in parts)

    replica_set = replace(snapshot.replica_set, members=place(snapshot.replica_set.members))
    balancers = snapshot.balancers if snapshot.unmanaged_balancer else place(snapshot.balancers)
    return replace(snapshot, balancers=balancers, app_servers=place(snapshot.app_servers), replica_set=replica_set)


def list_disagreements(desk: Desk, site: Site) -> Iterator[str]:
    snapshot = desk.session.snapshot
    tolerance = snapshot.fault_tolerance
    rows = {row.name: row for row in predict_failures(snapshot)}
    survival = {name: row.is_survived for name, row in rows.items()}
    for domain in list_failure_domains(put_each_machine_into_a_domain(snapshot)):
        if domain.is_loss_tolerated is not survival[domain.name]:
            yield f"topology: {domain.name}: {domain.summary}"
    if tolerance.machines is not None and bool(tolerance.machines) != all(survival.values()):
        yield f"header: {tolerance.description}, but readiness: {survival}"
    counts = {"app": tolerance.app_servers, "member": tolerance.members, "balancer": tolerance.balancers}
    for role in site.roles:
        count = counts[role]
        names = site.list_nodes(role)
        if not site.shares_machines:
            answers = {rows[name].survives("writes" if role == "member" else "requests") for name in names}
            is_shown = role == "member" or assess_cluster(snapshot).condition in (Condition.HEALTHY, Condition.DEGRADED)
            if is_shown and bool(count) != (answers == {True}):
                yield f"header: can lose {count} {role}, but readiness: {survival}"
        for name in names if role != "balancer" or site.balancer_count > 1 else ():
            yield from list_disagreements_of_stop(desk, name, count, survival)


def list_disagreements_of_stop(desk: Desk, name: str, count: int, survival: dict[str, bool | None]) -> Iterator[str]:
    """A stop is unsafe exactly if its loss is not survived."""
    snapshot = desk.session.snapshot
    machine = find_machine(snapshot.nodes, name)
    impact = desk.session.make_plan("stop", name).impact
    is_unsafe = impact.grade is SafetyGrade.UNSAFE
    stops_machine = machine.node_names == set(list_service_nodes(snapshot.nodes, name))
    if is_unsafe and (count or survival[machine.name]):
        yield f"stop {name}: {impact.summary}"
    if stops_machine and survival[machine.name] is False and not is_unsafe:
        yield f"stop {name}: {impact.summary}, but readiness does not survive it"


def check_agreement(site: Site, lost: str, monkeypatch: pytest.MonkeyPatch) -> None:
    found: list[list[str]] = []

    async def compare_views(desk: Desk, _: int) -> None:
        await asyncio.sleep(12 if found else 0)
        found.append(list(list_disagreements(desk, site)))

    monkeypatch.setattr(player, "follow_card", compare_views)
    events: list[Event] = [FollowCard(), Fault("crash", lost), FollowCard()]
    player.play(Scenario(site, events))
    assert found == [[], []], f"{site}: {found}"


@pytest.mark.parametrize("number", range(len(SITES)))
def test_all_views_agree_before_and_after_a_loss(number: int, monkeypatch: pytest.MonkeyPatch) -> None:
    check_agreement(SITES[number], LOST_NODES[number // len(SHARING) % len(LOST_NODES)], monkeypatch)


@pytest.mark.parametrize("number", range(len(UNMANAGED_SITES)))
def test_all_views_agree_behind_an_unmanaged_balancer(number: int, monkeypatch: pytest.MonkeyPatch) -> None:
    check_agreement(UNMANAGED_SITES[number], "db2" if number % 3 == 0 else "app2", monkeypatch)
