"""Reads the report of a runbook run from the journal alone; the same records give the same report."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import pairwise
from typing import Any

from console.change.journal import Record
from console.change.model.plan import Check, PlanError
from console.change.runbook import Runbook, RunbookError
from console.change.runbook.measurements import count_requests, decode_cluster_state, find_primary_change
from console.change.runbook.progress import (
    APPROVAL_REQUESTED_EVENT,
    CHANGE_STARTED_EVENT,
    OUTSIDE_CHANGE_EVENT,
    PROBLEM_ANSWERED_EVENT,
    QUESTION_ANSWERED_EVENT,
    ROLLBACK_STARTED_EVENT,
    RUN_BEGAN_EVENT,
    RUN_FINISHED_EVENT,
    RUN_PAUSED_EVENT,
    RUN_RESUMED_EVENT,
    RUN_TAKEN_OVER_EVENT,
    RUN_UNPAUSED_EVENT,
    STAGE_APPROVED_EVENT,
    STAGE_ENDED_EVENT,
    STAGE_MEASURED_EVENT,
    STAGE_PROBLEM_EVENT,
    STAGE_REACHED_EVENT,
    decode_runbook,
    get_runbook_run,
)
from console.change.runbook.report_model import ChangeReport, ReportFigure, ReportLine, RunReport, StageReport
from console.change.runbook.stage_keys import get_stage_title
from console.cluster.base.times import format_time
from console.cluster.text import clean
from console.ports.protocols import MALFORMED

MAX_TEXT_LENGTH = 1000
EVENT_LABELS = {
    RUN_RESUMED_EVENT: "resumed by",
    STAGE_MEASURED_EVENT: "measured",
    STAGE_PROBLEM_EVENT: "problem",
    PROBLEM_ANSWERED_EVENT: "answer",
    QUESTION_ANSWERED_EVENT: "answer",
    OUTSIDE_CHANGE_EVENT: "changed meanwhile",
    RUN_TAKEN_OVER_EVENT: "takeover",
    RUN_PAUSED_EVENT: "paused",
    RUN_UNPAUSED_EVENT: "continued",
    APPROVAL_REQUESTED_EVENT: "approval requested",
    STAGE_APPROVED_EVENT: "approved by",
    ROLLBACK_STARTED_EVENT: "rollback started",
}
"""Events besides the stages themselves."""
VALUE_LABELS = {"go on": "continue", "again": "retry", "unwind": "roll back", "unwound": "rolled back"}
"""Texts for stored answers and outcomes; others are shown as they are."""


def read_report(records: Sequence[Record], id: str) -> RunReport:
    """Read the report of a run. Raises PlanError if the journal does not have it."""
    own = [record for record in records if record.detail.get("runbook_run") == id]
    if not own or own[0].kind != RUN_BEGAN_EVENT:
        get_runbook_run(records, id)  # raises with the known ids
    try:
        return _make_report(records, own, id)
    except MALFORMED as error:
        message = f"{type(error).__name__}: {error}"
        raise PlanError(f"the records of run '{id}' have unexpected values ({message}): run `journal verify`") from None


def _make_report(records: Sequence[Record], own: Sequence[Record], id: str) -> RunReport:
    first, last = own[0], own[-1]
    if last.kind == CHANGE_STARTED_EVENT:  # it was interrupted during this change
        last = next((r for r in reversed(records) if r.run_id == last.detail.get("run") and r.seq > last.seq), last)
    runbook, values = _read_runbook(first), first.detail.get("values")
    name = _clean(first.detail.get("runbook", ""))
    end = next((r for r in reversed(own) if r.kind in (RUN_FINISHED_EVENT, RUN_RESUMED_EVENT)), None)
    end = end if end and end.kind == RUN_FINISHED_EVENT else None
    between = [record for record in records if first.seq <= record.seq <= last.seq]
    states = [state for record in own if (state := decode_cluster_state(record.detail))]
    return RunReport(
        id=_clean(id),
        runbook=name,
        title=_clean(runbook.table.title) if runbook else name,
        purpose=_clean(runbook.table.purpose) if runbook else "unknown: this version cannot read the runbook",
        cluster=_clean(first.body.get("cluster", "")),
        operator=_format_operator(first),
        reason=_clean(first.reason or ""),
        parameters=tuple((_clean(name), _clean(value)) for name, value in values.items()) if values else (),
        started_at=first.at,
        ended_at=end.at if end else None,
        outcome=_format_value(end.detail.get("outcome", "")) if end else "not finished",
        end_message=_clean(end.detail.get("says", "")) if end else "",
        interruptions=tuple(_list_interruptions(own)),
        stages=tuple(_group_stages(runbook, own, between)),
        figures=tuple(_list_figures(runbook, own)),
        request_counts=count_requests(states),
        primary_changes=tuple(change for pair in pairwise(states) if (change := find_primary_change(*pair))),
        drill_summaries=tuple(_clean(r.detail.get("says", "")) for r in own if r.kind == STAGE_MEASURED_EVENT),
        first_record=_make_line(first),
        last_record=_make_line(last),
        corrupt_record_numbers=tuple(record.seq for record in between if record.corruption_reason),
    )


def _read_runbook(start: Record) -> Runbook | None:
    """The runbook as it was run; None if this version cannot read it."""
    try:
        return decode_runbook(start)
    except RunbookError:
        return None


def _group_stages(runbook: Runbook | None, own: Iterable[Record], between: Sequence[Record]) -> Iterator[StageReport]:
    """Group records in order: a stage from its start to its end, or to its next start."""
    stage: StageReport | None = None
    for record in own:
        if record.kind not in (STAGE_REACHED_EVENT, STAGE_ENDED_EVENT, *EVENT_LABELS):
            continue
        key = _clean(record.detail.get("stage", ""))
        if stage and (stage.key != key or (record.kind == STAGE_REACHED_EVENT and stage.start_record_number)):
            yield _add_changes(stage, between, record.seq)
            stage = None
        stage = stage or StageReport(key=key, title=_clean(_format_title(runbook, key)), started_at=record.at)
        if record.kind == STAGE_REACHED_EVENT:
            stage.start_record_number, stage.before = record.seq, decode_cluster_state(record.detail)
            continue
        stage.after = decode_cluster_state(record.detail) or stage.after
        _add_changes(stage, between, record.seq)
        if record.kind in EVENT_LABELS:
            stage.lines.append(_make_line(record))
            continue
        stage.ended_at, stage.outcome = record.at, _clean(record.detail.get("outcome", ""))
        stage.message = _clean(record.detail.get("says", ""))
        yield stage
        stage = None
    if stage:
        yield _add_changes(stage, between, between[-1].seq)


def _add_changes(stage: StageReport, between: Sequence[Record], last_seq: int) -> StageReport:
    if stage.start_record_number:
        stage.changes = tuple(_read_changes(between, stage.start_record_number, last_seq))
    return stage


def _list_interruptions(own: Iterable[Record]) -> Iterator[tuple[str, str]]:
    """Who has stopped the run, taken it over, or requested its rollback."""
    labels = {
        RUN_FINISHED_EVENT: "stopped by",
        RUN_TAKEN_OVER_EVENT: "taken over by",
        ROLLBACK_STARTED_EVENT: "rollback requested by",
    }
    for record in own:
        if record.kind in labels and record.detail.get("outcome", "stopped") == "stopped":
            reason = record.reason or record.detail.get("says")
            yield labels[record.kind], _clean(f"{_format_operator(record)} at {format_time(record.at)}: {reason}")


def _format_title(runbook: Runbook | None, key: str) -> str:
    """Title of a stage, or of its rollback."""
    prefix, _, rest = key.partition("/")
    if runbook is None:
        return ""
    if prefix == "back":
        return f"rollback of {get_stage_title(runbook, rest.rpartition('/')[0])}"
    return get_stage_title(runbook, key)


def _read_changes(between: Sequence[Record], first: int, last: int) -> Iterator[ChangeReport]:
    """Runs that a stage started or resumed, each with its records."""
    within = [record for record in between if first <= record.seq <= last]
    runs = dict.fromkeys(str(record.detail.get("run")) for record in within if record.kind == CHANGE_STARTED_EVENT)
    for id in runs:
        lines = [record for record in within if record.run_id == id]
        plan: Mapping[str, Any] = next(
            (r.detail["plan"] for r in lines if isinstance(r.detail.get("plan"), Mapping)), {}
        )
        # The title of a resumed run is in its first records, from the interrupted stage.
        history = [record for record in between if record.run_id == id]
        start = next((record for record in history if record.action), None)
        title = next((str(r.detail["title"]) for r in history if r.detail.get("title")), "")
        yield ChangeReport(
            run_id=_clean(id),
            title=_clean(title or (f"{start.action} {start.target}" if start else "")),
            impact=_clean(next((r.detail["impact"] for r in lines if r.detail.get("impact")), "")),
            plan_hash=_clean(start.plan_hash or "" if start else ""),
            checks=tuple(_read_checks(plan)),
            lines=tuple(_make_line(record) for record in lines),
        )


def _read_checks(plan: Mapping[str, Any]) -> Iterator[Check]:
    checks = plan.get("checks")
    for check in checks if isinstance(checks, list) else ():
        if isinstance(check, Mapping):
            ok, warns = check.get("ok") is True, check.get("warns") is True
            label, value, limit, fix = (_clean(check.get(name, "")) for name in ("says", "value", "limit", "fix"))
            yield Check(name=label, actual=value, expected=limit, fix=fix, ok=ok, is_warning_only=warns)


def _list_figures(runbook: Runbook | None, own: Sequence[Record]) -> Iterator[ReportFigure]:
    """The start, the end, each problem, and the end of each stage that changed something."""
    number, changed = 0, False
    for record in own:
        key = str(record.detail.get("stage", ""))
        changed = record.kind == CHANGE_STARTED_EVENT or (changed and record.kind != STAGE_REACHED_EVENT)
        name, label = {
            STAGE_REACHED_EVENT: ("before", "before the first stage") if not number else ("", ""),
            STAGE_ENDED_EVENT: (f"after-{key}", "after") if changed else ("", ""),
            STAGE_PROBLEM_EVENT: (f"problem-{key}", "problem at"),
            RUN_FINISHED_EVENT: ("end", "end"),
        }.get(record.kind, ("", ""))
        if not name or not (state := decode_cluster_state(record.detail)):
            continue
        number += 1
        title = " ".join(filter(None, (label, key, _format_title(runbook, key)))) if number > 1 else label
        message = record.detail.get("says" if record.kind == STAGE_PROBLEM_EVENT else "outcome", "")
        file = re.sub(r"[^a-zA-Z0-9]", "-", f"{record.detail.get('runbook_run')}-{number:02}-{name}")
        yield ReportFigure(
            file_name=f"{file[:80]}.svg",
            title=_clean(f"{title}: {VALUE_LABELS.get(str(message), message)}" if message else title),
            at=record.at,
            state=state,
            record_seq=record.seq,
        )


def _make_line(record: Record) -> ReportLine:
    detail = record.detail
    values = [detail.get(name) for name in ("does", "says", "seen", "answer", "way", "by", "reason", "title")]
    texts = [VALUE_LABELS.get(value, value) for value in values if value and isinstance(value, str)]
    message = ": ".join(texts if record.kind == PROBLEM_ANSWERED_EVENT else texts[:1])
    if record.kind == QUESTION_ANSWERED_EVENT:
        message = f'{_format_value(detail.get("way"))}, by {_format_operator(record)}, to "{detail.get("says")}"'
    elif record.kind in (PROBLEM_ANSWERED_EVENT, RUN_TAKEN_OVER_EVENT, ROLLBACK_STARTED_EVENT, "plan.taken_over"):
        message = f"{message}, by {_format_operator(record)}"
    command = "; ".join(str(detail.get("command") or "").splitlines())
    kind = EVENT_LABELS.get(record.kind, _clean(record.kind))
    if record.kind == RUN_RESUMED_EVENT:
        kind = f"{kind} {_format_operator(record)}"
    return ReportLine(
        at=record.at,
        kind=kind,
        message=_clean(f"{message}: {command}" if command else message),
        operator=_format_operator(record),
        seq=record.seq,
        hash=record.hash,
        step=record.step,
        stage=_clean(detail.get("stage", "")),
    )


def _format_operator(record: Record) -> str:
    """User and host, and where they logged in from."""
    body = record.writer_fields
    host, origin, sudo = (str(body.get(name) or "") for name in ("host.name", "source.ip", "user.sudo"))
    stated = f"stated: {name}" if (name := body.get("user.stated")) else ""
    details = ", ".join(filter(None, (stated, sudo and f"by sudo from {sudo}", origin and f"over SSH from {origin}")))
    return _clean(f"{record.user}{f'@{host}' if host else ''}{f' ({details})' if details else ''}")


def _format_value(value: object) -> str:
    return _clean(VALUE_LABELS.get(str(value), value))


def _clean(value: object) -> str:
    return clean(str(value), limit=MAX_TEXT_LENGTH)
