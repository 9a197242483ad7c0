"""What the load balancers support in the backends of a server, and how a plan does without it."""

from collections.abc import Collection, Iterable, Iterator
from itertools import product

from console.base.values.text import join_names
from console.change.operations.pools.operations import BackendServer
from console.change.operations.pools.session_wait import GRACE_PERIOD_S
from console.change.operations.pools.skipped_balancers import list_backend_servers
from console.change.values.plan import Check, Plan
from console.cluster.findings.pools import join_backend_names
from console.cluster.snapshot import Admin, AppServer, PoolMember, Snapshot
from console.ports.capabilities import find_unsupported_reason
from console.ports.protocols.declaration import CAPABILITIES


def can_drain(snapshot: Snapshot, entry: PoolMember | BackendServer) -> bool:
    """Whether a server can be drained there; assumed until the backend has been read."""
    backend = snapshot.find_backend(entry.balancer, entry.backend)
    return backend is None or not backend.refuses_drain


def check_capabilities(snapshot: Snapshot, plan: Plan, protocols: Iterable[type]) -> Iterator[Check]:
    """A failed check for each capability that a backend of the plan lacks; without steps, a backend of its target."""
    if snapshot.unmanaged_balancer:  # the action has refused what it cannot do, with its own way on
        return
    server = snapshot.find_app_server(plan.target)
    entries = list(list_backend_servers(plan.steps)) or (server.known_pool_entries if server else [])
    reloaded = {name for step in plan.steps for name in step.op.reloaded_balancers}
    backends = dict.fromkeys((entry.balancer, entry.backend) for entry in entries if entry.balancer not in reloaded)
    for protocol, (balancer, backend) in product(protocols, backends):
        pool = snapshot.find_backend(balancer, backend)
        if reason := find_unsupported_reason(pool, protocol):
            name = f"{balancer} can {CAPABILITIES[protocol].action_description} in {backend} without a reload"
            fix = f"make this change in the configuration of {balancer}, and reload it"
            if pool and pool.closed_line:
                fix += ", or let plans write that file; `watchkeeper config test` shows what they lack"
            yield Check(name=name, ok=False, actual=reason, expected="yes", fix=fix)


def check_drains_are_kept(snapshot: Snapshot, name: str, balancers: Collection[str]) -> Iterator[Check]:
    """A failed check if the addition or deletion of this server on these load balancers would end another drain."""
    for other in (server for server in snapshot.app_servers if server.name != name):
        drained = (e for e in other.known_pool_entries if e.admin is Admin.DRAIN and e.balancer in balancers)
        if lost := [
            e for e in drained if (pool := snapshot.find_backend(e.balancer, e.backend)) and pool.forgets_drain
        ]:
            yield Check(
                name=f"drain of {other.name}",
                ok=False,
                actual=f"this change reloads {join_names(entry.balancer for entry in lost)}, which ends it",
                expected="kept",
                fix=f"run `maint {other.name}` or `ready {other.name}` first",
            )


def list_uncounted_session_notes(server: AppServer) -> Iterator[str]:
    """The backends in which the end of its sessions is not counted."""
    if uncounted := [pool for pool in server.entries if pool.sessions is None and not pool.is_assumed]:
        yield (
            f"The number of sessions of {server.name} in {join_backend_names(uncounted)} is unknown: the plan waits "
            "for the old workers of the load balancer or, if they cannot be seen, for a grace period of up to "
            f"{GRACE_PERIOD_S:g} s."
        )
