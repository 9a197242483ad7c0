"""What another console needs to make the plan of a run again."""

from msgspec.structs import replace

from console.change.model.plan import Plan
from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import Snapshot
from console.ports.team.summaries import FORMAT_VERSION


class PlanInput(Immutable, kw_only=True):
    """The options of a run, and the state of the cluster before its first step."""

    version: int = FORMAT_VERSION
    parameters: dict[str, str | int | float]
    snapshot: Snapshot
    steps_hash: str

    @classmethod
    def from_plan(cls, plan: Plan, snapshot: Snapshot) -> "PlanInput":
        return cls(parameters=dict(plan.parameters), snapshot=snapshot, steps_hash=hash_steps(plan))


def hash_steps(plan: Plan) -> str:
    """The hash of a plan without its commands, which depend on the cluster file."""
    return replace(plan, steps=tuple(replace(step, command="") for step in plan.steps)).hash
