"""The card of the dashboard: the most important cause, what clients get, and what to do now."""

from datetime import datetime
from typing import NamedTuple

from msgspec.structs import replace

from console.base.values.duration import format_measured_duration
from console.base.values.text import inflect, join_names, pluralize
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.findings.finding import NextStep, is_tip
from console.cluster.findings.steps import suggest_action
from console.cluster.findings.titles import make_explanation, make_title
from console.cluster.findings.unrepaired_servers import HEALTH_FAULT
from console.cluster.repair.working_parts import list_working_parts
from console.cluster.replication.elections import ELECTION_DURATION_S, is_electing, is_switching_primary
from console.cluster.snapshot import Availability, Finding, ServiceAvailability, Severity, Snapshot, SuccessState
from console.cluster.snapshot.evidence import Evidence
from console.cluster.verdict.next_step import suggest_next_step
from console.presentation.evidence import (
    describe_change,
    describe_facts,
    describe_frequency,
    describe_quote,
    describe_search,
    describe_unread,
)
from console.presentation.rows import Row, Status, StatusLevel
from console.presentation.states import FINDING_SEVERITY_LEVELS
from console.presentation.summaries import ACCEPTS_WRITES, may_client_writes_fail

PHRASE_BY_ACTION = {
    "maint": "put {} into maintenance",
    "ready": "put {} back into service",
    "release-backup-lock": "release the backup lock of {}",
    "move-address": "move the virtual address away from {}",
    "step-down": "step down {}",
    "set-weight": "restore the weight of {}",
    "add-server": "add {} to the backends",
    "add-secondary": "add {} to the replica set",
}
"""The words on the card for each action whose name does not say what it does."""
STATUS_BY_GRADE = {
    "safe": Status(SafetyGrade.SAFE.word, StatusLevel.OK),
    "warning": Status("warning", StatusLevel.WARNING),
    "degraded": Status(SafetyGrade.DEGRADED.word, StatusLevel.WARNING),
}
"""The status to show for each stored grade of a repair."""


class Card(NamedTuple):
    """The content of the card. Its title has the severity of the cause, or of its worst consequence."""

    title: Status
    texts: dict[str, str]
    """The texts by label, in the order in which they are read."""
    consequence_count: int
    grade: Status = Status()
    """The grade of the next step's plan; without a label if that step is no planned action."""
    can_open_step: bool = False


def list_causes(snapshot: Snapshot) -> list[Finding]:
    """What is wrong or unfinished now, the most important first."""
    return [finding for finding in snapshot.findings if not finding.cause and not is_tip(finding)]


def needs_card(snapshot: Snapshot) -> bool:
    """Whether there is a cause to show, or requests fail unexpectedly.

    Failing requests need a card even without a finding, because a narrow screen has no other room for the reason.
    """
    has_unexpected_failures = snapshot.availability.requests.is_failing and not is_switching_primary(snapshot)
    return has_unexpected_failures or bool(list_causes(snapshot))


def present_card(snapshot: Snapshot) -> Card | None:
    """Return the card for the most important cause, or None if there are at most tips."""
    if not needs_card(snapshot):
        return None
    if not (causes := list_causes(snapshot)):
        return _present_failure_without_cause(snapshot.availability)
    cause, *others = causes
    consequences = [finding for finding in snapshot.findings if finding.cause == cause.key]
    severity = min((finding.severity for finding in (cause, *consequences)), key=list(Severity).index)
    more = f"; {pluralize(len(others) - 1, 'more finding')}" if others[1:] else ""
    evidence = snapshot.find_evidence(cause)
    details = make_explanation(cause)
    if (stop := snapshot.find_planned_stop(cause.subject)) and details == stop.reason:
        details = f"reason: {details}"
    is_quoted = evidence and any(quote.text in details for quote in evidence.quotes[:1])
    is_slow = any(finding.code == "requests-slow" for finding in snapshot.findings)
    step = suggest_next_step(cause, snapshot)
    texts = {
        "Details": "" if is_quoted else details,
        **(_list_evidence(evidence, cause.subject, snapshot.at) if evidence else {}),
        "Clients": describe_clients(snapshot.availability, is_slow=is_slow),
        "Working": _describe_working_parts(step, evidence, snapshot),
        "Obstacle": step.repair.obstacle if step.repair else "",
        **_list_steps(cause, step, snapshot),
        "Also": _summarize_fault(others[0], snapshot, step) + more if others else "",
    }
    level = StatusLevel.OFF if severity is Severity.INFO else FINDING_SEVERITY_LEVELS[severity]
    return Card(
        title=Status(make_title(cause), level),
        texts={label: text for label, text in texts.items() if text},
        consequence_count=len(consequences),
        grade=Status() if is_electing(snapshot) else _present_grade(step),
        can_open_step=step.can_be_opened,
    )


def present_repair(step: NextStep, *, is_for_people: bool = True) -> list[Row]:
    """What planning has found besides the step itself. Scripts get the stored name of the grade."""
    if (repair := step.repair) is None:
        return []
    grade = _name_grade(repair.grade).label if is_for_people else repair.grade
    rows = Row("grade", grade), Row("obstacle", repair.obstacle), Row("then", repair.outlook)
    return [row for row in rows if row.value]


def describe_step(step: NextStep) -> str:
    """The step in words, not as a command."""
    if step.repair and step.runbook:
        return step.label.replace(step.runbook, f"follow the runbook {step.runbook}", 1)
    command = f"{step.action} {step.target}"
    phrase = PHRASE_BY_ACTION[step.action].format(step.target) if step.action in PHRASE_BY_ACTION else command
    return step.label.replace(command, phrase, 1)


def describe_clients(service: ServiceAvailability, *, is_slow: bool = False) -> str:
    """Describe what clients get, such as `69 requests wait, 0 failed; all writes wait`."""
    if service.requests.result is service.writes.result is SuccessState.YES and not service.requests.is_only_probed:
        if failed := service.requests.traffic.failed:
            return f"requests and writes succeed; {pluralize(failed, 'request')} failed in the last seconds"
        if is_slow:
            return "requests are slow, but succeed; writes succeed"
        return "not affected: requests and writes succeed"
    if service.requests.state == service.writes.state == SuccessState.NOT_MEASURED:
        return "unknown: requests and writes cannot be measured from here"
    requests, writes = (_describe_answer(name, answer) for name, answer in service.by_name.items())
    return f"{requests}; {ACCEPTS_WRITES if may_client_writes_fail(service) else writes}"


def count_tips(snapshot: Snapshot) -> str:
    """Count the findings that the card does not show, as in `1 warning, 2 tips`; empty if there are none."""
    severities = [finding.severity for finding in snapshot.findings if is_tip(finding)]
    tips = severities.count(Severity.INFO)
    counts = {"warning": len(severities) - tips, "tip": tips}
    return ", ".join(pluralize(count, noun) for noun, count in counts.items() if count)


def _present_failure_without_cause(service: ServiceAvailability) -> Card:
    texts = {
        "Clients": describe_clients(service),
        "Now": "wait a few seconds; if it lasts, read the errors of all nodes",
    }
    title = Status(service.requests.evidence, FINDING_SEVERITY_LEVELS[Severity.CRITICAL])
    return Card(title, texts, consequence_count=0)


def _describe_answer(name: str, answer: Availability) -> str:
    traffic = answer.traffic
    if answer.result is SuccessState.YES:
        return "the probes succeed, clients are not measured" if answer.is_only_probed else f"{name} succeed"
    if not answer.is_failing:
        return f"{name} are {answer.state}" if answer.is_recovering else f"{name} are not measured ({answer.evidence})"
    if answer.is_waiting and name == "requests" and traffic.waiting:
        longest = f" up to {format_measured_duration(traffic.longest_wait_s)}" if traffic.longest_wait_s else ""
        verb = inflect(traffic.waiting, "waits", "wait")
        return f"{pluralize(traffic.waiting, 'request')} {verb}{longest}, {traffic.failed} failed"
    part = f"{answer.headline_value} of" if answer.headline_value else "some"
    share = "all" if answer.result is SuccessState.NO else part
    return f"{share} {name} {'wait' if answer.is_waiting else 'fail'}"


def _list_evidence(evidence: Evidence, subject: str, now: datetime) -> dict[str, str]:
    """Return the card's texts for the best evidence of each kind, by label, or else that nothing was found."""
    texts = {"Measured": describe_facts(evidence.facts[:2], subject)}
    for quote in evidence.quotes[:1]:
        texts["Error"] = describe_quote(quote, subject)
        texts["Seen"] = describe_frequency(quote, now)
    for quote in evidence.quotes[1:2]:
        texts["Error 2"] = describe_quote(quote, subject)
    if evidence.is_empty and (evidence.read_log_count or evidence.awaited_nodes or not evidence.unread):
        texts["Logs"] = describe_search(evidence)
    quoted_nodes = {node for quote in evidence.quotes if not quote.is_doubtful for node in quote.nodes}
    for unread in evidence.unread[:1]:
        if not quoted_nodes or (subject in unread.nodes and subject not in quoted_nodes):
            texts["Not read"] = describe_unread(unread)
    texts["Before"] = "; ".join(describe_change(change, now, subject) for change in evidence.changes[:2])
    return texts


def _describe_working_parts(step: NextStep, evidence: Evidence | None, snapshot: Snapshot) -> str:
    """Name the parts that were seen to work, but only if neither a check nor an error says what is wrong."""
    repair = step.repair
    if repair is None or evidence is None or repair.obstacle or any(not q.is_routine for q in evidence.quotes):
        return ""
    return ", ".join(list_working_parts(repair.hosts, evidence, snapshot))


def _present_grade(step: NextStep) -> Status:
    if step.repair is None or step.repair.instruction:
        return Status()
    status = _name_grade(step.repair.grade)
    return status._replace(label=status.label.upper() or "checking…")


def _name_grade(grade: str) -> Status:
    return STATUS_BY_GRADE.get(grade, Status(grade, StatusLevel.OFF))


def _summarize_fault(finding: Finding, snapshot: Snapshot, shown: NextStep) -> str:
    """Return the title of another fault, with its action if that can run now and is not the one on the card."""
    step = suggest_next_step(finding, snapshot)
    if step.repair and step.repair.grade and (step.action, step.target) != (shown.action, shown.target):
        return f"{make_title(finding)}; next: {step.action} {step.target}"
    return make_title(finding)


def _list_steps(cause: Finding, step: NextStep, snapshot: Snapshot) -> dict[str, str]:
    """Return the card's texts "Now" and "Then".

    The repair comes second while an election runs, and while an operator has taken the node out of service.
    """
    repair = describe_step(step)
    replica_set = snapshot.replica_set
    if is_electing(snapshot):
        voters = join_names(member.name for member in replica_set.members if member.voting and member.up)
        usual_s = replica_set.election_timeout_s + ELECTION_DURATION_S
        wait = f"wait: {voters} elect a Primary, usually within {usual_s:g} s"
        return {"Now": wait, "Then": "" if cause.subject == replica_set.title else repair}
    if cause.severity is Severity.INFO and step.action:
        hold = snapshot.find_hold(step.target)
        owner = f" ({hold.owner}: {hold.reason})" if hold else ""
        command = describe_step(suggest_action(step.action, step.target)) if hold else repair
        if hold and hold.fault == HEALTH_FAULT and step.action == "ready":
            return {"Now": f"{command}: it passes its health check again"}
        return {"Now": f"nothing, until the work on {step.target} is done{owner}", "Then": command}
    if step.repair and (instruction := step.repair.instruction):
        rest = replace(step, label=step.label.removeprefix(instruction).removeprefix(", then "))
        return {"Now": instruction, "Then": describe_step(rest)}
    return {"Now": repair, "Then": step.repair.outlook if step.repair else ""}
