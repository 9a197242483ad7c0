"""Sends the operations of a run: the only place from which a change reaches the cluster."""

import asyncio
import shlex
from collections.abc import Mapping

from console.base.secrets import describe_error, hide_secrets
from console.base.values.immutable import Immutable
from console.change.engine.cluster_lock import ClusterLock, LockLost
from console.change.engine.live_cluster import LiveCluster
from console.change.engine.run import Run
from console.change.journal import events
from console.change.operations.pools.ended_sessions import list_ended_sessions
from console.change.values.events import EventKind
from console.change.values.operation import Operation
from console.ports.file_edits import CommandSender, collect_edited_hosts
from console.ports.protocols import Refused, Unclear

OPERATION_TIMEOUT_S = 30.0
"""Deadline for the answer to one operation, unless its step allows more."""


class SendResult(Immutable):
    """Answer to an operation: accepted, refused, or neither (answer lost)."""

    accepted: bool
    refused: bool
    message: str


class OperationSender:
    """Sends the operations of one run, and writes each to the journal."""

    def __init__(self, run: Run, cluster: LiveCluster, lock: ClusterLock) -> None:
        self.has_sent_operation = False
        self._run = run
        self._cluster = cluster
        self._lock = lock

    async def send(
        self, step: int, op: Operation, description: str, timeout_s: float, *, rolls_back: bool = False
    ) -> SendResult:
        """Write and share the intent, check the lock, send the operation, write its answer.

        Raises LockLost or JournalError; if the lock is lost or the intent cannot be written, nothing is sent.
        """
        run = self._run
        cluster = self._cluster
        await self._lock.check_known_loss(step)
        try:
            command = op.format_command(cluster.plugins)
        except Refused as refusal:
            return SendResult(accepted=False, refused=True, message=str(refusal))
        intent = events.StepUndo if rolls_back else events.StepIntent
        waits_for_copy = run.plan.steps[step - 1].proof.waits_for_copy or None
        event = intent(description=description, command=command, waits_for_copy=waits_for_copy)
        await cluster.record(run, event, step=step)
        if not op.is_wait:
            changes_set = op.causes_election and not rolls_back  # a rollback belongs to the same change
            await self._confirm_intent(step, changes_set=changes_set)
        await run.emit(EventKind.UNDOING if rolls_back else EventKind.STEP_STARTED, step, description)
        self.has_sent_operation = True
        ended_sessions = list_ended_sessions(cluster.poller.observe(), op)
        answer = await self._apply(op, max(OPERATION_TIMEOUT_S, timeout_s))
        if not answer.refused:
            run.ended_sessions += ended_sessions
        await cluster.record(run, events.StepResult(answer=answer.message), step=step)
        return answer

    async def send_again(self, op: Operation, description: str) -> SendResult:
        """Repeat a confirmed operation whose effect was lost; it is no step. Raises LockLost or JournalError."""
        await self._lock.check_held()
        command = op.format_command(self._cluster.plugins)
        await self._cluster.record(self._run, events.OperationRepeated(message=description, command=command))
        answer = await self._apply(op, OPERATION_TIMEOUT_S)
        message = description if answer.accepted else f"{description} failed: {answer.message}"
        await self._run.emit(EventKind.STEP_STARTED, None, f"warning: {message}")
        return answer

    async def send_beside_step(self, step: int | None, op: Operation, intent: events.JournalEvent) -> SendResult:
        """Send an operation that no step of the plan has; before a step, its intent is shared too.

        Raises LockLost or JournalError; nothing is sent then.
        """
        await self._lock.check_held(step)
        await self._cluster.record(self._run, intent, step=step)
        if step:
            await self._lock.share_and_check_held(step, changes_set=False)
        self.has_sent_operation = True
        return await self._apply(op, OPERATION_TIMEOUT_S)

    async def _confirm_intent(self, step: int, *, changes_set: bool) -> None:
        """Share the intent, and check the lock. Raises LockLost.

        Without the lock, the intent is withdrawn, so that the step does not count as started.
        """
        try:
            await self._lock.share_and_check_held(step, changes_set=changes_set)
        except LockLost as lost:
            withdrawal = events.StepResult(answer=f"not sent: stopped by {lost}", is_withdrawn=True)
            await self._cluster.record(self._run, withdrawal, step=step)
            raise

    async def _apply(self, op: Operation, deadline_s: float) -> SendResult:
        with collect_edited_hosts() as edited_hosts:
            answer = await self._send_operation(op, deadline_s)
        await self._run_after_edit(edited_hosts)
        return answer

    async def _run_after_edit(self, hosts: Mapping[str, CommandSender]) -> None:
        """Run the site's `after_edit` on these hosts. Raises JournalError.

        The edit has happened, so a failure of that command is only a warning.
        """
        if not self._cluster.plugins.after_edit:
            return
        argv = (*self._cluster.plugins.after_edit, self._run.confirmation.reason)
        for host, send_command in hosts.items():
            intent = events.AfterEdit(message=f"run `after_edit` on {host}", command=f"{host}: {shlex.join(argv)}")
            await self._cluster.record(self._run, intent)
            try:
                await send_command(argv)
            except (Refused, Unclear) as problem:
                message = hide_secrets(f"`after_edit` has failed: {problem}", self._cluster.secrets)
                await self._cluster.record(self._run, events.AfterEdit(message=message))
                await self._run.emit(EventKind.STEP_STARTED, None, f"warning: {message}")

    async def _send_operation(self, op: Operation, deadline_s: float) -> SendResult:
        try:
            async with asyncio.timeout(deadline_s):
                await op.apply(self._cluster.plugins)
        except Refused as refusal:  # it may quote a log
            return SendResult(accepted=False, refused=True, message=hide_secrets(str(refusal), self._cluster.secrets))
        except (Unclear, TimeoutError) as unclear:
            message = hide_secrets(str(unclear)) or f"no answer within {deadline_s:g} s"
            return SendResult(accepted=False, refused=False, message=message)
        except Exception as error:  # noqa: BLE001 - a plugin can fail after it has sent the command
            message = f"internal error: {describe_error(error)}"
            return SendResult(accepted=False, refused=False, message=message)
        return SendResult(accepted=True, refused=False, message="ok")
