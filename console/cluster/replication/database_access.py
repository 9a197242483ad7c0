"""Whether an application server can use the replica set, in an observed or a predicted state."""

from collections.abc import Iterable

from console.base.values.address import split
from console.base.values.text import join_names
from console.cluster.snapshot import Admin, Health, Member, ReplicaSet, Snapshot
from console.cluster.snapshot.database_access import ConnectionString, DatabaseAccess
from console.cluster.snapshot.questions import AccessQuestion, Inspection

MAX_SHOWN_AGE_S = 150.0
"""The age up to which the servers' answers are shown.

They are asked only on demand, so an older fault may have been repaired.
"""
MAX_NAMED_SERVERS = 4


def find_newest_access(
    snapshot: Snapshot, new_addresses: Iterable[str] = (), max_age_s: float = float("inf")
) -> tuple[DatabaseAccess, ...]:
    """The latest answers of the servers that cover these future members; empty if there are none."""
    inspection = find_access_inspection(snapshot, new_addresses)
    if inspection is None or (inspection.age_s or 0.0) > max_age_s:
        return ()
    return inspection.answer or ()


def find_access_inspection(
    snapshot: Snapshot, new_addresses: Iterable[str] = ()
) -> Inspection[tuple[DatabaseAccess, ...]] | None:
    needed = set(new_addresses)
    for inspection in sorted(snapshot.list_inspections(AccessQuestion), key=lambda each: each.age_s or 0.0):
        query = inspection.request.access_query
        if query is None or query.new_server:
            continue
        if inspection.answer and needed.issubset(query.new_addresses):
            return inspection
    return None


def find_recent_access(snapshot: Snapshot) -> tuple[DatabaseAccess, ...]:
    return find_newest_access(snapshot, max_age_s=MAX_SHOWN_AGE_S)


def list_servers_with_clients(snapshot: Snapshot) -> set[str]:
    """Return the servers that may have clients. A drained server counts, because it still gets its sticky clients."""
    pooled = (server for server in snapshot.app_servers if server.entries or not snapshot.balancers)
    return {s.name for s in pooled if s.health is not Health.DOWN and s.admin_states != {Admin.MAINT}}


def list_visible_members(replica_set: ReplicaSet) -> list[Member]:
    """Return the members that are not hidden. Drivers connect to all of them."""
    return [member for member in replica_set.members if member.configured and not member.hidden]


def describe_broken_path(access: DatabaseAccess, address: str) -> str | None:
    """Return the words that complete "app1 …" for a broken path; None if it works, or was not tested."""
    path = access.find_path(address)
    if path is None or not path.is_broken:
        return None
    fault = f"cannot connect to {address}" if path.ips else f"cannot resolve {split(address)[0]}"
    if path.port_problem:
        fault += f" ({path.port_problem})"
    return f"{fault} outside the container" if access.is_outside_container else fault


def list_broken_paths(access: DatabaseAccess, replica_set: ReplicaSet) -> list[str]:
    """Describe the broken paths of a server to the members, and to the hosts of its connection strings."""
    addresses = [member.address for member in list_visible_members(replica_set)]
    addresses += [address for string in list_own_strings(access, replica_set) for address in string.addresses]
    return list(dict.fromkeys(filter(None, (describe_broken_path(access, address) for address in addresses))))


def list_own_strings(access: DatabaseAccess, replica_set: ReplicaSet) -> list[ConnectionString]:
    """Return the connection strings for this replica set.

    If some name a member, the others are for another database.
    """
    return [string for string in access.strings if names_member(access, string, replica_set)] or list(access.strings)


def names_member(access: DatabaseAccess, string: ConnectionString, replica_set: ReplicaSet) -> bool:
    return any(_find_member(access, address, replica_set) for address in string.addresses)


def find_only_member(access: DatabaseAccess, replica_set: ReplicaSet) -> Member | None:
    """The member that the connection string names, if it names nothing else although there are others."""
    strings = list_own_strings(access, replica_set)
    named = [_find_member(access, address, replica_set) for string in strings for address in string.addresses]
    is_single = bool(named) and all(member is named[0] for member in named)
    return named[0] if is_single and len(list_visible_members(replica_set)) > 1 else None


def find_missing_option(access: DatabaseAccess, replica_set: ReplicaSet) -> str | None:
    return next(filter(None, (string.missing_option for string in list_own_strings(access, replica_set))), None)


def describe_useless_string(access: DatabaseAccess, replica_set: ReplicaSet) -> str | None:
    """Why a new process would not find the Primary with any of its strings. Completes "app1 …"; None if it may."""
    strings = list_own_strings(access, replica_set)
    if not strings or any(_may_find_primary(access, string, replica_set) for string in strings):
        return None
    addresses = join_names(strings[0].addresses)
    if strings[0].is_direct:
        return f"would stay connected to {addresses} only, and could not write"
    return f"would find no member with a string that names only {addresses}"


def describe_missing_access(access: DatabaseAccess, replica_set: ReplicaSet) -> str | None:
    """Why it is proved unable to use the Primary. Completes "app1 …"; None if it may."""
    primary = replica_set.primary
    path_fault = describe_broken_path(access, primary.address) if primary and not access.is_outside_container else None
    return path_fault or describe_useless_string(access, replica_set)


def group_by_fault(faults: Iterable[tuple[str, str | None]]) -> dict[str, list[str]]:
    """Return the servers of each fault, from pairs of a server and its fault or None."""
    servers_by_fault: dict[str, list[str]] = {}
    for server, fault in dict.fromkeys(faults):
        if fault:
            servers_by_fault.setdefault(fault, []).append(server)
    return servers_by_fault


def name_servers(names: list[str]) -> str:
    if len(names) <= MAX_NAMED_SERVERS:
        return join_names(names)
    return f"{', '.join(names[:MAX_NAMED_SERVERS])} and {len(names) - MAX_NAMED_SERVERS} more"


def _may_find_primary(access: DatabaseAccess, string: ConnectionString, replica_set: ReplicaSet) -> bool:
    for address in string.addresses:
        if not access.is_outside_container and describe_broken_path(access, address):
            continue
        member = _find_member(access, address, replica_set)
        if member is None:  # such as a proxy, which may lead to any member
            return True
        if member.configured and (member.writable if string.is_direct else member.may_vote):
            return True
    return not string.addresses


def _find_member(access: DatabaseAccess, address: str, replica_set: ReplicaSet) -> Member | None:
    """The member with this address, or with its port and all IP addresses that it has on that server."""
    path = access.find_path(address)
    for member in replica_set.members:
        own = access.find_path(member.address)
        is_same_host = path and own and path.ips and set(path.ips) <= set(own.ips)
        if address.lower() == member.address.lower() or (
            is_same_host and split(address)[1] == split(member.address)[1]
        ):
            return member
    return None
