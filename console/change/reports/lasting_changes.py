"""What an operator has left changed: servers out of service, stopped nodes, frozen members and interrupted changes."""

from collections.abc import Collection, Iterable, Iterator
from datetime import datetime
from pathlib import Path

from console.base.values.outcome import Outcome
from console.base.values.times import format_time
from console.change.engine.run import Run
from console.change.journal import Journal, RunState, identify_operator, list_past_changes
from console.change.journal.past_changes import read_newest_records
from console.change.journal.record import format_user_at_host
from console.change.journal.run_state import list_unfinished_runs
from console.change.values.events import EventKind
from console.change.values.operation import Operation
from console.change.values.plan import Plan
from console.cluster.snapshot import Admin, Hold, ServiceState, Snapshot
from console.cluster.snapshot.activity import Effect

RESUME_HINT = "until you resume or roll back this run: press u after the next start"


def read_lasting_changes(journal: Journal | None, folder: Path, snapshot: Snapshot) -> tuple[str, ...]:
    """Read the lines of `list_lasting_changes` from the open journal, or else from the folder. Raises JournalError."""
    records = read_newest_records(journal, folder)
    stopped = {run.run_id for run in list_unfinished_runs(records) if run.outcome is Outcome.PARTIAL}
    return list_lasting_changes(list_past_changes(records), snapshot, stopped)


def list_lasting_changes(
    changes: Iterable[RunState], snapshot: Snapshot, stopped: Collection[str] = ()
) -> tuple[str, ...]:
    """Return a line for each unfinished run of this operator, and for each node that this operator has left changed.

    The state of a node comes from the newest completed run that has set or ended one, whoever ran it. So `changes`
    must have the newest first. `stopped` has the runs that were stopped between two steps and can be resumed.
    """
    lines = []
    decided_targets: set[str] = set()
    for change in changes:
        if change.cluster != snapshot.cluster:
            continue
        if _is_unfinished(change, stopped) and change.operator == identify_operator():
            lines.append(
                f"{change.action_and_target} of {format_time(change.at, 'minutes', snapshot.at)} is unfinished"
            )
        if _has_set_or_ended_state(change) and change.target not in decided_targets:
            decided_targets.add(change.target)
            if line := _describe_own_lasting_state(change, snapshot):
                lines.append(line)
    return *lines, *_list_own_priority_holds(snapshot)


def _is_unfinished(change: RunState, stopped: Collection[str]) -> bool:
    return change.outcome in (Outcome.INTERRUPTED, Outcome.UNKNOWN) or change.run_id in stopped


def _has_set_or_ended_state(change: RunState) -> bool:
    """Whether a run was completed, and has put its target into a lasting state, such as maintenance, or ended one."""
    sets_state = bool(change.effect.resulting_state)
    ends_state = change.effect.returns_to_service or change.effect is Effect.UNFREEZE
    return change.outcome == Outcome.DONE and (sets_state or ends_state)


def _describe_own_lasting_state(change: RunState, snapshot: Snapshot) -> str | None:
    """Return the state in which a run has left its target; None if that has ended, or belongs to another operator."""
    state = change.effect.resulting_state
    if not state or change.operator != identify_operator():
        return None
    hold = next((hold for hold in snapshot.holds if hold.target == change.target), None)
    is_held_by_another = hold is not None and hold.owner != format_user_at_host()
    if is_held_by_another or not _is_in_effect(change, snapshot):
        return None
    line = f"{change.target} stays {state} since {format_time(change.at, 'minutes', snapshot.at)}"
    until = _find_expiry(change, hold, snapshot)
    return f"{line}, until {format_time(until, 'minutes', snapshot.at)}" if until else line


def _list_own_priority_holds(snapshot: Snapshot) -> Iterator[str]:
    for member in snapshot.replica_set.members:
        if (hold := snapshot.find_priority_hold(member.name)) and hold.owner == format_user_at_host():
            yield f"{member.name} keeps priority {member.priority:g} until `unfreeze {member.name}`"


def describe_quit_effect(run: Run) -> str:
    """What happens to a change if the console closes now."""
    if run.outcome is not None:
        return f"{run.plan.title} has ended: {run.outcome}."
    if run.is_in_background:
        return f"{run.plan.title} is waiting. If you leave, the run stops, but the sync of {run.plan.target} continues."
    step = f" ({run.plan.steps[run.step - 1].description})" if run.step else ""
    return (
        f"{run.plan.title} is running. If you leave, its current step{step} is completed, or rolled back if it fails; "
        "no other step starts."
    )


def describe_lasting_changes(run: Run) -> str | None:
    """Return what a run leaves half done if it goes no further than its current step; None if it leaves nothing.

    A run is half done if it has sent a change, is not being rolled back, and has not reached the end of its plan.
    """
    plan = run.plan
    if run.outcome is Outcome.UNKNOWN:
        return f"{plan.title}: the result is unknown; press u after the next start"
    is_running_or_stopped = run.outcome in (None, Outcome.PARTIAL)
    rolls_back = any(event.kind is EventKind.UNDOING for event in run.events)
    if not is_running_or_stopped or rolls_back:
        return None
    sent = [step.op for step in plan.steps[: run.step] if not step.op.is_wait]
    if not sent:
        return None
    # A console that closes still completes a step that changes something.
    completes_plan = run.step == len(plan.steps) and sent[-1] is plan.steps[-1].op
    if completes_plan:
        return None
    if state := _predict_state(plan, sent):
        return f"{plan.target} stays {state} {RESUME_HINT}"
    return f"{plan.title}: incomplete {RESUME_HINT}"


def _predict_state(plan: Plan, sent: Iterable[Operation]) -> str | None:
    """The state of the target after these operations; None if it is in service or another property was changed."""
    service = ""
    admin = ""
    for op in sent:
        if op.stopped_service and op.stopped_service == plan.target:
            service = Effect.STOP.resulting_state
        elif op.started_service and op.started_service == plan.target:
            service = ""
        elif op.new_admin_state:
            admin = Effect(op.new_admin_state).resulting_state
    return service or admin or None


def _is_in_effect(change: RunState, snapshot: Snapshot) -> bool:
    """Whether the change is still seen; if the state is unknown, it counts as changed."""
    if change.effect is Effect.FREEZE:
        return _find_expiry(change, None, snapshot) is not None
    if change.effect is Effect.STOP:
        node = snapshot.find_node(change.target)
        return node is not None and node.service_state is not ServiceState.RUNNING
    server = snapshot.find_app_server(change.target)
    return server is not None and bool(server.admin_states - {Admin.READY})


def _find_expiry(change: RunState, hold: Hold | None, snapshot: Snapshot) -> datetime | None:
    if change.effect is not Effect.FREEZE:
        return hold.until if hold else None
    member = snapshot.find_member(change.target)
    ends = (bar.until for bar in snapshot.election_freezes if member and bar.address == member.address)
    return next((until for until in ends if until > snapshot.at), None)
