"""Findings on holds (servers out of service on purpose) and on approvals between operators."""

from collections.abc import Iterator

from console.base.values.times import format_time
from console.cluster.findings.finding import FindingRank, make_critical, make_info, make_warning, register_diagnosis
from console.cluster.findings.pools import join_backend_names
from console.cluster.findings.unrepaired_balancers import find_unrepaired_fault
from console.cluster.routing.virtual_addresses import is_balancer_out_of_vip_rotation
from console.cluster.snapshot import Admin, Finding, Health, ServiceState, Snapshot

DOCS_SECTION_TITLE = "Operators"


@register_diagnosis(
    "hold-expired",
    title="{subject} should be ready by now",
    warning=FindingRank.REDUNDANCY + 150,
)
def detect_expired_hold(snapshot: Snapshot) -> Iterator[Finding]:
    """A server is still out of service after the time that its operator gave with `--until`."""
    for hold in snapshot.holds:
        if hold.until is not None and hold.until <= snapshot.at:
            run = f"It failed its {hold.fault}. After its repair, run" if hold.fault else "Run"
            text = (
                f"{hold.target} should be ready by now ({hold.describe(snapshot.at)}). "
                f"{run} `ready {hold.target}`, or extend it: `{hold.admin} {hold.target} --until 2h`."
            )
            yield make_warning(hold.target, text, f"ready {hold.target}")


@register_diagnosis(
    "hold-not-kept",
    title="{subject} takes traffic despite its hold",
    critical=FindingRank.DATA_AT_RISK + 40,
    warning=FindingRank.DATA_AT_RISK + 40,
)
def detect_violated_hold(snapshot: Snapshot) -> Iterator[Finding]:
    """A server gets traffic although an operator took it out of service. Critical if it should be in maintenance."""
    for hold in snapshot.holds:
        if snapshot.may_be_changed(hold.target):
            continue  # the hold is updated after the state
        server = snapshot.find_app_server(hold.target)
        entries = (
            [e for e in server.entries if not is_balancer_out_of_vip_rotation(snapshot, e.balancer)] if server else []
        )
        # drain-lost reports what a reload reset while this console was running.
        ready = [e for e in entries if e.known and e.admin is Admin.READY and not (e.lost or e.is_always_ready)]
        if ready:
            text = (
                f"{hold.target} is ready in {join_backend_names(ready)}, "
                f"despite its hold ({hold.describe(snapshot.at)}). Run "
                f"`{hold.admin} {hold.target}` to take it out of service again, "
                f"or `ready {hold.target}` to end the hold."
            )
            report = make_critical if hold.admin is Admin.MAINT else make_warning
            yield report(hold.target, text, f"{hold.admin} {hold.target}")


@register_diagnosis(
    "node-stopped",
    title="{subject} was stopped by an operator",
    info=FindingRank.WAITING + 21,
)
def detect_stopped_node(snapshot: Snapshot) -> Iterator[Finding]:
    """An operator has run `stop` on a node, and not yet `start`. A reboot may have started its service meanwhile."""
    for hold in snapshot.holds:
        name = hold.target
        node = snapshot.find_node(hold.target)
        member = snapshot.find_member(hold.target)
        server = snapshot.find_app_server(name)
        if node is None or hold.stop is None or (server and not server.is_always_ready):
            continue  # server-drained reports a server
        balancer = snapshot.find_balancer(name)
        failover = balancer.failover if balancer and balancer.health is Health.UP else None
        if failover and failover.state is ServiceState.STOPPED:
            continue  # failover-unavailable reports it
        if balancer and node.service_state is ServiceState.RUNNING and find_unrepaired_fault(snapshot, name):
            continue  # its repair comes before its start
        runs = member.health is Health.UP if member else node.service_state is ServiceState.RUNNING
        origin = hold.stop.describe_origin(snapshot.at)
        if runs and snapshot.lease is None:
            message = f"{name} runs again, but was {hold.describe(snapshot.at)}. Run `start {name}` to end the stop."
            yield make_info(name, message, f"start {name}", title=f"{name} runs again, but was {origin}")
        elif not runs and not (member and member.configured):  # member-down reports a member
            yield make_info(
                name, f"{name} was {hold.describe(snapshot.at)}.", f"start {name}", title=f"{name} was {origin}"
            )


@register_diagnosis(
    "member-kept-away",
    title="{subject} has a hold on its priority",
    info=FindingRank.WAITING + 22,
)
def detect_priority_hold(snapshot: Snapshot) -> Iterator[Finding]:
    """A plan has lowered the priority of a member, so that it does not become Primary again by itself."""
    for member in snapshot.replica_set.members:
        if hold := snapshot.find_priority_hold(member.name):
            state = "has a hold" if member.writable else "is kept away"
            command = f"unfreeze {member.name}"
            text = f"{member.name} {state} ({hold.describe(snapshot.at)}). Run `{command}` to restore its priority."
            yield make_info(member.name, text, command)


@register_diagnosis(
    "approval-wanted",
    title="A runbook waits for another operator's approval",
    info=FindingRank.WAITING + 10,
    step="run `watchkeeper runbook approve {subject}`",
)
def detect_pending_approval(snapshot: Snapshot) -> Iterator[Finding]:
    """A runbook waits for another operator."""
    for request in snapshot.approvals:
        if request.agreed is None:
            since = format_time(request.since, "minutes")
            waiting = f"{request.owner} has been waiting for another operator's approval since {since}"
            fix = f"To approve, run `watchkeeper runbook approve {request.run}`."
            yield make_info(request.run, f"{waiting}: {request.says} ({request.reason}). {fix}")
