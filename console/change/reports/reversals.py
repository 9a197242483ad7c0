"""What rolls back the newest change of a session, and then the one before it."""

from console.base.values.outcome import Outcome
from console.change.engine.run import Run
from console.change.reports.aftercare import PostChangeReport
from console.change.values.action import ReverseAction


class ReversalStack:
    """The actions that roll back the completed changes of a session."""

    def __init__(self) -> None:
        self._stack: list[ReverseAction] = []
        """The reversals, with the newest last."""
        self._last_run: Run | None = None
        """The newest change that has been noted."""

    def find_next(self, run: Run | None, aftercare: PostChangeReport | None) -> ReverseAction | None:
        """Note the last run; return the rollback of the newest change that is in effect, unless one is running."""
        if run is None or run.outcome is None:
            return None
        has_changed = bool(run.plan.steps) and run.outcome is Outcome.DONE
        if has_changed and run is not self._last_run:
            self._last_run = run
            if self._stack and _is_reversal(run, self._stack[-1]):
                self._stack.pop()
            elif aftercare is None or aftercare.reversal is None:  # of a resumed run, the state before is unknown
                self._stack.clear()  # it cannot be rolled back, and what was before it may depend on it
            else:
                self._stack.append(aftercare.reversal)
        return self._stack[-1] if self._stack else None


def _is_reversal(run: Run, reversal: ReverseAction) -> bool:
    plan = run.plan
    same_action = (plan.action, plan.target) == (reversal.action, reversal.target)
    return same_action and all(plan.parameters.get(name) == value for name, value in reversal.parameters)
