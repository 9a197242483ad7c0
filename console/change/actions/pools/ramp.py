"""The steps that add a server: test it without traffic, make it ready, then raise its weight."""

from msgspec.structs import replace

from console.base.values.text import join_names
from console.change.actions.pools.reloads import RELOAD_TIMEOUT_S, describe_reloads, invert
from console.change.actions.pools.servers import can_drain, make_admin_state_step
from console.change.operations.balancers.reload_operations import (
    AddServersByReload,
    DeleteServersByReload,
    EditAndReload,
)
from console.change.operations.pools.join_proofs import (
    PassesHealthChecks,
    ServerDeleted,
    ServerPresent,
    ServesWithoutErrors,
)
from console.change.operations.pools.operations import (
    AddServers,
    BackendServer,
    DeleteServers,
    ServerSpec,
    SetAdminState,
    SetWeights,
)
from console.change.operations.pools.proofs import HasAdminState, format_backends
from console.change.values.operation import Operation
from console.change.values.plan import Step
from console.cluster.snapshot import Admin, Snapshot

WEIGHT_FRACTIONS = (0.1, 0.5, 1.0)
"""The share of its final weight in each step."""
MIN_HEALTHY_TIME_S = 2.0
"""How long the health checks must pass before the server receives traffic."""
PROOF_TIMEOUT_S = 30.0
"""The time limit of a proof, without the time for which a weight is watched."""

ServerWeights = tuple[tuple[BackendServer, int], ...]


def make_ramp_up_steps(
    snapshot: Snapshot,
    name: str,
    entries: tuple[ServerSpec, ...],
    hold_s: float,
    model: str,
    reloads: tuple[EditAndReload, ...],
) -> tuple[Step, ...]:
    """Add it in maintenance, check it in drain, make it ready at the first weight, then raise the weight."""
    locations = tuple(entry.location for entry in entries)
    # Without drain there is no state between maintenance and traffic.
    drainable = tuple(location for location in locations if can_drain(snapshot, location))
    backends = f"the backends of {model}" if model else _describe_backends(snapshot, name, locations)
    agents = _list_agent_entries(snapshot, entries)
    first, *further = _compute_ramp(snapshot, entries)
    joining = set_first_weights(snapshot, entries)
    ready = tuple((location, Admin.READY) for location in locations)
    disabled = tuple((location, Admin.DRAIN if location in drainable else Admin.MAINT) for location in locations)

    def make_step(verb: str, op: Operation, weights: ServerWeights) -> Step:
        return Step(
            description=f"{verb} {_format_weights(weights)} and watch it for {hold_s:g} s",
            op=op,
            proof=ServesWithoutErrors(name, weights, agents),
            # Take it out of traffic at once, whatever its weight.
            undo=SetAdminState(disabled, best_effort=True),
            undo_note=f"put {name} into maintenance",
            undo_proof=HasAdminState(disabled),
            timeout_s=PROOF_TIMEOUT_S + hold_s,
            stable_for_s=hold_s,
        )

    addition = Step(
        description=f"add {name} in maintenance to {backends}{describe_reloads(reloads)}",
        op=AddServers(joining),
        proof=ServerPresent(joining),
        undo=DeleteServers(locations),
        undo_note=f"delete {name} from these backends",
        undo_proof=ServerDeleted(locations),
    )
    if reloads:
        addition = replace(
            addition,
            op=AddServersByReload(joining, reloads=reloads),
            undo=DeleteServersByReload(locations, invert(reloads)),
            timeout_s=RELOAD_TIMEOUT_S * len(reloads),
        )
    return (
        addition,
        *((_make_trial_step(name, drainable),) if drainable else ()),
        make_step(f"make {name} ready at", SetAdminState(ready), first),
        *(make_step(f"raise {name} to", SetWeights(weights), weights) for weights in further),
    )


def set_first_weights(snapshot: Snapshot, entries: tuple[ServerSpec, ...]) -> tuple[ServerSpec, ...]:
    """Return the entries with the first weights of the ramp, with which they are added."""
    first = _compute_ramp(snapshot, entries)[0]
    return tuple(replace(entry, weight=weight) for entry, (_, weight) in zip(entries, first, strict=True))


def _describe_backends(snapshot: Snapshot, name: str, locations: tuple[BackendServer, ...]) -> str:
    joined = {location.backend for location in locations}
    own = {entry.backend for server in snapshot.app_servers if server.name == name for entry in server.entries}
    others = {entry.backend for server in snapshot.app_servers for entry in server.entries} - joined - own
    return join_names(joined) if others else "every backend without it"


def _make_trial_step(name: str, entries: tuple[BackendServer, ...]) -> Step:
    before, after = (tuple((entry, admin) for entry in entries) for admin in (Admin.MAINT, Admin.DRAIN))
    step = make_admin_state_step(f"health-check {name} on every load balancer, without traffic", before, after)
    return replace(
        step, proof=PassesHealthChecks(name, entries), timeout_s=PROOF_TIMEOUT_S, stable_for_s=MIN_HEALTHY_TIME_S
    )


def _list_agent_entries(snapshot: Snapshot, entries: tuple[ServerSpec, ...]) -> tuple[BackendServer, ...]:
    """The backends in which an agent check sets the weight."""
    locations = (entry.location for entry in entries)
    pools = ((location, snapshot.find_backend(location.balancer, location.backend)) for location in locations)
    return tuple(location for location, pool in pools if pool and pool.agents)


def _has_fixed_weights(snapshot: Snapshot, location: BackendServer) -> bool:
    backend = snapshot.find_backend(location.balancer, location.backend)
    return backend is not None and bool(backend.closed_line and backend.refuses_weights)


def _compute_ramp(snapshot: Snapshot, entries: tuple[ServerSpec, ...]) -> list[ServerWeights]:
    """The rising weights of each step, never 0; the final weight at once where it is fixed, or set by an agent."""
    agents = _list_agent_entries(snapshot, entries)

    def scale(entry: ServerSpec, share: float) -> int:
        is_fixed = entry.location in agents or _has_fixed_weights(snapshot, entry.location)
        return entry.weight if is_fixed else max(1, round(share * entry.weight))

    steps = [tuple((entry.location, scale(entry, share)) for entry in entries) for share in WEIGHT_FRACTIONS]
    return [weights for before, weights in zip((None, *steps), steps, strict=False) if weights != before]


def _format_weights(weights: ServerWeights) -> str:
    lowest = min(weight for _, weight in weights)
    highest = max(weight for _, weight in weights)
    return f"weight {lowest}" if lowest == highest else f"weights from {lowest} to {highest}"


def list_plan_notes(snapshot: Snapshot, entries: tuple[ServerSpec, ...]) -> tuple[str, ...]:
    """Why the server gets its full weight at once, if it does."""
    agents = _list_agent_entries(snapshot, entries)
    if agents:
        backends = format_backends(agents)
        return (f"It gets its full weight at once on {backends}, because its agent check can change the weight.",)
    if fixed := [entry.location for entry in entries if _has_fixed_weights(snapshot, entry.location)]:
        return (f"It gets its full weight at once on {format_backends(fixed)}, where only a reload changes weights.",)
    if not entries or len(_compute_ramp(snapshot, entries)) > 1:
        return ()
    return ("The weight is too small to be raised in steps: the server gets its full weight at once.",)
