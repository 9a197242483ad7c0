"""`--prepare`, with which the operator prepares a new host by hand."""

from console.change.values.action import Parameter
from console.change.values.plan import Plan

PREPARE_PARAMETER = Parameter(
    name="prepare",
    value_type=str,
    default="yes",
    description="Use your sudo rights to correct the new host's configuration, and to start its service at boot",
    choices=("no", "yes"),
    hint="no: only print the commands",
    is_rare=True,
    omit_default_from_plan=True,
)
BY_HAND = {PREPARE_PARAMETER.name: "no"}


def select_resume_parameters(plan: Plan) -> dict[str, str | int | float]:
    """Return the parameters for planning a run again. One without preparation steps cannot rely on later ones."""
    return {**plan.parameters} if plan.preparation_length else {**plan.parameters, **BY_HAND}
