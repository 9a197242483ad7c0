"""Reads the report of a runbook run from the journal alone; the same records give the same report."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import pairwise
from typing import Any

from console.change.journal import Record
from console.change.model.plan import Check, PlanError
from console.change.runbook import Runbook, RunbookError
from console.change.runbook.evidence import Change, Evidence, Line, Moment, StageEvidence
from console.change.runbook.measurements import counted, handover, picture
from console.change.runbook.progress import (
    ANSWERED,
    APPROVED,
    ASKED,
    BEGAN,
    CONTINUED,
    ENDED,
    FINISHED,
    PAUSED,
    PROBLEM,
    REACHED,
    RESUMED,
    STARTED,
    UNWINDING,
    named,
    runbook_of,
)
from console.change.runbook.stage_keys import title
from console.cluster.text import clean
from console.ports.protocols import MALFORMED

SHOWN_CHARACTERS = 1000
SAYS = {
    RESUMED: "resumed by",
    PROBLEM: "problem",
    ANSWERED: "answer",
    PAUSED: "paused",
    CONTINUED: "continued",
    ASKED: "approval requested",
    APPROVED: "approved by",
    UNWINDING: "rollback started",
}
"""Events besides the stages themselves."""
SHOWN = {"go on": "continue", "again": "retry", "unwind": "roll back", "unwound": "rolled back"}
"""Texts for stored answers and outcomes; others are shown as they are."""


def evidence(records: Sequence[Record], id: str) -> Evidence:
    """Read the report of a run. Raises PlanError if the journal does not have it."""
    own = [record for record in records if record.detail.get("runbook_run") == id]
    if not own or own[0].kind != BEGAN:
        named(records, id)  # raises with the known ids
    try:
        return _evidence(records, own, id)
    except MALFORMED as problem:
        says = f"{type(problem).__name__}: {problem}"
        raise PlanError(f"the records of run '{id}' have unexpected values ({says}): run `journal verify`") from None


def _evidence(records: Sequence[Record], own: Sequence[Record], id: str) -> Evidence:
    first, last = own[0], own[-1]
    runbook, values = _runbook(first), first.detail.get("values")
    name = _said(first.detail.get("runbook", ""))
    end = next((r for r in reversed(own) if r.kind in (FINISHED, RESUMED)), None)
    end = end if end and end.kind == FINISHED else None
    between = [record for record in records if first.seq <= record.seq <= last.seq]
    pictures = [found for record in own if (found := picture(record.detail))]
    return Evidence(
        id=_said(id),
        runbook=name,
        title=_said(runbook.table.title) if runbook else name,
        purpose=_said(runbook.table.purpose) if runbook else "unknown: this version cannot read the runbook",
        cluster=_said(first.body.get("cluster", "")),
        who=_who(first),
        reason=_said(first.reason or ""),
        values=tuple((_said(name), _said(value)) for name, value in values.items()) if values else (),
        began=first.at,
        ended=end.at if end else None,
        outcome=_shown(end.detail.get("outcome", "")) if end else "not finished",
        ending=_said(end.detail.get("says", "")) if end else "",
        passages=tuple(_passages(runbook, own, between)),
        moments=tuple(_moments(runbook, own)),
        counted=counted(pictures),
        handovers=tuple(came for pair in pairwise(pictures) if (came := handover(*pair))),
        first=_line(first),
        last=_line(last),
        broken=tuple(record.seq for record in between if record.corrupt),
    )


def _runbook(began: Record) -> Runbook | None:
    """The runbook as it was run; None if this version cannot read it."""
    try:
        return runbook_of(began)
    except RunbookError:
        return None


def _passages(runbook: Runbook | None, own: Iterable[Record], between: Sequence[Record]) -> Iterator[StageEvidence]:
    """Group records in order: a stage from its start to its end, or to its next start."""
    now: StageEvidence | None = None
    for record in own:
        if record.kind not in (REACHED, ENDED, *SAYS):
            continue
        key = _said(record.detail.get("stage", ""))
        if now and (now.key != key or (record.kind == REACHED and now.reached)):
            yield now
            now = None
        now = now or StageEvidence(key=key, title=_said(_title(runbook, key)), began=record.at)
        if record.kind == REACHED:
            now.reached, now.before = record.seq, picture(record.detail)
            continue
        now.after = picture(record.detail) or now.after
        if now.reached:
            now.changes = tuple(_changes(between, now.reached, record.seq))
        if record.kind in SAYS:
            now.lines.append(_line(record))
            continue
        now.ended, now.outcome = record.at, _said(record.detail.get("outcome", ""))
        now.says = _said(record.detail.get("says", ""))
        yield now
        now = None
    if now:
        yield now


def _title(runbook: Runbook | None, key: str) -> str:
    """Title of a stage, or of its rollback."""
    way, _, of = key.partition("/")
    if runbook is None:
        return ""
    return f"rollback of {title(runbook, of.rpartition('/')[0])}" if way == "back" else title(runbook, key)


def _changes(between: Sequence[Record], first: int, last: int) -> Iterator[Change]:
    """Runs that a stage started or resumed, each with its records."""
    within = [record for record in between if first <= record.seq <= last]
    runs = dict.fromkeys(str(record.detail.get("run")) for record in within if record.kind == STARTED)
    for id in runs:
        lines = [record for record in within if record.run == id]
        plan: Mapping[str, Any] = next(
            (r.detail["plan"] for r in lines if isinstance(r.detail.get("plan"), Mapping)), {}
        )
        # The title of a resumed run is in its first records, from the interrupted stage.
        whole = [record for record in between if record.run == id]
        start = next((record for record in whole if record.action), None)
        words = next((str(r.detail["title"]) for r in whole if r.detail.get("title")), "")
        yield Change(
            run=_said(id),
            title=_said(words or (f"{start.action} {start.target}" if start else "")),
            impact=_said(next((r.detail["impact"] for r in lines if r.detail.get("impact")), "")),
            plan_hash=_said(start.plan_hash or "" if start else ""),
            checks=tuple(_checks(plan)),
            lines=tuple(_line(record) for record in lines),
        )


def _checks(plan: Mapping[str, Any]) -> Iterator[Check]:
    listed = plan.get("checks")
    for check in listed if isinstance(listed, list) else ():
        if isinstance(check, Mapping):
            ok, warns = check.get("ok") is True, check.get("warns") is True
            says, value, limit, fix = (_said(check.get(name, "")) for name in ("says", "value", "limit", "fix"))
            yield Check(says=says, value=value, limit=limit, fix=fix, ok=ok, warns=warns)


def _moments(runbook: Runbook | None, own: Sequence[Record]) -> Iterator[Moment]:
    """The start, the end, each problem, and the end of each stage that changed something."""
    number, changed = 0, False
    for record in own:
        key = str(record.detail.get("stage", ""))
        changed = record.kind == STARTED or (changed and record.kind != REACHED)
        name, words = {
            REACHED: ("before", "before the first stage") if not number else ("", ""),
            ENDED: (f"after-{key}", "after") if changed else ("", ""),
            PROBLEM: (f"problem-{key}", "problem at"),
            FINISHED: ("end", "end"),
        }.get(record.kind, ("", ""))
        if not name or not (found := picture(record.detail)):
            continue
        number += 1
        where = " ".join(filter(None, (words, key, _title(runbook, key)))) if number > 1 else words
        says = record.detail.get("says" if record.kind == PROBLEM else "outcome", "")
        file = re.sub(r"[^a-zA-Z0-9]", "-", f"{record.detail.get('runbook_run')}-{number:02}-{name}")
        yield Moment(
            file=f"{file[:80]}.svg",
            title=_said(f"{where}: {SHOWN.get(str(says), says)}" if says else where),
            at=record.at,
            picture=found,
            record=record.seq,
        )


def _line(record: Record) -> Line:
    detail = record.detail
    words = [detail.get(name) for name in ("does", "says", "seen", "answer", "way", "by", "reason", "title")]
    said = [SHOWN.get(word, word) for word in words if word and isinstance(word, str)]
    says = ": ".join(said if record.kind == ANSWERED else said[:1])
    command = "; ".join(str(detail.get("command") or "").splitlines())
    kind = SAYS.get(record.kind, _said(record.kind))
    if record.kind == RESUMED:
        kind = f"{kind} {_who(record)}"
    return Line(
        at=record.at,
        kind=kind,
        says=_said(f"{says}: {command}" if command else says),
        who=_who(record),
        seq=record.seq,
        hash=record.hash,
        step=record.step,
        stage=_said(detail.get("stage", "")),
    )


def _who(record: Record) -> str:
    """User and host, and where they logged in from."""
    body = record.body
    host, origin, sudo = (str(body.get(name) or "") for name in ("host.name", "source.ip", "user.sudo"))
    more = ", ".join(f"{word} {value}" for word, value in (("by sudo from", sudo), ("over SSH from", origin)) if value)
    return _said(f"{record.who}{f'@{host}' if host else ''}{f' ({more})' if more else ''}")


def _shown(value: object) -> str:
    return _said(SHOWN.get(str(value), value))


def _said(value: object) -> str:
    return clean(str(value), limit=SHOWN_CHARACTERS)
