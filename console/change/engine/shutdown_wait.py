"""Shortens the wait of a member at its shutdown if no client works on it, and restores it if the member runs on.

1. The member is a secondary. It has no running read, no open cursor, and no client that is connected to it alone.
2. No client reads from secondaries: the visible members have counted no such read since their start, or none for
   QUIET_S. All of them are asked, because a member that has just stepped down has not got its share yet.
3. An unknown answer, a slow one or a missing permission leaves the wait as it is. So does a failed change.
4. The journal has the former value before the change is sent. Unless the stop is proved, that value is restored at the
   end of the run, before a resume or a rollback, and when the run is closed.

Example: `restart db2` shortens the wait from 15 s to 0.5 s, and its service manager refuses the stop. The run sets 15 s
again before it ends.
"""

import asyncio

from console.base.system.tasks import run_together
from console.base.system.waiting import wait_until
from console.change.engine.cluster_lock import LockLost
from console.change.engine.live_cluster import LiveCluster
from console.change.engine.run import Run
from console.change.engine.sender import OperationSender
from console.change.journal import events, find_run
from console.change.operations.members.shutdown_wait import (
    SHORT_WAIT_S,
    SetShutdownWait,
    is_worth_shortening,
    require_plugin,
)
from console.change.values.events import EventKind
from console.cluster.snapshot import Member, MemberState, Snapshot
from console.cluster.snapshot.questions import MemberClientsQuestion
from console.cluster.snapshot.services import is_service_stopped
from console.ports.protocols import Refused
from console.watch.inspection.member_clients import can_have_clients

QUIET_S = 2.0
COUNT_INTERVAL_S = 0.25
EVIDENCE_TIMEOUT_S = QUIET_S + 3.0


class ShutdownWait:
    """The wait of the member that one run stops."""

    def __init__(self, run: Run, cluster: LiveCluster, sender: OperationSender) -> None:
        self._run = run
        self._cluster = cluster
        self._sender = sender

    def find_waiting_member(self, node: str | None) -> Member | None:
        """The secondary that the service of this node runs, if its plan has read that it would wait long."""
        snapshot = self._cluster.poller.observe()
        member = snapshot.find_member_of_service(node) if node else None
        if node is None or member is None or member.state is not MemberState.SECONDARY:
            return None
        clients = snapshot.get_inspection(MemberClientsQuestion(node)).answer
        return member if clients and is_worth_shortening(clients.shutdown_wait_s) else None

    async def shorten(self, number: int, member: Member) -> None:
        """Shorten the wait before the step `number`, if rules 1 to 3 allow it. Raises LockLost or JournalError."""
        former_s = await self._read_needless_wait_s(self._run.plan.steps[number - 1].op.stopped_service or "", member)
        if former_s is None or self._run.stopped_by:
            return
        message = (
            f"no client works on {member.name}: shorten its wait at shutdown from {former_s:g} to {SHORT_WAIT_S} s"
        )
        op = SetShutdownWait(member.name, member.process_id, SHORT_WAIT_S)
        intent = events.ShutdownWaitShortened(
            message=message,
            command=op.format_command(self._cluster.plugins),
            member=member.name,
            process_id=member.process_id,
            former_s=former_s,
        )
        if (await self._sender.send_beside_step(number, op, intent)).accepted:
            await self._run.emit(EventKind.STEP_STARTED, None, message)

    async def restore_own(self) -> str | None:
        """Restore the wait that this run shortened; return a sentence if it stays short. Raises JournalError."""
        if not any(step.op.stopped_service for step in self._run.plan.steps):
            return None
        state = find_run(self._cluster.journal.read_run(self._run.id), self._run.id)
        return await self.restore(state.shortened_shutdown) if state and state.shortened_shutdown else None

    async def restore(self, change: events.ShutdownWaitShortened) -> str | None:
        """Set the former value again; return a sentence on a wait that stays short. Raises JournalError."""
        op = SetShutdownWait(change.member, change.process_id, change.former_s)
        try:
            if await self._is_in_effect(change):
                await self._send_former_value(op)
        except (Refused, LockLost) as problem:
            state = f"Until its next start, {change.member} may wait only {SHORT_WAIT_S} s for its clients at a stop"
            return f"{state}, because {change.former_s:g} s could not be restored: {problem}"
        message = f"{change.member} has its own wait at shutdown"
        await self._cluster.record(self._run, events.ShutdownWaitRestored(message=message))
        return None

    async def _send_former_value(self, op: SetShutdownWait) -> None:
        """Send the operation that restores the wait. Raises Refused, LockLost or JournalError."""
        message = f"restore the wait of {op.member} at shutdown to {op.wait_s:g} s"
        intent = events.ShutdownWaitIntent(message=message, command=op.format_command(self._cluster.plugins))
        answer = await self._sender.send_beside_step(None, op, intent)
        if not answer.accepted:
            raise Refused(answer.message)
        await self._run.emit(EventKind.STEP_STARTED, None, message)

    async def _is_in_effect(self, change: events.ShutdownWaitShortened) -> bool:
        """Whether the same process still has the short wait. A value of somebody else stays. Raises Refused."""
        snapshot = await self._cluster.poller.refresh(background=False, nodes=(change.member,))
        if _has_process_ended(snapshot, change) or not is_worth_shortening(change.former_s):
            return False
        return await require_plugin(self._cluster.plugins).read_shutdown_wait_s(change.member) == SHORT_WAIT_S

    async def _read_needless_wait_s(self, node: str, member: Member) -> float | None:
        """The present wait if it is long, helps no client, and may be changed; otherwise None."""
        try:
            async with asyncio.timeout(EVIDENCE_TIMEOUT_S):
                plugin = require_plugin(self._cluster.plugins)
                await plugin.require_shutdown_wait_permission(member.name)
                if await self._do_clients_read_from_secondaries():
                    return None
                inspection, _ = await self._cluster.poller.inspector.read(MemberClientsQuestion(node))
        except Refused, TimeoutError:
            return None
        clients = inspection.answer
        if clients is None or clients.has_open_reads or clients.direct_clients or clients.comparison_problem:
            return None
        return clients.shutdown_wait_s if is_worth_shortening(clients.shutdown_wait_s) else None

    async def _do_clients_read_from_secondaries(self) -> bool:
        """Whether any client reads from a secondary (rule 2). Raises Refused."""
        plugin = require_plugin(self._cluster.plugins)
        members = self._cluster.poller.observe().replica_set.members
        target = self._run.plan.target
        names = [m.name for m in members if can_have_clients(m) and (not m.hidden or m.name == target)]

        async def count_reads() -> list[int]:
            return list(await run_together(*map(plugin.count_secondary_reads, names)))

        first = await count_reads()
        if not any(first):
            return False
        last = await wait_until(count_reads, QUIET_S, holds=lambda counts: counts != first, interval_s=COUNT_INTERVAL_S)
        return last != first


def _has_process_ended(snapshot: Snapshot, change: events.ShutdownWaitShortened) -> bool:
    member = snapshot.find_member(change.member)
    node = snapshot.find_node(change.member)
    is_replaced = member is not None and member.process_id not in ("", change.process_id)
    return is_replaced or (node is not None and is_service_stopped(snapshot.nodes, node))
