"""The actions that give clients another way, and leave the fault as it is."""

from collections.abc import Iterator

from console.base.values.text import join_names
from console.cluster.findings.finding import Layer, get_layer
from console.cluster.findings.history import ELECTION_CODE
from console.cluster.findings.steps import list_backend_peers
from console.cluster.repair.corrections import get_evidence
from console.cluster.repair.possible_step import MAX_PLANNED_NODES, Need, PossibleStep
from console.cluster.routing.virtual_addresses import VirtualAddress, list_virtual_addresses
from console.cluster.snapshot import AppServer, Finding, Health, Severity, Snapshot


def list_detours(finding: Finding, suspects: tuple[str, ...], snapshot: Snapshot) -> Iterator[PossibleStep]:
    """Yield the ways around a fault: a healthy server that is not used, another load balancer, or another Primary."""
    is_critical = finding.severity is Severity.CRITICAL
    for shared in list_virtual_addresses(snapshot) if is_critical else ():
        if tuple(shared.holders) == suspects and len(suspects) == 1:
            yield make_address_move(shared)
    primary = snapshot.replica_set.primary
    if primary and is_critical and finding.code == ELECTION_CODE:
        for name in _list_former_primaries_first(snapshot):
            outlook = "add all members to the servers' connection string"
            yield PossibleStep(
                "step-down", primary.name, Need.OPTIONAL, (("to", name),), f" in favour of {name}", outlook
            )
    if get_layer(finding) is Layer.POOL:
        peers = list_backend_peers(snapshot, finding.subject)
        weightless = [server for server in peers if server.health is Health.UP and has_no_weight(server)]
        yield from (step for server in weightless[:MAX_PLANNED_NODES] for step in make_weight_restore(server, snapshot))


def make_address_move(shared: VirtualAddress) -> PossibleStep:
    """The step that takes this address from its only holder."""
    [name] = shared.holders
    others = join_names((host.node for host in shared.list_candidates(name)), "or")
    return PossibleStep(
        "move-address", name, Need.OPTIONAL, remark=f" to {others}", outlook=f"repair {name}, and start it"
    )


def has_no_weight(server: AppServer) -> bool:
    """Whether a server has the weight 0 everywhere. The old weights on a load balancer that is down do not count."""
    return {entry.weight for entry in server.known_pool_entries} == {0}


def make_weight_restore(server: AppServer, snapshot: Snapshot) -> Iterator[PossibleStep]:
    """The step that gives it its configured weight, or else that of the others; none if the site has configured 0."""
    weight = server.known_pool_entries[0].written_weight
    if weight != 0 or server.name in snapshot.pool_changes.reweighted:
        yield PossibleStep("set-weight", server.name, Need.OPTIONAL, (("weight", str(weight or -1)),))


def list_standbys_to_start(finding: Finding, suspects: tuple[str, ...], snapshot: Snapshot) -> Iterator[PossibleStep]:
    """Yield the start of each standby that is down, if clients fail on a running holder whose address cannot move.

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


def _list_former_primaries_first(snapshot: Snapshot) -> list[str]:
    history = snapshot.replica_set.history
    terms = {election.winner: election.term for election in history.elections} if history else {}
    members = sorted(snapshot.replica_set.members, key=lambda member: -terms.get(member.address, 0))
    return [member.name for member in members if member.electable and not member.writable]
