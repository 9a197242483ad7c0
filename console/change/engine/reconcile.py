"""Check an interrupted run: which of its steps are in effect, and where to resume. Pure."""

from collections.abc import Sequence
from enum import StrEnum

from console.change.model.operation import Wait
from console.change.model.plan import Plan, Step
from console.change.model.proof import ProofResult
from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import Snapshot


class StepState(StrEnum):
    """Current result of the proof of a step that had started."""

    APPLIED = "applied"
    NOT_APPLIED = "not applied"
    INDETERMINATE = "indeterminate"


class StepObservation(Immutable, kw_only=True):
    """Current state of one step that had started."""

    step: int
    does: str
    found: StepState
    seen: str
    unchanged: bool
    """The state is still that from before the step."""

    @property
    def says(self) -> str:
        """One line for the operator."""
        return f"{self.does}: {self.found}: {self.seen}"


def look_again(plan: Plan, started: int, snapshot: Snapshot, since_s: float) -> tuple[StepObservation, ...]:
    """Evaluate the proof of every step that had started, on data read within `since_s`."""
    observations = []
    for number, step in enumerate(plan.steps[:started], 1):
        result = step.proof.look(snapshot, since_s)
        observations.append(
            StepObservation(
                step=number, does=step.does, found=_found(result), seen=result.says, unchanged=result.unchanged
            )
        )
    return tuple(observations)


def next_step(plan: Plan, observations: Sequence[StepObservation]) -> int:
    """The step to resume with: the one after the last change that is in effect.

    The proof of an earlier change may have been invalidated by a later one. A wait changes nothing and is repeated.
    """
    applied = [
        one.step for one in observations if one.found is StepState.APPLIED and not is_wait(plan.steps[one.step - 1])
    ]
    return max(applied, default=0) + 1


def cannot_be_undone(plan: Plan, observations: Sequence[StepObservation]) -> str:
    """Why the run cannot be rolled back; empty when it can."""
    for one in observations:
        step = plan.steps[one.step - 1]
        if step.undo is None and not is_wait(step) and one.found is not StepState.NOT_APPLIED:
            return f"step {one.step} is {one.found} and cannot be rolled back: {step.undo_says}"
    return ""


def settled(plan: Plan, observations: Sequence[StepObservation]) -> bool:
    """Whether the last operation has taken effect or has none, so that checking again shows nothing new."""
    if not observations or is_wait(plan.steps[observations[-1].step - 1]):
        return True
    return observations[-1].found is StepState.APPLIED or observations[-1].unchanged


def is_wait(step: Step) -> bool:
    """Whether the step changes nothing and only waits for its proof."""
    return isinstance(step.op, Wait)


def _found(result: ProofResult) -> StepState:
    if result.holds:
        return StepState.APPLIED
    return StepState.INDETERMINATE if result.blind else StepState.NOT_APPLIED
