"""The notices about unfinished changes and runbooks, also those of other operators."""

import asyncio

from console.tui.feed import InterruptedRunNotice, SnapshotFeed


async def describe_interrupted_runs(feed: SnapshotFeed) -> tuple[InterruptedRunNotice, ...]:
    """A notice for each unfinished change and runbook. Raises JournalError."""
    changes, runbooks = await asyncio.to_thread(feed.session.list_interrupted_runs_and_runbooks)
    # A single run that is running is shown with its lease.
    shared = [work for work in feed.session.team.list_unfinished_runs() if work.is_runbook or not work.is_running]
    return (
        *(
            InterruptedRunNotice(
                f"{w.main_change.action_and_target} by {w.owner}", "u", f"{w.state_label} at {w.progress_text}"
            )
            for w in shared
        ),
        *(InterruptedRunNotice(f"{run.action} {run.target} by {run.user}", "u") for run in changes),
        *(InterruptedRunNotice(f"runbook {run.runbook.name} by {run.operator}", "u") for run in runbooks),
    )
