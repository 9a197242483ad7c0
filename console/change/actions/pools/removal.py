"""The steps that delete a server from its backends: at run time, or by a reload where only that can."""

from collections.abc import Iterator, Mapping

from console.change.actions.pools import persist, reloads
from console.change.actions.pools import servers as pool
from console.change.actions.pools.checks import check_drains_are_kept
from console.change.actions.pools.persist import Parameters
from console.change.operations.balancers.reload_operations import (
    AddServersByReload,
    DeleteServersByReload,
    EditAndReload,
)
from console.change.operations.pools.configuration_operations import LineEdit
from console.change.operations.pools.join_proofs import ServerDeleted, ServerPresent
from console.change.operations.pools.operations import AddServers, DeleteServers, ServerSpec, to_backend_server
from console.change.operations.pools.session_wait import make_session_wait_step
from console.change.operations.pools.traffic_notes import list_drain_notes
from console.change.values.action import ParameterValue
from console.change.values.plan import Check, Step
from console.change.values.pool_change import PoolChange, join_changes
from console.cluster.snapshot import AppServer, Backend, Snapshot

DELETE_TIMEOUT_S = 30.0
"""The time limit for the last connection to close."""


def draft_removal(snapshot: Snapshot, server: AppServer, parameters: Parameters) -> PoolChange:
    """The steps of maintenance, a wait for remaining sessions, then deletion on all load balancers or on none."""
    deadline_s = float(parameters["deadline"])
    steps = pool.make_maint_steps(snapshot, server, deadline_s)
    wait = make_session_wait_step(snapshot, server, server.entries, deadline_s, last=True)
    if wait and wait not in steps:
        steps += (wait,)
    by_reload = _plan_reloads(snapshot, server, parameters)
    running = PoolChange(
        steps=(*steps, _make_delete_step(server, by_reload)) if server.entries else (),
        checks=(
            *_check_deletable(server, by_reload),
            *check_drains_are_kept(snapshot, server.name, {entry.balancer for entry in server.entries}),
            *reloads.check_reloads(snapshot, by_reload),
        ),
        risks=tuple(reloads.list_risks(snapshot, by_reload)),
        notes=list_drain_notes(snapshot, server),
    )
    configured = [to_backend_server(entry) for entry in server.entries if not entry.dynamic]
    configured += persist.list_deleted_entries(snapshot, server)
    loaded = [edit for reload in by_reload for edit in reload.edits]
    lasting = persist.persist_lines(snapshot, configured, parameters, lambda line, _: None, loaded=loaded)
    return join_changes(running, lasting)


def _plan_reloads(
    snapshot: Snapshot, server: AppServer, parameters: Mapping[str, ParameterValue]
) -> tuple[EditAndReload, ...]:
    """Return the edits that delete the server's lines, for the load balancers that need a reload for it.

    A server without a line needs no edit: the reload drops it.
    """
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
            work = f"delete {entry.backend}/{entry.server} without a reload"
            yield Check(
                name=f"{entry.balancer} can {work}",
                ok=False,
                actual=f"no: {reason}",
                expected="yes",
                fix=fix,
                failure=f"{entry.balancer} cannot {work}: {reason}",
            )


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
