"""Finds the nodes that are missing before a change takes another one out. Unknown is not healthy."""

from collections.abc import Iterator

from console.cluster.replication.reachability import find_broken_links
from console.cluster.site_model.readings import State, list_failing_backends
from console.cluster.site_model.site import Site
from console.cluster.snapshot import Admin, AppServer, Health
from console.cluster.snapshot.machines import list_neighbours


def list_missing_nodes(site: Site, target: str) -> tuple[str, ...]:
    """The nodes apart from `target` that are held, or are not seen to work.

    The roles of one machine leave one after the other for its reboot. Those that were taken out on the machine of the
    target are therefore a part of the same loss.
    """
    snapshot = site.snapshot
    readings = [*site.servers.items(), *site.balancers.items(), *site.members.items()]
    taken_out = {name for name, reading in readings if reading.state is State.STOPPED}
    taken_out |= {server.name for server in snapshot.app_servers if _is_taken_out(server)}
    taken_out |= {hold.target for hold in snapshot.holds} & {name for name, _ in readings}
    faulty = {name for name, reading in readings if reading.state is not State.WORKS}
    faulty |= {server.name for server in snapshot.app_servers if _has_faulty_route(server)}
    faulty |= set(_list_faulty_members(site))
    same_loss = {target} | (taken_out & list_neighbours(snapshot.nodes, target))
    return tuple(sorted((taken_out | faulty) - same_loss))


def _is_taken_out(server: AppServer) -> bool:
    return any(entry.admin is not Admin.READY for entry in server.known_pool_entries)


def _has_faulty_route(server: AppServer) -> bool:
    fails_check = any(entry.check is Health.DOWN for entry in server.known_pool_entries)
    return fails_check or bool(list_failing_backends(server))


def _list_faulty_members(site: Site) -> Iterator[str]:
    """Yield the members that are not up, or that another one cannot reach.

    While the replica set is unread, all members of the cluster file count.
    """
    snapshot = site.snapshot
    replica_set = snapshot.replica_set
    if not replica_set.is_known:
        yield from (node.name for node in snapshot.nodes if "member" in node.roles and not node.is_spare)
    yield from (member.name for member in replica_set.members if member.configured and not member.up)
    yield from (unreached for _, unreached in find_broken_links(replica_set))
