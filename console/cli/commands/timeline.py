"""The command `timeline`: incidents from the recording and from the servers, and the changes of all operators."""

import asyncio
from collections.abc import Iterable, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import NamedTuple

import click

from console.base.system.error import OperatorError
from console.base.values.text import clean
from console.base.values.times import format_time
from console.change.journal import RunState
from console.change.journal.history import JournalHistory, add_shared_changes
from console.change.reports.timeline_document import render_markdown
from console.change.sharing.work import list_shared_changes
from console.cli.commands.status import open_monitor
from console.cli.common.blocking import run_blocking
from console.cli.common.echo import echo, echo_json
from console.cli.common.help import Command
from console.cli.common.settings import EVIDENCE_OPTION, DurationRange, UsageError, get_settings, with_common_options
from console.cli.output.history_page import lay_out_history
from console.cli.output.page import can_show_page, get_page_width, print_page
from console.cluster.evidence.omission import omit_quotes
from console.cluster.incidents.incident import Incident
from console.cluster.incidents.timeline import build_timeline
from console.cluster.incidents.tracker import IncidentTracker
from console.config.clusterfile import ClusterFile
from console.presentation.history import HistoryEntry, build_history
from console.presentation.incidents import (
    DATA_SOURCES_NOTE,
    EMPTY_TIMELINE_TEXT,
    describe_election_history_error,
    incident_to_json,
    present_events,
    present_incident,
)
from console.watch.monitor import Monitor
from console.watch.recording.location import find_recording_path
from console.watch.recording.reader import Recording
from console.watch.recording.writer import MAX_SNAPSHOT_DELAY_S
from console.watch.team.summaries import SharedRun


class History(NamedTuple):
    """The rows of the timeline, and the changes that they name."""

    rows: tuple[Incident, ...]
    changes: tuple[RunState, ...]


@click.command(cls=Command)
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object per incident, newest first.")
@click.option("--markdown", "as_markdown", is_flag=True, help="Print a Markdown document.")
@click.option("--events", "with_events", is_flag=True, help="Also print every single event of an incident.")
@click.option(
    "--for",
    "seconds",
    type=DurationRange(),
    metavar="DURATION",
    help="Watch the cluster for this long first (default: do not watch).",
)
@click.option(
    "--since",
    "period_s",
    type=DurationRange(),
    metavar="DURATION",
    help="Show only what began or still lasted within this time, such as 12h (default: all).",
)
@EVIDENCE_OPTION
@with_common_options
def timeline(
    as_json: bool,
    as_markdown: bool,
    with_events: bool,
    seconds: float | None,
    period_s: float | None,
    with_quotes: bool,
) -> None:
    """Show what happened: each incident with its cause and impact, and each change.

    Incidents come from the recording, and from what the servers remember. Changes come from the journal, and
    from the runs that other operators have shared.
    """
    if with_quotes and not as_markdown:
        raise UsageError("--evidence applies to --markdown; the other formats show all that is recorded")
    file = get_settings().read_cluster_file()
    state_dir = get_settings().state_dir
    rows, changes = read_history(file, state_dir, seconds)
    if period_s is not None:
        rows, changes = _keep_recent(History(rows, changes), period_s)
    if as_markdown:
        rows = rows if with_quotes else omit_quotes(rows)
        echo(render_markdown(file.table.name, rows, datetime.now(UTC), DATA_SOURCES_NOTE), nl=False)
    elif as_json:
        for row in rows:
            echo_json(incident_to_json(row))
    elif can_show_page() and (entries := build_history(rows, changes)):
        print_page(lay_out_history(file.table.name, entries, get_page_width(), with_events=with_events))
    elif not with_events:
        for line in format_history(build_history(rows, changes)):
            echo(clean(line, limit=1000))
    else:
        for line in format_timeline(rows, with_events=with_events):
            echo(clean(line, limit=1000))


def read_history(file: ClusterFile, state_dir: Path, seconds: float | None = None) -> History:
    """What has happened, after watching for that long. Raises OperatorError."""
    try:
        tracker, shared_runs = run_blocking(_observe(file, state_dir, seconds))
    except OperatorError as error:
        if seconds:
            raise
        _warn(f"Only stored incidents and changes are shown, because the cluster cannot be read: {error}")
        tracker = _load_tracker(file, state_dir)
        shared_runs = []
    journal = JournalHistory(state_dir, file.table.name)
    journal.read_new(None)
    if journal.omission:
        _warn(journal.omission)
    changes, entries = add_shared_changes(journal.changes, journal.entries, list_shared_changes(shared_runs))
    return History(build_timeline(tracker.incidents, [*tracker.events, *entries]), changes)


def _keep_recent(history: History, period_s: float) -> History:
    """What began or still lasted within this time before now."""
    now = datetime.now(UTC)
    rows = tuple(row for row in history.rows if (now - (row.ended_at or now)).total_seconds() <= period_s)
    run_ids = {action.run_id for row in rows for action in row.actions if action.run_id}
    changes = (run for run in history.changes if run.run_id in run_ids or (now - run.at).total_seconds() <= period_s)
    return History(rows, tuple(changes))


def format_history(entries: Sequence[HistoryEntry]) -> Iterable[str]:
    """Yield the lines for pipes and `--plain`: one for each entry, as on the screen, and the details of incidents."""
    for entry in entries:
        yield f"  └ {entry.summary}" if entry.parent else entry.summary
        if entry.incident and entry.is_incident:
            yield from (f"  {row.label:<12}  {row.value}" for row in present_incident(entry.incident))
    if not entries:
        yield EMPTY_TIMELINE_TEXT


def format_timeline(rows: Sequence[Incident], *, with_events: bool = False) -> Iterable[str]:
    """Each row with its details below it."""
    for row in rows:
        yield f"{format_time(row.started_at)}: {row.summary}"
        events = present_events(row, row.entries) if with_events or not row.is_failure else []
        label = ""
        for detail in (*present_incident(row), *events):
            if detail.value != row.summary:
                yield f"  {detail.label if detail.label != label else '':<12}  {detail.value}"
                label = detail.label
    if not rows:
        yield EMPTY_TIMELINE_TEXT


async def _observe(
    file: ClusterFile, state_dir: Path, seconds: float | None
) -> tuple[IncidentTracker, list[SharedRun]]:
    async with open_monitor(file, once=not seconds) as monitor:
        tracker = await _track_incidents(monitor, state_dir, seconds)
        if seconds:
            await monitor.team.refresh()
        for problem in monitor.team.list_problems():
            _warn(problem)
        return tracker, monitor.team.list_runs()


async def _track_incidents(monitor: Monitor, state_dir: Path, seconds: float | None) -> IncidentTracker:
    await monitor.refresh(*monitor.plugins.services)
    await monitor.poller.read_replica_set_history()
    if problem := describe_election_history_error(monitor.snapshot):
        _warn(problem)
    if monitor.recorder:  # that of the plain prompt
        await asyncio.sleep(seconds or 0)
        monitor.recorder.observe()
        return monitor.recorder.tracker
    tracker = _load_tracker(monitor.file, state_dir)
    tracker.update(monitor.snapshot)
    if seconds:
        echo(f"watching {monitor.cluster} for {seconds:g} s", err=True)
        with monitor.subscribe(lambda snapshot, events: tracker.update(snapshot, events=events)):
            await asyncio.sleep(seconds)
    if tracker.monitoring_gap_reason:
        _warn(f"The latest incidents may be missing: {tracker.monitoring_gap_reason}.")
    return tracker


def _load_tracker(file: ClusterFile, state_dir: Path) -> IncidentTracker:
    recording = Recording(find_recording_path(file, state_dir))
    now = datetime.now(UTC)
    try:
        if not recording.exists():
            return IncidentTracker()
        until = recording.find_end()
        is_running = until is not None and (now - until).total_seconds() < MAX_SNAPSHOT_DELAY_S
        return IncidentTracker(recording.read_incidents(), now if is_running else until)
    except OperatorError as error:
        _warn(f"Recorded incidents are missing: {error}")
        return IncidentTracker()


def _warn(message: str) -> None:
    echo(clean(message, limit=1000), err=True)
