"""What a person must do on a host: what was measured comes first, then the error of the program, then where to look."""

from console.base.values.reason import ReasonCode
from console.base.values.text import abbreviate_names, inflect, join_names
from console.cluster.repair.measured_causes import (
    Correction,
    find_outside_cause,
    find_program_error,
    find_shortage,
    find_wrong_listener,
)
from console.cluster.repair.suspects import list_silent_roles, list_unreached_servers
from console.cluster.routing.virtual_addresses import find_client_fault, is_silent_unlike_peers
from console.cluster.site_model.failed_nodes import may_be_recovering
from console.cluster.snapshot import Finding, Snapshot
from console.cluster.snapshot.evidence import Evidence
from console.cluster.snapshot.machines import get_machine_name


def describe_correction(finding: Finding, snapshot: Snapshot, suspects: tuple[str, ...]) -> Correction:
    evidence = get_evidence(finding, snapshot)
    measured = (
        find_shortage(evidence, suspects)
        or find_wrong_listener(evidence, suspects)
        or find_outside_cause(evidence, suspects, snapshot)
    )
    return (
        measured
        or _describe_from_states(evidence, snapshot, suspects)
        or _describe_from_logs(evidence, snapshot, suspects)
    )


def get_evidence(finding: Finding, snapshot: Snapshot) -> Evidence:
    """Return the evidence on a finding; an empty one if no host was asked."""
    return snapshot.find_evidence(finding) or Evidence(finding=finding.key, onset=snapshot.at)


def _describe_from_states(evidence: Evidence, snapshot: Snapshot, suspects: tuple[str, ...]) -> Correction | None:
    first = suspects[0]
    if servers := list_unreached_servers(snapshot, first):
        return Correction(f"find out why {first} cannot reach {abbreviate_names(servers)}", (*suspects, *servers))
    if roles := list_silent_roles(first, snapshot):
        machine = get_machine_name(snapshot.nodes, first)
        return Correction(f"check the network and the load of {machine}: {join_names(roles)} do not answer", roles)
    has_failed = any(fact.is_own_failure for fact in evidence.facts)
    if len(suspects) == 1 and may_be_recovering(first, snapshot) and not has_failed:
        wait = f"wait if {first} has just started: its port opens after its recovery. Otherwise read its log"
        return Correction(wait, suspects)
    if is_silent_unlike_peers(snapshot, first):
        return Correction(f"check whether {first} hangs, or its firewall blocks this console", suspects)
    if all(_fails_tls(name, snapshot) for name in suspects):
        return Correction(f"correct the certificate or the TLS settings on {abbreviate_names(suspects)}", suspects)
    return None


def _describe_from_logs(evidence: Evidence, snapshot: Snapshot, suspects: tuple[str, ...]) -> Correction:
    hosts = abbreviate_names(suspects)
    error = find_program_error(evidence, suspects, snapshot)
    if error and set(suspects).isdisjoint(error.nodes):
        return Correction(
            f"correct this error on {hosts}, or on {abbreviate_names(error.nodes)}", (*suspects, *error.nodes)
        )
    if any(fact.is_hidden_crash_loop for fact in evidence.facts):
        # The quote may say only that a process has ended.
        return Correction(f"correct what ends the processes on {hosts}", suspects)
    if error:
        return Correction(f"correct this error on {hosts}", suspects)
    return Correction(f"find and correct the {inflect(len(suspects), 'fault', 'common fault')} on {hosts}", suspects)


def _fails_tls(name: str, snapshot: Snapshot) -> bool:
    """Whether a probe or the test of a standby cannot make a trusted connection to this load balancer."""
    balancer = snapshot.find_balancer(name)
    if balancer is None:
        return False
    reasons = [probe.reason for probe in snapshot.probes if probe.failure and probe.balancer in ("", name)]
    if balancer.failover and (fault := find_client_fault(snapshot, balancer.failover)):
        reasons.append(fault)
    return any(reason.code is ReasonCode.TLS for reason in reasons)
