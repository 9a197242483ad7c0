"""The command `timeline`: changes from the journal, and events observed while it runs."""

from datetime import UTC, datetime

import click

from console.change.journal.history import read_timeline
from console.change.reports.timeline_document import render_markdown
from console.cli.commands.status import open_session, run_blocking, watch_changes
from console.cli.common.echo import echo, echo_json
from console.cli.common.settings import DurationRange, get_settings, with_common_options
from console.cluster.base.times import format_clock, format_time
from console.cluster.events.timeline import Incident, TimelineEntry, group_incidents, to_timeline_entry
from console.cluster.text import clean
from console.ports.config.clusterfile import ClusterFile


@click.command()
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object per incident, newest first.")
@click.option("--markdown", "as_markdown", is_flag=True, help="Print a Markdown document.")
@click.option(
    "--for",
    "seconds",
    type=DurationRange(),
    metavar="DURATION",
    help="Watch the cluster for this long first (default: do not watch).",
)
@with_common_options
def timeline(as_json: bool, as_markdown: bool, seconds: float | None) -> None:
    """Show what happened, grouped into incidents.

    Changes made with Watchkeeper come from the journal. Other events are known only if --for is given.
    """
    file = get_settings().read_cluster_file()
    since = datetime.now(UTC)
    observed = run_blocking(_watch(file, seconds)) if seconds else []
    groups = group_incidents([*observed, *read_timeline(None, get_settings().state_dir, file.table.name)])
    if as_markdown:
        note = f"All events since {format_clock(since)}; before that, only changes from the journal."
        note = note if seconds else "Only changes from the journal; the cluster was not watched."
        echo(render_markdown(file.table.name, groups, datetime.now(UTC), note), nl=False)
    elif as_json:
        for incident in groups:
            echo_json(make_incident_document(incident))
    else:
        for line in (line for incident in groups for line in format_incident(incident)):
            echo(clean(line, limit=1000))
        if not groups:
            echo("the journal has no changes; `timeline --for SECONDS` also shows other events")


def make_incident_document(incident: Incident) -> dict[str, object]:
    """One incident of `timeline --json`."""
    return {
        "begin": incident.started_at.isoformat(),
        "lasted_s": incident.duration_s,
        "kind": incident.kind,
        "says": incident.summary,
        "entries": [
            {
                "at": entry.at.isoformat(),
                "after_s": incident.get_offset_s(entry),
                "tier": entry.tier,
                "subject": entry.subject,
                "kind": entry.kind,
                "before": entry.before,
                "after": entry.after,
                "who": entry.operator or None,
                "run": entry.run or None,
                "says": entry.message,
            }
            for entry in incident.entries
        ],
    }


async def _watch(file: ClusterFile, seconds: float) -> list[TimelineEntry]:
    """The events observed in that time, oldest first."""
    async with open_session(file) as session:
        return [to_timeline_entry(at, change) async for at, change in watch_changes(session, seconds)]


def format_incident(incident: Incident) -> list[str]:
    """One incident as text, with its entries below."""
    head = f"{format_time(incident.started_at)}, {incident.duration_s:.1f} s: {incident.summary}"
    if len(incident.entries) == 1:
        return [f"{format_time(incident.started_at)}: {incident.entries[0].message}"]
    return [head, *(f"  t+{incident.get_offset_s(entry):.1f} s {entry.message}" for entry in incident.entries)]
