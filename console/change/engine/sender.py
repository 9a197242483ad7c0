"""Sends the operations of a run: the only place from which a change reaches the cluster."""

import asyncio
import time

from console.change.engine.cluster_lock import ClusterLock
from console.change.engine.live_cluster import LiveCluster
from console.change.engine.run import Run
from console.change.model.events import EventKind
from console.change.model.operation import Op
from console.cluster.base.immutable import Immutable
from console.ports.inspection.raw import without
from console.ports.protocols import Refused, Unclear
from console.ports.secrets import describe_error, hide_secrets

OP_DEADLINE_S = 30.0
"""Deadline for the answer to one operation, unless its step allows more."""
RECHECK_AFTER_S = 1.0
"""If the intent takes longer to write, this process may have been suspended since it checked the lock."""


class Answer(Immutable):
    """Answer to an operation: accepted, refused, or neither (answer lost)."""

    accepted: bool
    refused: bool
    says: str


class Sender:
    """Sends the operations of one run, and writes each to the journal."""

    def __init__(self, run: Run, cluster: LiveCluster, lock: ClusterLock) -> None:
        self.has_sent = False
        """Whether any operation was sent."""
        self._run = run
        self._cluster = cluster
        self._lock = lock

    async def send(self, step: int, op: Op, does: str, timeout_s: float, *, rolls_back: bool = False) -> Answer:
        """Check the lock, write the intent, send the operation, write its answer.

        Raises LockLost or JournalError; if the lock is lost or the intent cannot be written, nothing is sent.
        """
        run, cluster = self._run, self._cluster
        changes_set = op.causes_election and not rolls_back  # a rollback belongs to the same change
        await self._lock.check(step, changes_set=changes_set)
        checked_s = time.monotonic()
        try:
            command = op.command(cluster.reach)
        except Refused as refusal:
            return Answer(accepted=False, refused=True, says=str(refusal))
        kind, event = ("step.undo", EventKind.UNDOING) if rolls_back else ("step.intent", EventKind.DOING)
        await cluster.record(run, kind, step=step, detail={"does": does, "command": command})
        if time.monotonic() - checked_s > RECHECK_AFTER_S:
            await self._lock.check(step)
        await run.tell(event, step, does)
        self.has_sent = True
        answer = await self._apply(op, max(OP_DEADLINE_S, timeout_s))
        await cluster.record(run, "step.result", step=step, detail={"answer": answer.says})
        return answer

    async def _apply(self, op: Op, deadline_s: float) -> Answer:
        try:
            async with asyncio.timeout(deadline_s):
                await op.apply(self._cluster.reach)
        except Refused as refusal:  # it may quote a log
            return Answer(accepted=False, refused=True, says=without(self._cluster.secrets, str(refusal)))
        except (Unclear, TimeoutError) as lost:
            message = hide_secrets(str(lost)) or f"no answer within {deadline_s:g} s"
            return Answer(accepted=False, refused=False, says=message)
        except Exception as error:  # noqa: BLE001 - a plugin can fail after it has sent the command
            message = f"internal error: {describe_error(error)}"
            return Answer(accepted=False, refused=False, says=message)
        return Answer(accepted=True, refused=False, says="ok")
