"""The command `report`: one page about an incident."""

from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path

import click

from console.base.values.times import format_time
from console.cli.commands.replay import LATEST_ALLOWED_TIME, open_archive, parse_replay_time
from console.cli.commands.timeline import read_history
from console.cli.common.echo import echo
from console.cli.common.settings import EVIDENCE_OPTION, PATH_OPTION_TYPE, UsageError, get_settings, with_common_options
from console.cluster.incidents.incident import Incident
from console.cluster.incidents.timeline import build_timeline
from console.presentation.incidents import find_latest_incident
from console.presentation.replay.report import build_incident_report
from console.presentation.replay.report_formats import render_html, render_markdown

INCIDENT_TIME_TOLERANCE = timedelta(minutes=2)
MAX_LISTED_INCIDENTS = 10


@click.command()
@click.argument("path", metavar="[FILE]", type=PATH_OPTION_TYPE, required=False)
@click.option("--at", metavar="TIME", help="The incident at this time in UTC, such as 03:10 (default: the newest).")
@click.option("--id", "incident_id", metavar="ID", help="The incident with this id, as in `timeline --json`.")
@click.option("--html", "as_html", is_flag=True, help="Print one self-contained HTML file instead of Markdown.")
@EVIDENCE_OPTION
@with_common_options
def report(path: Path | None, at: str | None, incident_id: str | None, as_html: bool, with_quotes: bool) -> None:
    """Print the report of an incident: impact, cause, sequence, actions of operators, and charts.

    FILE is a recording that `replay` has saved; with it, no cluster is needed.
    """
    if at and incident_id:
        raise UsageError("Give --at or --id, not both")
    archive, file = open_archive(path)
    wanted = parse_replay_time(at, archive) if at else None
    if file:
        rows = read_history(file, get_settings().state_dir).rows
        now = datetime.now(UTC)
    else:
        rows = build_timeline(archive.recording.read_incidents(), archive.read_operator_actions()[0])
        last_frame = archive.recording.read_frame(LATEST_ALLOWED_TIME)
        now = last_frame.snapshot.at if last_frame else datetime.now(UTC)
    incidents = [row for row in rows if row.is_failure]
    if not incidents:
        damage = [] if file else archive.recording.list_corruption_notes()
        raise UsageError(". ".join(["No incident is known, so there is no report", *damage]))
    page = build_incident_report(
        archive, _select_incident(incidents, wanted, incident_id), now, with_quotes=with_quotes
    )
    echo(render_html(page) if as_html else render_markdown(page), nl=False)


def _select_incident(incidents: Sequence[Incident], at: datetime | None, incident_id: str | None) -> Incident:
    """Return the incident with this id or at this time; of several at that time, the one that began nearest to it.

    Raises UsageError with a list of the newest ones.
    """
    matches = [incident for incident in incidents if incident_id in (None, incident.id)]
    if at:
        matches = [
            i
            for i in matches
            if i.started_at - INCIDENT_TIME_TOLERANCE <= at <= (i.ended_at or at) + INCIDENT_TIME_TOLERANCE
        ]
        # A typed minute means all of its seconds.
        matches.sort(
            key=lambda i: (i.started_at.replace(second=0, microsecond=0) != at, abs(i.get_seconds_since_start(at)))
        )
    if chosen := find_latest_incident(matches[:1] if at else matches):
        return chosen
    known = "".join(f"\n  --id {incident.id}  {incident.title}" for incident in incidents[:MAX_LISTED_INCIDENTS])
    raise UsageError(f"No incident {f'at {format_time(at)}' if at else repr(incident_id)}. The newest are:{known}")
