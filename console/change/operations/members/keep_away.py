"""`--keep-away`: a member that has handed over does not return as Primary."""

from collections.abc import Mapping

from console.change.values.action import Parameter, ParameterValue
from console.cluster.replication.successors import list_electable_members
from console.cluster.snapshot import Snapshot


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
    default="no",
    description="If its priority would make the member Primary again, lower it until `unfreeze`",
    choices=("no", "yes"),
    hint="yes: it does not return as Primary",
    applies_to=_may_take_over,
    omit_default_from_plan=True,
)


def is_keep_away_requested(parameters: Mapping[str, ParameterValue]) -> bool:
    return parameters.get(KEEP_AWAY_PARAMETER.name) == "yes"
