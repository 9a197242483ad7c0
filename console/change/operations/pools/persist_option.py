"""`--persist`, with which a change of a server need not last through a reload."""

from msgspec.structs import replace

from console.change.values.action import Parameter
from console.cluster.snapshot import Snapshot

NO = "no"
YES = "yes"
FORCE = "force"
LASTING_CHECK_NAME = "the change lasts through a reload"


def _may_need_lines(snapshot: Snapshot, target: str) -> bool:
    is_member = snapshot.find_member(target) and not snapshot.find_app_server(target)
    return not is_member and any(not pool.lasts for balancer in snapshot.balancers for pool in balancer.pools)


PERSIST_PARAMETER = Parameter(
    name="persist",
    value_type=str,
    default=YES,
    description="Write the change to the load balancers' configuration, where a reload would otherwise revert it",
    choices=(NO, YES),
    hint="no: the next reload may revert it",
    applies_to=_may_need_lines,
    is_rare=True,
)
PERSIST_RETURN_PARAMETER = replace(
    PERSIST_PARAMETER,
    description="Save the state, so that it survives a reload; force also removes a `disabled` that you wrote",
    choices=(NO, YES, FORCE),
    hint="force: also if disabled by hand",
)
TEMPORARY = {PERSIST_PARAMETER.name: NO}
