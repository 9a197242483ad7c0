"""The failed checks of a plan as text."""

from console.change.values.plan import Plan


def refusal(made: Plan) -> str:
    """Every failed check with its value and limit. Raises AssertionError if there is none."""
    assert made.blocking_checks, "the plan was not refused"
    return "; ".join(f"{c.name}: {c.actual} / {c.expected_with_fix}" for c in made.blocking_checks)


def warned(made: Plan) -> str:
    """Every failed check that is only a warning."""
    return "; ".join(f"{c.name}: {c.actual}" for c in made.checks if c.is_warning_only and not c.ok)
