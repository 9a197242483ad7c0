"""Short forms of predictions that several tests need."""

from msgspec.structs import replace

from console.cluster.prediction import simulate_server_added
from console.cluster.replication.successors import list_successors
from console.cluster.snapshot import Admin, AppServer, Health, PoolMember, Snapshot


def predict_successor(snapshot: Snapshot) -> str | None:
    """The name of the member that is likely to take over after a step-down, or None."""
    return next((c.member for c in list_successors(snapshot) if c.is_eligible), None)


def with_spare_in_service(snapshot: Snapshot, name: str) -> Snapshot:
    """A spare server is in service in every backend, configured like the other servers."""
    spare = next((server for server in snapshot.spare_servers if server.name == name), None)
    new = spare or AppServer(name=name, address=name)
    neighbours: dict[tuple[str, str], PoolMember] = {}
    for server in snapshot.app_servers:
        for entry in server.entries:
            if not entry.backup:
                neighbours.setdefault((entry.balancer, entry.backend), entry)
    entries = tuple(
        replace(entry, server=name, address=new.address, admin=Admin.READY, check=Health.UP, sessions=0, queue=0)
        for entry in neighbours.values()
    )
    return simulate_server_added(snapshot, replace(new, health=Health.UP, entries=entries))
