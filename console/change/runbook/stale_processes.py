"""Finds the processes that may still run what a rollback has removed from the disk.

The main process of each unit or container is read before a copy or a command with a rollback, and before that
rollback. One that has started between these moments, and still runs, has loaded its files before they were restored.

Example: `install` is reversed by `mv`, and the later `restart` by `reload`. The reload comes first, so PHP is stale.
"""

from collections.abc import Iterable, Iterator

from console.change.actions.nodes import copy_file
from console.change.journal.stage_numbers import get_rolled_back_key
from console.change.runbook.operator import RunbookSession, StageTask
from console.change.runbook.progress import RunbookProgress
from console.change.runbook.rollback import PendingRollback
from console.cluster.snapshot import Node, Snapshot
from console.cluster.snapshot.machines import find_machine
from console.cluster.snapshot.node import ServicePart


async def read_process_ids(session: RunbookSession, task: StageTask) -> dict[str, int] | None:
    """The main processes on the machines of a command, by `unit on node`; None for other stages, and without units."""
    is_rollback = get_rolled_back_key(task.key) != task.key
    is_file_change = task.stage.planned_action in copy_file.NAMES
    if not (is_file_change or (task.stage.command and (task.stage.rollback or is_rollback))):
        return None
    targets = task.list_action_targets(session.snapshot)
    names = [node.name for node in _list_nodes(session.snapshot, targets) if node.service_parts]
    return _list_process_ids(await session.refresh(*names), targets) if names else None


def list_stale_processes(
    progress: RunbookProgress, rollback: PendingRollback, snapshot: Snapshot
) -> list[tuple[str, str]]:
    """The units, with their nodes, that have started after the work that this rollback has reversed, and not since."""
    if rollback.task is None or not (rollback.is_work and rollback.is_settled(progress)):
        return []
    before_work = progress.process_ids.get(rollback.key, {})
    before_rollback = progress.process_ids.get(rollback.task.key, {})
    stale = []
    for node in _list_nodes(snapshot, rollback.nodes):
        for part in node.service_parts:
            unit = _name_unit(part, node)
            has_started_after_work = before_work.get(unit, part.process_id) != part.process_id
            if part.process_id and has_started_after_work and part.process_id == before_rollback.get(unit):
                stale.append((unit, node.name))
    return list(dict.fromkeys(stale))


def _name_unit(part: ServicePart, node: Node) -> str:
    return f"{part.name} on {node.name}"


def _list_process_ids(snapshot: Snapshot, targets: Iterable[str]) -> dict[str, int]:
    nodes = _list_nodes(snapshot, targets)
    return {_name_unit(part, node): part.process_id for node in nodes for part in node.service_parts}


def _list_nodes(snapshot: Snapshot, targets: Iterable[str]) -> Iterator[Node]:
    for target in targets:
        if machine := find_machine(snapshot.nodes, target):
            yield from machine.nodes
