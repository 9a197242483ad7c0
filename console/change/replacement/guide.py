"""Finds the next step of a replacement, and reads what it needs; the same for the screen and the command.

A replacement is no runbook, because the cluster file changes between its steps, and a runbook keeps one version of it.
"""

from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import partial
from typing import Protocol

from msgspec.structs import replace

from console.base.system.error import OperatorError
from console.base.system.waiting import wait_until
from console.base.values.freshness import get_reason, is_not_read_yet
from console.base.values.immutable import Immutable
from console.base.values.text import join_names
from console.change.actions.members.member_settings import find_present_settings, restore_held_priority
from console.change.file_update import FileUpdate
from console.change.journal import JournalError
from console.change.journal.record import Record
from console.change.journal.run_state import list_past_changes
from console.change.operations.members.operations import ForceReconfigure, Reconfigure
from console.change.planning.plan_storage import PlanDecodeError, decode_plan
from console.change.replacement import file_edits, host_work
from console.change.replacement.host_work import HostWork
from console.change.replacement.machines import Replacement, require_all_roles
from console.change.replacement.steps import ReplacementStep, Task, list_steps
from console.cluster.findings.unfinished_runs import RECOVERY_ADVICE, has_unfinished_run
from console.cluster.identity.nodes import NodeIndex
from console.cluster.layout import Layout
from console.cluster.snapshot import AppServer, Balancer, Health, Member, Node, Snapshot
from console.cluster.views import MemberConfig
from console.config.clusterfile import ClusterFile
from console.watch.instances.plugin_instances import PluginInstances
from console.watch.team.board import TeamBoard

FIRST_READ_TIMEOUT_S = 30.0


class GuidedSession(Protocol):
    """The part of a session that a replacement reads."""

    file: ClusterFile
    plugins: PluginInstances
    team: TeamBoard

    @property
    def is_busy(self) -> bool: ...
    async def refresh(self, *nodes: str) -> Snapshot: ...
    async def read_newest_records(self) -> list[Record]: ...


class ReplacementProgress(Immutable):
    """All steps, and what the next one needs."""

    steps: tuple[ReplacementStep, ...] = ()
    file_update: FileUpdate | None = None
    host_work: HostWork | None = None

    @property
    def next_step(self) -> ReplacementStep | None:
        """The first step that is not done; None when the machine is replaced."""
        return next((step for step in self.steps if not step.is_done), None)


class ReplacementGuide:
    """Finds the next step of one replacement.

    It changes nothing: front ends show its plan or edit, and have it confirmed.
    """

    def __init__(self, session: GuidedSession, replacement: Replacement) -> None:
        self.replacement = replacement
        self._session = session
        self._progress = ReplacementProgress()
        self._accepted_tasks: set[Task | None] = set()
        self._old_member: MemberConfig | None = None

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
        steps = list_steps(self.replacement, snapshot, await self._read_old_member(snapshot))
        if kept := self._keep_unread_steps(steps, snapshot):
            return kept
        for index, step in enumerate(steps):
            if step.is_done:
                continue
            try:
                self._require_no_obstacle(snapshot)
                if step.obstacle:
                    break
                work = await self._read_host_work(step.task, snapshot)
                is_accepted = work and not work.is_required and step.task in self._accepted_tasks
                if work and (is_accepted or not work.preparation.differences):
                    steps[index] = replace(step, is_done=True, is_unverified=bool(work.preparation.differences))
                    continue
                return ReplacementProgress(tuple(steps), await self._draft_update(step.task, snapshot), work)
            except OperatorError as error:
                steps[index] = replace(step, obstacle=str(error))
                break
        return ReplacementProgress(tuple(steps))

    async def _read_old_member(self, snapshot: Snapshot) -> MemberConfig | None:
        session = self._session
        if pair := self.replacement.pair_by_role.get("member"):
            self._old_member = find_present_settings(snapshot, pair.old) or self._old_member
            if self._old_member is None:
                with suppress(JournalError):  # the step then says that the settings are unknown
                    records = await session.read_newest_records()
                    self._old_member = find_past_settings(records, snapshot, session.file.layout, pair.old)
        return self._old_member

    def _keep_unread_steps(self, steps: list[ReplacementStep], snapshot: Snapshot) -> ReplacementProgress | None:
        """Return the progress while a failed read hides that an action is done; otherwise None.

        What cannot be read has not been reverted, so actions that were done stay done, and the next step waits.
        """
        done = {step.title: step for step in self._progress.steps if step.is_done}
        unread = _list_unread_parts(self.replacement, snapshot)
        if not unread or not any(step.action and not step.is_done and step.title in done for step in steps):
            return None
        obstacle = f"Cannot read {join_names(unread)} at the moment. If this lasts, run `watchkeeper config test`."
        return ReplacementProgress(tuple(done.get(step.title) or replace(step, obstacle=obstacle) for step in steps))

    def _require_no_obstacle(self, snapshot: Snapshot) -> None:
        """Raise OperatorError while a change runs or is unfinished, or while the new host cannot be read.

        Half a change can look like a whole one, and nothing is removed for a host that cannot be reached.
        """
        replacement = self.replacement
        require_all_roles(replacement, snapshot)
        waiting = {work.all_changes[-1].target for work in self._session.team.list_waiting_runs()}
        is_copying = not waiting.isdisjoint(replacement.new_nodes)
        if is_copying or self._session.is_busy or (snapshot.lease and not snapshot.lease.ours):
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
    """Whether the first read of each of these nodes has ended.

    The first read of a dead host outlasts a refresh, and until its end the host counts as alive.
    """
    parts: list[Node | Balancer] = [*(node for node in snapshot.nodes if node.has_shell), *snapshot.balancers]
    return not any(is_not_read_yet(part) for part in parts if part.name in names)


def _list_unread_parts(replacement: Replacement, snapshot: Snapshot) -> list[str]:
    """Return the names of the unknown parts among those that show whether a step is done.

    An edit of the cluster file makes them unknown until the next read.
    """
    parts: list[AppServer | Balancer | Member] = [
        *snapshot.app_servers,
        *snapshot.spare_servers,
        *snapshot.replica_set.members,
        *snapshot.balancers,
    ]
    staying = {balancer.name for balancer in snapshot.balancers} - set(replacement.old_nodes)
    names = {*replacement.new_nodes, *staying}
    unread = [part.name for part in parts if part.name in names and part.health is Health.UNKNOWN]
    if "member" in replacement.pair_by_role and not snapshot.replica_set.is_known:
        unread.append("the replica set")
    return unread


def _is_complete(replacement: Replacement, snapshot: Snapshot) -> bool:
    new_nodes = map(snapshot.find_node, replacement.new_nodes)
    has_old_nodes = any(map(snapshot.find_node, replacement.old_nodes))
    return not has_old_nodes and all(node and not node.is_spare for node in new_nodes)


def find_past_settings(records: Iterable[Record], snapshot: Snapshot, layout: Layout, name: str) -> MemberConfig | None:
    """Return the settings that a member had at its removal; None if this journal does not have that removal.

    A lost member leaves before its successor joins. Its settings are then only in the stored plan that has removed it.
    """
    members = NodeIndex(layout.role("member"))
    own = (record for record in records if record.may_belong_to(snapshot.cluster) and not record.corruption_reason)
    for run in (run for run in list_past_changes(own) if run.has_sent_changes):
        for config in _list_removed_members(run.stored_plan):
            node = members.find_by_address(config.address)
            if (node and node.name == name) or (run.action, run.target) == ("remove-member", name):
                return restore_held_priority(snapshot, config)
    return None


def _list_removed_members(stored_plan: object) -> Iterator[MemberConfig]:
    with suppress(PlanDecodeError):
        for step in decode_plan(stored_plan).steps:
            if isinstance(step.op, Reconfigure | ForceReconfigure):
                kept = {config.address for config in step.op.after}
                yield from (config for config in step.op.before if config.address not in kept)
