"""The timeline as a Markdown document."""

from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from pathlib import Path

from console.change.journal.files import write_atomically
from console.change.runbook.markdown_report import escape
from console.cluster.base.times import format_clock, format_time
from console.cluster.events.timeline import Incident
from console.cluster.text import clean

CLOCK_NOTE = (
    "All times are by the clock of the host that runs this console, at the moment when it read a change. The clocks of "
    "other hosts are not used."
)


def render_markdown(cluster: str, incidents: Sequence[Incident], now: datetime, since: str) -> str:
    """One document, newest incident first; the same incidents give the same text."""
    head = [f"# Timeline of {escape(clean(cluster))}", "", f"Created at {format_time(now)}. {since} {CLOCK_NOTE}", ""]
    parts = [line for incident in incidents for line in _render_incident(incident)]
    return "\n".join([*head, *(parts or ["No incidents.", ""])])


def export_timeline(
    folder: Path, cluster: str, incidents: Sequence[Incident], now: datetime | None, since: str
) -> Path:
    """Write it as Markdown to the state directory, readable by its owner only; return the path. Raises OSError."""
    now = now or datetime.now(UTC)
    name = "".join(letter if letter.isalnum() or letter in "-_" else "_" for letter in cluster)
    path = folder / f"timeline-{name}-{now:%Y%m%dT%H%M%SZ}.md"
    write_atomically(path, render_markdown(cluster, incidents, now, since))
    return path


def _render_incident(incident: Incident) -> Iterator[str]:
    yield f"## {format_time(incident.started_at)}, {incident.duration_s:.1f} s: {escape(clean(incident.title))}"
    yield ""
    if len(incident.entries) > 1:
        yield escape(clean(incident.summary, limit=1000))
        yield ""
    yield "| t+ s | UTC | tier | node | event | details |"
    yield "|---:|---|---|---|---|---|"
    for entry in incident.entries:
        cells = entry.tier, entry.subject, f"{entry.kind} {entry.after or ''}".strip(), entry.message
        row = " | ".join(escape(clean(cell, limit=400)) for cell in cells)
        yield f"| {incident.get_offset_s(entry):.1f} | {format_clock(entry.at, 'milliseconds', zone=False)} | {row} |"
    yield ""
