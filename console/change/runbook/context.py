"""The session, the operator and the journal of a runbook run."""

from typing import Any

from console.change.journal import Journal
from console.change.model.plan import PlanError
from console.change.runbook.observation import seen
from console.change.runbook.operator import Answer, Moment, Operator, Task, World
from console.change.runbook.progress import ENDED, TARGETS, Progress
from console.change.runbook.selectors import targets
from console.cluster.base.immutable import Immutable


class RunbookContext(Immutable):
    """Writes each event to the journal before it takes effect."""

    world: World
    operator: Operator
    progress: Progress

    @property
    def journal(self) -> Journal:
        """Raises PlanError in a read-only session."""
        return writable(self.world)

    @property
    def seen(self) -> dict[str, Any]:
        """The current state of the cluster, as plain values."""
        return seen(self.world.snapshot)

    async def write(self, kind: str, **detail: object) -> None:
        """One record. Raises JournalError."""
        await self.journal.append(kind, detail={"runbook_run": self.progress.id, **detail})

    async def chosen(self, key: str, selector: str, only: str = "") -> tuple[str, ...]:
        """The targets of a selector, chosen when the stage is first reached; a resumed run keeps them."""
        if key not in self.progress.targets:
            found = targets(await self.world.look(), selector, only)
            await self.write(TARGETS, stage=key, targets=list(found))
            self.progress.targets[key] = found
        return self.progress.targets[key]

    async def ended(self, task: Task, outcome: str, says: str = "", ours: frozenset[str] = frozenset()) -> None:
        """Record the end of a stage and the state of the cluster; `ours` are nodes changed by hand."""
        names = sorted(ours - {""})
        await self.write(ENDED, stage=task.key, outcome=outcome, says=says, ours=names, seen=self.seen)
        self.progress.ended[task.key] = outcome
        self.progress.ours |= set(names)

    async def skipped(self, task: Task, answer: Answer) -> Moment:
        """Record that the operator skipped a stage, and why."""
        await self.ended(task, "skipped", answer.reason)
        return Moment(kind="skipped", task=task, says=f"skipped: {answer.reason}")


def writable(world: World) -> Journal:
    """The journal of a session. Raises PlanError in a read-only session."""
    if world.journal is None:
        raise PlanError("Cannot run a runbook in a read-only session: its changes must be journaled")
    return world.journal
