"""Who holds a virtual address, who could take it, and when it is lost."""

import pytest
from msgspec.structs import replace

from console.cluster.routing.balancer_clients import has_clients
from console.cluster.routing.virtual_addresses import (
    is_balancer_out_of_vip_rotation,
    is_faulty_standby,
    list_holders_with_balancer_down,
    list_lost_addresses,
    list_virtual_addresses,
)
from console.cluster.snapshot import Health, Lease, ServiceState, Snapshot
from console.cluster.snapshot.activity import Activity, Effect
from console.cluster.snapshot.failover import FailoverStatus, VirtualRouter
from tests.cluster.pictures import calm, with_pools

CALM = calm()
ADDRESS, OTHER_ADDRESS = "10.0.0.9", "10.0.0.8"
ROUTER = VirtualRouter(name="web", addresses=(ADDRESS,), router_id=1, priority=100)
OTHER_ROUTER = replace(ROUTER, addresses=(OTHER_ADDRESS,))
STANDBY = FailoverStatus(node="", state=ServiceState.RUNNING, addresses=(ADDRESS,), routers=(ROUTER,), age_s=1.0)
HOLDER = replace(STANDBY, held_addresses=(ADDRESS,))
STOPPED = replace(STANDBY, state=ServiceState.STOPPED)
UNREAD = FailoverStatus(node="")


def make_snapshot(*hosts: FailoverStatus | None, health: Health = Health.UP) -> Snapshot:
    balancers = (
        replace(balancer, health=health, failover=host and replace(host, node=balancer.name))
        for balancer, host in zip(CALM.balancers, hosts, strict=False)
    )
    return replace(CALM, balancers=tuple(balancers))


@pytest.mark.parametrize(
    ("hosts", "is_lost"),
    [
        ((STANDBY, STANDBY), True),
        ((STANDBY,), False),
        ((STOPPED,), True),
        ((STANDBY, None), False),
        ((STANDBY, HOLDER), False),
        ((STANDBY, UNREAD), False),
        ((STANDBY, replace(STANDBY, routers=(OTHER_ROUTER,))), False),
        ((STANDBY, replace(STANDBY, routers=())), True),
        ((STANDBY, STOPPED), True),
        ((STANDBY, replace(STANDBY, age_s=0.0, address_change_age_s=1.9)), False),
        ((STANDBY, replace(STANDBY, age_s=None, address_change_age_s=2.0)), True),
    ],
)
def test_when_an_address_is_lost(hosts: tuple[FailoverStatus | None, ...], is_lost: bool) -> None:
    assert [shared.address for shared in list_lost_addresses(make_snapshot(*hosts))] == [ADDRESS] * is_lost


def test_the_age_of_an_unknown_host_does_not_count() -> None:
    [shared] = list_virtual_addresses(
        make_snapshot(replace(HOLDER, address_change_age_s=2.0), replace(UNREAD, age_s=9.0))
    )
    assert shared.are_hosts_read_since_change


def test_each_address_has_its_own_hosts_and_those_that_were_never_read() -> None:
    def list_hosts(snapshot: Snapshot, node: str = "") -> dict[str, list[str]]:
        return {
            shared.address: [host.node for host in shared.hosts] for shared in list_virtual_addresses(snapshot, node)
        }

    separate = make_snapshot(HOLDER, replace(STANDBY, addresses=(OTHER_ADDRESS,)))
    assert list_hosts(separate) == {ADDRESS: ["lb1"], OTHER_ADDRESS: ["lb2"]}
    assert list_hosts(separate, "lb1") == {ADDRESS: ["lb1"]}
    assert list_hosts(make_snapshot(HOLDER, UNREAD)) == {ADDRESS: ["lb1", "lb2"]}


@pytest.mark.parametrize(("other", "candidates"), [(STANDBY, ["lb2"]), (STOPPED, [])])
def test_the_candidates_are_the_other_hosts_that_can_hold_it(other: FailoverStatus, candidates: list[str]) -> None:
    [shared] = list_virtual_addresses(make_snapshot(HOLDER, other))
    assert (shared.holders, [host.node for host in shared.list_candidates("lb1")]) == (["lb1"], candidates)


@pytest.mark.parametrize(
    ("health", "activity", "holders"),
    [
        (Health.UP, None, []),
        (Health.DOWN, None, ["lb1"]),
        (Health.DOWN, Activity("stop", "lb1", Effect.STOP), []),
        (Health.DOWN, Activity("stop", "lb2", Effect.STOP), ["lb1"]),
        (Health.DOWN, Activity("start", "lb1", Effect.START), ["lb1"]),
    ],
)
@pytest.mark.parametrize("other", [STANDBY, None])
def test_a_holder_is_down_unless_its_stop_is_planned(
    health: Health, activity: Activity | None, holders: list[str], other: FailoverStatus | None
) -> None:
    lease = activity and Lease(
        owner="ann", run="1", says="", activity=activity, reason="", fence=1, ours=False, left_s=9
    )
    snapshot = replace(make_snapshot(HOLDER, other, health=health), lease=lease)
    assert [host.node for host in list_holders_with_balancer_down(snapshot)] == holders


@pytest.mark.parametrize(("host", "is_out"), [(STOPPED, True), (STANDBY, False), (None, False)])
def test_a_stopped_host_gets_no_clients(host: FailoverStatus | None, is_out: bool) -> None:
    assert is_balancer_out_of_vip_rotation(make_snapshot(host), "lb1") is is_out
    assert not is_balancer_out_of_vip_rotation(make_snapshot(host), "app1")


@pytest.mark.parametrize(
    ("hosts", "is_faulty"),
    [((HOLDER, STANDBY), True), ((HOLDER, HOLDER), False), ((HOLDER, UNREAD), False), ((STANDBY, STANDBY), False)],
)
def test_a_cut_off_load_balancer_is_a_standby_only_if_its_peer_alone_has_the_address(
    hosts: tuple[FailoverStatus, ...], is_faulty: bool
) -> None:
    snapshot = make_snapshot(*hosts)
    for server in snapshot.app_servers:
        snapshot = with_pools(snapshot, server.name, balancer="lb2", check=Health.DOWN)
    assert is_faulty_standby(snapshot, "lb2") is is_faulty


@pytest.mark.parametrize(("held", "answer"), [((ADDRESS, OTHER_ADDRESS), False), ((ADDRESS,), None)])
def test_an_unread_host_may_have_clients_until_its_peer_holds_every_address(
    held: tuple[str, ...], answer: bool | None
) -> None:
    peer = replace(STANDBY, addresses=(ADDRESS, OTHER_ADDRESS), held_addresses=held)
    snapshot = make_snapshot(UNREAD, peer)
    assert has_clients(snapshot, snapshot.balancers[0]) is answer
