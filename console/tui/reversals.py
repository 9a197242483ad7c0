"""What `b` reverses: the newest change of this console, then the one before it, as undo does elsewhere."""

from console.change.engine.run import Run
from console.change.model.action import Reversal
from console.session import Session


class Reversals:
    """The actions that reverse the completed changes of a session."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._ways: list[Reversal] = []
        """The newest last."""
        self._last: Run | None = None
        """The newest change that has been noted."""

    @property
    def next(self) -> Reversal | None:
        """Reverses the newest change that is still in effect; None if there is none, or while a change is running."""
        run, care = self._session.run, self._session.aftercare()
        if run is None or run.outcome is None:
            return None
        if care is not None and run is not self._last:
            self._last = run
            if self._ways and _does(run, self._ways[-1]):
                self._ways.pop()
            elif care.way_back is None:
                self._ways.clear()  # it cannot be reversed, and what was before it may depend on it
            else:
                self._ways.append(care.way_back)
        return self._ways[-1] if self._ways else None


def _does(run: Run, way: Reversal) -> bool:
    plan = run.plan
    same = (plan.action, plan.target) == (way.action, way.target)
    return same and all(plan.parameters.get(name) == value for name, value in way.parameters)
