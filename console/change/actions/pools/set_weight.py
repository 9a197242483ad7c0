"""set-weight: change the weight of an application server on every load balancer."""

from collections.abc import Iterator, Mapping

from msgspec.structs import replace

from console.base.values.text import join_names
from console.change.actions.pools import persist, reloads
from console.change.actions.pools import servers as pool
from console.change.actions.pools.checks import check_backends, check_capacity
from console.change.actions.pools.down_balancers import skip_down_balancers
from console.change.actions.pools.unmanaged import require_managed_balancer
from console.change.operations.balancers.reload_operations import EditAndReload, SetWeightsByReload
from console.change.operations.pools.configuration_operations import LineEdit
from console.change.operations.pools.operations import BackendServer, SetWeights, to_backend_server
from console.change.operations.pools.persist_option import PERSIST_PARAMETER
from console.change.operations.pools.proofs import HasWeight
from console.change.values.action import (
    Action,
    CurrentParameterValue,
    CurrentParameterValues,
    Parameter,
    ParameterValue,
    ReverseAction,
)
from console.change.values.plan import Plan, Step
from console.cluster.findings.pools import join_backend_names
from console.cluster.snapshot import AppServer, Backend, Snapshot, WrittenLine
from console.cluster.snapshot.activity import Effect
from console.ports.protocols import SetsWeight

AUTO_WEIGHT = -1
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
    """In all backends or in none; weight 0 needs another server in service, like a drain."""
    server = pool.find_server(snapshot, target)
    wanted = int(parameters["weight"])
    before = tuple((to_backend_server(entry), entry.weight) for entry in server.entries)
    entries = pool.list_backend_entries(server)
    deleted = persist.list_deleted_entries(snapshot, server)
    weights = dict.fromkeys((*entries, *deleted), wanted)
    label = str(wanted)
    if wanted == AUTO_WEIGHT:
        weights = {entry: pool.find_median_weight(snapshot, entry.balancer, entry.backend, target) for entry in weights}
        label = "that of the other servers"
    after = tuple((entry, weights[entry]) for entry in entries)
    by_reload = _plan_reloads(snapshot, dict(after), parameters) if before != after else ()
    step = Step(
        description=f"set the weight of {target} on every load balancer{reloads.describe_reloads(by_reload)}",
        op=SetWeights(after),
        proof=HasWeight(after),
        undo=SetWeights(before, best_effort=True),
        undo_note="restore the previous weights",
        undo_proof=HasWeight(before),
    )
    if by_reload:
        step = replace(
            step,
            op=SetWeightsByReload(after, reloads=by_reload),
            undo=SetWeightsByReload(before, best_effort=True, reloads=reloads.invert(by_reload)),
            timeout_s=reloads.RELOAD_TIMEOUT_S * len(by_reload),
        )
    plan = Plan(
        title=f"Set the weight of {target} to {label}",
        checks=(
            *check_backends(snapshot, server),
            *((check_capacity(snapshot, server),) if wanted == 0 else ()),
            *reloads.check_reloads(snapshot, by_reload),
        ),
        risks=tuple(reloads.list_risks(snapshot, by_reload)),
        steps=(step,) if before != after else (),
        state_fingerprint=(*pool.make_state_fingerprint(server), *pool.make_weight_fingerprint(server)),
        notes=tuple(_list_notes(server, weights)),
    )

    def edit_line(line: WrittenLine | None, entry: BackendServer) -> str | None:
        return line.format_with_weight(weights[entry]) if line else None

    configured = {to_backend_server(entry): entry.written_weight for entry in server.entries if not entry.dynamic}
    differing = (location for location, weight in configured.items() if weight != weights[location])
    loaded = [edit for reload in by_reload for edit in reload.edits]
    return persist.persist_lines(plan, snapshot, (*differing, *deleted), parameters, edit_line, weights, loaded)


def _plan_reloads(
    snapshot: Snapshot, weights: Mapping[BackendServer, int], parameters: Mapping[str, ParameterValue]
) -> tuple[EditAndReload, ...]:
    needs_reload = {}
    edits = []
    without_line = set()
    for location, weight in weights.items():
        backend = snapshot.find_backend(location.balancer, location.backend) or Backend(name=location.backend)
        needs_reload[location] = bool(backend.refuses_weights)
        if line := backend.line_written(location.server):
            edits.append(LineEdit(location, line.line, line.format_with_weight(weight)))
        else:
            without_line.add(location.balancer)
    reloaded = reloads.choose_reloaded_balancers(snapshot, needs_reload, parameters) - without_line
    return reloads.group_edits(edit for edit in edits if edit.location.balancer in reloaded)


def read_current_values(snapshot: Snapshot, target: str, _: Mapping[str, ParameterValue]) -> CurrentParameterValues:
    """Its weight, and that of the others; where its weights differ, the lowest one."""
    pools = pool.find_server(snapshot, target).entries
    weights = sorted({entry.weight for entry in pools})
    if not weights:
        return {}
    others = sorted({pool.find_median_weight(snapshot, entry.balancer, entry.backend, target) for entry in pools})
    hint = f"0 to 256; other servers: {join_names(map(str, others))}"
    text = join_names(map(str, weights))
    return {"weight": CurrentParameterValue(value=weights[0], range_hint=hint, display_text=text)}


def _list_notes(server: AppServer, after: Mapping[BackendServer, int]) -> Iterator[str]:
    if agents := [entry for entry in server.entries if entry.agent]:
        backends = join_backend_names(agents)
        yield f"The agent check of {server.name} may change its weight in {backends} again within seconds."
    if 0 in after.values():
        yield (
            f"With weight 0, {server.name} gets no new clients but is still shown as ready. `drain {server.name}` also "
            "shows that it is out of service."
        )


def _find_reversal(plan: Plan, before: Snapshot) -> ReverseAction | None:
    server = before.find_app_server(plan.target)
    weights = {pool.weight for pool in server.entries} if server else set()
    if len(weights) != 1:
        return None
    return ReverseAction(action=plan.action, target=plan.target, parameters=(("weight", weights.pop()),))


UNMANAGED_FIX = "ask the owner of the load balancer to change the weight of {}"
ACTION = Action(
    name="set-weight",
    description="Set the weight of a server in every backend",
    tier="app",
    effect=Effect.OTHER,
    draft_plan=require_managed_balancer(skip_down_balancers(make_plan), UNMANAGED_FIX),
    find_reversal=_find_reversal,
    capabilities=(SetsWeight,),
    parameters=PARAMETERS,
    read_current_values=read_current_values,
    list_targets=pool.list_servers,
)
