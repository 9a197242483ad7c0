"""set-weight: change the weight of an application server on every load balancer."""

from collections.abc import Mapping

from console.base.values.text import join_names
from console.change.actions.pools import servers as pool
from console.change.actions.pools.checks import check_backends, check_capacity
from console.change.actions.pools.pool_change import Weighted, draft_pool_change
from console.change.actions.pools.weights import AUTO_WEIGHT
from console.change.operations.pools.persist_option import PERSIST_PARAMETER
from console.change.values.action import (
    Action,
    CurrentParameterValue,
    CurrentParameterValues,
    Parameter,
    ParameterValue,
    ReverseAction,
)
from console.change.values.plan import Plan
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.activity import Effect
from console.ports.protocols import SetsWeight

PARAMETERS = (
    Parameter(
        name="weight",
        value_type=int,
        default=AUTO_WEIGHT,
        description="Weight, 0 to 256",
        default_description="same as the other servers",
        minimum=AUTO_WEIGHT,
        maximum=256,
    ),
    PERSIST_PARAMETER,
)


def make_plan(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    """Plan the new weight, in all backends or in none. Weight 0 needs another server in service, like a drain."""
    server = pool.find_server(snapshot, target)
    wanted = int(parameters["weight"])
    change = draft_pool_change(snapshot, server, Weighted(wanted), parameters)
    capacity = (check_capacity(snapshot, server),) if wanted == 0 else ()
    return Plan(
        title=f"Set the weight of {target} to {'that of the other servers' if wanted == AUTO_WEIGHT else wanted}",
        checks=(*check_backends(snapshot, server), *capacity, *change.checks),
        risks=change.risks,
        steps=change.all_steps,
        state_fingerprint=(*pool.make_state_fingerprint(server), *pool.make_weight_fingerprint(server)),
        notes=change.notes,
    )


def read_current_values(snapshot: Snapshot, target: str, _: Mapping[str, ParameterValue]) -> CurrentParameterValues:
    """Return the server's weight, or its lowest if they differ, with that of the others in the hint."""
    pools = pool.find_server(snapshot, target).entries
    weights = sorted({entry.weight for entry in pools})
    if not weights:
        return {}
    others = sorted({pool.find_median_weight(snapshot, entry.balancer, entry.backend, target) for entry in pools})
    hint = f"0 to 256; other servers: {join_names(map(str, others))}"
    text = join_names(map(str, weights))
    return {"weight": CurrentParameterValue(value=weights[0], range_hint=hint, display_text=text)}


def _find_reversal(plan: Plan, before: Snapshot) -> ReverseAction | None:
    server = before.find_app_server(plan.target)
    weights = {pool.weight for pool in server.entries} if server else set()
    if len(weights) != 1:
        return None
    return ReverseAction(action=plan.action, target=plan.target, parameters=(("weight", weights.pop()),))


ACTION = Action(
    name="set-weight",
    description="Set the weight of a server in every backend",
    tier="app",
    effect=Effect.OTHER,
    draft_plan=make_plan,
    changes_pools=True,
    unmanaged_fix="ask the owner of the load balancer to change the weight of {}",
    find_reversal=_find_reversal,
    capabilities=(SetsWeight,),
    parameters=PARAMETERS,
    read_current_values=read_current_values,
    list_targets=pool.list_servers,
)
