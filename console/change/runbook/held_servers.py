"""Keeps the servers that a runbook has taken out of service so, when another program reloads a load balancer."""

import asyncio
from contextlib import suppress

from console.base.values.outcome import Outcome
from console.change.journal import Journal, JournalError, events
from console.change.operations.pools.lost_states import has_lost_states
from console.change.runbook.context import RunbookContext
from console.change.runbook.operator import NoticeDisplay, RunbookEvent
from console.change.runbook.progress import RunbookProgress, read_change_records
from console.change.runbook.rollback import list_newest_changes
from console.change.sharing.sharing import RunTakenOver
from console.change.values.plan import Plan

CHECK_INTERVAL_S = 0.5
RETRY_INTERVAL_S = 10.0


def read_holding_plans(journal: Journal, progress: RunbookProgress | None) -> dict[str, Plan]:
    """The completed changes that keep nodes out of service, by target. Raises JournalError."""
    if progress is None:
        return {}
    newest = list_newest_changes(progress, read_change_records(journal, progress))
    return {plan.target: plan for _, _, plan in newest if plan.effect.takes_out_of_service}


async def keep_servers_held(context: RunbookContext) -> None:
    """Restore the lost states of held servers, for as long as the runbook runs, waits or is paused."""
    with suppress(JournalError, RunTakenOver):  # the next record of the runbook raises these again
        while True:
            await asyncio.sleep(CHECK_INTERVAL_S)
            if await restore_servers(context) not in (None, Outcome.DONE):
                await asyncio.sleep(RETRY_INTERVAL_S)


async def restore_servers(context: RunbookContext) -> Outcome | None:
    """Restore what is lost, and show it; None if nothing was tried. Raises JournalError or RunTakenOver."""
    session = context.session
    if not has_lost_states(session.snapshot) or session.team.find_run_of_others(context.progress.id):
        return None
    result = await session.restore_held_servers(context.progress.reason)
    if result is None:
        return None
    outcome, message = result
    if isinstance(context.operator, NoticeDisplay):
        context.operator.show_notice(RunbookEvent(kind="changed", message=message))
    await context.record(events.OutsideChangeNoticed(message=message))
    return outcome
