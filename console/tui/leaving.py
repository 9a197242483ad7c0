"""What is left to do: interrupted work after a start, and what stays changed when the console closes."""

import asyncio
from contextlib import suppress
from pathlib import Path

from console.change.engine.run import Run
from console.change.journal import JournalError, newest, past_changes
from console.change.journal.unfinished import unfinished
from console.change.model.events import Outcome
from console.change.reports.remaining import remaining
from console.ports.system.error import OperatorError
from console.session import Session
from console.tui.feed import Feed

READ_WITHIN_S = 3.0
"""The journal may be on a disk that does not answer: the console must close nevertheless."""
SHOWN = 6


async def interrupted(feed: Feed) -> tuple[str, ...]:
    """One line for each interrupted change and runbook, with the key that shows it. Raises JournalError."""
    changes, runbooks = await asyncio.to_thread(feed.session.interrupted)
    return (
        *(f"{one.action} {one.target} by {one.who} is not finished: press u" for one in changes),
        *(f"runbook {one.runbook.name} by {one.who} is not finished: press r" for one in runbooks),
    )


async def left_changed(feed: Feed, folder: Path) -> tuple[str, ...]:
    """A heading, and one line for each change of this operator that is still in effect; empty if there is none."""
    if not feed.connected:
        return ()
    session = feed.session
    try:
        async with asyncio.timeout(READ_WITHIN_S):
            records = await asyncio.to_thread(newest, session.journal, folder, session.cluster)
    except (JournalError, TimeoutError) as problem:
        return (f"It is unknown what you have left changed: {problem or 'the journal does not answer'}",)
    stopped = {left.run for left in unfinished(records) if left.ended == "partial"}
    found = remaining(past_changes(records), session.snapshot, stopped)
    more = len(found) - SHOWN
    shown = found if more <= 0 else (*found[:SHOWN], f"and {more} more: press j for the journal")
    return ("You have left this changed:", *shown) if shown else ()


def if_left(run: Run) -> str:
    """What happens to a change if the console closes now."""
    if run.outcome is not None:
        return f"{run.plan.title} has ended: {run.outcome}."
    step = f" ({run.plan.steps[run.step - 1].does})" if run.step else ""
    return (
        f"{run.plan.title} is running. If you leave, its current step{step} is completed, or rolled back if it fails; "
        "no other step starts."
    )


async def end_demo(session: Session, run: Run) -> str:
    """Close a run that has not finished: the cluster of the demo ends, so it can never be resumed."""
    finished = run.outcome not in (None, Outcome.PARTIAL, Outcome.UNKNOWN)
    if not finished:
        with suppress(OperatorError):
            await session.close_run(run.id, "the cluster of the demo has ended")
    return f"{run.plan.title}: {run.outcome if finished else 'not finished'}. The cluster of the demo has ended."
