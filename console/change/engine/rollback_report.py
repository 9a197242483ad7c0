"""What is true after a rollback that was not complete: each problem, and what became of the other steps."""

from functools import reduce

from console.change.engine.reconcile import can_roll_back
from console.change.engine.run import Run
from console.change.values.events import join_sentences
from console.change.values.plan import Plan
from console.change.values.proof import ProofResult


class RollbackReport:
    """The results of one rollback; steps are counted from 1."""

    def __init__(self, plan: Plan, copy_leftover: str = "") -> None:
        """Begin an empty report. `copy_leftover` is what stays of a copy of data when the first step is rolled back."""
        self.has_attempts = False
        self._plan = plan
        self._copy_leftover = copy_leftover
        self._problems: list[str] = []
        self._rolled_back: list[int] = []
        self._remaining: list[int] = []
        self.leftovers: list[str] = []
        self._advice = ""

    @property
    def has_problems(self) -> bool:
        return bool(self._problems)

    def add_result(self, number: int, result: ProofResult) -> None:
        self.has_attempts = True
        if not result.is_satisfied:
            self._problems.append(f"step {number} could not be rolled back: {result.message}")
            return
        step = self._plan.steps[number - 1]
        if step.undo and not step.undo.is_wait:
            self._rolled_back.append(number)
        if step.undo_leftover:
            self.leftovers.append(step.undo_leftover)
        if number == self._plan.preparation_length + 1 and self._copy_leftover:
            self.leftovers.append(self._copy_leftover)

    def add_final_step(self, number: int) -> None:
        """Add a step that may be in effect, and has no rollback."""
        self._problems.append(f"step {number} cannot be rolled back: {self._plan.steps[number - 1].undo_note}")

    def add_failing_server(self, failure: str) -> None:
        """Add that the target is in service again, but is not as before, because it fails its clients."""
        self._problems.append(f"{self._plan.target} is not as before: {failure}")
        self._advice = f"To take it out of service, run `watchkeeper run maint {self._plan.target}`"

    def add_remaining_steps(self, last: int, problem: str = "", advice: str = "") -> None:
        """Add this step and all before it, for which no rollback is tried."""
        steps = enumerate(self._plan.steps[:last], 1)
        self._remaining = [number for number, step in steps if not step.op.is_wait]
        self._advice = advice
        if problem:
            self._problems.append(problem)

    def describe_leftovers(self) -> str:
        """What the steps that were rolled back have left."""
        return "; ".join(self.leftovers) or "no changes remain"

    def describe(self) -> str:
        sentences = ["; ".join(self._problems)]
        if self._rolled_back:
            sentences.append(f"Rolled back: {_list_steps(self._plan, self._rolled_back)}")
        if self.leftovers:
            sentences.append(self.describe_leftovers())
        if self._remaining:
            sentences.append(f"Not rolled back: {_list_steps(self._plan, self._remaining)}")
        if self._advice:
            sentences.append(self._advice)
        return reduce(join_sentences, sentences)


def describe_changes(plan: Plan, last: int) -> str:
    """The steps up to this one that change something."""
    numbers = [number for number, step in enumerate(plan.steps[:last], 1) if not step.op.is_wait]
    return _list_steps(plan, numbers) or "no change"


def describe_recovery(run: Run, last: int) -> str:
    """The commands that end the run. A rollback is named only if the steps up to `last` allow one.

    A sync that the run has met allows none, because the rollback would stop its member.
    """
    resume = f"`watchkeeper journal resume {run.id}` resumes the run"
    allows_rollback = can_roll_back(run.plan, last) and not run.syncing_step
    return f"{resume}, `undo {run.id}` rolls it back" if allows_rollback else resume


def _list_steps(plan: Plan, numbers: list[int]) -> str:
    return ", ".join(f"step {number} ({plan.steps[number - 1].description})" for number in sorted(numbers))
