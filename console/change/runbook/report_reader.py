"""Reads the report of a runbook run from the journal alone; the same records give the same report."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from console.base.values.outcome import Outcome
from console.base.values.text import clean
from console.base.values.times import format_time
from console.change.journal import Record, RunState, events
from console.change.journal.stage_numbers import format_stage_number, get_rolled_back_key
from console.change.runbook import Runbook, RunbookError
from console.change.runbook.machine_log import MachineLog, MachineRow
from console.change.runbook.measurements import (
    ClusterState,
    decode_cluster_state,
    describe_requests,
    describe_write_outages,
    list_cluster_states,
)
from console.change.runbook.progress import decode_runbook, get_runbook_run
from console.change.runbook.report_model import (
    ChangeSection,
    ReportFigure,
    ReportLine,
    RunReport,
    StageReport,
    format_period,
)
from console.change.runbook.stage_keys import get_stage_title
from console.change.values.plan import Check, PlanError
from console.ports.protocols import MALFORMED

MAX_TEXT_LENGTH = 1000
EVENT_LABELS: dict[type[events.JournalEvent], str] = {
    events.RunbookResumed: "resumed by",
    events.StageMeasured: "measured",
    events.DownloadStarted: "download started",
    events.StageProblem: "problem",
    events.ServerFailed: "returned server fails",
    events.ProblemAnswered: "answer",
    events.QuestionAnswered: "answer",
    events.OutsideChangeNoticed: "changed meanwhile",
    events.RunbookTakenOver: "takeover",
    events.RunbookPaused: "paused",
    events.RunbookUnpaused: "continued",
    events.ApprovalRequested: "approval requested",
    events.StageApproved: "approved by",
    events.RollbackStarted: "rollback started",
}
"""Events besides the stages themselves."""


def read_report(records: Sequence[Record], id: str) -> RunReport:
    """Read the report of a run. Raises PlanError if the journal does not have it."""
    own = [r for r in records if isinstance(r.event, events.RunbookJournalEvent) and r.event.runbook_id == id]
    if not own or not isinstance(own[0].event, events.RunbookBegan):
        get_runbook_run(records, id)  # raises with the known ids
    try:
        return _make_report(records, own, id)
    except MALFORMED as error:
        message = f"{type(error).__name__}: {error}"
        raise PlanError(f"the records of run '{id}' have unexpected values ({message}): run `journal verify`") from None


def _make_report(records: Sequence[Record], own: Sequence[Record], id: str) -> RunReport:
    first = own[0]
    start = first.event
    if not isinstance(start, events.RunbookBegan) or start.is_damaged:
        raise ValueError("its first record cannot be read")
    runbook = _read_runbook(start)
    last = own[-1]
    if isinstance(change := last.event, events.ChangeStarted):  # it was interrupted during this change
        last = next((r for r in reversed(records) if r.run_id == change.run_id and r.seq > last.seq), last)
    end = next((r for r in reversed(own) if isinstance(r.event, events.RunbookFinished | events.RunbookResumed)), last)
    finish = end.event if isinstance(end.event, events.RunbookFinished) else None
    between = [record for record in records if first.seq <= record.seq <= last.seq]
    states = list(list_cluster_states(own))
    stages = tuple(_group_stages(runbook, own, between))
    ended_sessions = (text for stage in stages for change in stage.changes for text in change.ended_sessions)
    parameters = ", ".join(f"{_clean(name)} = {_clean(value)}" for name, value in start.values.items())
    ended = f"ended {format_time(end.at)}; duration {format_period(first.at, end.at)}" if finish else "unfinished"
    state_by_machine = (finish.state_by_machine if finish else None) or {}
    facts = (
        ("purpose", _clean(runbook.table.purpose) if runbook else "unknown: this version cannot read the runbook"),
        ("runbook", f"{_clean(start.name)}, run {_clean(id)}"),
        ("cluster", _clean(first.cluster)),
        ("operator", _format_operator(first)),
        ("reason", _clean(first.reason or "")),
        *([("parameters", parameters)] if parameters else []),
        ("time", f"started {format_time(first.at)}; {ended}"),
        *_list_interruptions(own),
        *((f"machine {_clean(name)}", _clean(state)) for name, state in state_by_machine.items()),
        ("requests", describe_requests(states, ended_sessions)),
        ("writes", describe_write_outages(states)),
        *(("drill", _clean(r.event.message or "")) for r in own if isinstance(r.event, events.StageMeasured)),
    )
    return RunReport(
        title=_clean(runbook.table.title if runbook else start.name),
        cluster=_clean(first.cluster),
        facts=facts,
        outcome=_clean(events.label_value(finish.outcome)) if finish else "unfinished",
        end_message=_clean(finish.message or "") if finish else "",
        machines=tuple(_read_machines(own)),
        stages=stages,
        figures=tuple(_list_figures(runbook, own, id)),
        first_record=_make_line(first),
        last_record=_make_line(last),
        corrupt_record_numbers=tuple(record.seq for record in between if record.corruption_reason),
    )


def _read_machines(own: Iterable[Record]) -> list[MachineRow]:
    log = MachineLog()
    for record in own:
        if isinstance(record.event, events.RunbookJournalEvent):
            log.apply(record.event, record.at)
    return log.list_rows()


def _read_runbook(start: events.RunbookBegan) -> Runbook | None:
    """The runbook as it was run; None if this version cannot read it."""
    try:
        return decode_runbook(start)
    except RunbookError:
        return None


def _read_cluster_state(record: Record) -> ClusterState | None:
    event = record.event
    return decode_cluster_state(event.cluster_state) if isinstance(event, events.RunbookJournalEvent) else None


def _get_stage(record: Record) -> str:
    return record.event.stage if isinstance(record.event, events.StageEvent) else ""


def _group_stages(runbook: Runbook | None, own: Iterable[Record], between: Sequence[Record]) -> Iterator[StageReport]:
    """Group records in order: a stage from its start to its end, or to its next start."""
    stage: StageReport | None = None
    for record in own:
        event = record.event
        if type(event) not in (events.StageReached, events.StageEnded, *EVENT_LABELS):
            continue
        key = _clean(_get_stage(record))
        if stage and (stage.key != key or (isinstance(event, events.StageReached) and stage.start_record_number)):
            yield _add_changes(stage, between, record.seq)
            stage = None
        stage = stage or StageReport(key=key, title=_clean(_format_title(runbook, key)), started_at=record.at)
        if isinstance(event, events.StageReached):
            stage.start_record_number = record.seq
            stage.before = _read_cluster_state(record)
            continue
        stage.after = _read_cluster_state(record) or stage.after
        if not isinstance(event, events.StageEnded):
            stage.lines.append(_make_line(record))
            continue
        stage.ended_at = record.at
        stage.outcome = _clean(event.outcome)
        stage.message = _clean(event.message or "")
        yield _add_changes(stage, between, record.seq)
        stage = None
    if stage:
        yield _add_changes(stage, between, between[-1].seq)


def _add_changes(stage: StageReport, between: Sequence[Record], last_seq: int) -> StageReport:
    if stage.start_record_number:
        stage.changes = tuple(_read_changes(between, stage.start_record_number, last_seq))
    return stage


def _list_interruptions(own: Iterable[Record]) -> Iterator[tuple[str, str]]:
    """Who has stopped the run, taken it over, or requested its rollback."""
    for record in own:
        match record.event:
            case events.RunbookFinished(outcome=word) if events.read_runbook_outcome(word) is Outcome.PARTIAL:
                label = "stopped by"
            case events.RunbookTakenOver():
                label = "taken over by"
            case events.RollbackStarted():
                label = "rollback requested by"
            case _:
                continue
        reason = record.reason or record.event.message
        yield label, _clean(f"{_format_operator(record)} at {format_time(record.at)}: {reason}")


def _format_title(runbook: Runbook | None, key: str) -> str:
    """Title of a stage, or of its rollback."""
    if runbook is None:
        return ""
    stage_key = get_rolled_back_key(key)
    return get_stage_title(runbook, key) if stage_key == key else f"rollback of {get_stage_title(runbook, stage_key)}"


def _read_changes(between: Sequence[Record], first: int, last: int) -> Iterator[ChangeSection]:
    """Runs that a stage started or resumed, each with its records."""
    within = [record for record in between if first <= record.seq <= last]
    for id in dict.fromkeys(record.event.run_id for record in within if isinstance(record.event, events.ChangeStarted)):
        lines = [record for record in within if record.run_id == id]
        plans = (r.event.plan for r in lines if isinstance(r.event, events.WithPlan))
        impacts = (r.event.impact for r in lines if isinstance(r.event, events.RunBegin))
        # The title of a resumed run is in its first records, from the interrupted stage.
        history = [record for record in between if record.run_id == id and record.action]
        run = RunState.from_records(history) if history else None
        yield ChangeSection(
            run_id=_clean(id),
            title=_clean(run.title or run.action_and_target) if run else "",
            impact=_clean(next(filter(None, impacts), "")),
            checks=tuple(_read_checks(next((plan for plan in plans if isinstance(plan, Mapping)), {}))),
            lines=tuple(_make_line(record) for record in lines),
            ended_sessions=tuple(_list_ended_sessions(lines)),
        )


def _list_ended_sessions(records: Iterable[Record]) -> Iterator[str]:
    for record in records:
        if isinstance(record.event, events.PlanFinished) and record.event.ended_sessions:
            yield _clean(record.event.ended_sessions)


def _read_checks(plan: Mapping[str, Any]) -> Iterator[Check]:
    checks = plan.get("checks")
    for check in checks if isinstance(checks, list) else ():
        if isinstance(check, Mapping):
            ok = check.get("ok") is True
            warns = check.get("warns") is True
            label, value, limit, fix = (_clean(check.get(name, "")) for name in ("says", "value", "limit", "fix"))
            yield Check(name=label, actual=value, expected=limit, fix=fix, ok=ok, is_warning_only=warns)


def _list_figures(runbook: Runbook | None, own: Sequence[Record], id: str) -> Iterator[ReportFigure]:
    """The start, the end, each problem, and the end of each stage that changed something."""
    number = 0
    has_changed = False
    for record in own:
        key = _get_stage(record)
        if isinstance(record.event, events.StageReached | events.ChangeStarted):
            has_changed = isinstance(record.event, events.ChangeStarted)
        match record.event:
            case events.StageReached() if not number:
                caption = "before", "before the first stage", ""
            case events.StageEnded(outcome=outcome) if has_changed:
                caption = f"after-{key}", "after", outcome
            case events.StageProblem(message=message):
                caption = f"problem-{key}", "problem at", message or ""
            case events.RunbookFinished(outcome=outcome):
                caption = "end", "end", events.label_value(outcome)
            case _:
                continue
        if not (state := _read_cluster_state(record)):
            continue
        number += 1
        name, label, result = caption
        stage = format_stage_number(get_rolled_back_key(key))
        title = " ".join(filter(None, (label, stage, _format_title(runbook, key)))) if number > 1 else label
        file = re.sub(r"[^a-zA-Z0-9]", "-", f"{id}-{number:02}-{name}")
        title = _clean(f"{title}: {result}" if result else title)
        yield ReportFigure(file_name=f"{file[:80]}.svg", title=title, at=record.at, state=state, record_seq=record.seq)


def _make_line(record: Record) -> ReportLine:
    kind = EVENT_LABELS.get(type(record.event), _clean(record.kind))
    return ReportLine(
        at=record.at,
        kind=f"{kind} {_format_operator(record)}" if isinstance(record.event, events.RunbookResumed) else kind,
        message=_clean(_describe_event(record)),
        seq=record.seq,
        hash=record.hash,
        step=record.step,
        stage=_clean(_get_stage(record)),
    )


def _describe_event(record: Record) -> str:
    text = ": ".join(record.texts)
    by = f"by {_format_operator(record)}"
    match event := record.event:
        case events.Intent() if event.command:
            return f"{text}: {'; '.join(event.command.splitlines())}"
        case events.StepReconciled():
            return event.description
        case events.StageApproved():
            return event.approver
        case events.QuestionAnswered():
            return f'{events.label_value(event.choice)}, {by}, to "{event.message}"'
        case events.ProblemAnswered():
            return f"{': '.join(filter(None, (events.label_value(event.choice), event.reason)))}, {by}"
        case events.RunbookTakenOver() | events.PlanTakenOver() | events.RollbackStarted():
            return f"{text}, {by}"
    return text


def _format_operator(record: Record) -> str:
    """User and host, and where they logged in from."""
    body = record.writer_fields
    host, origin, sudo = (str(body.get(name) or "") for name in ("host.name", "source.ip", "user.sudo"))
    stated = f"stated: {name}" if (name := body.get("user.stated")) else ""
    details = ", ".join(filter(None, (stated, sudo and f"by sudo from {sudo}", origin and f"over SSH from {origin}")))
    return _clean(f"{record.user}{f'@{host}' if host else ''}{f' ({details})' if details else ''}")


def _clean(value: object) -> str:
    return clean(str(value), limit=MAX_TEXT_LENGTH)
