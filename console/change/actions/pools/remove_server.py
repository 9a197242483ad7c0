"""remove-server: drain an application server, then delete it from every pool."""

from collections.abc import Iterator, Mapping

from msgspec.structs import replace

from console.change.actions.pools import drain, persist, reloads
from console.change.actions.pools import servers as pool
from console.change.actions.pools.down_balancers import skip_down_balancers
from console.change.actions.pools.peers import list_peer_backends
from console.change.actions.pools.unmanaged import require_managed_balancer
from console.change.operations.balancers.reload_operations import (
    AddServersByReload,
    DeleteServersByReload,
    EditAndReload,
)
from console.change.operations.pools.abilities import check_drains_are_kept
from console.change.operations.pools.configuration_operations import LineEdit
from console.change.operations.pools.join_proofs import ServerDeleted, ServerPresent
from console.change.operations.pools.operations import AddServers, DeleteServers, ServerSpec, to_backend_server
from console.change.operations.pools.persist_option import PERSIST_PARAMETER
from console.change.operations.pools.session_wait import make_session_wait_step
from console.change.operations.pools.traffic_notes import list_drain_notes
from console.change.values.action import Action, ParameterValue, ReverseAction
from console.change.values.plan import Check, Plan, PlanError, PlannedHold, Step
from console.cluster.snapshot import Admin, AppServer, Backend, Snapshot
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
    by_reload = _plan_reloads(snapshot, server, parameters)
    plan = replace(
        maint_plan,
        checks=(
            *maint_plan.checks,
            *_check_deletable(server, by_reload),
            *check_drains_are_kept(snapshot, target, balancers),
            *reloads.check_reloads(snapshot, by_reload),
        ),
        steps=(*steps, _make_delete_step(server, by_reload)) if server.entries else (),
        risks=tuple(reloads.list_risks(snapshot, by_reload)),
        state_fingerprint=(*maint_plan.state_fingerprint, *pool.make_weight_fingerprint(server)),
        notes=list_drain_notes(snapshot, server),
        hold=PlannedHold(admin_state=Admin.READY),  # a deleted server needs no hold
    )
    configured = [to_backend_server(entry) for entry in server.entries if not entry.dynamic]
    configured += persist.list_deleted_entries(snapshot, server)
    loaded = [edit for reload in by_reload for edit in reload.edits]
    return persist.persist_lines(plan, snapshot, configured, parameters, lambda line, _: None, loaded=loaded)


def _plan_reloads(
    snapshot: Snapshot, server: AppServer, parameters: Mapping[str, ParameterValue]
) -> tuple[EditAndReload, ...]:
    """A server without a line needs no edit: the reload drops it."""
    needs_reload = {}
    lines = {}
    for entry in server.entries:
        backend = snapshot.find_backend(entry.balancer, entry.backend) or Backend(name=entry.backend)
        location = to_backend_server(entry)
        needs_reload[location] = entry.is_deleted_by_reload or bool(backend.refuses_servers)
        lines[location] = backend.line_written(entry.server)
    reloaded = reloads.choose_reloaded_balancers(snapshot, needs_reload, parameters)
    edits = (LineEdit(location, line.line if line else None, None) for location, line in lines.items())
    return reloads.group_edits(edit for edit in edits if edit.location.balancer in reloaded)


def _check_deletable(server: AppServer, by_reload: tuple[EditAndReload, ...]) -> Iterator[Check]:
    """A failed check for each backend that cannot delete the server in the planned way."""
    fix = f"use `maint {server.name}`, remove its configuration lines and reload"
    for entry in server.entries:
        lacks_reload = entry.is_deleted_by_reload and all(each.balancer != entry.balancer for each in by_reload)
        if reason := entry.refuses_deletion or ("it follows DNS" if lacks_reload else ""):
            name = f"{entry.balancer} can delete {entry.backend}/{entry.server} without a reload"
            yield Check(name=name, ok=False, actual=f"no: {reason}", expected="yes", fix=fix)


def _make_delete_step(server: AppServer, by_reload: tuple[EditAndReload, ...]) -> Step:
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
    undo = AddServers(before, best_effort=True)
    if by_reload:
        undo = AddServersByReload(before, best_effort=True, reloads=reloads.invert(by_reload))
    return Step(
        description=f"delete {server.name} on every load balancer{reloads.describe_reloads(by_reload)}",
        op=DeleteServersByReload(entries, by_reload) if by_reload else DeleteServers(entries),
        proof=ServerDeleted(entries),
        undo=undo,
        undo_note=f"add {server.name} again",
        undo_proof=ServerPresent(before),
        timeout_s=DELETE_TIMEOUT_S + reloads.RELOAD_TIMEOUT_S * len(by_reload),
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
    """`add-server` adds a server to the backends of its peers, and never as a backup."""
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
