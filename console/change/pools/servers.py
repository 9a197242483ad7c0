"""Functions that the pool actions share: finding a server, and the steps that take it out of service."""

from collections.abc import Sequence
from statistics import median_low

from console.change.model.action import Reversal
from console.change.model.plan import Plan, PlanError, Step, make_wait_step
from console.change.pools.abilities import drains
from console.change.pools.operations import BackendServer, EndSessions, SetAdmin
from console.change.pools.proofs import AdminIs, NoSessions, Serves
from console.cluster.diagnoses.pools import places
from console.cluster.snapshot import Admin, AppServer, PoolMember, Snapshot, all_sessions
from console.cluster.text import count, join_names

IDLE_FOR_S = 1.0
"""How long a server must have no sessions before it counts as drained."""
CHOICES = ("wait", "extend", "end-sessions", "undo")
"""The possible actions if sessions remain at the deadline."""
States = tuple[tuple[BackendServer, Admin], ...]


def servers(snapshot: Snapshot) -> tuple[str, ...]:
    """The application servers that are in a pool."""
    return tuple(server.name for server in snapshot.app_servers if server.pools)


def find(snapshot: Snapshot, name: str) -> AppServer:
    """The application server with this name. Raises PlanError with the closest name."""
    server = snapshot.app_server(name)
    if server is None:
        names = [server.name for server in snapshot.app_servers]
        raise PlanError.for_unknown("application server", name, names)
    return server


def place(pool: PoolMember) -> BackendServer:
    """The load balancer, backend and server name of a pool entry."""
    return BackendServer(pool.balancer, pool.backend, pool.server)


def fingerprint(server: AppServer) -> tuple[tuple[str, str], ...]:
    """The state that a pool plan is valid for."""
    return (
        (f"{server.name} health", str(server.health)),
        *((str(place(pool)), f"{pool.admin}, check {pool.check}") for pool in server.pools),
    )


def usual_weight(snapshot: Snapshot, balancer: str, backend: str, but: str) -> int:
    """The median weight of the other servers in a backend; 1 if there are none."""
    others = [
        pool.weight
        for server in snapshot.app_servers
        for pool in server.pools
        if (pool.balancer, pool.backend) == (balancer, backend)
        and server.name != but
        and pool.weight > 0
        and not pool.backup
    ]
    return median_low(others) if others else 1


def sticky_notes(server: AppServer, *, maintained: bool = True) -> tuple[str, ...]:
    """What can work against a drain: sticky sessions and agent checks; with `maintained`, maintenance follows it."""
    agents = [pool for pool in server.pools if pool.agent is not None]
    says = f"The agent check of {server.name} in {places(agents)} is turned off until `ready {server.name}`"
    agent = (f"{says}, so that it cannot end this state.",) if agents else ()
    pinned = [pool for pool in server.pools if pool.sticky]
    if not pinned:
        return agent
    where = ", ".join(sorted({f"{pool.backend} on {pool.balancer}" for pool in pinned}))
    now = all_sessions(pinned)
    sessions = "unknown number of sessions" if now is None else count(now, "session")
    moved = "The maintenance that follows moves them" if maintained else "Only `maint` moves them"
    return (
        *agent,
        f"Sticky sessions in {where}: clients with a cookie for {server.name} still reach it while it drains "
        f"({sessions} now). {moved} to other servers.",
    )


def taken_out(snapshot: Snapshot, server: AppServer, deadline_s: float, *, stops: bool = False) -> tuple[Step, ...]:
    """Drain where possible, wait for sessions, then maintenance, and wait for the sessions that a drain cannot end.

    A server that is already in maintenance needs no step; if it `stops` next, its sessions are still waited for.
    """
    maintained = set_admin(server.pools, Admin.MAINT, f"put {server.name} into maintenance on every load balancer")
    last_wait = wait_idle(snapshot, server, server.pools, deadline_s, last=True)
    if maintained is None:
        return (last_wait,) if stops and last_wait else ()
    counted = [pool for pool in server.pools if drains(snapshot, pool) and pool.sessions is not None]
    # A sticky client can begin a request at any time before the maintenance.
    drain_suffices = len(counted) == len(server.pools) and not any(pool.sticky for pool in counted)
    steps = (
        # From maintenance, a drain would bring sticky clients back.
        drained_on(snapshot, server, [pool for pool in server.pools if pool.admin is not Admin.MAINT]),
        wait_idle(snapshot, server, counted, deadline_s),
        maintained,
        None if drain_suffices else last_wait,
    )
    return tuple(step for step in steps if step)


def drained_on(snapshot: Snapshot, server: AppServer, pools: Sequence[PoolMember]) -> Step | None:
    """The step that drains each of these backends that supports it; None if there is nothing to drain."""
    draining = [pool for pool in pools if drains(snapshot, pool)]
    every = (
        "every load balancer" if len(draining) == len(server.pools) else join_names(pool.balancer for pool in draining)
    )
    return set_admin(draining, Admin.DRAIN, f"drain {server.name} on {every}")


def set_admin(pools: Sequence[PoolMember], admin: Admin, does: str) -> Step | None:
    """The step that sets one state in all these backends; None if all have it already."""
    if all(pool.admin is admin and not _agent_differs(pool, admin) for pool in pools):
        return None
    after = tuple((place(pool), admin) for pool in pools)
    before = tuple((place(pool), pool.admin) for pool in pools)
    return make_admin_step(does, before, after)


def make_admin_step(description: str, before: States, after: States) -> Step:
    """The step from one administrative state to another, with its rollback."""
    undo = SetAdmin(before, thorough=True)
    return Step(does=description, op=SetAdmin(after), proof=AdminIs(after), undo=undo, undone=AdminIs(before))


def _agent_differs(pool: PoolMember, admin: Admin) -> bool:
    """Whether the agent check must be switched: on while the server is ready, off while it is out of service."""
    return pool.agent is not None and pool.agent is not (admin is Admin.READY)


def serves_again(server: AppServer) -> Serves:
    """The proof that the server is healthy and receives traffic in each of its backends."""
    unchecked = tuple(place(pool) for pool in server.pools if not pool.checked)
    return Serves(server.name, tuple(place(pool) for pool in server.pools), unchecked)


def wait_idle(
    snapshot: Snapshot, server: AppServer, pools: Sequence[PoolMember], deadline_s: float, *, last: bool = False
) -> Step | None:
    """The step that waits for sessions to end, and asks what to do at the deadline; None without backends.

    The `last` wait is that in maintenance.
    """
    if not pools:
        return None
    counted = [pool for pool in pools if pool.sessions is not None]
    ending = tuple(
        place(pool)
        for pool in counted
        if (backend := snapshot.backend(pool.balancer, pool.backend)) is None or not backend.refuses_ending
    )
    uncounted = tuple(place(pool) for pool in pools if pool.sessions is None)
    return make_wait_step(
        f"wait until {server.name} has no {'requests in flight' if last else 'sessions'}",
        NoSessions(tuple(map(place, pools)), uncounted),
        deadline_s,
        steady_s=IDLE_FOR_S,
        asks=CHOICES if ending or uncounted else tuple(choice for choice in CHOICES if choice != "end-sessions"),
        ends=EndSessions(ending) if ending else None,
    )


def restore_admin(plan: Plan, before: Snapshot) -> Reversal | None:
    """The action that is named after the previous state of the server; None if its pools differed."""
    server = before.app_server(plan.target)
    return (
        Reversal(action=server.pools[0].admin.value, target=plan.target) if server and len(server.admins) == 1 else None
    )
