"""The steps that add a server: test it without traffic, make it ready, then raise its weight."""

from msgspec.structs import replace

from console.change.model.operation import Op
from console.change.model.plan import Step
from console.change.pools.abilities import drains
from console.change.pools.join_proofs import Gone, Passes, ServesWell, Stands
from console.change.pools.operations import AddServers, BackendServer, DeleteServers, Entry, SetAdmin, SetWeights
from console.change.pools.proofs import AdminIs, where
from console.change.pools.servers import make_admin_step
from console.cluster.snapshot import Admin, Snapshot

SHARES = (0.1, 0.5, 1.0)
"""The share of its final weight in each step."""
TRIAL_S = 2.0
"""How long the health checks must pass before the server receives traffic."""
PROOF_S = 30.0
"""The time limit of a proof, without the time for which a weight is watched."""

Weights = tuple[tuple[BackendServer, int], ...]


def steps(snapshot: Snapshot, name: str, entries: tuple[Entry, ...], hold_s: float) -> tuple[Step, ...]:
    """Add it in maintenance, check it in drain, make it ready at the first weight, then raise the weight."""
    places = tuple(entry.place for entry in entries)
    # Without drain there is no state between maintenance and traffic.
    tried = tuple(place for place in places if drains(snapshot, place))
    agents = _with_agents(snapshot, entries)
    first, *further = _ramp(entries, agents)
    joining = tuple(replace(entry, weight=weight) for entry, (_, weight) in zip(entries, first, strict=True))
    ready = tuple((place, Admin.READY) for place in places)
    away = tuple((place, Admin.DRAIN if place in tried else Admin.MAINT) for place in places)

    def watched(does: str, op: Op, weights: Weights) -> Step:
        return Step(
            does=f"{does} {_weights(weights)} and watch it for {hold_s:g} s",
            op=op,
            proof=ServesWell(name, weights, agents),
            # Take it out of traffic at once, whatever its weight.
            undo=SetAdmin(away, thorough=True),
            undone=AdminIs(away),
            patience_s=PROOF_S + hold_s,
            steady_s=hold_s,
        )

    return (
        Step(
            does=f"add {name} in maintenance to every backend without it",
            op=AddServers(joining),
            proof=Stands(joining),
            undo=DeleteServers(places),
            undone=Gone(places),
        ),
        *((_trial(name, tried),) if tried else ()),
        watched(f"make {name} ready at", SetAdmin(ready), first),
        *(watched(f"raise {name} to", SetWeights(weights), weights) for weights in further),
    )


def _trial(name: str, places: tuple[BackendServer, ...]) -> Step:
    before, after = (tuple((place, admin) for place in places) for admin in (Admin.MAINT, Admin.DRAIN))
    step = make_admin_step(f"health-check {name} on every load balancer, without traffic", before, after)
    return replace(step, proof=Passes(name, places), patience_s=PROOF_S, steady_s=TRIAL_S)


def _with_agents(snapshot: Snapshot, entries: tuple[Entry, ...]) -> tuple[BackendServer, ...]:
    """The backends in which an agent check sets the weight."""
    pools = ((entry.place, snapshot.backend(entry.place.balancer, entry.place.backend)) for entry in entries)
    return tuple(place for place, pool in pools if pool and pool.agents)


def _ramp(entries: tuple[Entry, ...], agents: tuple[BackendServer, ...]) -> list[Weights]:
    """The rising weights of each step, never 0; the final weight at once where an agent check changes it."""

    def weight(entry: Entry, share: float) -> int:
        return entry.weight if entry.place in agents else max(1, round(share * entry.weight))

    steps = [tuple((entry.place, weight(entry, share)) for entry in entries) for share in SHARES]
    return [weights for before, weights in zip((None, *steps), steps, strict=False) if weights != before]


def _weights(weights: Weights) -> str:
    least, most = min(weight for _, weight in weights), max(weight for _, weight in weights)
    return f"weight {least}" if least == most else f"weights from {least} to {most}"


def notes(snapshot: Snapshot, entries: tuple[Entry, ...]) -> tuple[str, ...]:
    """Why the server gets its full weight at once, if it does."""
    agents = _with_agents(snapshot, entries)
    if agents:
        return (f"It gets its full weight at once on {where(agents)}, because its agent check can change the weight.",)
    if not entries or len(_ramp(entries, agents)) > 1:
        return ()
    return ("The weight is too small to be raised in steps: the server gets its full weight at once.",)
