"""The report of a runbook run as Markdown.

Names, reasons and other external texts are escaped, so that they cannot become Markdown or HTML.
"""

import re
from collections.abc import Iterable, Iterator

from console.change.runbook.evidence import Change, Evidence, Line, StageEvidence
from console.change.runbook.measurements import gap
from console.cluster.base.times import format_time

SPECIAL_CHARACTERS = re.compile(r"([\\`*_{}\[\]<>#|~&$!])")


def markdown(evidence: Evidence) -> str:
    """Render the document; the same evidence gives the same text."""
    lines = [*_head(evidence), ""]
    for passage in evidence.passages:
        lines += _passage(passage)
    return "\n".join([*lines, *_foot(evidence)]) + "\n"


def facts(evidence: Evidence) -> Iterator[tuple[str, str]]:
    """Facts for the top of the report, as label and text."""
    yield "purpose", evidence.purpose
    yield "runbook", f"{evidence.runbook}, run {evidence.id}"
    yield "cluster", evidence.cluster
    yield "operator", evidence.who
    yield "reason", evidence.reason
    if evidence.values:
        yield "parameters", ", ".join(f"{name} = {value}" for name, value in evidence.values)
    ended = (
        f"ended {format_time(evidence.ended)}; duration {took(evidence.took_s)}" if evidence.ended else "not finished"
    )
    yield "time", f"started {format_time(evidence.began)}; {ended}"
    yield "requests", evidence.counted.says
    yield "writes", writes(evidence)


def writes(evidence: Evidence) -> str:
    """Interruptions of writes, as far as measured."""
    count = len(evidence.handovers)
    if not count:
        return "not interrupted: no change of the Primary"
    changes = f"{count} change{'s' * (count > 1)} of the Primary"
    longest_s = evidence.longest_gap_s
    if longest_s is None:
        return f"{changes}; time without a Primary not measured for each"
    return f"{changes}; no Primary for {'up to ' if count > 1 else ''}{gap(longest_s)}"


def measured(passage: StageEvidence) -> Iterator[str]:
    """Effects of one stage on clients, if it changed something."""
    if passage.changes:
        yield passage.counted.says
    if passage.handover:
        yield passage.handover.says


def ended(passage: StageEvidence) -> str:
    """Outcome and duration."""
    if not passage.ended:
        return "not ended"
    return f"{passage.outcome} after {took(passage.took_s)}{f': {passage.says}' if passage.says else ''}"


def took(seconds: float | None) -> str:
    """A duration as text."""
    if seconds is None:
        return "not ended"
    minutes, rest_s = divmod(round(seconds), 60)
    return f"{minutes} min {rest_s:02} s" if minutes else f"{seconds:.1f} s"


def integrity(evidence: Evidence) -> str:
    """Whether the records are intact."""
    if evidence.broken:
        return f"CORRUPT records: {', '.join(map(str, evidence.broken))}"
    return "all records are intact"


def _head(evidence: Evidence) -> Iterator[str]:
    yield f"# {escaped(evidence.title)}"
    yield ""
    for word, says in facts(evidence):
        yield f"- {word}: {escaped(says)}"
    yield f"- outcome: **{escaped(evidence.outcome)}**{escaped(f': {evidence.ending}') if evidence.ending else ''}"


def _passage(passage: StageEvidence) -> Iterator[str]:
    yield f"## {escaped(f'{passage.key} {passage.title}'.strip() or 'Between stages')}"
    yield ""
    if passage.key:
        yield ". ".join(escaped(says) for says in (ended(passage), *measured(passage)))
        yield ""
    for change in passage.changes:
        yield from _change(change)
    if passage.lines:
        yield from _table(passage.lines)


def _change(change: Change) -> Iterator[str]:
    yield f"Run {escaped(f'{change.run}: {change.title}')}"
    yield ""
    if change.impact:
        yield f"- impact: {escaped(change.impact)}"
    for check in change.checks:
        yield f"- {check.result}: {escaped(check.describe())}"
    if change.impact or change.checks:
        yield ""
    yield from _table(change.lines)


def _table(lines: Iterable[Line]) -> Iterator[str]:
    yield "| time | step | event | record |"
    yield "|---|---|---|---|"
    for line in lines:
        step = line.stage if line.step is None else str(line.step)
        what = f"{line.kind}: {line.says}" if line.says else line.kind
        yield f"| {format_time(line.at)} | {escaped(step)} | {escaped(what)} | {line.seq} `{line.hash[:12]}` |"
    yield ""


def _foot(evidence: Evidence) -> Iterator[str]:
    yield "## Journal"
    yield ""
    yield f"- from record {evidence.first.seq}, hash `{evidence.first.hash}`"
    yield f"- to record {evidence.last.seq}, hash `{evidence.last.hash}`"
    yield f"- {integrity(evidence)}; `watchkeeper journal verify` checks the chain"


def escaped(text: str) -> str:
    """Escape Markdown and HTML characters."""
    return SPECIAL_CHARACTERS.sub(r"\\\1", text)
