"""Runs and journal records: as one line, in full, and as JSON."""

import re
from collections.abc import Iterator, Mapping

from console.base.values.outcome import Outcome
from console.base.values.text import pluralize
from console.base.values.times import format_time
from console.change.journal import Record, RunState, VerificationResult, events
from console.change.journal.stage_numbers import describe_stage_key
from console.change.planning.plan_storage import PlanDecodeError, decode_plan
from console.presentation.plans import present_plan
from console.presentation.rows import Row, Section, Status, StatusLevel, format_value, make_labelled_rows, make_note_row

OUTCOME_LABELS: dict[str, str] = {
    Outcome.RUNNING: "running",
    Outcome.INTERRUPTED: "unfinished",
    Outcome.PARTIAL: "stopped",
    Outcome.FAILED: "failed, rolled back",
    Outcome.UNKNOWN: "result unknown",
}
"""The words for people, for the outcomes whose stored word differs."""
RECORD_LABELS: dict[type[events.JournalEvent], str] = {
    events.PlanConfirmed: "started",
    events.PlanUndoing: "rolling back",
    events.PlanAbandoned: "closed",
    events.PlanFinished: "ended",
    events.RunStopRequested: "asked to stop",
    events.StepIntent: "step started",
    events.StepResult: "step answered",
    events.StepUndo: "rollback started",
    events.StepUndone: "rollback verified",
    events.StepWarning: "warning",
    events.OperationRepeated: "repeated",
    events.ShutdownWaitIntent: "shutdown wait",
    events.ShutdownWaitShortened: "shutdown wait",
    events.ShutdownWaitRestored: "shutdown wait",
    events.AfterEdit: "after edit",
    events.StepReconciled: "step checked",
    events.HoldBegun: "out of service",
    events.HoldEnded: "back in service",
    events.LeaseSkipped: "without the lease",
    events.RollbackStarted: "rolling back",
    events.StageReached: "stage reached",
    events.StageEnded: "stage ended",
    events.ChangeStarted: "change started",
}
"""The label of each type of record. A type that is not listed is labelled with the words of its kind."""
MAX_LISTED_PROBLEMS = 5


def describe_outcome(outcome: str, message: str = "") -> str:
    """Describe an outcome, as in `done` or `refused: app2 is the last server`.

    The label is left out if the message begins with it.
    """
    label = OUTCOME_LABELS.get(outcome, outcome)
    if outcome == Outcome.RECORDED or message.lower().startswith(label):
        return message or label
    return f"{label}: {message}" if message else label


def label_record(record: Record) -> str:
    """What kind of record it is, in words."""
    if record.corruption_reason:
        return "CORRUPT"
    if isinstance(record.event, events.ProofEvaluated) and record.outcome == "failure":
        return "rollback failed" if isinstance(record.event, events.StepUndone) else "step failed"
    return RECORD_LABELS.get(type(record.event), re.sub(r"[._]", " ", record.kind.removeprefix("plan.")))


def is_failure(record: Record) -> bool:
    return bool(record.corruption_reason) or record.outcome in ("failure", "failed", "unknown", "refused")


def present_verification(result: VerificationResult) -> list[Row]:
    """Return a row that says that the whole journal is unchanged, or rows for its first problems."""
    if result.ok:
        text = (
            f"{pluralize(result.record_count, 'record')}, all unchanged; newest hash {result.head_hash[:16] or 'none'}"
        )
        return [Row("", text, Status("verified", StatusLevel.OK))]
    problems = result.problems[:MAX_LISTED_PROBLEMS]
    return [Row("", problem.message, Status(problem.kind, StatusLevel.FAILED)) for problem in problems]


def summarize_change(change: RunState) -> str:
    """Describe a change in one line: when, who, what, the outcome and why."""
    problem = f": {change.message}" if change.outcome in (Outcome.REFUSED, Outcome.CORRUPT) else ""
    outcome = f"{change.outcome or 'running'}{problem}"
    return "  ".join(
        filter(None, (format_time(change.at), change.operator, change.action_and_target, outcome, change.reason))
    )


def change_to_json(change: RunState) -> dict[str, object]:
    """The first keys of `journal show --changes` and of `journal team`."""
    request = {"at": change.at, "who": change.operator, "what": change.action_and_target, "why": change.reason}
    return {**request, "outcome": change.outcome}


def unfinished_run_to_json(run: RunState) -> dict[str, object]:
    return {
        "run": run.run_id,
        "cluster": run.cluster,
        "action": run.action,
        "effect": run.effect,
        "target": run.target,
        "who": run.user,
        "reason": run.reason,
        "plan_hash": run.plan_hash,
        "began": run.at,
        "steps": run.step_count,
        "proved": run.verified_step_count,
        "intent": run.last_step_description,
        "command": run.last_intent.command if run.last_intent else "",
        "step": run.last_started_step,
        "begun": run.highest_started_step,
        "intent_kind": run.last_intent.kind if run.last_intent else "",
        "answered": run.has_operation_result,
        "running": run.running,
        "ended": run.end_word,
        "ending": run.message if run.end_word else "",
        "changed": run.has_sent_changes,
    }


def summarize_record(record: Record) -> str:
    """Return the reason and the most important details of a record in one line."""
    if record.corruption_reason:
        return f"CORRUPT: {record.corruption_reason}"
    return "  ".join(filter(None, (*_list_runbook_facts(record.event), record.reason, *record.texts)))


def _list_runbook_facts(event: events.JournalEvent) -> Iterator[str]:
    if isinstance(event, events.StageEvent) and event.stage:
        yield describe_stage_key(event.stage)
    match event:
        case events.RunbookBegan() if event.name:
            values = (f"{key}={format_value(value)}" for key, value in event.values.items() if value != "")
            yield " ".join((event.name, *values))
        case events.TargetsChosen():
            yield ", ".join(event.targets)
        case events.ChangeStarted():
            yield from (event.target, f"run {event.run_id}" if event.run_id else "")
        case events.StageRepeated():
            yield event.target
        case events.ProblemAnswered():
            yield from (events.label_value(event.choice), event.reason)
        case events.QuestionAnswered():
            yield events.label_value(event.choice)
        case events.StageEnded() | events.RunbookEnd():
            yield events.label_value(event.outcome)
        case events.StageApproved() if event.approver:
            yield f"by {event.approver}"


def present_record(record: Record) -> list[Section]:
    """Return who wrote a record and when, its details, and the plan that it stores."""
    facts = {
        "CORRUPT": record.corruption_reason,
        "kind": record.kind,
        "time": format_time(record.at),
        "operator": record.operator,
        "host": record.writer_fields.get("host.name"),
        "copied in a takeover by": None if record.writer_fields is record.body else record.body.get("user.name"),
        "over SSH from": record.writer_fields.get("source.ip"),
        "cluster": record.cluster or None,
        "run": record.run_id,
        "action": record.action,
        "target": record.target,
        "step": record.step,
        "outcome": record.outcome,
        "reason": record.reason,
        "plan hash": record.plan_hash,
        "record hash": record.hash,
        "version": record.body.get("software.version"),
    }
    details = [_present_detail(label, value) for label, value in events.label_detail(record.detail)]
    sections = [Section("Record", make_labelled_rows(facts)), Section("Details", details or [make_note_row("none")])]
    if not isinstance(record.event, events.WithPlan) or record.event.plan is None:
        return sections
    try:
        return [*sections, *present_plan(decode_plan(record.event.plan))]
    except PlanDecodeError as problem:
        return [*sections, Section("Plan", [make_note_row(str(problem))])]


def _present_detail(label: str, value: object) -> Row:
    if isinstance(value, Mapping):
        details = [_present_detail(events.KEY_LABELS.get(key) or key, item) for key, item in value.items()]
        return Row(label, "" if value else "none", details=details)
    text = format_value(value)
    return Row(label, details=[Row("", line) for line in text.splitlines()]) if "\n" in text else Row(label, text)
