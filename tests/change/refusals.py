"""The failed checks of a plan as text."""

from console.change.model.plan import Plan


def refusal(made: Plan) -> str:
    """Every failed check with its value and limit. Raises AssertionError if there is none."""
    assert made.refusals, "the plan was not refused"
    return "; ".join(f"{c.name}: {c.value} / {c.requirement}" for c in made.refusals)


def warned(made: Plan) -> str:
    """Every failed check that is only a warning."""
    return "; ".join(f"{c.name}: {c.value}" for c in made.checks if c.is_warning_only and not c.ok)
