"""promote MEMBER: another name for `step-down --to MEMBER`, which front ends accept."""

from collections.abc import Mapping

from console.change.values.action import ParameterValue
from console.change.values.plan import PlanError

PROMOTE_ACTION_NAME = "promote"
PROMOTE_DESCRIPTION = "Promote this secondary: the Primary steps down in its favour"


def resolve_promote_alias(
    action: str, targets: tuple[str, ...], values: Mapping[str, ParameterValue]
) -> tuple[str, tuple[str, ...], Mapping[str, ParameterValue]]:
    """The action to plan, with its targets and values; other actions are unchanged. Raises PlanError."""
    if action != PROMOTE_ACTION_NAME:
        return action, targets, values
    if len(targets) != 1:
        raise PlanError("promote needs exactly one member: promote MEMBER")
    return "step-down", ("",), {**values, "to": targets[0]}  # whichever member is the Primary then
