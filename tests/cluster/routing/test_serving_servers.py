"""Which servers count as a reserve, and which ones would end an outage."""

import pytest
from msgspec.structs import replace

from console.cluster.fault_tolerance.tolerance import measure_fault_tolerance
from console.cluster.layout import ServiceIdentity
from console.cluster.snapshot import Admin, Health
from tests.cluster.pictures import calm, with_balancer, with_pools
from tests.cluster.routing.test_virtual_addresses import STANDBY, make_snapshot
from tests.cluster.small_site import make_small_site


def test_no_server_is_a_reserve_while_an_unlisted_load_balancer_has_the_clients() -> None:
    assert measure_fault_tolerance(make_snapshot(STANDBY)).app_servers == 0


@pytest.mark.parametrize(("last_state", "reserve"), [(Admin.READY, 2), (Admin.MAINT, 1)])
def test_a_server_is_no_reserve_if_an_unread_load_balancer_lacked_it(last_state: Admin, reserve: int) -> None:
    snapshot = with_balancer(calm(), "lb2", health=Health.UNKNOWN)
    for server in snapshot.app_servers:
        snapshot = with_pools(snapshot, server.name, balancer="lb2", known=False)
    snapshot = with_pools(snapshot, "app3", balancer="lb2", admin=last_state)
    assert measure_fault_tolerance(snapshot).app_servers == reserve


@pytest.mark.parametrize(("sharing", "reserve"), [({"app1", "lb1"}, 2), ({"app1", "lb1", "app2", "lb2"}, 1)])
def test_a_shared_service_limits_the_servers_only_if_too_many_load_balancers_stop_with_them(
    sharing: set[str], reserve: int
) -> None:
    nginx = ServiceIdentity(parts=("nginx",))
    nodes = (
        replace(node, service_identity=nginx) if node.name in sharing else node for node in make_small_site().nodes
    )
    assert measure_fault_tolerance(replace(make_small_site(), nodes=tuple(nodes))).app_servers == reserve
