"""Functions that the pool actions share: finding a server, and the steps that take it out of service."""

from collections.abc import Sequence
from statistics import median_low

from msgspec.structs import replace

from console.base.values.abridged import Abridged
from console.base.values.text import join_names
from console.change.operations.nodes.proofs import ServerHealthy
from console.change.operations.pools.flag_return import GetsRequestsAgain
from console.change.operations.pools.operations import AgentStates, BackendServer, SetAdminState, to_backend_server
from console.change.operations.pools.proofs import HasAdminState, ServesTraffic
from console.change.operations.pools.session_wait import END_SESSIONS, make_session_wait_step
from console.change.values.action import ReverseAction
from console.change.values.plan import Plan, PlanError, Step
from console.change.values.proof import Proof
from console.cluster.remaining_traffic import may_have_sessions
from console.cluster.snapshot import Admin, AppServer, Health, PoolMember, Snapshot

RETURN_TIMEOUT_S = 30.0
FLAG_FIX = "set up flags, as `watchkeeper help use-any-load-balancer` shows, or ask the owner of the load balancer"
AdminStates = tuple[tuple[BackendServer, Admin], ...]


def list_servers(snapshot: Snapshot) -> tuple[str, ...]:
    """The application servers that are in a pool."""
    return tuple(server.name for server in snapshot.app_servers if server.entries)


def find_server(snapshot: Snapshot, name: str) -> AppServer:
    """The application server with this name. Raises PlanError with the closest name."""
    server = snapshot.find_app_server(name)
    if server is None:
        raise PlanError.from_unknown_name("application server", name, [server.name for server in snapshot.app_servers])
    return server


def list_backend_entries(server: AppServer) -> tuple[BackendServer, ...]:
    return tuple(map(to_backend_server, server.entries))


def make_state_fingerprint(server: AppServer) -> tuple[tuple[str, str], ...]:
    """The state that a pool plan is valid for."""
    return (
        (f"{server.name} health", str(server.health)),
        *((str(to_backend_server(pool)), _describe_entry(pool)) for pool in server.entries),
    )


def _describe_entry(entry: PoolMember) -> str:
    """Return the state and the check of an entry, for a fingerprint.

    A load balancer treats a server as up until its first health check, so a reload does not outdate a plan.
    """
    is_being_checked = entry.known and entry.checked and entry.admin in (Admin.READY, Admin.DRAIN)
    check = Health.UP if is_being_checked and entry.check is Health.UNKNOWN else entry.check
    return f"{entry.admin}, check {check}"


def make_weight_fingerprint(server: AppServer) -> tuple[tuple[str, str], ...]:
    return tuple((f"{to_backend_server(pool)} weight", str(pool.weight)) for pool in server.entries)


def find_median_weight(snapshot: Snapshot, balancer: str, backend: str, excluded: str) -> int:
    """The median weight of the other servers in a backend; 1 if there are none."""
    others = (entry for server in snapshot.app_servers if server.name != excluded for entry in server.entries)
    regular = (entry for entry in others if (entry.balancer, entry.backend) == (balancer, backend) and not entry.backup)
    weights = [entry.weight for entry in regular if entry.weight > 0]
    return median_low(weights) if weights else 1


def can_drain(snapshot: Snapshot, entry: PoolMember | BackendServer) -> bool:
    """Whether a server can be drained there; assumed until the backend has been read."""
    backend = snapshot.find_backend(entry.balancer, entry.backend)
    return backend is None or not backend.refuses_drain


def make_maint_steps(
    snapshot: Snapshot, server: AppServer, deadline_s: float, *, stops: bool = False, stops_anyway: bool = False
) -> tuple[Step, ...]:
    """Drain where possible, wait for sessions, then maintenance, and wait for the sessions that a drain cannot end.

    A server that is already in maintenance needs only the last wait, if it has sessions or `stops` next. A flag
    cannot end sessions, so its wait may end at the deadline only if the server `stops_anyway`.
    """
    short = f"put {server.name} into maintenance"
    description = Abridged(f"{short} {describe_means(server)}", short)
    maint_step = plan_admin_state_change(server.entries, Admin.MAINT, description)
    last_wait = make_session_wait_step(snapshot, server, server.entries, deadline_s, last=True, stops=stops)
    if server.has_flag:  # for the load balancer, a drain is the same; a flag that is already set proves nothing
        if last_wait and stops_anyway:
            last_wait = replace(last_wait, timeout_choices=(*last_wait.timeout_choices, END_SESSIONS))
        return tuple(step for step in (maint_step, last_wait) if step)
    if maint_step is None:
        return (last_wait,) if last_wait and (stops or may_have_sessions(server)) else ()
    counted = [pool for pool in server.entries if can_drain(snapshot, pool) and pool.sessions is not None]
    # A sticky client can begin a request at any time before the maintenance.
    drain_suffices = len(counted) == len(server.entries) and not any(pool.sticky or pool.bypasses for pool in counted)
    # Where only the maintenance stops new requests, a busy server would never be without a session. It is still
    # waited for if the maintenance would cut those sessions off.
    awaited = [pool for pool in counted if pool.maint_ending_rule or not any(b.ends_with_maint for b in pool.bypasses)]
    first_wait = make_session_wait_step(snapshot, server, awaited, deadline_s, precedes_maint=True)
    if first_wait and not (drain_suffices or any(pool.maint_ending_rule for pool in awaited)):
        first_wait = replace(first_wait, stable_for_s=0.0)  # the last wait covers a request that begins meanwhile
    steps = (
        # From maintenance, a drain would bring sticky clients back.
        make_drain_step(snapshot, server, [pool for pool in server.entries if pool.admin is not Admin.MAINT]),
        first_wait,
        maint_step,
        None if drain_suffices else last_wait,
    )
    return tuple(step for step in steps if step)


def make_drain_step(snapshot: Snapshot, server: AppServer, pools: Sequence[PoolMember]) -> Step | None:
    """The step that drains each of these backends that supports it; None if there is nothing to drain."""
    draining = [pool for pool in pools if can_drain(snapshot, pool)]
    description = f"drain {server.name} on {join_names(pool.balancer for pool in draining)}"
    if len(draining) == len(server.entries):
        description = Abridged(f"drain {server.name} {describe_means(server)}", f"drain {server.name}")
    return plan_admin_state_change(draining, Admin.DRAIN, description)


def plan_admin_state_change(pools: Sequence[PoolMember], admin: Admin, description: str) -> Step | None:
    """The step that sets one state in all these backends; None if all have it already, also in their state files."""
    pools = [pool for pool in pools if not pool.is_always_ready]
    is_saved = not any(pool.needs_saving for pool in pools)
    if is_saved and all(pool.admin is admin and not _agent_differs(pool, admin) for pool in pools):
        return None
    before = _list_current_states(pools)
    after = list_states(pools, admin)
    agents = _list_unusual_agent_states(pools)
    # If the step leaves an agent check as it is, only the state shows that the step was rolled back.
    switched = _list_unusual_agent_states([pool for pool in pools if _agent_differs(pool, admin)])
    step = make_admin_state_step(description, before, after)
    undo = SetAdminState(before, best_effort=True, agents=agents)
    return replace(step, undo=undo, undo_proof=HasAdminState(before, agents=switched))


def make_state_restore_step(description: str, pools: Sequence[PoolMember]) -> Step:
    """The step that leads from maintenance back to the current states and agent checks."""
    states = _list_current_states(pools)
    agents = _list_unusual_agent_states(pools)
    step = make_admin_state_step(description, list_states(pools, Admin.MAINT), states)
    return replace(step, op=SetAdminState(states, agents=agents), proof=HasAdminState(states, agents=agents))


def make_admin_state_step(description: str, before: AdminStates, after: AdminStates) -> Step:
    """The step from one administrative state to another, with its rollback."""
    return Step(
        description=description,
        op=SetAdminState(after),
        proof=HasAdminState(after),
        undo=SetAdminState(before, best_effort=True),
        undo_note=f"set the state back to {join_names((admin for _, admin in before), 'or')}",
        undo_proof=HasAdminState(before),
    )


def list_states(pools: Sequence[PoolMember], admin: Admin) -> AdminStates:
    return tuple((to_backend_server(pool), admin) for pool in pools)


def _list_current_states(pools: Sequence[PoolMember]) -> AdminStates:
    return tuple((to_backend_server(pool), pool.admin) for pool in pools)


def _list_unusual_agent_states(pools: Sequence[PoolMember]) -> AgentStates:
    return tuple((to_backend_server(pool), bool(pool.agent)) for pool in pools if _agent_differs(pool, pool.admin))


def _agent_differs(pool: PoolMember, admin: Admin) -> bool:
    """Whether the agent check must be switched: on while the server is ready, off while it is out of service."""
    return pool.agent is not None and pool.agent is not (admin is Admin.READY)


def describe_means(server: AppServer) -> str:
    """Return how the server's state is changed, as the end of a step's description."""
    return "through its flag" if server.has_flag else "on every load balancer"


def get_return_timeout_s(server: AppServer) -> float:
    return RETURN_TIMEOUT_S + max((entry.flag_wait_s or 0.0 for entry in server.entries), default=0.0)


def make_serving_proof(server: AppServer) -> Proof:
    """The proof that the server is healthy and receives traffic in each of its backends."""
    if server.is_always_ready:
        return ServerHealthy(server.name)
    for entry in server.entries:
        if entry.flag_wait_s is not None:
            return GetsRequestsAgain(to_backend_server(entry), entry.flag_wait_s)
    disabled = [pool for pool in server.entries_disabled_by_balancer if pool.admin is Admin.READY]
    unchecked = tuple(to_backend_server(pool) for pool in server.entries if not pool.checked or pool in disabled)
    slots = tuple(to_backend_server(pool) for pool in server.entries if pool.is_slot)
    return ServesTraffic(server.name, list_backend_entries(server), unchecked, slots)


def find_admin_state_reversal(plan: Plan, before: Snapshot) -> ReverseAction | None:
    """The action that is named after the previous state of the server; None if its pools differed."""
    server = before.find_app_server(plan.target)
    if server is None or len(server.admin_states) != 1:
        return None
    admin = server.entries[0].admin
    parameters = list_exact_state_options(admin) if any(entry.sticky for entry in server.entries) else ()
    return ReverseAction(action=admin.value, target=plan.target, parameters=parameters)


def list_exact_state_options(admin: Admin) -> tuple[tuple[str, str], ...]:
    """The options with which the action of that name ends in this state; a plain drain can end in maintenance."""
    return (("sticky", "keep"),) if admin is Admin.DRAIN else ()
