"""The current target of an `each`: its conditions, and how long it has been out of service."""

from collections.abc import Iterator

from console.base.values.duration import format_rounded_duration
from console.base.values.text import inflect, join_names
from console.base.values.times import format_time
from console.change.operations.nodes.machine_use import list_nodes_in_service, list_possible_nodes_in_service
from console.change.runbook.cluster_state import HEALTHY_STATES, capture_state
from console.change.runbook.conditions import (
    CERTIFICATE_CONDITIONS,
    CONDITIONS,
    HOST_REBOOTED_CONDITION,
    RESTARTED_CONDITION,
    SAME_SERIES_CONDITION,
    TARGET_CONDITIONS,
    URL_CONDITION,
    VERSION_CONDITIONS,
    VERSION_PARAMETER,
    find_host,
)
from console.change.runbook.downtime import list_downtime_facts
from console.change.runbook.operator import StageTask
from console.change.runbook.progress import RunbookProgress
from console.change.runbook.tiers import check_tier_is_read
from console.change.runbook.work_conditions import check_restarted, check_series, check_url
from console.change.values.listing import format_limited_names
from console.change.values.plan import Check
from console.cluster.replication import oplog
from console.cluster.snapshot import AppServer, Balancer, Health, Member, Node, Snapshot
from console.cluster.snapshot.services import is_shut_down


def check_condition(
    condition: str, snapshot: Snapshot, task: StageTask, progress: RunbookProgress | None = None
) -> Check:
    """The result of a condition, for the target of this stage."""
    if condition in CONDITIONS:
        return check_tier_is_read(snapshot, condition, CONDITIONS[condition](snapshot))
    if condition == URL_CONDITION:
        return check_url(snapshot, task)
    if condition == SAME_SERIES_CONDITION:
        return check_series(snapshot, task, progress)
    if condition == RESTARTED_CONDITION:
        return check_restarted(snapshot, task, progress)
    if condition in VERSION_CONDITIONS:
        return VERSION_CONDITIONS[condition](snapshot, task.target, str(task.values[VERSION_PARAMETER]))
    if condition in CERTIFICATE_CONDITIONS:
        old_fingerprint = progress.old_fingerprints.get(task.target, "") if progress else ""
        return CERTIFICATE_CONDITIONS[condition](snapshot, task.target, old_fingerprint)
    boot_id = progress.boot_ids.get(task.target, "") if progress else ""
    return TARGET_CONDITIONS[condition](snapshot, _get_host_name(snapshot, task), boot_id)


def _get_host_name(snapshot: Snapshot, task: StageTask) -> str:
    """Return a name under which the snapshot knows the target's host.

    A new console does not know the name of a machine that only SSH can identify, while that machine is off.
    """
    return next((name for name in (task.target, *task.machine_nodes) if find_host(snapshot, name)), task.target)


def describe_target(snapshot: Snapshot, task: StageTask, progress: RunbookProgress) -> tuple[str, ...]:
    """What the operator needs to know about the target during a manual task."""
    if progress.runbook.has_downtime:
        return tuple(list_downtime_facts(snapshot))
    return tuple(_list_facts(snapshot, task, progress)) if task.target else ()


def warn_of_nodes_in_service(snapshot: Snapshot, task: StageTask, progress: RunbookProgress) -> str:
    """What a reboot of a target's machine would interrupt; empty if nothing, or if the runbook expects no reboot."""
    host = find_host(snapshot, _get_host_name(snapshot, task))
    if host is None or task.stage.action or not progress.runbook.expects_reboots:
        return ""
    warnings = []
    if names := _list_interrupted_nodes(snapshot, host, task, progress):
        warnings.append(f"In service on {host.machine_name}: {join_names(names)}.")
    if names := list_possible_nodes_in_service(snapshot, host.name):
        warnings.append(f"SSH cannot tell whether {host.machine_name} also runs {format_limited_names(names)}.")
    return " ".join((*warnings, "A reboot now can make clients fail.")) if warnings else ""


def _list_interrupted_nodes(snapshot: Snapshot, host: Node, task: StageTask, progress: RunbookProgress) -> list[str]:
    """Return the nodes in service that a reboot of this host would interrupt.

    A host that SSH does not reach may be rebooting already, so then only the roles that answer count.
    """
    if not (host.machine or task.machine_nodes):
        return []
    names = list_nodes_in_service(snapshot, host.name)
    if host.has_shell and host.health is not Health.UP:
        parts: tuple[AppServer | Balancer | Member, ...] = (
            *snapshot.app_servers,
            *snapshot.balancers,
            *snapshot.replica_set.members,
        )
        answering = {part.name for part in parts if part.health is Health.UP}
        # The only load balancer is never taken out, so it may be silent for this console alone.
        kept = {balancer.name for balancer in snapshot.balancers if not snapshot.find_planned_stop(balancer.name)}
        names = [name for name in names if name in answering | kept]
    if check_condition(HOST_REBOOTED_CONDITION, snapshot, task, progress).ok:
        # A member is expected to rejoin. Clients notice a further reboot only if it has become Primary again.
        secondaries = {member.name for member in snapshot.replica_set.members if not member.writable}
        names = [name for name in names if name not in secondaries]
    return names


def _list_facts(snapshot: Snapshot, task: StageTask, progress: RunbookProgress) -> Iterator[str]:
    for path in progress.certificate_paths.get(task.target, ()):
        yield f"{task.target} loads {path}"
    absent = [name for name in task.nodes if name in progress.changed_at_by_target and _is_absent(snapshot, name)]
    if absent:
        since = min(progress.changed_at_by_target[name] for name in absent)
        absence_s = max(0.0, (snapshot.at - since).total_seconds())
        yield (
            f"{join_names(absent)} {inflect(len(absent), 'has', 'have')} been out of service for "
            f"{format_rounded_duration(absence_s)}, since {format_time(since, 'minutes')}"
        )
    if any(is_shut_down(snapshot.nodes, node) for node in map(snapshot.find_node, task.nodes) if node):
        yield f"{task.target} is shut down: to work on it, start it on its hypervisor"
    for member in filter(None, map(snapshot.find_member, absent)):
        others = [other for other in snapshot.replica_set.members if other is not member]
        if member.data_bearing and (window_s := oplog.find_max_window_s(others)) is not None:
            window = format_rounded_duration(window_s)
            yield f"the oplog covers {window}: if {member.name} is down for longer, it must copy all data again"
    rebooted = check_condition(HOST_REBOOTED_CONDITION, snapshot, task, progress)
    if rebooted.ok or task.stage.unless == HOST_REBOOTED_CONDITION:
        yield f"{rebooted.name}: {rebooted.actual}"


def _is_absent(snapshot: Snapshot, name: str) -> bool:
    cluster = capture_state(snapshot)
    state = cluster["members"].get(name) or cluster["servers"].get(name) or cluster["balancers"].get(name)
    return bool(state) and state not in HEALTHY_STATES
