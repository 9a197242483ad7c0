"""The actions that give clients another way, and leave the fault as it is."""

from collections.abc import Iterator

from console.cluster.fault_tolerance.redundancy import count_serving_servers
from console.cluster.findings.finding import DATABASE_LAYERS, REQUEST_LAYERS, Layer, get_layer
from console.cluster.findings.history import ELECTION_CODE
from console.cluster.findings.steps import list_backend_peers, list_unrepaired_servers
from console.cluster.repair.corrections import get_evidence
from console.cluster.repair.possible_step import MAX_PLANNED_NODES, Need, PossibleStep
from console.cluster.replication.elections import list_needed_locked_voters
from console.cluster.routing.serving import (
    find_failing_servers,
    group_by_backend,
    list_servers_of_empty_backends,
)
from console.cluster.routing.virtual_addresses import list_virtual_addresses
from console.cluster.snapshot import Admin, AppServer, Finding, Health, ReplicaSet, Severity, Snapshot
from console.cluster.text import join_names


def list_detours(finding: Finding, suspects: tuple[str, ...], snapshot: Snapshot) -> Iterator[PossibleStep]:
    """A healthy server that is not used, another load balancer, or another Primary."""
    is_critical = finding.severity is Severity.CRITICAL
    if is_critical and get_layer(finding) in (Layer.BALANCER, Layer.POOL, Layer.ADDRESS):
        for name in _list_servers_ready_elsewhere(snapshot)[:MAX_PLANNED_NODES]:
            yield PossibleStep("ready", name, Need.OPTIONAL)
    for shared in list_virtual_addresses(snapshot) if is_critical else ():
        if tuple(shared.holders) == suspects and len(suspects) == 1:
            [name] = suspects
            others = join_names((host.node for host in shared.list_candidates(name)), "or")
            outlook = f"repair {name}, and start it"
            yield PossibleStep("move-address", name, Need.OPTIONAL, remark=f" to {others}", outlook=outlook)
    primary = snapshot.replica_set.primary
    if primary and is_critical and finding.code == ELECTION_CODE:
        for name in _list_former_primaries_first(snapshot):
            outlook = "add all members to the servers' connection string"
            yield PossibleStep(
                "step-down", primary.name, Need.OPTIONAL, (("to", name),), f" in favour of {name}", outlook
            )
    if get_layer(finding) in DATABASE_LAYERS:
        for name in _list_locks_against_election(snapshot.replica_set):
            yield PossibleStep("release-backup-lock", name, Need.OPTIONAL, remark=" after the backup")
    if _lacks_server(finding, snapshot) or get_layer(finding) is Layer.POOL:
        yield from _list_weights_to_restore(finding, snapshot)


def _list_locks_against_election(replica_set: ReplicaSet) -> list[str]:
    """A locked member can neither be elected nor vote. Its release does not help while the majority is down."""
    if replica_set.primary or replica_set.voters_up < replica_set.majority:
        return []
    if any(member.electable and not member.backup_lock for member in replica_set.members):
        return list_needed_locked_voters(replica_set)
    return [member.name for member in replica_set.members if member.backup_lock and member.priority]


def _lacks_server(finding: Finding, snapshot: Snapshot) -> bool:
    is_outage = finding.severity is Severity.CRITICAL and get_layer(finding) in REQUEST_LAYERS
    return is_outage and not count_serving_servers(snapshot)


def has_no_weight(server: AppServer) -> bool:
    """The old weights on a load balancer that is down do not count."""
    return {entry.weight for entry in server.known_pool_entries} == {0}


def _list_weights_to_restore(finding: Finding, snapshot: Snapshot) -> Iterator[PossibleStep]:
    """Only in the backends of the finding, or else in one that has no server."""
    is_about_backend = get_layer(finding) is Layer.POOL
    servers = list_backend_peers(snapshot, finding.subject) if is_about_backend else []
    servers = servers or list_servers_of_empty_backends(snapshot)
    weightless = [server for server in servers if server.health is Health.UP and has_no_weight(server)]
    for server in weightless[:MAX_PLANNED_NODES]:
        if (weight := server.known_pool_entries[0].written_weight) != 0:
            yield PossibleStep("set-weight", server.name, Need.OPTIONAL, (("weight", str(weight or -1)),))


def list_servers_to_add(finding: Finding, snapshot: Snapshot) -> list[PossibleStep]:
    """They come after the repairs, because a server that a load balancer lacks may have been removed on purpose.

    One that was taken out for its fault may fail again, so only a backend without any server tries it.
    """
    is_fault_shared = any(len(find_failing_servers(pool)) > 1 for pool in group_by_backend(snapshot).values())
    if is_fault_shared or not _lacks_server(finding, snapshot):
        return []
    missing = {f.subject for f in snapshot.findings if f.fix_action == f"add-server {f.subject}"}
    with_backend = {server.name for server in snapshot.app_servers if server.entries}
    useless = with_backend - {server.name for server in list_servers_of_empty_backends(snapshot)}
    candidates = [PossibleStep("add-server", name, Need.OPTIONAL) for name in sorted(missing - useless)]
    if finding.code == "no-serving-server":
        balancer, backend = finding.subject.split("/", 1)
        unrepaired = list_unrepaired_servers(snapshot)
        for server, _ in group_by_backend(snapshot).get((balancer, backend), ()):
            if server.name in unrepaired and server.health is Health.UP:
                candidates.append(PossibleStep("ready", server.name, Need.OPTIONAL))
    return candidates[:MAX_PLANNED_NODES]


def list_standbys_to_start(finding: Finding, suspects: tuple[str, ...], snapshot: Snapshot) -> Iterator[PossibleStep]:
    """Clients fail on a running holder, and its address cannot move because the standby is down.

    They come after the repairs, because the address may need a second step to move. For the same reason, there are
    none if the holder has newer files: somebody has probably corrected it, so that only its reload is missing.
    """
    holder = snapshot.find_balancer(suspects[0]) if len(suspects) == 1 else None
    if holder is None or holder.health is not Health.UP or finding.severity is not Severity.CRITICAL:
        return
    if holder.name in get_evidence(finding, snapshot).outdated_nodes:
        return
    down = {balancer.name for balancer in snapshot.balancers if balancer.health is Health.DOWN}
    outlook = f"move-address {holder.name}, if it keeps the address"
    for shared in list_virtual_addresses(snapshot, holder.name):
        if shared.holders == [holder.name] and not shared.list_candidates(without=holder.name):
            for name in (host.node for host in shared.hosts if host.node in down):
                yield PossibleStep("start", name, Need.OPTIONAL, outlook=outlook)


def _list_servers_ready_elsewhere(snapshot: Snapshot) -> list[str]:
    """A backend has no server in service, and these are out of service there, but not on every load balancer."""
    empty = (pool for pool in group_by_backend(snapshot).values() if not any(entry.serving for _, entry in pool))
    unused = (server for pool in empty for server, entry in pool if entry.admin is not Admin.READY)
    usable = (server for server in unused if server.health is Health.UP and Admin.READY in server.admin_states)
    return sorted({server.name for server in usable if not snapshot.find_hold(server.name)})


def _list_former_primaries_first(snapshot: Snapshot) -> list[str]:
    history = snapshot.replica_set.history
    terms = {election.winner: election.term for election in history.elections} if history else {}
    members = sorted(snapshot.replica_set.members, key=lambda member: -terms.get(member.address, 0))
    return [member.name for member in members if member.electable and not member.writable]
