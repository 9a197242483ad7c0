"""set-weight: change the weight of an application server on every load balancer."""

from collections.abc import Mapping

from console.change.model.action import Action, Parameter, Reversal, Setting, Settings, Value
from console.change.model.plan import Plan, Step
from console.change.pools import persist, reload
from console.change.pools import servers as pool
from console.change.pools.checks import balancer_checks, capacity_check
from console.change.pools.down_balancers import skip_down_balancers
from console.change.pools.operations import BackendServer, SetWeights
from console.change.pools.proofs import WeightIs
from console.cluster.analysis.whatif import impact, with_weight
from console.cluster.diagnoses.pools import places
from console.cluster.snapshot import AppServer, Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.text import join_names
from console.ports.protocols import SetsWeight

AS_OTHERS = -1
PARAMETERS = (
    Parameter(
        name="weight",
        kind=int,
        default=AS_OTHERS,
        says="Weight, 0 to 256",
        default_means="same as the other servers",
        least=AS_OTHERS,
        most=256,
    ),
    persist.PARAMETER,
)


def plan(snapshot: Snapshot, target: str, parameters: Mapping[str, Value]) -> Plan:
    """In all backends or in none; weight 0 needs another server in service, like a drain."""
    server = pool.find(snapshot, target)
    wanted = int(parameters["weight"])
    before = tuple((pool.place(entry), entry.weight) for entry in server.pools)
    after = tuple(
        (place, pool.usual_weight(snapshot, place.balancer, place.backend, target) if wanted == AS_OTHERS else wanted)
        for place, _ in before
    )
    places, weights = [place for place, _ in before], dict(after)
    written = persist.steps(
        snapshot,
        places,
        parameters,
        lambda line, place: line.weighed.replace("{weight}", str(weights[place])) if line else None,
    )
    step = Step(
        does=f"set the weight of {target} on every load balancer",
        op=SetWeights(after),
        proof=WeightIs(after),
        undo=SetWeights(before, thorough=True),
        undone=WeightIs(before),
    )
    return Plan(
        title=f"Set the weight of {target} to " + ("that of the other servers" if wanted == AS_OTHERS else str(wanted)),
        checks=(
            *balancer_checks(snapshot, server),
            *((capacity_check(snapshot, server),) if wanted == 0 else ()),
            *persist.checks(snapshot, places, parameters),
        ),
        steps=(*([step] if before != after else []), *written),
        impact=impact(snapshot, with_weight(snapshot, target, 0) if wanted == 0 else snapshot, tier="app"),
        fingerprint=(*pool.fingerprint(server), *((f"{place} weight", str(weight)) for place, weight in before)),
        notes=(
            *_notes(server, weights),
            *reload.weight_notes(snapshot, server, {(p.balancer, p.backend): w for p, w in after}, parameters),
        ),
    )


def settings(snapshot: Snapshot, target: str, _: Mapping[str, Value]) -> Settings:
    """Its weight, and that of the others; where its weights differ, the lowest one."""
    pools = pool.find(snapshot, target).pools
    weights = sorted({entry.weight for entry in pools})
    if not weights:
        return {}
    others = sorted({pool.usual_weight(snapshot, entry.balancer, entry.backend, target) for entry in pools})
    possible = f"0 to 256; other servers: {join_names(map(str, others))}"
    return {"weight": Setting(now=weights[0], possible=possible, shown=join_names(map(str, weights)))}


def _notes(server: AppServer, after: Mapping[BackendServer, int]) -> tuple[str, ...]:
    notes = []
    if agents := [entry for entry in server.pools if entry.agent]:
        notes.append(
            f"The agent check of {server.name} may change its weight in {places(agents)} again within seconds."
        )
    if 0 in after.values():
        notes.append(
            f"With weight 0, {server.name} gets no new clients but is still shown as ready. `drain {server.name}` also "
            "shows that it is out of service."
        )
    return tuple(notes)


def _reverse(plan: Plan, before: Snapshot) -> Reversal | None:
    server = before.app_server(plan.target)
    weights = {pool.weight for pool in server.pools} if server else set()
    if len(weights) != 1:
        return None
    return Reversal(action=plan.action, target=plan.target, parameters=(("weight", weights.pop()),))


ACTION = Action(
    name="set-weight",
    does="Set the weight of a server in every pool",
    tier="app",
    effect=Effect.OTHER,
    draft=skip_down_balancers(plan),
    reverse=_reverse,
    capabilities=(SetsWeight,),
    parameters=PARAMETERS,
    settings=settings,
    targets=pool.servers,
)
