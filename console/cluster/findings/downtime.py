"""A planned downtime: a runbook keeps all servers out of service, with the consent of its operator.

1. While the site is in its downtime, this finding replaces those that only say that no server answers.
2. Before and after that, nothing is hidden. It explains the findings that only say that its servers are missing.
3. Faults of hosts, members and load balancers are reported as always.

Example: app1 and app2 have returned, and app3 has not. When app2 fails, `last-serving-server` is a problem of its own.
"""

from collections.abc import Iterator

from console.base.values.text import inflect, join_names
from console.base.values.times import format_time
from console.cluster.findings.cause_graph import Explanation
from console.cluster.findings.finding import (
    FindingRank,
    IncidentText,
    NextStep,
    Precision,
    make_critical,
    make_warning,
    register_diagnosis,
)
from console.cluster.findings.history import FindingHistory
from console.cluster.findings.steps import suggest_action
from console.cluster.routing.downtime import is_in_downtime, list_downtime_holds, list_open_servers
from console.cluster.snapshot import Finding, Snapshot

DOCS_SECTION_TITLE = "Operators"
DOWNTIME_CODE = "planned-downtime"
CODES_WITHOUT_SERVERS = (
    "address-failing",
    "address-holder-failing",
    "no-serving-server",
    "requests-failing",
    "standby-failing",
)
"""The findings that follow when no server is in service."""
CODES_OF_STOPPED_SERVER = ("hold-not-kept", "node-stopped", "server-down", "server-drained")
"""The findings that follow when the operator has closed the site by hand."""


def is_part_of_downtime(finding: Finding, snapshot: Snapshot) -> bool:
    """Whether the finding of the downtime replaces this one (rule 1)."""
    follows = finding.code in CODES_WITHOUT_SERVERS or _is_about_held_server(finding, snapshot)
    return follows and is_in_downtime(snapshot)


def link_to_downtime(findings: list[Finding], snapshot: Snapshot, history: FindingHistory) -> Iterator[Explanation]:
    """Link a planned downtime to the findings that only say that its servers are missing."""
    for cause in (finding for finding in findings if finding.code == DOWNTIME_CODE):
        yield Explanation(cause, [finding for finding in findings if _is_about_held_server(finding, snapshot)])


def _is_about_held_server(finding: Finding, snapshot: Snapshot) -> bool:
    held = {hold.target for hold in list_downtime_holds(snapshot)}
    if finding.code == "last-serving-server":
        return held == {server.name for server in snapshot.app_servers if server.entries} - {finding.subject}
    stopped = {hold.target for hold in list_downtime_holds(snapshot) if hold.stopped}
    if finding.subject in stopped and finding.code in CODES_OF_STOPPED_SERVER:
        return True
    return any(finding.fix_action == f"ready {name}" for name in held)


def _suggest_next_step(finding: Finding, snapshot: Snapshot) -> NextStep | None:
    """Suggest what to do about a planned downtime, by the state of its runbook.

    Its holds outlast a run that has returned no server, and any run of version 0.6.0.
    """
    holds = list_downtime_holds(snapshot)
    if not holds:
        return None
    owner = holds[-1].owner
    match snapshot.downtime_run_state:
        case "stopped":
            label = f"resume or roll back the stopped runbook of {owner}"
            return NextStep(label=label, opens_unfinished_runs=True, is_final=True)
        case "ended":
            return suggest_action("start" if holds[0].stopped else "ready", holds[0].target)
    return NextStep(label=f"wait for the runbook of {owner}", is_final=True)


@register_diagnosis(
    DOWNTIME_CODE,
    title="Planned downtime",
    incident=IncidentText("planned downtime", Precision.REASON, needs_critical=True),
    critical=FindingRank.DATA_AT_RISK + 900,
    warning=FindingRank.REDUNDANCY + 800,
    step=(_suggest_next_step, "wait for its runbook"),
)
def detect_planned_downtime(snapshot: Snapshot) -> Iterator[Finding]:
    """A runbook keeps servers out of service for a planned downtime. Critical while no server is in service."""
    if holds := list_downtime_holds(snapshot):
        origin = f"{holds[-1].owner}, since {format_time(holds[0].since, 'minutes', snapshot.at)}"
        text = f"Planned downtime: {holds[-1].reason} ({origin})."
        names = [hold.target for hold in holds]
        if is_in_downtime(snapshot):
            yield make_critical(snapshot.cluster, f"{text} No server is in service.")
        elif returned := set(names).intersection(list_open_servers(snapshot)):
            yield make_warning(snapshot.cluster, f"{text} Despite it, clients can reach {join_names(returned)}.")
        else:
            state = f"{join_names(names)} {inflect(len(names), 'is', 'are')} out of service"
            yield make_warning(snapshot.cluster, f"{text} {state}.")
