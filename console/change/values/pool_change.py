"""What a plan does on the load balancers for one server."""

from console.base.values.immutable import Immutable
from console.change.values.plan import Check, Step
from console.cluster.fault_tolerance.impact import Risk


class PoolChange(Immutable, kw_only=True):
    """The steps that bring a server into a state, and what its plan must say about them."""

    steps: tuple[Step, ...] = ()
    """The steps that change the running load balancers, and wait for the effect."""
    line_steps: tuple[Step, ...] = ()
    """The steps that make the change last. They come later, so a plan can put steps of its own before them."""
    checks: tuple[Check, ...] = ()
    risks: tuple[Risk, ...] = ()
    notes: tuple[str, ...] = ()

    @property
    def all_steps(self) -> tuple[Step, ...]:
        return *self.steps, *self.line_steps


def join_changes(*changes: PoolChange) -> PoolChange:
    """Return the change that has the parts of all these, in their order."""
    return PoolChange(
        steps=tuple(step for change in changes for step in change.steps),
        line_steps=tuple(step for change in changes for step in change.line_steps),
        checks=tuple(check for change in changes for check in change.checks),
        risks=tuple(risk for change in changes for risk in change.risks),
        notes=tuple(note for change in changes for note in change.notes),
    )
