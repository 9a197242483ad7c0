"""Rehearses a runbook on a temporary lab with test traffic."""

import asyncio
import sys
import time
from collections.abc import Mapping
from pathlib import Path

from console import lab
from console.change.model.action import Value
from console.change.runbook import Runbook
from console.change.runbook.conditions import CONDITIONS
from console.change.runbook.execution import RunbookRun
from console.change.runbook.operator import Operator
from console.cli.commands.runbook_run import ENDS, Terminal, gone_through
from console.cli.common.echo import echo, echo_json
from console.cli.common.settings import Mistake, settings
from console.cli.output.traffic import summary
from console.ports.config.clusterfile import ClusterFile
from console.session import Session

NAME = "rehearsal"
SECOND = "second-operator@rehearsal"
REPORTED = ("requests", "failed", "acknowledged", "lost", "write_gap_max_since_reset_s")
UNKNOWN = "not known"
"""The key for the reason why there are no results."""
BROKEN_WITHIN_S = 60.0
"""Timeout until the lab shows the failure that the runbook is for."""


async def rehearsed(found: Runbook, given: Mapping[str, Value], as_json: bool) -> int:
    """Run the rehearsal and return its exit code; without a terminal, every question is answered with yes.

    It has its own journal, so that its durations are not used in estimates for real clusters.
    """
    state_dir = settings().state_dir / "rehearsals"
    started = lab.up(NAME, state_dir, lambda words: echo(words, err=True))
    try:
        lab.reset_gap(NAME, state_dir)
        file = ClusterFile.read(Path(started.cluster_file), settings().plugins)
        gone = await _run(found, given, file, state_dir, as_json)
        traffic = _traffic(state_dir)
    finally:
        lab.down(NAME, state_dir)
    if as_json:
        echo_json({"runbook_run": gone.progress.id, "kind": "traffic", **traffic})
    else:
        echo(f"test traffic: {traffic.get(UNKNOWN) or summary(traffic)}")
        echo(f"report: watchkeeper --state-dir {state_dir} runbook report {gone.progress.id}")
    return ENDS[gone.progress.outcome]


def _traffic(state_dir: Path) -> dict[str, object]:
    """Results of the test traffic; writes cannot be counted without a Primary."""
    try:
        return {name: value for name, value in lab.traffic_report(NAME, state_dir).items() if name in REPORTED}
    except lab.LabError as problem:
        return {UNKNOWN: str(problem)}


async def _run(
    found: Runbook, given: Mapping[str, Value], file: ClusterFile, state_dir: Path, as_json: bool
) -> RunbookRun:
    here = sys.stdin.isatty()
    operator = Terminal("a rehearsal", plans=not here, questions=not here)
    async with Session.open(file, state_dir) as session:
        for node in found.table.rehearsal.breaks:
            lab.kill(NAME, state_dir, node)
        await _until_broken(found, session)
        values = found.rehearsed(given, await session.look())

        async def begun(session: Session, operator: Operator) -> RunbookRun:
            return await RunbookRun.begin(session, operator, found, values, "a rehearsal")

        second = asyncio.create_task(_agree(session))
        try:
            return await gone_through(session, operator, begun, as_json)
        finally:
            second.cancel()


async def _agree(session: Session) -> None:
    """Approve every request, as the second operator of a rehearsal."""
    async for snapshot in session.follow():
        for asked in snapshot.approvals:
            if asked.agreed is None and session.lease_store:
                await session.lease_store.agree(asked.id, SECOND, agreed=True)


async def _until_broken(found: Runbook, session: Session) -> None:
    """Wait until the lab shows the failure that the runbook is for. Raises Mistake."""
    until, ends_s = found.table.rehearsal.until, time.monotonic() + BROKEN_WITHIN_S
    while until and not (check := CONDITIONS[until](await session.look())).ok:
        if time.monotonic() > ends_s:
            raise Mistake(
                f"The lab did not reach the state that {found.name} needs within {BROKEN_WITHIN_S:.0f} s: "
                f"{check.says}: {check.value}"
            )
        await asyncio.sleep(0.5)
