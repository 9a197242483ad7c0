"""Drafts every change of a server on its load balancers, from the state that the server is to have.

An action says what it wants, and puts the result into its plan. The planner has already left out the load balancers
that are down or unreachable; its rules name them, and refuse one that is not managed.

Example: `stop app2` wants `Withdrawn(MAINT, stops=True)`. It gets a drain, a wait and the maintenance as `steps`, and
the edit of haproxy.cfg as `line_steps`. Its own step, the stop of the service, follows them.
"""

from msgspec.structs import replace

from console.base.values.abridged import Abridged
from console.base.values.immutable import Immutable
from console.change.actions.pools import persist
from console.change.actions.pools import servers as pool
from console.change.actions.pools.addition import Added, draft_addition
from console.change.actions.pools.persist import Parameters
from console.change.actions.pools.removal import draft_removal
from console.change.actions.pools.weights import draft_weight_change
from console.change.operations.pools.session_wait import END_SESSIONS, make_session_wait_step
from console.change.operations.pools.traffic_notes import list_drain_notes
from console.change.values.plan import Step
from console.change.values.pool_change import PoolChange, join_changes
from console.cluster.remaining_traffic import may_have_sessions
from console.cluster.snapshot import Admin, AppServer, Health, Snapshot
lazy from console.cluster.findings.pools import join_backend_names

MIN_STABLE_TIME_S = 1.0


class Withdrawn(Immutable):
    """The server has no clients, and is drained or in maintenance."""

    admin: Admin
    stops: bool = False
    """Whether its service is stopped next, so that no new request may arrive either."""


class Ready(Immutable):
    """The server passes every health check, and gets clients."""


class Restored(Immutable):
    """The server is back, after a restart, in the states that it has now."""

    must_work: bool
    """Whether a server that is ready now must pass every health check again."""


class Weighted(Immutable):
    """The server has this weight in every backend."""

    weight: int


class Removed(Immutable):
    """The server is in no backend."""


WantedState = Withdrawn | Ready | Restored | Weighted | Added | Removed


def draft_pool_change(snapshot: Snapshot, server: AppServer, wanted: WantedState, parameters: Parameters) -> PoolChange:
    """Return the steps that give the server this state on every load balancer, and the lines that make it last."""
    match wanted:
        case Withdrawn():
            if wanted.admin is Admin.DRAIN:
                running = _draft_drain(snapshot, server, parameters)
            else:
                running = _draft_maint(snapshot, server, parameters, stops=wanted.stops)
            return join_changes(running, persist.persist_withdrawal(snapshot, server, wanted.admin, parameters))
        case Ready():
            return join_changes(_draft_return(server), persist.persist_return(snapshot, server, parameters))
        case Restored():
            return _draft_restoration(server, must_work=wanted.must_work)
        case Weighted():
            return draft_weight_change(snapshot, server, wanted.weight, parameters)
        case Added():
            return draft_addition(snapshot, server, wanted, parameters)
        case Removed():
            return draft_removal(snapshot, server, parameters)


def _draft_drain(snapshot: Snapshot, server: AppServer, parameters: Parameters) -> PoolChange:
    """Drain on all load balancers or on none, then wait until no session is left."""
    in_maint = [entry for entry in server.entries if entry.admin is Admin.MAINT]
    kept = in_maint if server.health is Health.DOWN and any(entry.sticky for entry in in_maint) else []
    backends = join_backend_names(kept)
    kept_note = f"{server.name} is down and stays in maintenance in {backends}, or sticky clients would return."
    drained = replace(server, entries=tuple(entry for entry in server.entries if entry not in kept))
    drain_step = pool.make_drain_step(snapshot, server, drained.entries)
    wait_step = make_session_wait_step(snapshot, server, server.entries, float(parameters["deadline"]))
    has_work = drain_step or server.has_flag or may_have_sessions(server)
    return PoolChange(
        steps=tuple(step for step in (drain_step, wait_step) if step) if has_work else (),
        notes=(*([kept_note] if kept else ()), *list_drain_notes(snapshot, drained, then_maint=False)),
    )


def _draft_maint(snapshot: Snapshot, server: AppServer, parameters: Parameters, *, stops: bool) -> PoolChange:
    stops_anyway = stops and parameters.get("at-deadline") == END_SESSIONS
    steps = pool.make_maint_steps(
        snapshot, server, float(parameters["deadline"]), stops=stops, stops_anyway=stops_anyway
    )
    return PoolChange(steps=steps, notes=list_drain_notes(snapshot, server))


def _draft_return(server: AppServer) -> PoolChange:
    """Return the change that makes the server ready; it has no step if the server is ready everywhere."""
    description = f"make {server.name} ready {pool.describe_means(server)}"
    step = pool.plan_admin_state_change(server.entries, Admin.READY, description)
    if step is None:
        return PoolChange()
    return _watch_return(server, replace(step, proof=pool.make_serving_proof(server)))


def _draft_restoration(server: AppServer, *, must_work: bool) -> PoolChange:
    name = server.name
    if server.admin_states == {Admin.MAINT} or server.is_always_ready:
        return PoolChange()
    description = Abridged(f"restore the state of {name} in every pool", f"restore the state of {name}")
    step = pool.make_state_restore_step(description, server.entries)
    if must_work and server.admin_states == {Admin.READY}:
        description = Abridged(f"make {name} ready in every pool", f"make {name} ready")
        step = replace(step, description=description, proof=pool.make_serving_proof(server))
    return _watch_return(server, step)


def _watch_return(server: AppServer, step: Step) -> PoolChange:
    timeout_s = pool.get_return_timeout_s(server)
    return PoolChange(steps=(replace(step, timeout_s=timeout_s, stable_for_s=MIN_STABLE_TIME_S),))
