"""Converts between the records of a run and its shared summary."""

from collections.abc import Callable, Iterable, Sequence

from console.change.journal import PastChange, Record, find_run, list_past_changes
from console.change.journal.open_runs import FINAL_RUNBOOK_OUTCOMES, RUN_OPENING_RECORD_KINDS, read_run_id
from console.change.journal.unfinished import list_unfinished_runs
from console.change.team.content import TAKEN_OVER_BY_KEY, SharedRecord, SharedRunContent, compress_json
from console.cluster.snapshot.activity import read_effect
from console.cluster.text import clean
from console.ports.team.summaries import ChangeSummary, SharedRun, compute_digest

MAX_LISTED_CHANGES = 100
RUNBOOK_STATE_RECORD_KINDS = ("runbook.began", "runbook.resumed", "runbook.taken_over", "runbook.finished")


def make_shared_run(
    id: str, records: Sequence[Record], owner: str, ttl_s: float, read_plan_input: Callable[[str], bytes]
) -> tuple[SharedRun, bytes] | None:
    """Summary and content of a run; None if it has not started."""
    start = next(
        (record for record in records if record.kind in RUN_OPENING_RECORD_KINDS and read_run_id(record) == id), None
    )
    if start is None:
        return None
    lines = {change.run_id: _make_line(change) for change in reversed(list_past_changes(records))}
    is_runbook = start.kind == "runbook.began"
    is_unfinished = is_runbook_unfinished(records) if is_runbook else bool(list_unfinished_runs(records))
    inputs = {run: packed for run in lines if is_unfinished and (packed := read_plan_input(run))}
    shared = tuple(SharedRecord.from_record(record) for record in records if TAKEN_OVER_BY_KEY not in record.detail)
    content, line = compress_json(SharedRunContent(shared, inputs)), lines.pop(id)
    work = SharedRun(
        main_change=line,
        changes=tuple(lines.values())[-MAX_LISTED_CHANGES:],
        is_runbook=is_runbook,
        progress_text=clean(_describe_position(id, records)),
        owner=owner,
        journal_id=str(start.body.get("journal_id")),
        is_unfinished=is_unfinished,
        heartbeat_ttl_s=0.0 if line.outcome else ttl_s,
        content_digest=compute_digest(content) if content else "",
    )
    return work, content


def is_runbook_unfinished(records: Sequence[Record]) -> bool:
    last = next((record for record in reversed(records) if record.kind in RUNBOOK_STATE_RECORD_KINDS), None)
    return last is not None and last.detail.get("outcome") not in FINAL_RUNBOOK_OUTCOMES


def list_shared_changes(runs: Iterable[SharedRun]) -> list[PastChange]:
    """One change for each line, without records, newest first."""
    changes = {
        line.run: PastChange(
            at=line.at,
            operator=line.operator,
            action=line.action,
            effect=read_effect(line.effect),
            target=line.target,
            title=line.title,
            reason=line.reason,
            outcome=line.outcome or ("" if work.is_running else "interrupted"),
            message=f"{'taken over by' if work.former_journal_ids else 'in the journal of'} {work.owner}",
            run_id=line.run,
        )
        for work in runs
        for line in work.all_changes
    }
    return sorted(changes.values(), key=lambda change: change.at, reverse=True)


def _make_line(change: PastChange) -> ChangeSummary:
    return ChangeSummary(
        run=change.run_id,
        started_at_s=change.at.timestamp(),
        operator=change.operator,
        action=change.action,
        effect=str(change.effect),
        target=change.target,
        title=clean(change.title),
        reason=clean(change.reason),
        outcome=change.outcome,
    )


def _describe_position(id: str, records: Sequence[Record]) -> str:
    if stage := next((record.detail for record in reversed(records) if record.kind == "runbook.reached"), None):
        return f"stage {stage.get('stage')}" + (f" ({stage['name']})" if stage.get("name") else "")
    run = find_run(records, id)
    return (
        f"step {run.last_started_step} of {run.step_count} ({run.last_step_description})"
        if run and run.last_started_step
        else "its start"
    )
