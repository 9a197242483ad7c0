"""Recognizes the holds that a run has made before it was taken over. They are its own, and no colleague's."""

from console.change.journal.record import format_user_at_host
from console.change.runbook.progress import RunbookProgress
from console.change.values.plan import Plan
from console.cluster.snapshot import Snapshot


def overrules_only_own_run(plan: Plan, snapshot: Snapshot, progress: RunbookProgress) -> bool:
    """Whether every hold or stop of another operator on the plan's target has been made by this run.

    A hold does not name its run. It belongs to this one if it has the run's reason and one of its former operators,
    and if the run has changed that node.
    """
    if plan.overridden_hold_owner not in progress.former_operators or plan.target not in progress.changed_at_by_target:
        return False
    hold = snapshot.find_hold(plan.target)
    notes = (hold, hold.stop if hold else None, snapshot.find_priority_hold(plan.target))
    return all(
        note.owner in progress.former_operators and note.reason == progress.reason
        for note in notes
        if note and note.owner != format_user_at_host()
    )
