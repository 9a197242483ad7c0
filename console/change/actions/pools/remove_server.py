"""remove-server: drain an application server, then delete it from every pool."""

from collections.abc import Iterator, Mapping

from msgspec.structs import replace

from console.change.actions.pools import drain, persist
from console.change.actions.pools import servers as pool
from console.change.actions.pools.add_server import list_backends_without_server
from console.change.actions.pools.down_balancers import skip_down_balancers
from console.change.actions.pools.unmanaged import require_managed_balancer
from console.change.operations.pools.abilities import check_drains_are_kept
from console.change.operations.pools.join_proofs import ServerDeleted, ServerPresent
from console.change.operations.pools.operations import AddServers, DeleteServers, ServerSpec, to_backend_server
from console.change.operations.pools.persist_option import PERSIST_PARAMETER
from console.change.operations.pools.session_wait import make_session_wait_step
from console.change.operations.pools.traffic_notes import list_drain_notes
from console.change.values.action import Action, ParameterValue, ReverseAction
from console.change.values.plan import Check, Plan, PlannedHold, Step
from console.cluster.snapshot import Admin, AppServer, Snapshot
from console.cluster.snapshot.activity import Effect
from console.ports.protocols import AddsServers

DELETE_TIMEOUT_S = 30.0
"""The time limit for the last connection to close."""


def make_plan(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    """The steps of maintenance, a wait for remaining sessions, then deletion on all load balancers or on none."""
    server = pool.find_server(snapshot, target)
    maint_plan = drain.make_maint_plan(snapshot, target, parameters, f"Remove {target} from the backends")
    wait = make_session_wait_step(snapshot, server, server.entries, float(parameters["deadline"]), last=True)
    steps = (*maint_plan.steps, wait) if wait and wait not in maint_plan.steps else maint_plan.steps
    balancers = {entry.balancer for entry in server.entries}
    plan = replace(
        maint_plan,
        checks=(*maint_plan.checks, *_check_deletable(server), *check_drains_are_kept(snapshot, target, balancers)),
        steps=(*steps, _make_delete_step(server)) if server.entries else (),
        state_fingerprint=(*maint_plan.state_fingerprint, *pool.make_weight_fingerprint(server)),
        notes=list_drain_notes(snapshot, server),
        hold=PlannedHold(admin_state=Admin.READY),  # a deleted server needs no hold
    )
    configured = [to_backend_server(entry) for entry in server.entries if not entry.dynamic]
    configured += persist.list_deleted_entries(snapshot, server)
    return persist.persist_lines(plan, snapshot, configured, parameters, lambda line, _: None)


def _check_deletable(server: AppServer) -> Iterator[Check]:
    """A failed check for each backend that cannot delete the server at run time."""
    fix = f"use `maint {server.name}`, remove its configuration lines and reload"
    for entry in server.entries:
        if entry.refuses_deletion:
            name = f"{entry.balancer} can delete {entry.backend}/{entry.server} without a reload"
            yield Check(name=name, ok=False, actual=f"no: {entry.refuses_deletion}", expected="yes", fix=fix)


def _make_delete_step(server: AppServer) -> Step:
    entries = pool.list_backend_entries(server)
    before = tuple(
        ServerSpec(
            location=to_backend_server(entry),
            address=entry.address,
            weight=entry.weight,
            options=entry.options,
            has_health_check=entry.checked,
        )
        for entry in server.entries
    )
    return Step(
        description=f"delete {server.name} on every load balancer",
        op=DeleteServers(entries),
        proof=ServerDeleted(entries),
        undo=AddServers(before, best_effort=True),
        undo_note=f"add {server.name} again",
        undo_proof=ServerPresent(before),
        timeout_s=DELETE_TIMEOUT_S,
    )


def _check_resume(snapshot: Snapshot, plan: Plan) -> tuple[Check, ...]:
    """After the deletion, only the lines in the configuration are left to remove."""
    server = snapshot.find_app_server(plan.target)
    if not (server and server.entries):
        return ()
    return (*make_plan(snapshot, plan.target, plan.parameters).checks, *_check_partly_deleted(server, plan))


def _check_partly_deleted(server: AppServer, plan: Plan) -> Iterator[Check]:
    """The steps that take it out of service cannot be repeated where it is already deleted."""
    planned = {entry for step in plan.steps if isinstance(step.op, DeleteServers) for entry in step.op.backend_servers}
    deleted = planned - set(pool.list_backend_entries(server))
    if deleted and any(entry.admin is not Admin.MAINT for entry in server.entries):
        yield Check(
            name=f"{server.name} in maintenance where it is not deleted",
            ok=False,
            actual="no",
            expected="yes",
            fix=f"close this run, and run `remove-server {server.name}` again",
        )


def _find_reversal(plan: Plan, before: Snapshot) -> ReverseAction | None:
    # `add-server` adds the server to every pool, also to those that it was not in, and never as a backup.
    server = before.find_app_server(plan.target)
    if list_backends_without_server(before, plan.target) or (server and any(entry.backup for entry in server.entries)):
        return None
    return ReverseAction(action="add-server", target=plan.target)


UNMANAGED_FIX = "ask the owner of the load balancer to remove {}, then delete its node in the cluster file"
ACTION = Action(
    name="remove-server",
    description="Drain a server, then delete it from every backend",
    tier="app",
    effect=Effect.REMOVE,
    draft_plan=require_managed_balancer(skip_down_balancers(make_plan), UNMANAGED_FIX),
    find_reversal=_find_reversal,
    check_resume=_check_resume,
    capabilities=(AddsServers,),
    parameters=(*drain.PARAMETERS, PERSIST_PARAMETER),
    list_targets=pool.list_servers,
    is_destructive=True,
)
