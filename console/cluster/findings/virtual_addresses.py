"""Findings on the virtual addresses of the load balancers."""

from collections.abc import Iterator

from console.base.values.freshness import is_not_read_yet
from console.base.values.text import format_grouped_by_value, inflect, join_names
from console.cluster.fault_tolerance.tolerance import would_address_move
from console.cluster.findings.finding import (
    FindingRank,
    IncidentText,
    Layer,
    Precision,
    make_critical,
    make_warning,
    register_diagnosis,
)
from console.cluster.findings.unrepaired_balancers import describe_missing_evidence, find_unrepaired_fault
from console.cluster.routing.virtual_addresses import (
    VirtualAddress,
    find_client_fault,
    is_held_elsewhere,
    list_holders_with_balancer_down,
    list_lost_addresses,
    list_virtual_addresses,
)
from console.cluster.snapshot import Finding, Health, ServiceState, Snapshot
from console.cluster.snapshot.failover import FailoverStatus, VirtualRouter

DOCS_SECTION_TITLE = "Load balancers"
MAX_FAILURE_DETECTION_S = 10.0
"""The time after which the probes of the site have timed out on a new holder that hangs."""


@register_diagnosis(
    "address-without-holder",
    title="No host has the virtual address {subject}",
    incident=IncidentText("no host had the address {}", Precision.SYMPTOM),
    critical=FindingRank.OUTAGE,
    layer=Layer.BALANCER,
    step="check the tracked interfaces and scripts on {hosts}",
)
def detect_unassigned_address(snapshot: Snapshot) -> Iterator[Finding]:
    """A virtual address is on none of the hosts."""
    for shared in list_lost_addresses(snapshot):
        states = "; ".join(f"{host.title}: {host.role}" for host in shared.hosts)
        down = {balancer.name for balancer in snapshot.balancers if balancer.health is Health.DOWN}
        stopped = [host for host in shared.hosts if not host.is_running or host.node in down]
        stopped.sort(key=lambda host: (snapshot.find_planned_stop(host.node) is not None, host.is_stopped_and_disabled))
        stopped.sort(key=lambda host: host.node not in down and bool(find_unrepaired_fault(snapshot, host.node)))
        name = stopped[0].node if stopped else ""
        yield make_critical(
            shared.address, f"No host has the virtual address {shared.address} ({states}).", name and f"start {name}"
        )


@register_diagnosis(
    "address-held-elsewhere",
    title="A load balancer outside the cluster file has {subject}",
    step="run `watchkeeper config add-balancer HOST`",
)
def detect_address_on_unlisted_host(snapshot: Snapshot) -> Iterator[Finding]:
    """A load balancer that is not in the cluster file has a virtual address."""
    for shared in list_virtual_addresses(snapshot):
        if is_held_elsewhere(shared, snapshot):
            text = f"A load balancer outside the cluster file has {shared.address}"
            yield make_warning(shared.address, f"{text}: its requests are not counted, and no drain applies to it.")


@register_diagnosis(
    "address-with-two-holders",
    title="Several hosts have {subject} at the same time",
    incident=IncidentText("several hosts had the address {}", Precision.SYMPTOM),
    critical=FindingRank.OUTAGE,
    layer=Layer.BALANCER,
    step="check that {hosts} can exchange VRRP packets",
)
def detect_address_on_several_hosts(snapshot: Snapshot) -> Iterator[Finding]:
    """Several hosts have the same virtual address."""
    for shared in list_virtual_addresses(snapshot):
        if len(shared.holders) > 1 and shared.are_hosts_read_since_change:
            text = f"{join_names(shared.holders)} have {shared.address} at the same time: connections can break."
            if crashed := next((h for h in shared.hosts if h.node in shared.holders and not h.is_running), None):
                yield make_critical(shared.address, f"{text} {crashed.title} has exited.", f"start {crashed.node}")
            else:
                yield make_critical(shared.address, text)


@register_diagnosis(
    "address-holder-down",
    title="{subject} holds an address, but its load balancer is down",
    critical=FindingRank.OUTAGE,
    layer=Layer.BALANCER,
)
def detect_address_holder_down(snapshot: Snapshot) -> Iterator[Finding]:
    """A host has a virtual address, but its load balancer is down."""
    up = {balancer.name for balancer in snapshot.balancers if balancer.health is Health.UP}
    for holder in list_holders_with_balancer_down(snapshot):
        name = holder.node
        addresses = list_virtual_addresses(snapshot, holder.node)
        can_move = all(
            any(host.node in up and not host.drops_packets for host in shared.list_candidates(name))
            for shared in addresses
        )
        text = f"{name} holds {join_names(holder.held_addresses)}, but its load balancer is down"
        yield make_critical(name, f"{text}.", f"move-address {name}" if can_move else f"start {name}", title=text)


@register_diagnosis(
    "address-holder-failing",
    title="Clients fail on {subject}",
    incident=IncidentText("clients failed on {}", Precision.SYMPTOM),
    critical=FindingRank.OUTAGE,
    layer=Layer.BALANCER,
    step="correct {subject}, then reload it",
)
def detect_failing_holder(snapshot: Snapshot) -> Iterator[Finding]:
    """The probes fail on the host that has a virtual address, but succeed on another load balancer."""
    for host in (balancer.failover for balancer in snapshot.balancers if balancer.failover):
        if host.held_addresses and (fault := find_client_fault(snapshot, host)):
            name = host.node
            others = [
                other for shared in list_virtual_addresses(snapshot, name) for other in shared.list_candidates(name)
            ]
            text = f"Clients fail on {name}: {fault}."
            if others and all(other.standby_result and other.standby_result.has_passed for other in others):
                text += f" The same request works on {join_names(other.node for other in others)}."
                yield make_critical(name, text, f"move-address {name}")
            else:
                yield make_critical(name, text)


@register_diagnosis(
    "standby-failing",
    title="Clients would fail on the standby {subject}",
    warning=FindingRank.REDUNDANCY - 1,  # before the advice to start it, which would be refused
    layer=Layer.BALANCER,
    step="correct {subject}, then reload it",
)
def detect_failing_standby(snapshot: Snapshot) -> Iterator[Finding]:
    """Clients would fail on a standby load balancer: the probes fail there, but not on its peers.

    Also if it has lost its virtual address because of a fault, and has not been seen to work since.
    """
    for balancer in snapshot.balancers:
        if (host := balancer.failover) is None:
            continue
        fault = host.standby_result.fault if host.standby_result else ""
        # If clients fail without it too, its earlier fault must not count as the cause.
        doubt = "" if snapshot.availability.requests.is_failing else describe_missing_evidence(snapshot, host.node)
        title = f"Clients may still fail on {host.node}"
        if host.standby_fault:
            yield make_warning(host.node, f"Clients would fail on the standby {host.node}: {fault}.")
        elif fault and _may_address_have_moved(snapshot, host) and not find_client_fault(snapshot, host):
            yield make_warning(host.node, f"{title}: {fault}.", title=title)
        elif doubt and balancer.health is Health.UP:
            yield make_warning(host.node, f"{doubt}.", title=title)


def _may_address_have_moved(snapshot: Snapshot, host: FailoverStatus) -> bool:
    """Whether a virtual address may just have moved.

    The last success of the site may then be that of another holder.
    """
    if host.was_read_before_recovery or not host.is_known or snapshot.is_being_changed(host.node):
        return True
    return host.address_change_age_s is not None and host.address_change_age_s < MAX_FAILURE_DETECTION_S


@register_diagnosis(
    "failover-unavailable",
    title="{subject} cannot take over a virtual address",
    layer=Layer.BALANCER,
    step="check the interfaces and scripts that {subject} tracks",
)
def detect_unavailable_failover(snapshot: Snapshot) -> Iterator[Finding]:
    """A load balancer is up, but cannot take over a virtual address: keepalived is stopped or reports a fault."""
    for balancer in snapshot.balancers:
        if (host := balancer.failover) is None or balancer.health is not Health.UP:
            continue
        faulty = [
            address for address in host.addresses if host.find_router(address) and not host.can_hold_address(address)
        ]
        if host.state is ServiceState.STOPPED:
            text = f"{host.node} cannot take over {join_names(host.addresses)}: {host.program} is stopped."
            if stop := snapshot.find_planned_stop(host.node):
                text += f" It was {stop.describe(snapshot.at)}."
            yield make_warning(host.node, text, f"start {host.node}")
        elif faulty:
            yield make_warning(
                host.node, f"{host.node} cannot take over {join_names(faulty)}: {host.program} reports a fault."
            )


@register_diagnosis(
    "failover-check-failing",
    title="A failover check fails on {subject}",
    layer=Layer.BALANCER,
    step="run that check on {subject}, and correct it",
)
def detect_failing_failover_check(snapshot: Snapshot) -> Iterator[Finding]:
    """A load balancer is up, but a check in keepalived fails, which lowers the host's VRRP priority."""
    for balancer in snapshot.balancers:
        host = balancer.failover
        if host and host.failing_checks and host.can_take_over and balancer.health is Health.UP:
            checks = f"{inflect(len(host.failing_checks), 'check', 'checks')} {join_names(host.failing_checks)}"
            text = f"{host.title} fails its {checks}: its priority is lowered."
            addresses = list_virtual_addresses(snapshot, host.node)
            if stuck := [shared.address for shared in addresses if not would_address_move(snapshot, shared.address)]:
                text += f" {join_names(stuck)} would not move if the holder's load balancer stopped."
            yield make_warning(host.node, text)


@register_diagnosis(
    "failover-misconfigured",
    title="{subject} cannot fail over reliably",
    warning=FindingRank.FUTURE_RISK + 15,
    step="correct the failover configuration of {subject}",
)
def detect_failover_misconfiguration(snapshot: Snapshot) -> Iterator[Finding]:
    """With the present configuration, clients would not reach another load balancer after a failure."""
    for shared in list_virtual_addresses(snapshot):
        if problems := list(_list_configuration_problems(shared)):
            text = f"{shared.address} cannot fail over reliably: {'; '.join(problems)}."
            yield make_warning(shared.address, text, faults=problems)


@register_diagnosis(
    "failover-unknown",
    title="The failover state of {subject} is unknown",
    warning=FindingRank.CONSOLE_IMPAIRED + 2,
    step="run `watchkeeper config test`",
    is_based_on_timeouts=True,
)
def detect_unknown_failover_state(snapshot: Snapshot) -> Iterator[Finding]:
    """A load balancer is up, but the state of its virtual addresses cannot be read."""
    for balancer in snapshot.balancers:
        if (host := balancer.failover) and host.reason and not is_not_read_yet(host) and balancer.health is Health.UP:
            yield make_warning(host.node, f"The state of {host.title} is unknown: {host.reason}.")


def _list_configuration_problems(shared: VirtualAddress) -> Iterator[str]:
    running = [host for host in shared.hosts if host.is_running and not host.reason]
    routers = {host.node: router for host in running if (router := host.find_router(shared.address))}
    if len(shared.hosts) == 1:
        yield f"only {shared.hosts[0].node} has it in the cluster file"
    yield from (f"it is not in the configuration of {host.title}" for host in running if host.node not in routers)
    for host in running:
        if not host.starts_at_boot:
            yield f"{host.title} does not start at boot" + (host.boot_fix and f" ({host.boot_fix} there)")
    for name, router in routers.items():
        if router.drops_packets:
            yield f"as its holder, {name} drops the packets of clients (vrrp_strict or no_accept)"
    if len({router.router_id for router in routers.values()}) > 1:
        yield f"the router IDs differ ({format_grouped_by_value({n: r.router_id for n, r in routers.items()})})"
    names_by_cause: dict[str, list[str]] = {}
    for name, router in routers.items():
        if cause := _explain_missing_move(router, [routers[other] for other in routers if other != name]):
            names_by_cause.setdefault(cause, []).append(name)
    for cause, names in names_by_cause.items():
        verb = inflect(len(names), "keeps", "keep")
        yield f"{join_names(names)} {verb} it if the load balancer stops, because {cause}"


def _explain_missing_move(router: VirtualRouter, others: list[VirtualRouter]) -> str | None:
    """Why the address stays although all checks of its holder fail; None if it moves, or if that is unknown."""
    if not router.check_weights:
        return (
            "with `reverse`, a failed check raises the priority" if router.has_reversed_check else "no check tracks it"
        )
    if router.withdraws_after_failure or not others:
        return None
    rivals = [other.highest_priority for other in others if other.preempts]
    if not rivals:
        return "a check with a weight has no effect with nopreempt"
    lowest = router.lowest_priority
    return f"its priority falls only to {lowest}, not below {max(rivals)}" if lowest >= max(rivals) else None
