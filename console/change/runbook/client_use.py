"""Whether clients have used the result of a manual stage. Its rollback, such as a restore, would lose their writes.

Outside a downtime, they have if a node that the run kept out of service during that stage has returned. A command is
still reversed on a server that has failed its trial, and has left again. All stages of a
downtime get one answer, because an old version must not return without its database. It concerns every server, and the
time since the first of these stages was last reached:

1. They have if a server is in service now, if any run has returned one, or if a load balancer has counted a success.
2. They have not if each load balancer has counted without a gap, and has sent no request to a server.
3. Otherwise it is unknown. That includes requests that have failed, because these may have written too.

Example: lb1 was restarted during the migration, and has counted no request since. What its former process did at its
end is unknown, so rule 3 applies.
"""

from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime
from itertools import islice, pairwise

from console.base.values.immutable import Immutable
from console.base.values.outcome import Outcome
from console.base.values.text import join_names, pluralize
from console.change.journal import Journal, Record, RunState, events, find_run
from console.change.runbook.cluster_state import capture_state
from console.change.runbook.measurements import ClusterState, decode_cluster_state, subtract_counters
from console.change.runbook.operator import find_task
from console.change.runbook.progress import RunbookProgress, read_change_records
from console.change.runbook.server_conditions import list_reachable_servers
from console.change.runbook.stage_keys import find_stage_position
from console.cluster.routing.downtime import list_open_servers
from console.cluster.snapshot import Admin, Snapshot, Traffic
from console.watch.team.summaries import SharedRun

RETURNING_ACTIONS = ("ready", "add-server")


class ClientUse(Immutable, kw_only=True):
    """Whether clients have used the result of a stage. Without either field, they have not."""

    is_certain: bool = False
    doubt: str = ""
    """Why it is unknown whether they have."""


def read_client_use(
    journal: Journal, progress: RunbookProgress, key: str, snapshot: Snapshot, shared_runs: Iterable[SharedRun]
) -> ClientUse:
    """Return whether clients have used the result of the manual stage with this key. Raises JournalError."""
    if _has_absent_node_returned(progress, read_change_records(journal, progress), key, snapshot):
        return ClientUse(is_certain=True)
    first_key = _find_first_stage_of_downtime(progress, key)
    if not first_key:
        return ClientUse()
    since, states = _read_states_since(journal, progress, first_key)
    later = (change for run in shared_runs for change in run.all_changes if change.at >= since)
    has_returned = any(change.action in RETURNING_ACTIONS and change.outcome == Outcome.DONE for change in later)
    if has_returned or list_open_servers(snapshot):
        return ClientUse(is_certain=True)
    return _judge_counters([*states, decode_cluster_state(capture_state(snapshot))])


def _judge_counters(states: Sequence[ClusterState | None]) -> ClientUse:
    counts = [count for pair in pairwise(states) for count in subtract_counters(*pair)]
    traffic = sum((count for count in counts if isinstance(count, Traffic)), Traffic())
    if traffic.succeeded or any(_has_new_process_served(*pair) for pair in pairwise(states)):
        return ClientUse(is_certain=True)
    doubts = [gap for gap in counts if isinstance(gap, str)]
    if traffic.failed:
        doubts.append(f"{pluralize(traffic.failed, 'request')} reached a server and failed")
    return ClientUse(doubt=join_names(doubts) if doubts else "")


def _has_new_process_served(before: ClusterState | None, after: ClusterState | None) -> bool:
    """Whether a restarted load balancer has counted a success.

    A new process counts from zero, or else it has taken over exactly the counters of the former one.
    """
    old_counters = (before.counters if before else None) or {}
    for name, new in ((after.counters if after else None) or {}).items():
        old = old_counters.get(name)
        if old is None or old.server_counters is None or old.process_id == new.process_id:
            continue
        for entry, (requests, errors) in (new.server_counters or {}).items():
            if (requests, errors) != old.server_counters.get(entry) and (requests or 0) > (errors or 0):
                return True
    return False


def follows_downtime_rollback(progress: RunbookProgress, key: str) -> bool:
    """Whether this stage lies in a downtime after one with a rollback, such as a backup, that reverses both."""
    stages = (find_stage_position(progress.runbook, each) for each in progress.reached_stages)
    earlier = [position.stage for position in islice(stages, progress.reached_stages.index(key) + 1) if position]
    if earlier[-1].downtime and any(stage.downtime and stage.rollback for stage in earlier):
        return True  # the operator keeps the clients out
    return bool(_find_first_stage_of_downtime(progress, key))


def _find_first_stage_of_downtime(progress: RunbookProgress, key: str) -> str | None:
    """Return the key of the first stage with a rollback in the downtime of this stage; None if it lies in none."""
    is_in_downtime = False
    first_key = None
    for reached in progress.reached_stages[: progress.reached_stages.index(key) + 1]:
        position = find_stage_position(progress.runbook, reached)
        if position and position.stage.downtime and position.stage.action:
            is_in_downtime = position.stage.action == "maint"
            first_key = None
        elif position and position.stage.rollback and is_in_downtime:
            first_key = first_key or reached
    return first_key


def _has_absent_node_returned(
    progress: RunbookProgress, records: Sequence[Record], key: str, snapshot: Snapshot
) -> bool:
    index = progress.reached_stages.index(key)
    absent = set()
    for target, run in _list_changes(progress, records, progress.reached_stages[:index]):
        if run.effect.takes_out_of_service:
            absent.add(target)
        elif run.effect.returns_to_service:
            absent.discard(target)
    later = _list_changes(progress, records, progress.reached_stages[index:])
    returned = {target for target, run in later if run.effect.returns_to_service and run.outcome is Outcome.DONE}
    returned |= {server.name for server in snapshot.app_servers if server.admin_states == {Admin.READY}}
    task = find_task(progress, key)
    if task and (
        task.stage.command or task.stage.copy
    ):  # a server that has failed is out again, and its peers run what is restored
        returned -= {name for name in progress.failed_servers if name not in list_reachable_servers(snapshot)}
    return not absent.isdisjoint(returned)


def _list_changes(
    progress: RunbookProgress, records: Sequence[Record], keys: Iterable[str]
) -> Iterator[tuple[str, RunState]]:
    """The targets and runs of these stages, in their order."""
    for key in keys:
        for (stage, target), id in progress.action_run_ids.items():
            if stage == key and (run := find_run(records, id)):
                yield target, run


def _read_states_since(
    journal: Journal, progress: RunbookProgress, key: str
) -> tuple[datetime, list[ClusterState | None]]:
    """When the run last reached this stage, and the states that it has recorded since. None is a missing state.

    A stage is also reached again by a resume or a retry. Only one that is repeated after a new consent begins anew.
    """
    since = progress.started_at
    states: list[ClusterState | None] = []
    is_awaited = True
    for record in journal.read_records(progress.first_record_number):
        event = record.event
        if not isinstance(event, events.StageEvent) or event.runbook_id != progress.id:
            continue
        position = find_stage_position(progress.runbook, event.stage)
        if isinstance(event, events.StageEnded) and position and position.stage.asks_for_downtime:
            is_awaited = True
        elif isinstance(event, events.StageReached) and event.stage == key and is_awaited:
            is_awaited = False
            since = record.at
            states = []
        if event.cluster_state:
            states.append(decode_cluster_state(event.cluster_state))
    return since, states or [None]
