"""The timeline as a Markdown document."""

from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from pathlib import Path

from console.change.journal.files import replace_text
from console.change.runbook.report import escaped
from console.cluster.base.times import format_clock, format_time
from console.cluster.events.timeline import Incident
from console.cluster.text import clean

CLOCK = (
    "All times are by the clock of the host that runs this console, at the moment when it read a change. The clocks of "
    "other hosts are not used."
)


def markdown(cluster: str, found: Sequence[Incident], made: datetime, since: str) -> str:
    """One document, newest incident first; the same incidents give the same text."""
    head = [
        f"# Timeline of {escaped(clean(cluster))}",
        "",
        f"Created at {format_time(made)}. {since} {CLOCK}",
        "",
    ]
    parts = [line for incident in found for line in _incident(incident)]
    return "\n".join([*head, *(parts or ["No incidents.", ""])])


def export(folder: Path, cluster: str, found: Sequence[Incident], made: datetime | None, since: str) -> Path:
    """Write it as Markdown to the state directory, readable by its owner only; return the path. Raises OSError."""
    made = made or datetime.now(UTC)
    name = "".join(letter if letter.isalnum() or letter in "-_" else "_" for letter in cluster)
    path = folder / f"timeline-{name}-{made:%Y%m%dT%H%M%SZ}.md"
    replace_text(path, markdown(cluster, found, made, since))
    return path


def _incident(incident: Incident) -> Iterator[str]:
    yield f"## {format_time(incident.begin)}, {incident.lasted_s:.1f} s: {escaped(clean(incident.title))}"
    yield ""
    if len(incident.entries) > 1:
        yield escaped(clean(incident.says, limit=1000))
        yield ""
    yield "| t+ s | UTC | tier | node | event | details |"
    yield "|---:|---|---|---|---|---|"
    for entry in incident.entries:
        cells = entry.tier, entry.subject, f"{entry.kind} {entry.after or ''}".strip(), entry.says
        words = " | ".join(escaped(clean(cell, limit=400)) for cell in cells)
        yield f"| {incident.after_s(entry):.1f} | {format_clock(entry.at, 'milliseconds', zone=False)} | {words} |"
    yield ""
