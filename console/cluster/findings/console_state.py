"""Findings on this console itself."""

from collections.abc import Iterator
from pathlib import Path

from console.base.values.duration import format_rounded_duration
from console.base.values.freshness import is_not_read_yet
from console.base.values.reason import ReasonCode
from console.base.values.text import clean, join_names, pluralize
from console.cluster.availability.visibility import (
    is_console_impaired,
    is_console_offline,
    is_unresponsive,
    list_neglected_nodes,
)
from console.cluster.findings.finding import (
    DIAGNOSIS_FAILED_CODE,
    DiagnosisScope,
    FindingRank,
    FindingType,
    make_critical,
    make_warning,
    register_diagnosis,
)
from console.cluster.snapshot import AppServer, Balancer, Finding, Health, Member, Severity, Snapshot

DOCS_SECTION_TITLE = "This console"
MAX_LISTED_NAMES = 6
REPORT_BUG_STEP = "report this bug, with errors.log from the state directory"


@register_diagnosis(
    "console-suspended",
    title="This console was suspended",
    warning=FindingRank.OUTAGE,
    step="wait until the cluster has been read again",
)
def detect_console_suspended(snapshot: Snapshot) -> Iterator[Finding]:
    """This console did not run for some seconds: its process was stopped, or its machine slept."""
    if gap_s := snapshot.console_state.suspended_s:
        duration = format_rounded_duration(gap_s)
        message = f"This console was suspended for {duration}, and did not observe the cluster in that time."
        yield make_warning(snapshot.cluster, message)


@register_diagnosis(
    "console-starved",
    title="This console gets too little CPU time",
    warning=FindingRank.FUTURE_RISK - 2,  # the faults that it still reports are certain, and come first
    step="reduce the load on this machine",
)
def detect_console_cpu_starvation(snapshot: Snapshot) -> Iterator[Finding]:
    """This console gets too little CPU time, and misses answers. It does not report those as faults of the nodes."""
    if snapshot.console_state.is_cpu_starved and is_console_impaired(snapshot):
        message = "This console gets too little CPU time: nodes shown as unknown may be working."
        yield make_warning(snapshot.cluster, message)


@register_diagnosis(
    "console-cut-off",
    title="This console gets no answer from any node",
    critical=FindingRank.OUTAGE,
    step="check the network of this machine",
    is_based_on_timeouts=True,
)
def detect_console_offline(snapshot: Snapshot) -> Iterator[Finding]:
    """No load balancer, application server or member answers."""
    if is_console_offline(snapshot):
        message = "This console gets no answer from any node. It may be cut off from a cluster that still works."
        yield make_critical(snapshot.cluster, message)


@register_diagnosis(
    "tunnel-lost",
    title="An SSH tunnel of this console does not work",
    warning=FindingRank.CONSOLE_IMPAIRED + 1,
    step="test SSH with `watchkeeper config test`",
    is_based_on_timeouts=True,
)
def detect_lost_tunnel(snapshot: Snapshot) -> Iterator[Finding]:
    """The SSH tunnel to a node or to the address of a probe does not work. What is behind it may work."""
    tiers = snapshot.app_servers, snapshot.balancers, snapshot.replica_set.members
    reasons = {part.name: part.reason for tier in tiers for part in tier if part.health is Health.UNKNOWN}
    reasons |= {probe.name: probe.reason for probe in snapshot.probes}
    if names := sorted(name for name, reason in reasons.items() if reason.code is ReasonCode.TUNNEL_LOST):
        yield make_warning(snapshot.cluster, f"This console cannot see {_shorten(names)}: {reasons[names[0]]}.")


@register_diagnosis(
    "console-task-failed",
    title="A background task of this console has failed",
    warning=FindingRank.CONSOLE_IMPAIRED,
    step=REPORT_BUG_STEP,
)
def detect_failed_tasks(snapshot: Snapshot) -> Iterator[Finding]:
    """A background task of this console or of a plugin had an internal error. A periodic task is started again."""
    if failures := snapshot.console_state.failures:
        more = f" {pluralize(len(failures) - 1, 'other task')} failed, too." if failures[1:] else ""
        yield make_warning(snapshot.cluster, f"This console failed at {failures[0].rstrip('.')}.{more}")


@register_diagnosis(
    "console-not-reading",
    title="An error keeps this console from reading nodes",
    critical=FindingRank.OUTAGE + 2,
    step=REPORT_BUG_STEP,
)
def detect_neglected_nodes(snapshot: Snapshot) -> Iterator[Finding]:
    """An internal error keeps this console from reading some nodes. It does not report those nodes as faulty."""
    if names := list_neglected_nodes(snapshot):
        message = f"An error of this console keeps it from reading {_shorten(names)}, which may be working."
        yield make_critical(snapshot.cluster, message)


@register_diagnosis(
    DIAGNOSIS_FAILED_CODE,
    title="An error keeps this console from checking for a fault",
    critical=FindingRank.FUTURE_RISK - 2,
    warning=FindingRank.FUTURE_RISK - 2,
    step=REPORT_BUG_STEP,
    scope=DiagnosisScope.ON_DEMAND,
)
def report_failed_diagnosis(cluster: str, declared: FindingType, error: Exception) -> Iterator[Finding]:
    """An internal error keeps this console from detecting one kind of finding. Critical if that kind can be."""
    make = make_critical if Severity.CRITICAL in declared.rank_by_severity else make_warning
    yield make(cluster, f"This console cannot check for {declared.code}: internal error ({type(error).__name__}).")


@register_diagnosis(
    "not-read",
    title="Some nodes could not be read in time",
    critical=FindingRank.OUTAGE + 2,
    step="read again, then test the connections",
    scope=DiagnosisScope.ON_DEMAND,
)
def detect_nodes_not_read_yet(snapshot: Snapshot) -> Iterator[Finding]:
    """Only in `check`: a part of the cluster could not be read in time."""
    replica_set = snapshot.replica_set
    rows: list[AppServer | Balancer | Member] = [*snapshot.app_servers, *snapshot.balancers, *replica_set.members]
    impaired = is_console_impaired(snapshot)
    names = [row.name for row in rows if is_not_read_yet(row) or (impaired and is_unresponsive(row))]
    standby_results = (balancer.failover.standby_result for balancer in snapshot.balancers if balancer.failover)
    names += [result.node for result in standby_results if result and is_not_read_yet(result)]
    if not replica_set.is_known and any(member.health is Health.UP for member in replica_set.members):
        names.append(snapshot.replica_set.title)
    if not names:
        return
    message = f"The state of {join_names(names)} is unknown: there was no time to read it. Repeat the command."
    yield make_critical(snapshot.cluster, message)


@register_diagnosis(
    "cluster-file-changed",
    title="The cluster file has changed",
    warning=FindingRank.CONSOLE_IMPAIRED + 2,
    step="finish the running change, or restart this console",
    scope=DiagnosisScope.ON_DEMAND,
)
def report_cluster_file_changed(cluster: str, path: Path, until: str) -> Iterator[Finding]:
    """The cluster file was edited, and this console cannot use the new version yet."""
    yield make_warning(cluster, f"{path} has changed. This console uses the former version until {until}.")


@register_diagnosis(
    "cluster-file-invalid",
    title="The cluster file has an error",
    warning=FindingRank.CONSOLE_IMPAIRED + 2,
    step="correct the cluster file",
    scope=DiagnosisScope.ON_DEMAND,
)
def report_cluster_file_invalid(cluster: str, problem: str) -> Iterator[Finding]:
    """The cluster file was edited, and now has an error."""
    yield make_warning(
        cluster, f"This console uses the former cluster file, because of an error in {clean(problem, limit=600)}"
    )


@register_diagnosis(
    "not-recording",
    title="This console is not recording",
    warning=FindingRank.CONSOLE_IMPAIRED + 2,
    step="check the disk of the recording",
    scope=DiagnosisScope.ON_DEMAND,
)
def report_recording_failure(cluster: str, problem: str) -> Iterator[Finding]:
    """This console cannot write its recording. Everything else works."""
    yield make_warning(cluster, f"{problem}.")


@register_diagnosis(
    "journal-copy-behind",
    title="A copy of the journal is behind",
    warning=FindingRank.CONSOLE_IMPAIRED + 2,
    step="check the receiver of {subject}",
    scope=DiagnosisScope.ON_DEMAND,
)
def report_journal_copy_behind(copy: str, state: str) -> Iterator[Finding]:
    """A copy of the journal lacks records."""
    yield make_warning(copy, f"{state}.")


@register_diagnosis(
    "journal-forked",
    title="A copy of the journal has different records",
    critical=FindingRank.DATA_AT_RISK + 50,
    step="run `watchkeeper journal verify --copies`",
    scope=DiagnosisScope.ON_DEMAND,
)
def report_journal_forked(copy: str, state: str) -> Iterator[Finding]:
    """The journal and its copy have different records with the same number, so one of the two was altered."""
    yield make_critical(copy, f"{state}.")


def _shorten(names: list[str]) -> str:
    return join_names(names) if len(names) <= MAX_LISTED_NAMES else f"{names[0]} and {len(names) - 1} others"
