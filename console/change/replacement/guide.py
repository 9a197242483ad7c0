"""Finds the next step of a replacement, and reads what it needs; the same for the screen and the command.

A replacement is no runbook, because the cluster file changes between its steps, and a runbook keeps one version of it.
"""

from functools import partial
from typing import Protocol

from msgspec.structs import replace

from console.change.file_update import FileUpdate
from console.change.replacement import file_edits, host_work
from console.change.replacement.host_work import HostWork
from console.change.replacement.machines import Replacement
from console.change.replacement.steps import ReplacementStep, Task, list_steps
from console.cluster.findings.unfinished_runs import RECOVERY_ADVICE, has_unfinished_run
from console.cluster.snapshot import Balancer, Health, Node, Snapshot
from console.config.clusterfile import ClusterFile
from console.instances.plugin_instances import PluginInstances
from console.system.error import OperatorError
from console.system.waiting import wait_until
from console.values.freshness import get_reason, is_not_read_yet
from console.values.immutable import Immutable

FIRST_READ_TIMEOUT_S = 30.0


class GuidedSession(Protocol):
    """The part of a session that a replacement reads."""

    file: ClusterFile
    plugins: PluginInstances

    @property
    def is_busy(self) -> bool: ...
    async def refresh(self, *nodes: str) -> Snapshot: ...


class ReplacementProgress(Immutable):
    """All steps, and what the next one needs."""

    steps: tuple[ReplacementStep, ...] = ()
    file_update: FileUpdate | None = None
    host_work: HostWork | None = None

    @property
    def next_step(self) -> ReplacementStep | None:
        """None when the machine is replaced."""
        return next((step for step in self.steps if not step.is_done), None)


class ReplacementGuide:
    """It changes nothing: front ends show the plan or the edit of the next step, and have it confirmed."""

    def __init__(self, session: GuidedSession, replacement: Replacement) -> None:
        self.replacement = replacement
        self._session = session
        self._progress = ReplacementProgress()
        self._accepted_tasks: set[Task | None] = set()

    async def read_progress(self) -> ReplacementProgress:
        replacement = self.replacement
        listed = self._session.file.layout.names
        names = [name for name in (*replacement.old_nodes, *replacement.new_nodes) if name in listed]
        refresh = partial(self._session.refresh, *names)
        snapshot = await wait_until(refresh, FIRST_READ_TIMEOUT_S, holds=partial(_were_read, names), interval_s=1.0)
        if _is_complete(replacement, snapshot):
            self._progress = ReplacementProgress(tuple(replace(step, is_done=True) for step in self._progress.steps))
        else:
            self._progress = await self._read_next_step(snapshot)
        return self._progress

    def accept_host_work(self) -> None:
        """Take the operator's word for the work that was last shown, unless it is required."""
        step = self._progress.next_step
        work = self._progress.host_work
        if step and work and not work.is_required:
            self._accepted_tasks.add(step.task)

    async def _read_next_step(self, snapshot: Snapshot) -> ReplacementProgress:
        steps = list_steps(self.replacement, snapshot)
        for index, step in enumerate(steps):
            if step.is_done:
                continue
            try:
                self._require_no_obstacle(snapshot)
                work = await self._read_host_work(step.task, snapshot)
                is_accepted = work and not work.is_required and step.task in self._accepted_tasks
                if is_accepted or (work and not work.preparation.differences):
                    steps[index] = replace(step, is_done=True)
                    continue
                return ReplacementProgress(tuple(steps), await self._draft_update(step.task, snapshot), work)
            except OperatorError as error:
                steps[index] = replace(step, obstacle=str(error))
                break
        return ReplacementProgress(tuple(steps))

    def _require_no_obstacle(self, snapshot: Snapshot) -> None:
        """Half a change can look like a whole one, and nothing is removed for a host that cannot be reached."""
        replacement = self.replacement
        if self._session.is_busy or (snapshot.lease and not snapshot.lease.ours):
            raise OperatorError("A change is running. Wait until it has ended.")
        for name in (*replacement.old_nodes, *replacement.new_nodes):
            if has_unfinished_run(snapshot, name):
                raise OperatorError(f"A run on {name} is unfinished: {RECOVERY_ADVICE}.")
        for node in filter(None, map(snapshot.find_node, replacement.new_nodes)):
            if node.has_shell and node.health is not Health.UP:
                problem = f"Cannot read the host {replacement.new_machine}: {get_reason(node)}"
                raise OperatorError(f"{problem}. `watchkeeper config test` shows how to correct that.")

    async def _read_host_work(self, task: Task | None, snapshot: Snapshot) -> HostWork | None:
        plugins = self._session.plugins
        pairs = self.replacement.pair_by_role
        match task:
            case Task.COPY_BALANCER_FILES:
                return await host_work.read_balancer_work(plugins, snapshot, pairs["balancer"], plugins.balancers)
            case Task.SHARE_ADDRESS:
                failovers = plugins.failover_plugins
                return await host_work.read_balancer_work(plugins, snapshot, pairs["balancer"], failovers)
            case Task.UPDATE_CONNECTION_STRINGS:
                layout = self._session.file.layout
                return await host_work.read_connection_work(plugins, snapshot, layout, pairs["member"])
            case Task.MOVE_BACKGROUND_TASKS:
                return host_work.describe_task_move(pairs["app"])
        return None

    async def _draft_update(self, task: Task | None, snapshot: Snapshot) -> FileUpdate | None:
        file = self._session.file
        match task:
            case Task.ADD_SPARE_NODES:
                return await file_edits.draft_spare_nodes(file, self._session.plugins.shells, self.replacement)
            case Task.ADD_BALANCER_TABLE:
                return file_edits.draft_balancer_table(file, self.replacement.pair_by_role["balancer"])
            case Task.REMOVE_OLD_NODES:
                return file_edits.draft_last_edit(file, snapshot, self.replacement)
        return None


def _were_read(names: list[str], snapshot: Snapshot) -> bool:
    """The first read of a dead host outlasts a refresh, and until its end the host counts as alive."""
    parts: list[Node | Balancer] = [*(node for node in snapshot.nodes if node.has_shell), *snapshot.balancers]
    return not any(is_not_read_yet(part) for part in parts if part.name in names)


def _is_complete(replacement: Replacement, snapshot: Snapshot) -> bool:
    new_nodes = map(snapshot.find_node, replacement.new_nodes)
    has_old_nodes = any(map(snapshot.find_node, replacement.old_nodes))
    return not has_old_nodes and all(node and not node.is_spare for node in new_nodes)
