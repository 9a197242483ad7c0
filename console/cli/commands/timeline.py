"""The command `timeline`: changes from the journal, and events observed while it runs."""

from datetime import UTC, datetime

import click

from console.change.journal.history import done
from console.change.reports.timeline_document import markdown
from console.cli.commands.status import changing, open_session, waited
from console.cli.common.echo import echo, echo_json
from console.cli.common.settings import DurationRange, settings, shared
from console.cluster.base.times import format_clock, format_time
from console.cluster.events.timeline import Entry, Incident, incidents, seen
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
@shared
def timeline(as_json: bool, as_markdown: bool, seconds: float | None) -> None:
    """Show what happened, grouped into incidents.

    Changes made with Watchkeeper come from the journal. Other events are known only if --for is given.
    """
    file = settings().file()
    since = datetime.now(UTC)
    looked = waited(_watched(file, seconds)) if seconds else []
    found = incidents([*looked, *done(None, settings().state_dir, file.table.name)])
    if as_markdown:
        says = f"All events since {format_clock(since)}; before that, only changes from the journal."
        says = says if seconds else "Only changes from the journal; the cluster was not watched."
        echo(markdown(file.table.name, found, datetime.now(UTC), says), nl=False)
    elif as_json:
        for incident in found:
            echo_json(incident_document(incident))
    else:
        for line in (line for incident in found for line in incident_lines(incident)):
            echo(clean(line, limit=1000))
        if not found:
            echo("the journal has no changes; `timeline --for SECONDS` also shows other events")


def incident_document(incident: Incident) -> dict[str, object]:
    """One incident of `timeline --json`."""
    return {
        "begin": incident.begin.isoformat(),
        "lasted_s": incident.lasted_s,
        "kind": incident.kind,
        "says": incident.says,
        "entries": [
            {
                "at": entry.at.isoformat(),
                "after_s": incident.after_s(entry),
                "tier": entry.tier,
                "subject": entry.subject,
                "kind": entry.kind,
                "before": entry.before,
                "after": entry.after,
                "who": entry.who or None,
                "run": entry.run or None,
                "says": entry.says,
            }
            for entry in incident.entries
        ],
    }


async def _watched(file: ClusterFile, seconds: float) -> list[Entry]:
    """The events observed in that time, oldest first."""
    async with open_session(file) as session:
        return [seen(at, change) async for at, change in changing(session, seconds)]


def incident_lines(incident: Incident) -> list[str]:
    """One incident as text, with its entries below."""
    head = f"{format_time(incident.begin)}, {incident.lasted_s:.1f} s: {incident.says}"
    if len(incident.entries) == 1:
        return [f"{format_time(incident.begin)}: {incident.entries[0].says}"]
    return [head, *(f"  t+{incident.after_s(entry):.1f} s {entry.says}" for entry in incident.entries)]
