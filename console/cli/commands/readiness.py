"""The command `readiness`."""

import asyncio
from collections.abc import Sequence

import click

from console.base.system.tasks import run_together
from console.base.system.waiting import wait_until
from console.base.values.times import format_time
from console.change.drills.results import DrillHistory
from console.cli.commands.status import READ_TIMEOUT_S, has_critical_fault, open_monitor
from console.cli.common.blocking import run_blocking
from console.cli.common.echo import echo, echo_json
from console.cli.common.help import Command
from console.cli.common.settings import JSON_OPTION, get_settings, with_common_options
from console.cli.output import tables
from console.cli.output.page import can_show_page, get_page_width, print_page
from console.cli.output.readiness_page import lay_out_readiness
from console.cluster.findings.accepted_risks import UNKNOWN_SUBJECT_CODE
from console.cluster.findings.console_state import detect_nodes_not_read_yet
from console.cluster.incidents.incident import Incident
from console.cluster.incidents.pauses import list_measured_pauses
from console.cluster.readiness.report import Readiness, assess_readiness
from console.cluster.readiness.results import Result
from console.cluster.snapshot import Snapshot
from console.config.clusterfile import ClusterFile
from console.presentation.readiness import (
    FAILURE_TITLE,
    REBOOT_TITLE,
    describe_counts,
    present_accepted_risks,
    present_test,
    present_tests,
    readiness_to_json,
    summarize_failure,
    summarize_readiness,
    summarize_reboot,
)
from console.presentation.rows import Section
from console.watch.recording import read_recorded_incidents


@click.command(cls=Command)
@JSON_OPTION
@with_common_options
def readiness(as_json: bool) -> None:
    """Test whether the next failure or reboot would be survived.

    It only reads. At a terminal it prints a summary and the failed tests; otherwise, and with --plain, every test.
    Exit code 3 if a test has failed and is not accepted, if requests or writes fail, or if a finding is critical.
    """
    snapshot, incidents = run_blocking(_test_cluster(get_settings().read_cluster_file()))
    drills = DrillHistory(get_settings().state_dir, snapshot.cluster).list_takeovers()
    report = assess_readiness(snapshot, list_measured_pauses(snapshot, incidents), drills)
    for finding in snapshot.findings:
        if finding.code == UNKNOWN_SUBJECT_CODE:
            echo(f"Warning: {finding.message}", err=True)
    if as_json:
        echo_json(readiness_to_json(report, snapshot))
    elif can_show_page():
        print_page(lay_out_readiness(report, snapshot, get_page_width()))
    else:
        _print_summary(report, snapshot)
        _print_tests(report, snapshot)
    if report.counts[Result.FAILED] or has_critical_fault(snapshot, snapshot.findings):
        raise click.exceptions.Exit(3)


async def _test_cluster(file: ClusterFile) -> tuple[Snapshot, Sequence[Incident]]:
    """Run all tests, and return the snapshot and the recorded incidents.

    The tests need the members and hosts, but not the rates, which are sampled meanwhile.
    """
    async with open_monitor(file, once=True) as monitor:
        await wait_until(
            monitor.poller.refresh, READ_TIMEOUT_S, holds=lambda snapshot: not any(detect_nodes_not_read_yet(snapshot))
        )
        incidents, _, _ = await run_together(
            asyncio.to_thread(read_recorded_incidents, file, get_settings().state_dir),
            monitor.readiness.test_all(),
            monitor.refresh(),
        )
        return await monitor.refresh_nodes(), incidents


def _print_summary(report: Readiness, snapshot: Snapshot) -> None:
    tables.print_line(tables.make_text(f"readiness of {snapshot.cluster} at {format_time(snapshot.at)}"))
    tables.print_service_status(snapshot)
    tables.print_line(tables.make_text(tables.describe_tolerance(snapshot)))
    rows = ((row.prediction.name, summarize_failure(row).label, summarize_reboot(row).label) for row in report.rows)
    tables.print_rows("machine", [FAILURE_TITLE, REBOOT_TITLE], (list(map(tables.make_text, row)) for row in rows))


def _print_tests(report: Readiness, snapshot: Snapshot) -> None:
    for row in report.rows:
        echo("")
        tables.print_line(tables.make_text(f"{row.prediction.kind} {row.prediction.name}", "bold"))
        tables.print_sections(present_tests(row), indent="  ")
    common = Section("all machines", [present_test(test, snapshot.cluster) for test in report.common_tests])
    accepted = Section("accepted risks", present_accepted_risks(snapshot))
    echo("")
    tables.print_sections(section for section in (common, accepted) if section.rows)
    tables.print_line(tables.make_text(f"result: {summarize_readiness(report).label}", "bold"))
    tables.print_line(tables.make_text(f"tests: {describe_counts(report)}"))
