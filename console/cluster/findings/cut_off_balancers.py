"""Makes one finding of a load balancer with a virtual address that has lost all servers, while they work for its peer.

Example: a firewall on each server bans lb1. Its checks and requests fail on all of them, but those of lb2 and of this
console pass. So the fault is that of lb1, and no server is blamed.
"""

from collections.abc import Iterator, Sequence

from console.base.values.text import join_names
from console.cluster.findings.cause_graph import Explanation
from console.cluster.findings.finding import (
    DiagnosisScope,
    FindingRank,
    IncidentText,
    Layer,
    get_layer,
    make_critical,
    make_warning,
    register_diagnosis,
)
from console.cluster.findings.history import FindingHistory
from console.cluster.findings.steps import does_probe_allow_blame
from console.cluster.routing.virtual_addresses import (
    is_faulty_standby,
    list_peers_of_cut_off_balancer,
    list_virtual_addresses,
)
from console.cluster.snapshot import Finding, Health, Snapshot

DOCS_SECTION_TITLE = "Load balancers"


def link_to_cut_off_balancers(
    findings: list[Finding], snapshot: Snapshot, history: FindingHistory
) -> Iterator[Explanation]:
    """Links what each such load balancer reports of the servers to one finding on it."""
    for balancer in (balancer for balancer in snapshot.balancers if balancer.failover):
        name = balancer.name
        others = filter(None, map(snapshot.find_balancer, list_peers_of_cut_off_balancer(snapshot, name)))
        peers = [other.name for other in others if does_probe_allow_blame(balancer, other, snapshot)]
        if peers and not _have_servers_just_returned(snapshot, history):
            [cause] = report_cut_off_balancer(name, peers, snapshot)
            yield Explanation(cause, [f for f in findings if _is_symptom(f, name, snapshot)], is_new=True)


@register_diagnosis(
    "balancer-cut-off",
    title="{subject} cannot reach any server",
    incident=IncidentText("{} could not reach any server"),
    critical=FindingRank.OUTAGE,
    warning=FindingRank.REDUNDANCY - 1,  # before the advice to start it, which would be refused
    layer=Layer.BALANCER,
    step="check the firewalls between {subject} and the servers",
    scope=DiagnosisScope.ON_DEMAND,
)
def report_cut_off_balancer(name: str, peers: Sequence[str], snapshot: Snapshot) -> Iterator[Finding]:
    """All servers fail the checks of one load balancer, but work through another. A warning if it is a standby."""
    entries = (entry for server in snapshot.app_servers for entry in server.entries if entry.balancer == name)
    result = next((entry.check_says for entry in entries if entry.check is Health.DOWN and entry.check_says), "")
    title = f"{name} cannot reach any server, but {join_names(peers)} can"
    text = f"{title}. Its health checks report: {result}." if result else f"{title}."
    if is_faulty_standby(snapshot, name):
        yield make_warning(name, text, title=title)
        return
    held = [shared for shared in list_virtual_addresses(snapshot, name) if name in shared.holders]
    can_move = held and all(any(host.node in peers for host in shared.list_candidates(name)) for shared in held)
    yield make_critical(name, text, f"move-address {name}" if can_move else "", title=title)


def _have_servers_just_returned(snapshot: Snapshot, history: FindingHistory) -> bool:
    """Whether all servers in service have just been down.

    After such an outage, one load balancer notices their return a few seconds before the other.
    """
    serving = (server.name for server in snapshot.app_servers if any(entry.serving for entry in server.entries))
    return all(("server-down", name) in history.onsets for name in serving)


def _is_symptom(finding: Finding, name: str, snapshot: Snapshot) -> bool:
    layer = get_layer(finding)
    if layer is Layer.ANSWERS and (server := snapshot.find_app_server(finding.subject)):
        return not any(e.fault or e.check is Health.DOWN for e in server.known_pool_entries if e.balancer != name)
    if layer is Layer.ADDRESS:
        return not is_faulty_standby(snapshot, name)
    is_about_its_clients = layer is Layer.POOL or finding.code in ("address-holder-failing", "standby-failing")
    return is_about_its_clients and finding.subject.partition("/")[0] == name
