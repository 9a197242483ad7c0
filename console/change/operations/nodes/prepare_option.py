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
    """Return the parameters with which a run is planned again, to check whether it can be resumed.

    A resumed run executes only its original steps. If none of them prepares the host, the new plan gets `--prepare no`.
    Otherwise its checks would pass on the strength of a preparation that never runs.
    """
    prepares_host = plan.preparation_length > 0
    if prepares_host:
        return dict(plan.parameters)
    return {**plan.parameters, **BY_HAND}
