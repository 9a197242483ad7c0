"""The commands `status`, `check` and `events`."""

import asyncio
import sys
from collections.abc import AsyncIterator, Iterable
from contextlib import aclosing, asynccontextmanager, suppress

import click
from msgspec.structs import replace

from console.base.system.tasks import TaskOwner
from console.base.system.waiting import wait_until
from console.base.values.times import format_time_of_day
from console.cli.common.blocking import run_blocking
from console.cli.common.echo import echo, echo_json
from console.cli.common.help import Command
from console.cli.common.password_prompt import ask_for_passwords
from console.cli.common.settings import JSON_LINES_OPTION, JSON_OPTION, DurationRange, get_settings, with_common_options
from console.cli.output.status_page import print_state
from console.cli.output.tables import print_findings, print_service_status
from console.cluster.availability.scattered_errors import MAX_SAMPLE_S
from console.cluster.events.changes import diff_snapshots
from console.cluster.events.timeline_entry import TimelineEntry
from console.cluster.evidence.scope import choose_scope
from console.cluster.findings.console_state import detect_nodes_not_read_yet
from console.cluster.findings.finding import sort_findings
from console.cluster.findings.requirements import check_requirements
from console.cluster.repair.order import put_remedy_first
from console.cluster.snapshot import Finding, Health, Severity, Snapshot
from console.cluster.snapshot.questions import AccessQuestion
from console.cluster.snapshot.replica_set import INSTABILITY_WINDOW_S
from console.cluster.verdict.next_step import list_faults
from console.cluster.verdict.verdict import Condition, assess_cluster
from console.config.clusterfile import ClusterFile
from console.presentation.equal_warnings import merge_equal_warnings
from console.presentation.status_json import availability_to_json, change_to_json, finding_to_json, status_to_json
from console.watch.monitor import Advisor, Monitor
lazy from console.change.journal import JournalError
lazy from console.change.journal.past_changes import read_unfinished_records
lazy from console.change.journal.run_state import list_unfinished_runs
lazy from console.change.repair.advisor import RepairAdvisor

READ_TIMEOUT_S = 15.0
"""How long commands try to read all of the cluster on a busy machine."""


@asynccontextmanager
async def open_monitor(file: ClusterFile, *, once: bool = False) -> AsyncIterator[Monitor]:
    """A new monitor, or the session of the plain prompt. Raises ClusterFileError."""
    if session := get_settings().find_open_session(file):
        yield session
        return
    await ask_for_passwords(file)
    async with Monitor.open(file, get_settings().state_dir, once=once) as monitor:
        yield monitor


def print_status(file: ClusterFile, as_json: bool = False) -> None:
    """Read the cluster once and print its state, as text or JSON."""
    snapshot = run_blocking(read_snapshot(file, faults=True))
    if as_json:
        echo_json(status_to_json(snapshot))
    else:
        print_state(snapshot)


@click.command(cls=Command)
@JSON_OPTION
@click.option("--watch", is_flag=True, help="Print again at each change, until Ctrl-C.")
@with_common_options
def status(as_json: bool, watch: bool) -> None:
    """Show the state of all three tiers."""
    file = get_settings().read_cluster_file()
    if not watch:
        print_status(file, as_json)
        return
    with suppress(KeyboardInterrupt):
        run_blocking(_watch_status(file, as_json))


@click.command()
@JSON_OPTION
@with_common_options
def check(as_json: bool) -> None:
    """Show findings and missing fault-tolerance requirements.

    Exit code 3 unless the verdict is HEALTHY and no finding is critical.
    """
    file = get_settings().read_cluster_file()
    # A service must start at boot, and the cache of a member must fit into its memory.
    nodes = (node.name for node in file.layout.nodes if node.service or ("member" in node.roles and node.size))
    snapshot = run_blocking(read_snapshot(file, *nodes, faults=True, with_access=True))
    findings = list_checked_findings(snapshot)
    if as_json:
        documents = [finding_to_json(finding, snapshot) for finding in findings]
        echo_json({"cluster": snapshot.cluster, **availability_to_json(snapshot), "findings": documents})
    else:
        # A script may look for the line of each node.
        print_findings(merge_equal_warnings(findings) if sys.stdout.isatty() else findings, snapshot)
        print_service_status(snapshot)
    if has_critical_fault(snapshot, findings) or assess_cluster(snapshot).condition is not Condition.HEALTHY:
        raise click.exceptions.Exit(3)


def list_checked_findings(snapshot: Snapshot) -> tuple[Finding, ...]:
    findings = sort_findings((*detect_nodes_not_read_yet(snapshot), *snapshot.findings, *check_requirements(snapshot)))
    return put_remedy_first(findings, snapshot)


def has_critical_fault(snapshot: Snapshot, findings: Iterable[Finding]) -> bool:
    return snapshot.availability.is_failing or any(finding.severity is Severity.CRITICAL for finding in findings)


@click.command()
@JSON_LINES_OPTION
@click.option(
    "--for",
    "seconds",
    type=DurationRange(),
    metavar="DURATION",
    help="Stop after this time (default: run until Ctrl-C).",
)
@with_common_options
def events(as_json: bool, seconds: float | None) -> None:
    """Print changes as they happen."""
    file = get_settings().read_cluster_file()
    with suppress(KeyboardInterrupt):
        run_blocking(_print_events(file, as_json, seconds))


async def read_snapshot(file: ClusterFile, *nodes: str, faults: bool = False, with_access: bool = False) -> Snapshot:
    """Read the cluster, on a busy machine several times; services and sizes of these nodes only.

    With `faults`, the hosts of each fault are asked about it, and its next step is planned. `with_access` asks the
    application servers how they reach the database. Raises ClusterFileError.
    """
    async with open_monitor(file, once=True) as monitor:
        if faults:
            _start_write_probe(monitor)
        snapshot = await wait_until(
            lambda: monitor.refresh(*nodes),
            READ_TIMEOUT_S,
            holds=lambda snapshot: not any(detect_nodes_not_read_yet(snapshot)),
        )
        if faults and monitor.poller.has_undecided_errors():
            snapshot = await _follow_errors(monitor, nodes)
        if monitor.team.unread_reason or not monitor.team.is_supported:
            _add_unfinished_changes(monitor)
            snapshot = monitor.snapshot
        primary = snapshot.replica_set.primary
        if (
            primary
            and primary.election_at
            and (snapshot.at - primary.election_at).total_seconds() < INSTABILITY_WINDOW_S
        ):
            await monitor.poller.read_replica_set_history()  # it may be one of many elections
            snapshot = monitor.snapshot
        if faults and list_faults(snapshot) and (recorded := await monitor.read_recorded_snapshot(snapshot.at)):
            monitor.poller.use_recorded_snapshot(recorded)
            snapshot = monitor.snapshot
        faulty = _list_faulty_services(snapshot) if faults else []
        if faults:
            monitor.investigation.observe(snapshot)  # the hosts answer while their services are read
        snapshot = await monitor.refresh(*nodes, *faulty) if faulty else snapshot
        if with_access:
            await monitor.poller.inspector.read(AccessQuestion())
            snapshot = replace(snapshot, inspections=monitor.snapshot.inspections)  # the rest would have aged
        if not faults or not list_faults(snapshot):
            return snapshot
        snapshot = await monitor.investigation.wait_for_evidence(snapshot)
        async with _open_advisor(monitor) as advisor:
            return await advisor.wait_for_repairs(snapshot)


async def _follow_errors(monitor: Monitor, nodes: Iterable[str]) -> Snapshot:
    if sys.stderr.isatty():
        echo(f"A few requests have failed. Reading for up to {MAX_SAMPLE_S:.0f} s to see if that continues…", err=True)
    await monitor.poller.follow_undecided_errors()
    return await monitor.refresh(*nodes)


def _list_faulty_services(snapshot: Snapshot) -> list[str]:
    """Return the nodes whose services must be read to explain the findings.

    Services are read only on request. Those of the nodes with a warning may be stopped, or need a restart. A spare
    member is read too if it may have to replace a lost one.
    """
    names = {finding.subject for finding in snapshot.findings if finding.severity is not Severity.INFO}
    names.update(server.name for server in snapshot.app_servers if server.health is Health.DOWN)
    names.update(name for fault in list_faults(snapshot) for name in choose_scope(fault, snapshot).affected)
    is_member_lost = not all(member.up for member in snapshot.replica_set.members)
    spares = [spare.name for spare in snapshot.spare_members if is_member_lost]
    return [node.name for node in snapshot.nodes if node.has_service and node.name in names] + spares


@asynccontextmanager
async def _open_advisor(monitor: Monitor) -> AsyncIterator[Advisor]:
    """Yield the repair advisor of the plain prompt, or a new one.

    It is made only here, because the planner is slow to import, and a healthy cluster needs none.
    """
    async with TaskOwner() as tasks:
        yield monitor.advisor or RepairAdvisor(monitor, get_settings().state_dir, tasks)


def _add_unfinished_changes(monitor: Monitor) -> None:
    """Tell the monitor the unfinished changes in the journal.

    Without the runs that the replica set stores, only the journal knows them. It is not read otherwise, because it is
    slow to import.
    """
    with suppress(JournalError):  # the state of the cluster must be shown without a journal
        runs = list_unfinished_runs(read_unfinished_records(get_settings().state_dir))
        own = (run for run in runs if run.cluster == monitor.cluster and not run.running)
        monitor.journal_changes = {run.run_id: run.to_unfinished_change() for run in own}


def _start_write_probe(monitor: Monitor) -> None:
    """Start the write probe, unless the command is read-only.

    `status` and `check` open no journal, but may write. For its own session, the plain prompt has decided already.
    """
    if not get_settings().read_only and monitor is not get_settings().session:
        monitor.start_write_probe()


async def _watch_status(file: ClusterFile, as_json: bool) -> None:
    async with open_monitor(file) as monitor, _open_advisor(monitor) as advisor:
        monitor.advisor = advisor
        _start_write_probe(monitor)
        await monitor.refresh()
        async for snapshot in monitor.follow():
            if as_json:
                echo_json(status_to_json(snapshot))
            else:
                if get_settings().background_loop is None:
                    click.clear()
                print_state(snapshot)


async def _print_events(file: ClusterFile, as_json: bool, seconds: float | None) -> None:
    """Print the events as they happen, for this time or until the command is ended.

    The first read of the hosts takes seconds, so a node that fails meanwhile is reported too.
    """

    def print_all(events: Iterable[TimelineEntry]) -> None:
        for event in events:
            if as_json:
                echo_json(change_to_json(event))
            else:
                echo(f"{format_time_of_day(event.at, 'milliseconds')}  {event.subject}: {event.message}")

    async with open_monitor(file) as monitor:
        early_events = diff_snapshots(await monitor.refresh_nodes(), await monitor.refresh())
        period = f" for {seconds:g} s" if seconds else ""
        echo(f"watching {monitor.cluster}{period}", err=True)
        print_all(event for event in early_events if (event.before, event.after) == (Health.UP, Health.DOWN))
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds), aclosing(monitor.follow_events()) as stream:
                async for events in stream:
                    print_all(events)
