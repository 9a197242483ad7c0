"""Check an interrupted run: which of its steps are in effect, and where to resume. Pure."""

from collections.abc import Sequence
from enum import StrEnum

from console.base.values.immutable import Immutable
from console.change.values.plan import Plan, Step
from console.cluster.snapshot import Snapshot


class StepState(StrEnum):
    """Current result of the proof of a step that had started."""

    APPLIED = "applied"
    NOT_APPLIED = "not applied"
    INDETERMINATE = "indeterminate"


class StepObservation(Immutable):
    """Current state of one step that had started."""

    step: int
    description: str
    state: StepState
    evidence: str
    is_unchanged: bool
    """Whether the state is still that from before the step."""
    is_partly_applied: bool = False

    @property
    def summary(self) -> str:
        return f"{self.description}: {self.state}: {self.evidence}"


def observe_steps(plan: Plan, started: int, snapshot: Snapshot, since_s: float) -> tuple[StepObservation, ...]:
    """Evaluate the proof of every step that had started, on data read within `since_s`."""
    observations = []
    for number, step in enumerate(plan.steps[:started], 1):
        result = step.proof.evaluate(snapshot, since_s)
        failure = StepState.INDETERMINATE if result.is_data_missing else StepState.NOT_APPLIED
        state = StepState.APPLIED if result.is_satisfied else failure
        observation = StepObservation(
            number, step.description, state, result.message, result.is_unchanged, result.is_partly_applied
        )
        observations.append(observation)
    return tuple(observations)


def find_resume_step(plan: Plan, observations: Sequence[StepObservation]) -> int:
    """The step to resume with: the one that was cut off, or the one after the last change that is in effect.

    The proof of an earlier change may have been invalidated by a later one. A wait changes nothing and is repeated.
    """
    if observations and observations[-1].is_partly_applied:
        return observations[-1].step
    applied = [seen.step for seen in observations if seen.state is StepState.APPLIED]
    return max((number for number in applied if not plan.steps[number - 1].op.is_wait), default=0) + 1


def prevents_rollback(plan: Plan, step: Step) -> bool:
    """Whether the run cannot be rolled back once this step is applied."""
    return step.undo is None and not step.op.is_wait and not is_step_down_before_stop(plan, step)


def can_roll_back(plan: Plan, last: int) -> bool:
    """Whether the steps up to this one allow a rollback."""
    return not any(prevents_rollback(plan, step) for step in plan.steps[:last])


def find_rollback_blocker(plan: Plan, observations: Sequence[StepObservation]) -> str | None:
    """Why the run cannot be rolled back; None when it can."""
    for seen in observations:
        step = plan.steps[seen.step - 1]
        if prevents_rollback(plan, step) and seen.state is not StepState.NOT_APPLIED:
            return f"step {seen.step} is {seen.state} and cannot be rolled back: {step.undo_note}"
        # The failover service may run although no address has followed.
        if prevents_rollback(plan, step) and step.op.started_failover and not seen.is_unchanged:
            return f"step {seen.step} is partly applied and cannot be rolled back: {step.undo_note}"
    return None


def is_last_operation_settled(plan: Plan, observations: Sequence[StepObservation]) -> bool:
    """Whether the last operation has taken effect or has none, so that checking again shows nothing new."""
    if not observations or plan.steps[observations[-1].step - 1].op.is_wait:
        return True
    return observations[-1].state is StepState.APPLIED or observations[-1].is_unchanged


def is_step_down_before_stop(plan: Plan, step: Step) -> bool:
    """Whether the step only moves the Primary away before a stop; a rollback leaves the new Primary in place."""
    return plan.effect.stops_service and step.op.causes_election and step.undo is None
