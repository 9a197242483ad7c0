"""The step that changes the weight of a server: at run time, or by a reload where only that can."""

from collections.abc import Iterator, Mapping

from msgspec.structs import replace

from console.change.actions.pools import persist, reloads
from console.change.actions.pools import servers as pool
from console.change.actions.pools.persist import Parameters
from console.change.actions.pools.ramp import ServerWeights
from console.change.operations.balancers.reload_operations import EditAndReload, SetWeightsByReload
from console.change.operations.pools.configuration_operations import LineEdit
from console.change.operations.pools.operations import BackendServer, SetWeights, to_backend_server
from console.change.operations.pools.proofs import HasWeight
from console.change.values.action import ParameterValue
from console.change.values.plan import Step
from console.change.values.pool_change import PoolChange, join_changes
from console.cluster.snapshot import AppServer, Backend, Snapshot, WrittenLine
lazy from console.cluster.findings.pools import join_backend_names

AUTO_WEIGHT = -1


def draft_weight_change(snapshot: Snapshot, server: AppServer, wanted: int, parameters: Parameters) -> PoolChange:
    """Return the change that gives the server this weight, in all backends or in none."""
    before = tuple((to_backend_server(entry), entry.weight) for entry in server.entries)
    entries = pool.list_backend_entries(server)
    deleted = persist.list_deleted_entries(snapshot, server)
    weights = dict.fromkeys((*entries, *deleted), wanted)
    if wanted == AUTO_WEIGHT:
        weights = {
            each: pool.find_median_weight(snapshot, each.balancer, each.backend, server.name) for each in weights
        }
    after = tuple((entry, weights[entry]) for entry in entries)
    by_reload = _plan_reloads(snapshot, dict(after), parameters) if before != after else ()
    running = PoolChange(
        steps=(_make_step(server.name, before, after, by_reload),) if before != after else (),
        checks=tuple(reloads.check_reloads(snapshot, by_reload)),
        risks=tuple(reloads.list_risks(snapshot, by_reload)),
        notes=tuple(_list_notes(server, weights)),
    )

    def edit_line(line: WrittenLine | None, entry: BackendServer) -> str | None:
        return line.format_with_weight(weights[entry]) if line else None

    configured = {to_backend_server(entry): entry.written_weight for entry in server.entries if not entry.dynamic}
    differing = (location for location, weight in configured.items() if weight != weights[location])
    loaded = [edit for reload in by_reload for edit in reload.edits]
    lasting = persist.persist_lines(snapshot, (*differing, *deleted), parameters, edit_line, weights, loaded)
    return join_changes(running, lasting)


def _make_step(name: str, before: ServerWeights, after: ServerWeights, by_reload: tuple[EditAndReload, ...]) -> Step:
    step = Step(
        description=f"set the weight of {name} on every load balancer{reloads.describe_reloads(by_reload)}",
        op=SetWeights(after),
        proof=HasWeight(after),
        undo=SetWeights(before, best_effort=True),
        undo_note="restore the previous weights",
        undo_proof=HasWeight(before),
    )
    if not by_reload:
        return step
    return replace(
        step,
        op=SetWeightsByReload(after, reloads=by_reload),
        undo=SetWeightsByReload(before, best_effort=True, reloads=reloads.invert(by_reload)),
        timeout_s=reloads.RELOAD_TIMEOUT_S * len(by_reload),
    )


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


def _list_notes(server: AppServer, after: Mapping[BackendServer, int]) -> Iterator[str]:
    if agents := [entry for entry in server.entries if entry.agent]:
        backends = join_backend_names(agents)
        yield f"The agent check of {server.name} may change its weight in {backends} again within seconds."
    if 0 in after.values():
        yield (
            f"With weight 0, {server.name} gets no new clients but is still shown as ready. `drain {server.name}` also "
            "shows that it is out of service."
        )
