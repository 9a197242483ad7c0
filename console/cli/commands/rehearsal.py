"""Rehearses a runbook on a temporary lab with test traffic."""

import sys
from collections.abc import Mapping
from functools import partial
from pathlib import Path

from console import lab
from console.base.system.tasks import TaskOwner
from console.base.system.waiting import wait_until
from console.change.runbook import Runbook
from console.change.runbook.conditions import CONDITIONS
from console.change.runbook.execution import RunbookRun
from console.change.values.action import ParameterValue
from console.cli.commands.runbook_preview import confirm_dry_run
from console.cli.commands.runbook_run import GivenAnswers, TerminalOperator, follow_stages
from console.cli.common.echo import echo, echo_json
from console.cli.common.settings import UsageError, get_settings
from console.cli.output.traffic import summarize_traffic
from console.config.clusterfile import ClusterFile
from console.session import Session

LAB_NAME = "rehearsal"
SIMULATED_APPROVER_NAME = "second-operator@rehearsal"
TRAFFIC_REPORT_KEYS = ("requests", "failed", "acknowledged", "lost", "write_gap_max_since_reset_s")
TRAFFIC_ERROR_KEY = "not known"
"""The key for the reason why there are no results."""
FAULT_EFFECT_TIMEOUT_S = 60.0
"""How long the lab may take to show the failure that the runbook is for."""


async def run_rehearsal(runbook: Runbook, given: Mapping[str, ParameterValue], as_json: bool) -> int:
    """Run the rehearsal and return its exit code; without a terminal, every question is answered with yes.

    It has its own journal, so that its durations are not used in estimates for real clusters.
    """
    if runbook.needs_tls:
        raise UsageError(
            f"Cannot rehearse {runbook.name}: the lab has no TLS. Use --dry-run to check it on your cluster."
        )
    if not runbook.can_be_rehearsed:
        raise UsageError(
            f"Cannot rehearse {runbook.name}: the lab has only one version of MongoDB. Use --dry-run to check it on "
            "your cluster, or rehearse rolling-restart, which also restarts each member in turn."
        )
    state_dir = get_settings().main_state_dir / "rehearsals"
    started = lab.up(LAB_NAME, state_dir, lambda message: echo(message, err=True), owned=True)
    try:
        lab.reset_write_gaps(LAB_NAME, state_dir)
        file = ClusterFile.read(Path(started.cluster_file), get_settings().plugins)
        run_id, exit_code = await _run(runbook, given, file, state_dir, as_json)
        traffic = _read_traffic(state_dir)
    finally:
        lab.down(LAB_NAME, state_dir)
    if as_json:
        echo_json({"runbook_run": run_id, "kind": "traffic", **traffic})
    else:
        echo(f"test traffic: {traffic.get(TRAFFIC_ERROR_KEY) or summarize_traffic(traffic)}")
        echo(f"report: watchkeeper --state-dir {state_dir} runbook report {run_id}")
    return exit_code


def _read_traffic(state_dir: Path) -> dict[str, object]:
    """Results of the test traffic; writes cannot be counted without a Primary."""
    try:
        report = lab.read_traffic_report(LAB_NAME, state_dir)
    except lab.LabError as error:
        return {TRAFFIC_ERROR_KEY: str(error)}
    return {name: value for name, value in report.items() if name in TRAFFIC_REPORT_KEYS}


async def _run(
    runbook: Runbook, given: Mapping[str, ParameterValue], file: ClusterFile, state_dir: Path, as_json: bool
) -> tuple[str, int]:
    """Break the lab as the runbook asks, run the runbook, and return the id of the run and the exit code."""
    operator = TerminalOperator("a rehearsal", GivenAnswers(accepts_all=not sys.stdin.isatty()))
    async with Session.open(file, state_dir) as session:
        for node in runbook.table.rehearsal.breaks:
            lab.kill(LAB_NAME, state_dir, node)
        await _wait_for_fault(runbook, session)
        values = runbook.resolve_rehearsal_values(given, await session.refresh())
        async with TaskOwner() as tasks:
            tasks.keep_running("approving the stages", partial(_approve_all, session))
            dry_run = await confirm_dry_run(session, runbook, values) if sys.stdin.isatty() else ()
            run = await RunbookRun.start(session, operator, runbook, values, "a rehearsal")
            run.confirm(dry_run)
            return run.progress.id, await follow_stages(session, run, as_json)


async def _approve_all(session: Session) -> None:
    """Approve every request, as the second operator of a rehearsal."""
    async for snapshot in session.follow():
        for request in snapshot.approvals:
            if request.agreed is None and session.lease_store:
                await session.lease_store.agree(request.id, SIMULATED_APPROVER_NAME, agreed=True)


async def _wait_for_fault(runbook: Runbook, session: Session) -> None:
    """Wait until the lab shows the failure that the runbook is for. Raises UsageError."""
    if not (until := runbook.table.rehearsal.until):
        return
    condition = CONDITIONS[until]
    snapshot = await wait_until(
        session.refresh, FAULT_EFFECT_TIMEOUT_S, holds=lambda snapshot: condition(snapshot).ok, interval_s=0.5
    )
    if not (check := condition(snapshot)).ok:
        raise UsageError(
            f"The lab did not reach the state that {runbook.name} needs within {FAULT_EFFECT_TIMEOUT_S:.0f} s: "
            f"{check.name}: {check.actual}"
        )
