"""The timeline as a Markdown document."""

from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from pathlib import Path

from console.base.system.files import to_file_name, write_atomically
from console.base.values.markdown import escape, format_heading, format_table, join_blocks
from console.base.values.text import clean
from console.base.values.times import format_time, format_time_of_day
from console.cluster.incidents.ending import find_ending
from console.cluster.incidents.incident import Incident

TIME_SOURCE_NOTE = "All times are by the clock of the host that runs this console."


def render_markdown(cluster: str, incidents: Sequence[Incident], now: datetime, since: str) -> str:
    """One document, newest incident first; the same incidents give the same text."""
    heading = format_heading(1, f"History of {clean(cluster)}")
    introduction = f"Created at {format_time(now)}. {since} {TIME_SOURCE_NOTE}"
    blocks = [block for incident in incidents for block in _render_incident(incident)]
    return join_blocks([heading, introduction, *(blocks or ["No incidents."])])


def export_timeline(
    folder: Path, cluster: str, incidents: Sequence[Incident], now: datetime | None, since: str
) -> Path:
    """Write the timeline to the state directory, readable by its owner only, and return the path. Raises OSError."""
    now = now or datetime.now(UTC)
    name = to_file_name(cluster)
    path = folder / f"timeline-{name}-{now:%Y%m%dT%H%M%SZ}.md"
    write_atomically(path, render_markdown(cluster, incidents, now, since))
    return path


def _render_incident(incident: Incident) -> Iterator[str]:
    length = "not ended" if incident.is_open else f"{incident.duration_s:.1f} s"
    yield format_heading(2, f"{format_time(incident.started_at)}, {length}: {clean(incident.summary, limit=400)}")
    if ending := find_ending(incident):
        yield f"Ended by: {escape(clean(ending.text, limit=400))}."
    if incident.is_failure:
        rows = [
            (incident.started_at, incident.cause.evidence or incident.cause.text),
            *((part.at, part.text) for part in incident.consequences),
            *((action.at, action.describe()) for action in incident.actions),
            *(
                (gap.started_at, f"not observed for {gap.duration_s:.0f} s: {gap.reason}")
                for gap in incident.unobserved_periods
            ),
        ]
    else:
        rows = [(entry.at, entry.message) for entry in incident.entries]
    cells = [
        (
            f"{incident.get_seconds_since_start(at):.1f}",
            format_time_of_day(at, "milliseconds", zone=False),
            escape(clean(text, limit=400)),
        )
        for at, text in sorted(rows, key=lambda row: row[0])
    ]
    if cells:
        yield format_table(("t+ s", "UTC", "event"), cells, right_aligned={"t+ s"})
