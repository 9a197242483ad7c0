"""Snapshots for the view "what if"."""

from msgspec.structs import replace

from console.cluster.merging.observation_store import assess_snapshot
from console.cluster.snapshot import Health, Snapshot
from console.cluster.snapshot.inspection import Verification
from tests.cluster.pictures import calm, with_pools, with_server
from tests.cluster.readiness.sites import BAD_FILE, LOST_MOUNT, ROUTER, accept, with_access, with_address, with_reports
from tests.cluster.small_site import make_small_site


def make_healthy_site() -> Snapshot:
    updates = Verification(True, "a new kernel is installed", "a reboot is due")
    return with_reports(with_access(with_address(calm())), app3={"updates": updates})


def make_faulty_site() -> Snapshot:
    site = with_access(with_address(make_small_site(), routers=(replace(ROUTER, can_become_master=False),)))
    risk = accept(site, "mount-lost-at-boot", "app3", days=98)
    return with_reports(site, risk, lb2={"configuration": BAD_FILE}, app3={"mounts": LOST_MOUNT})


def make_differing_site() -> Snapshot:
    """lb1 finds app2 down, which says that it is up; app3 says that its database fails."""
    one = with_pools(calm(), "app2", balancer="lb1", check=Health.DOWN, check_says="L4TOUT in 2001 ms")
    return with_server(one, "app3", health=Health.DOWN, reason="mongodb: fail", database_health=Health.DOWN)


def with_domain(snapshot: Snapshot, domain: str) -> Snapshot:
    """All nodes are in this failure domain, or in none."""

    def move(parts: tuple) -> tuple:
        return tuple(replace(part, domain=domain) for part in parts)

    replica_set = replace(snapshot.replica_set, members=move(snapshot.replica_set.members))
    moved = {field: move(getattr(snapshot, field)) for field in ("balancers", "app_servers", "nodes")}
    return assess_snapshot(replace(snapshot, replica_set=replica_set, **moved))
