"""Which servers count as a reserve, and which ones would end an outage."""

import pytest
from msgspec.structs import replace

from console.cluster.fault_tolerance.machine_loss import limit_by_shared_services
from console.cluster.fault_tolerance.redundancy import measure_fault_tolerance
from console.cluster.layout import ServiceIdentity
from console.cluster.routing.serving import list_servers_of_empty_backends
from console.cluster.snapshot import Admin, Health
from tests.cluster.pictures import calm, with_balancer, with_pools, with_server
from tests.cluster.routing.test_virtual_addresses import STANDBY, make_snapshot
from tests.cluster.small_site import make_small_site


def test_no_server_is_a_reserve_while_an_unlisted_load_balancer_has_the_clients() -> None:
    assert measure_fault_tolerance(make_snapshot(STANDBY)).app_servers == 0


@pytest.mark.parametrize(("last_state", "reserve"), [(Admin.READY, 2), (Admin.MAINT, 0)])
def test_no_server_is_a_reserve_if_an_unread_load_balancer_lacked_one(last_state: Admin, reserve: int) -> None:
    snapshot = with_balancer(calm(), "lb2", health=Health.UNKNOWN)
    for server in snapshot.app_servers:
        snapshot = with_pools(snapshot, server.name, balancer="lb2", known=False)
    snapshot = with_pools(snapshot, "app3", balancer="lb2", admin=last_state)
    assert measure_fault_tolerance(snapshot).app_servers == reserve


def test_only_the_servers_of_an_empty_backend_can_end_its_outage() -> None:
    snapshot = calm()
    entries = snapshot.find_app_server("app3").entries
    snapshot = with_server(snapshot, "app3", entries=tuple(entry for entry in entries if entry.backend == "app"))
    for name in ("app1", "app2"):
        snapshot = with_pools(snapshot, name, backend="web", admin=Admin.MAINT)
    assert [server.name for server in list_servers_of_empty_backends(snapshot)] == ["app1", "app2"]


@pytest.mark.parametrize(("sharing", "reserve"), [({"app1", "lb1"}, 2), ({"app1", "lb1", "app2", "lb2"}, 1)])
def test_a_shared_service_limits_the_servers_only_if_too_many_load_balancers_stop_with_them(
    sharing: set[str], reserve: int
) -> None:
    nginx = ServiceIdentity(parts=("nginx",))
    nodes = (
        replace(node, service_identity=nginx) if node.name in sharing else node for node in make_small_site().nodes
    )
    assert limit_by_shared_services(tuple(nodes), {"balancer": 1, "app": 2, "member": 1})["app"] == reserve
