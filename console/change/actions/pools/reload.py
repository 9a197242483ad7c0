"""Notes on what a reload reverts: changes at run time that are not in the load balancer's configuration."""

from collections.abc import Iterable, Mapping

from console.change.actions.pools import persist
from console.change.operations.pools import abilities
from console.change.operations.pools.operations import BackendServer, to_backend_server
from console.change.values.action import ParameterValue
from console.cluster.snapshot import Admin, AppServer, PoolMember, Snapshot
from console.cluster.text import join_names

RELOAD_EFFECT_BY_STATE = {Admin.READY: "makes {} ready again", Admin.MAINT: "puts {} into maintenance again"}


def list_admin_state_reset_notes(
    snapshot: Snapshot, server: AppServer, admin: Admin, parameters: Mapping[str, ParameterValue]
) -> tuple[str, ...]:
    """The load balancers whose next reload ends this state of a server."""
    unsaved = _list_state_file_notes(server, admin) + _list_corrected_state_notes(snapshot, server)
    if persist.is_persist_requested(parameters):
        return unsaved if admin is Admin.READY else ()
    reverted: dict[Admin, list[PoolMember]] = {}
    for entry in _list_volatile_entries(snapshot, server):
        if entry.saved is None and (configured := read_configured_state(snapshot, entry)) is not admin:
            reverted.setdefault(configured, []).append(entry)
    return unsaved + tuple(
        f"The next reload of {join_names(entry.balancer for entry in entries)} "
        f"{RELOAD_EFFECT_BY_STATE[configured].format(server.name)}." + _suggest_persist(snapshot, entries, parameters)
        for configured, entries in reverted.items()
    )


def list_weight_reset_notes(
    snapshot: Snapshot,
    server: AppServer,
    weights: Mapping[BackendServer, int],
    parameters: Mapping[str, ParameterValue],
) -> tuple[str, ...]:
    """The weights that the next reload sets again; `weights` has the new ones."""
    if persist.is_persist_requested(parameters):
        return ()
    entries = _list_volatile_entries(snapshot, server)
    changed = [e for e in entries if e.written_weight not in (None, weights[to_backend_server(e)])]
    unknown = [entry for entry in entries if entry.written_weight is None]
    notes = []
    if changed:
        configured = join_names(f"{entry.written_weight} in {entry.backend} on {entry.balancer}" for entry in changed)
        note = f"The next reload reverts this change: the configuration has weight {configured}."
        notes.append(note + _suggest_persist(snapshot, changed, parameters))
    if unknown:
        names = join_names(entry.balancer for entry in unknown)
        notes.append(f"The next reload of {names} sets the weight of {server.name} to the configured one again.")
    return tuple(notes)


def _list_state_file_notes(server: AppServer, admin: Admin) -> tuple[str, ...]:
    """The state files that will have another state than this one."""
    balancers_by_reason: dict[str, list[str]] = {}
    for entry in server.entries:
        if (saved := entry.saved) and saved.predict_save(admin).admin is not admin:
            balancers_by_reason.setdefault(saved.explain_refusal(admin), []).append(entry.balancer)
    return tuple(
        f"The next reload of {join_names(balancers)} can end this state of {server.name}: {reason}."
        for reason, balancers in balancers_by_reason.items()
    )


def _list_corrected_state_notes(snapshot: Snapshot, server: AppServer) -> tuple[str, ...]:
    """A change writes all running states, also those that were set by hand."""
    written = {entry.balancer for entry in server.entries if entry.saves_state}
    others = [
        other.name
        for other in (snapshot.app_servers if written else ())
        for entry in other.known_pool_entries
        if other.name != server.name and entry.balancer in written and entry.differs_from_saved and entry.needs_saving
    ]
    note = f"The state file is outdated for {join_names(others)}. Every change saves all running states."
    return (note,) if others else ()


def _list_volatile_entries(snapshot: Snapshot, server: AppServer) -> list[PoolMember]:
    """The entries that a reload resets to the configuration; those that are not in it are removed instead."""
    return [e for e in server.entries if not e.dynamic and not abilities.keeps_changes_on_reload(snapshot, e)]


def read_configured_state(snapshot: Snapshot, entry: PoolMember) -> Admin:
    """The state after a reload; ready if the configuration cannot be read."""
    backend = snapshot.find_backend(entry.balancer, entry.backend)
    config = backend.line_written(entry.server) if backend else None
    return Admin.MAINT if config and config.line == config.maint else Admin.READY


def _suggest_persist(
    snapshot: Snapshot, entries: Iterable[PoolMember], parameters: Mapping[str, ParameterValue]
) -> str:
    """How to keep the change, if the action and the load balancers support it."""
    backends = [snapshot.find_backend(entry.balancer, entry.backend) for entry in entries]
    writable = all(backend and not backend.refuses_lines for backend in backends)
    return " `--persist` prevents this." if writable and persist.PERSIST_PARAMETER.name in parameters else ""
