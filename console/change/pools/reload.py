"""Notes on what a reload reverts: changes at run time that are not in the load balancer's configuration."""

from collections.abc import Iterable, Mapping

from console.change.model.action import Value
from console.change.pools import abilities, persist
from console.cluster.snapshot import Admin, AppServer, PoolMember, Snapshot
from console.cluster.text import join_names

REVERTS = {Admin.READY: "makes {} ready again", Admin.MAINT: "puts {} into maintenance again"}


def state_notes(
    snapshot: Snapshot, server: AppServer, admin: Admin, parameters: Mapping[str, Value]
) -> tuple[str, ...]:
    """The load balancers whose next reload ends this state of a server."""
    if persist.requested(parameters):
        return ()
    reverted: dict[Admin, list[PoolMember]] = {}
    for entry in _lost(snapshot, server):
        if (configured := _configured(snapshot, entry)) is not admin:
            reverted.setdefault(configured, []).append(entry)
    return tuple(
        f"The next reload of {join_names(entry.balancer for entry in entries)} "
        f"{REVERTS[configured].format(server.name)}." + _hint(snapshot, entries, parameters)
        for configured, entries in reverted.items()
    )


def weight_notes(
    snapshot: Snapshot, server: AppServer, weights: Mapping[tuple[str, str], int], parameters: Mapping[str, Value]
) -> tuple[str, ...]:
    """The weights that the next reload sets again; `weights` has the new ones by load balancer and backend."""
    if persist.requested(parameters):
        return ()
    entries = _lost(snapshot, server)
    differs = [e for e in entries if e.written_weight not in (None, weights[e.balancer, e.backend])]
    unseen = [entry for entry in entries if entry.written_weight is None]
    notes = []
    if differs:
        configured = join_names(f"{entry.written_weight} in {entry.backend} on {entry.balancer}" for entry in differs)
        says = f"The next reload reverts this change: the configuration has weight {configured}."
        notes.append(says + _hint(snapshot, differs, parameters))
    if unseen:
        where = join_names(entry.balancer for entry in unseen)
        notes.append(f"The next reload of {where} sets the weight of {server.name} to the configured one again.")
    return tuple(notes)


def _lost(snapshot: Snapshot, server: AppServer) -> list[PoolMember]:
    """The entries that a reload resets to the configuration; those that are not in it are removed instead."""
    return [entry for entry in server.pools if not entry.dynamic and not abilities.lasts(snapshot, entry)]


def _configured(snapshot: Snapshot, entry: PoolMember) -> Admin:
    """The state after a reload; ready if the configuration cannot be read."""
    backend = snapshot.backend(entry.balancer, entry.backend)
    written = backend.line_written(entry.server) if backend else None
    return Admin.MAINT if written and written.line == written.maint else Admin.READY


def _hint(snapshot: Snapshot, entries: Iterable[PoolMember], parameters: Mapping[str, Value]) -> str:
    """How to keep the change, if the action and the load balancers support it."""
    backends = [snapshot.backend(entry.balancer, entry.backend) for entry in entries]
    writable = all(backend and not backend.refuses_lines for backend in backends)
    return " `--persist` prevents this." if writable and persist.PARAMETER.name in parameters else ""
