"""`--keep-away`: a member that has handed over does not return as Primary."""

from collections.abc import Mapping
from datetime import UTC, datetime

from msgspec.structs import replace

from console.change.values.action import Parameter, ParameterValue
from console.change.values.plan import Plan
from console.cluster.replication.successors import list_electable_members
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.cluster import PriorityHold

NO = "no"
YES = "yes"
MEANWHILE = "meanwhile"


def _may_take_over(snapshot: Snapshot, target: str) -> bool:
    """Whether its priority is above that of the Primary, or of a possible successor if it is the Primary."""
    primary = snapshot.replica_set.primary
    member = snapshot.find_member(target) if target else primary
    if member is None or primary is None:
        return False
    rivals = list_electable_members(snapshot.replica_set) if member is primary else [primary]
    return any(rival.priority < member.priority for rival in rivals)


KEEP_AWAY_PARAMETER = Parameter(
    name="keep-away",
    value_type=str,
    default=YES,
    description=(
        "Lower the member's priority if it would become Primary again. `yes`: until `unfreeze`; `meanwhile`: until "
        "the end of this run"
    ),
    choices=(NO, MEANWHILE, YES),
    hint="no: it returns as Primary by itself",
    applies_to=_may_take_over,
    is_rare=True,
)
MEANWHILE_PARAMETER = replace(
    KEEP_AWAY_PARAMETER,
    default=MEANWHILE,
    description=(
        "Lower the member's priority if it would become Primary again. `yes`: until `unfreeze`; `meanwhile`: until "
        "the member runs again"
    ),
    hint="yes: until unfreeze; no: it calls an election",
)
"""The variant of `--keep-away` for the actions that stop or start a member."""


def get_keep_away_mode(parameters: Mapping[str, ParameterValue]) -> ParameterValue:
    return parameters.get(KEEP_AWAY_PARAMETER.name, NO)


def plan_priority_hold(plan: Plan, snapshot: Snapshot, owner: str, reason: str) -> PriorityHold | None:
    """The record of the priority that the plan lowers; None if it keeps no member away."""
    change = next((step.op.configuration_change for step in plan.steps if step.keeps_away), None)
    if change is None:
        return None
    before, after = next((old, new) for old, new in zip(*change, strict=True) if old != new)
    earlier = snapshot.find_priority_hold(before.address)
    is_brief = get_keep_away_mode(plan.parameters) == MEANWHILE
    return PriorityHold(
        address=before.address,
        original_priority=earlier.original_priority if earlier else before.priority,
        lowered_priority=after.priority,
        owner=owner,
        reason=reason,
        since=datetime.now(UTC),
        earlier_lowered_priority=before.priority if earlier else None,
        ends_with_start=is_brief and (earlier is None or earlier.ends_with_start),
    )
