"""remove-server: drain an application server, then delete it from every pool."""

from collections.abc import Iterator, Mapping

from msgspec.structs import replace

from console.change.actions.pools import drain
from console.change.actions.pools import servers as pool
from console.change.actions.pools.checks import check_backends, check_capacity
from console.change.actions.pools.peers import list_peer_backends
from console.change.actions.pools.pool_change import Removed, draft_pool_change
from console.change.operations.pools.operations import DeleteServers
from console.change.operations.pools.persist_option import PERSIST_PARAMETER
from console.change.values.action import Action, ParameterValue, ReverseAction
from console.change.values.plan import Check, Plan, PlanError, PlannedHold
from console.cluster.snapshot import Admin, AppServer, Snapshot
from console.cluster.snapshot.activity import Effect
from console.ports.protocols import AddsServers


def make_plan(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    server = pool.find_server(snapshot, target)
    drain.parse_until_s(parameters)  # it has no effect here, but a wrong value is still an error
    change = draft_pool_change(snapshot, server, Removed(), parameters)
    return Plan(
        title=f"Remove {target} from the backends",
        checks=(*check_backends(snapshot, server), check_capacity(snapshot, server, Admin.MAINT), *change.checks),
        steps=change.all_steps,
        risks=change.risks,
        state_fingerprint=(*pool.make_state_fingerprint(server), *pool.make_weight_fingerprint(server)),
        notes=change.notes,
        hold=PlannedHold(admin_state=Admin.READY),  # a deleted server needs no hold
    )


def _check_resume(snapshot: Snapshot, plan: Plan) -> tuple[Check, ...]:
    """Return the checks of a new plan; none after the deletion, when only lines in the configuration are left."""
    server = snapshot.find_app_server(plan.target)
    if not (server and server.entries):
        return ()
    return (*make_plan(snapshot, plan.target, plan.parameters).checks, *_check_partly_deleted(server, plan))


def _check_partly_deleted(server: AppServer, plan: Plan) -> Iterator[Check]:
    """Yield a failed check if the server is partly deleted, and not in maintenance elsewhere.

    The steps that take it out of service cannot be repeated where it is already deleted.
    """
    planned = {entry for step in plan.steps if isinstance(step.op, DeleteServers) for entry in step.op.backend_servers}
    deleted = planned - set(pool.list_backend_entries(server))
    if deleted and any(entry.admin is not Admin.MAINT for entry in server.entries):
        yield Check(
            name=f"{server.name} in maintenance where it is not deleted",
            ok=False,
            actual="no",
            expected="yes",
            failure=f"{server.name} is deleted in some backends, and not in maintenance in the others",
            fix=f"close this run, and run `remove-server {server.name}` again",
        )


def _find_reversal(plan: Plan, before: Snapshot) -> ReverseAction | None:
    """Return `add-server`, if that restores exactly the former entries.

    `add-server` adds a server to the backends of its peers, and never as a backup.
    """
    server = before.find_app_server(plan.target)
    if server is None or any(entry.backup for entry in server.entries):
        return None
    removed = replace(server, entries=())
    after = replace(before, app_servers=tuple(removed if each is server else each for each in before.app_servers))
    try:
        backends = list_peer_backends(after, removed)
    except PlanError:
        return None
    joined = {(e.balancer, e.backend) for each in after.app_servers for e in each.entries if e.backend in backends}
    if joined != {(entry.balancer, entry.backend) for entry in server.entries}:
        return None
    return ReverseAction(action="add-server", target=plan.target)


ACTION = Action(
    name="remove-server",
    description="Drain a server, then delete it from every backend",
    tier="app",
    effect=Effect.REMOVE,
    draft_plan=make_plan,
    changes_pools=True,
    unmanaged_fix="ask the owner of the load balancer to remove {}, then delete its node in the cluster file",
    find_reversal=_find_reversal,
    check_resume=_check_resume,
    capabilities=(AddsServers,),
    parameters=(*drain.PARAMETERS, PERSIST_PARAMETER),
    list_targets=pool.list_servers,
    is_destructive=True,
)
