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
    """One line for each change of this operator that is still in effect; `changes` has the newest first.

    `stopped` has the runs that were stopped between two steps and can be resumed.
    """
    lines = []
    seen: set[str] = set()
    for change in changes:
        if change.cluster != snapshot.cluster:
            continue
        since = format_time(change.at, "minutes", snapshot.at)
        unfinished = change.outcome in (Outcome.INTERRUPTED, Outcome.UNKNOWN) or change.run_id in stopped
        if unfinished and change.operator == identify_operator():
            lines.append(f"{change.action_and_target} of {since} is unfinished")
        state = change.effect.resulting_state
        ends_state = change.effect.returns_to_service or change.effect is Effect.UNFREEZE
        if change.outcome != Outcome.DONE or not (state or ends_state) or change.target in seen:
            continue
        seen.add(change.target)
        hold = next((hold for hold in snapshot.holds if hold.target == change.target), None)
        is_own = change.operator == identify_operator() and (hold is None or hold.owner == format_user_at_host())
        if is_own and state and _is_in_effect(change, snapshot):
            until = _find_expiry(change, hold, snapshot)
            ends = f", until {format_time(until, 'minutes', snapshot.at)}" if until else ""
            lines.append(f"{change.target} stays {state} since {since}{ends}")
    return *lines, *_list_own_priority_holds(snapshot)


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
    """What a run leaves if it is stopped during its current step, or was; None if nothing, or if it completes."""
    if run.outcome is Outcome.UNKNOWN:
        return f"{run.plan.title}: the result is unknown; press u after the next start"
    rolls_back = any(event.kind is EventKind.UNDOING for event in run.events)
    if run.outcome not in (None, Outcome.PARTIAL) or rolls_back:
        return None
    sent = [step.op for step in run.plan.steps[: run.step] if not step.op.is_wait]
    if not sent or (run.step == len(run.plan.steps) and sent[-1] is run.plan.steps[-1].op):
        return None
    state = _predict_state(run.plan, sent)
    return f"{run.plan.target} stays {state} {RESUME_HINT}" if state else f"{run.plan.title}: incomplete {RESUME_HINT}"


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
