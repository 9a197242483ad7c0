"""Journal records: as one line, and in full."""

from collections.abc import Iterator, Mapping
from typing import Any

from console.change.journal import PastChange, Record
from console.change.planning.plan_storage import PlanDecodeError, decode_plan
from console.change.runbook.report_reader import VALUE_LABELS
from console.cluster.base.times import format_time
from console.presentation.plans import present_plan
from console.presentation.rows import Row, Section, format_value, make_labelled_rows, make_note_row

DETAIL_LABELS = {
    "does": "step",
    "says": "message",
    "seen": "observed",
    "way": "answer",
    "way_back": "reversed by",
    "values": "parameters",
    "admin": "state",
    "fence": "lease number",
    "is_new_run": "new run",
    "ours": "own changes",
    "runbook_run": "runbook run",
    "gap_s": "seconds without a Primary",
    "lag_s": "lag in seconds",
    "entries": "requests, errors",
}
"""For the stored keys of details that do not explain themselves."""


def summarize_change(change: PastChange) -> str:
    """When, who, what, the outcome and why, in one line."""
    problem = f": {change.message}" if change.outcome in ("refused", "CORRUPT") else ""
    outcome = f"{change.outcome or 'running'}{problem}"
    return "  ".join(
        filter(None, (format_time(change.at), change.operator, change.action_and_target, outcome, change.reason))
    )


def summarize_record(record: Record) -> str:
    """Its reason and its most important details in one line."""
    if record.corruption_reason:
        return f"CORRUPT: {record.corruption_reason}"
    runbook_facts = _list_runbook_facts(record.detail) if record.kind.startswith("runbook.") else ()
    # In the records of a runbook, `seen` is not a text, but the state of the whole cluster.
    texts = (record.reason, *map(record.detail.get, ("does", "seen", "says", "answer", "title")))
    return "  ".join(text for text in (*runbook_facts, *texts) if text and isinstance(text, str))


def _list_runbook_facts(detail: Mapping[str, Any]) -> Iterator[str]:
    if name := detail.get("runbook"):
        values = detail.get("values") or {}
        yield " ".join((str(name), *(f"{key}={format_value(value)}" for key, value in values.items() if value != "")))
    for key in ("stage", "target", "run", "targets", "way", "outcome", "by", "reason"):
        if value := detail.get(key):
            text = _present_detail(key, value).value
            yield f"{key} {text}" if key in ("stage", "run", "by") else text


def present_record(record: Record) -> list[Section]:
    """Who wrote it and when, its details, and the plan that it stores."""
    facts = {
        "CORRUPT": record.corruption_reason,
        "kind": record.kind,
        "time": format_time(record.at),
        "operator": record.operator,
        "host": record.writer_fields.get("host.name"),
        "copied in a takeover by": None if record.writer_fields is record.body else record.body.get("user.name"),
        "over SSH from": record.writer_fields.get("source.ip"),
        "cluster": record.body.get("cluster"),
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
    shown = ((key, value) for key, value in record.detail.items() if key != "plan" and value not in (None, ""))
    details = [_present_detail(key, value) for key, value in shown]
    sections = [Section("Record", make_labelled_rows(facts)), Section("Details", details or [make_note_row("none")])]
    try:
        return [*sections, *(present_plan(decode_plan(record.detail["plan"])) if "plan" in record.detail else ())]
    except PlanDecodeError as problem:
        return [*sections, Section("Plan", [make_note_row(str(problem))])]


def _present_detail(key: str, value: object) -> Row:
    label = DETAIL_LABELS.get(key, key)
    if isinstance(value, Mapping):
        return Row(label, "" if value else "none", details=[_present_detail(*item) for item in value.items()])
    text = format_value(value)
    if "\n" in text:
        return Row(label, details=[Row("", line) for line in text.splitlines()])
    return Row(label, VALUE_LABELS.get(text, text) if key in ("way", "outcome") else text)
