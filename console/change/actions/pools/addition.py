"""The steps and lines that add a server to backends: at run time, or by a reload where only that can."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial

from msgspec.structs import replace

from console.base.values.address import is_ip, join_address, normalize_host, split
from console.base.values.immutable import Immutable
from console.base.values.text import join_names
from console.change.actions.pools import persist, ramp, reloads
from console.change.actions.pools.checks import check_drains_are_kept
from console.change.actions.pools.model_server import find_modelled_backend
from console.change.actions.pools.persist import Parameters
from console.change.operations.balancers.reload_operations import EditAndReload
from console.change.operations.pools.configuration_operations import LineEdit, must_last
from console.change.operations.pools.operations import BackendServer, ServerSpec, to_backend_server
from console.change.values.action import ParameterValue
from console.change.values.plan import Check
from console.change.values.pool_change import PoolChange, join_changes
from console.cluster.snapshot import AppServer, Backend, PoolMember, Snapshot, WrittenLine


class Added(Immutable):
    """The server is in these backends too, with its final weights."""

    entries: tuple[ServerSpec, ...]
    model: AppServer | None
    """The peer whose settings it gets."""


def draft_addition(snapshot: Snapshot, server: AppServer, wanted: Added, parameters: Parameters) -> PoolChange:
    entries = wanted.entries
    model = wanted.model
    locations = [entry.location for entry in entries]
    lasting = (*entries, *_list_temporary_entries(snapshot, server)) if entries else ()
    written = [entry.location for entry in lasting] if must_last(snapshot, parameters) else locations
    by_reload = _plan_reloads(snapshot, model, entries, parameters)
    reloaded = {reload.balancer for reload in by_reload}
    at_run_time = tuple(entry for entry in entries if entry.location.balancer not in reloaded)
    hold_s = float(parameters["hold"])
    like = model.name if model else ""
    running = PoolChange(
        steps=ramp.make_ramp_up_steps(snapshot, server.name, entries, hold_s, like, by_reload) if entries else (),
        checks=(
            *check_drains_are_kept(snapshot, server.name, {location.balancer for location in locations}),
            *_check_lines(snapshot, written),
            *(_check_present_lines(snapshot, server, entries) if must_last(snapshot, parameters) else ()),
            *reloads.check_reloads(snapshot, by_reload),
        ),
        risks=tuple(reloads.list_risks(snapshot, by_reload)),
        notes=(*_list_backend_notes(snapshot, at_run_time), *ramp.list_plan_notes(snapshot, entries)),
    )
    format_line = partial(_format_server_line, snapshot, model, lasting)
    loaded = [edit for reload in by_reload for edit in reload.edits]
    return join_changes(running, persist.persist_lines(snapshot, written, parameters, format_line, loaded=loaded))


def find_host_name(snapshot: Snapshot, name: str) -> str:
    """Return the host name of a node; empty if the cluster file has an IP address for it."""
    node = snapshot.find_node(name)
    host = split(node.address)[0] if node else ""
    return "" if is_ip(host) else host


def list_backend_peers(snapshot: Snapshot, balancer: str, backend: str) -> list[PoolMember]:
    entries = (entry for server in snapshot.app_servers for entry in server.entries)
    return [entry for entry in entries if (entry.balancer, entry.backend) == (balancer, backend)]


def _format_server_line(
    snapshot: Snapshot,
    model: AppServer | None,
    entries: tuple[ServerSpec, ...],
    configured: WrittenLine | None,
    location: BackendServer,
) -> str | None:
    """A new line in the format of the load balancer, or the one that it still has; None if unknown."""
    [entry] = [entry for entry in entries if entry.location == location]
    if configured and configured.is_disabled:
        return configured.line if configured.is_disabled_by_hand else configured.ready
    if configured:
        return configured.format_with_weight(entry.weight)
    backend = find_modelled_backend(snapshot, model, entry)
    return _format_new_line(snapshot, backend, entry) if backend.line else None


def _plan_reloads(
    snapshot: Snapshot,
    model: AppServer | None,
    entries: tuple[ServerSpec, ...],
    parameters: Mapping[str, ParameterValue],
) -> tuple[EditAndReload, ...]:
    """The disabled lines, for the load balancers that get the server by a reload."""
    backends = {entry.location: find_modelled_backend(snapshot, model, entry) for entry in entries}
    needs_reload = {location: bool(each.refuses_servers) or each.prefers_reload for location, each in backends.items()}
    reloaded = reloads.choose_reloaded_balancers(snapshot, needs_reload, parameters)
    edits = []
    for entry in (each for each in ramp.set_first_weights(snapshot, entries) if each.location.balancer in reloaded):
        backend = backends[entry.location]
        line = backend.line_written(entry.location.server)
        closed = _format_new_line(snapshot, replace(backend, line=backend.closed_line), entry)
        edits.append(LineEdit(entry.location, line.line if line else None, closed))
    return reloads.group_edits(edits)


def _format_new_line(snapshot: Snapshot, backend: Backend, entry: ServerSpec) -> str:
    """Return the configuration line of a new server.

    It has the host name if the other servers have one there, so that a reload follows a change of its address.
    """
    location = entry.location
    host = find_host_name(snapshot, location.server)
    has_names = any(peer.host_name for peer in list_backend_peers(snapshot, location.balancer, location.backend))
    address = join_address(host, split(entry.address)[1]) if host and has_names else entry.address
    line = backend.line_of(location.server, address, entry.weight, host)
    if not _is_backup(snapshot, entry):
        return line
    settings, mark, comment = line.rpartition(" # ") if backend.line == backend.closed_line else (line, "", "")
    return f"{settings} {backend.backup_option}{mark}{comment}"


def _is_backup(snapshot: Snapshot, entry: ServerSpec) -> bool:
    backend = snapshot.find_backend(entry.location.balancer, entry.location.backend)
    return backend is not None and entry.options.split()[-1:] == [backend.backup_option]


def _list_backend_notes(snapshot: Snapshot, entries: tuple[ServerSpec, ...]) -> Iterator[str]:
    """The notes of the load balancers on added servers."""
    by_note: dict[str, list[str]] = {}
    for location in (entry.location for entry in entries):
        config = snapshot.find_backend(location.balancer, location.backend)
        for note in config.notes if config else ():
            by_note.setdefault(note, []).append(f"{location.backend} on {location.balancer}")
    yield from (f"{join_names(names)}: {note}" for note, names in by_note.items())


def _list_temporary_entries(snapshot: Snapshot, server: AppServer) -> Iterator[ServerSpec]:
    """Yield the server's entries that a reload would delete or disable. Their options mark only a backup."""
    for entry in server.known_pool_entries:
        backend = snapshot.find_backend(entry.balancer, entry.backend)
        if backend is None or entry.is_slot:
            continue
        line = backend.line_written(entry.server)
        if entry.dynamic or (line and line.is_disabled):
            yield ServerSpec(
                location=to_backend_server(entry),
                address=entry.address,
                weight=entry.weight,
                options=backend.backup_option if entry.backup else "",
                has_health_check=entry.checked,
            )


def _check_lines(snapshot: Snapshot, locations: Sequence[BackendServer]) -> Iterator[Check]:
    """Yield a failed check if its lines were disabled by hand: the next reload would take the server out again."""
    if by_hand := persist.list_disabled_by_hand(snapshot, locations):
        balancers = join_names(location.balancer for location in by_hand)
        fix = "remove `disabled` from its lines there"
        name = f"lines of {by_hand[0].server}"
        yield Check(name=name, ok=False, actual=f"disabled by hand on {balancers}", expected="not disabled", fix=fix)


def _check_present_lines(snapshot: Snapshot, server: AppServer, entries: tuple[ServerSpec, ...]) -> Iterator[Check]:
    """Yield a failed check for an existing line with another address or role, which the next reload would apply."""
    for entry in entries:
        location = entry.location
        backend = snapshot.find_backend(location.balancer, location.backend)
        line = backend.line_written(location.server) if backend else None
        if backend is None or line is None:
            continue
        name = f"line of {location.backend}/{location.server} on {location.balancer}"
        fix = "correct or delete that line; if it is right, reload the load balancer"
        if _is_other_address(line.address, entry.address):
            yield Check(name=name, ok=False, actual=line.address, expected=entry.address, fix=fix)
        elif line.is_backup and backend.backup_option not in entry.options.split():
            yield Check(name=name, ok=False, actual="a backup", expected="a regular server", fix=fix)
        elif not _names_host(line.address, (entry.address, find_host_name(snapshot, server.name))):
            actual = f"not checked: only the load balancer can resolve {line.address}"
            yield Check(name=name, ok=False, actual=actual, expected=entry.address, fix=fix, is_warning_only=True)


def _names_host(written: str, addresses: Iterable[str]) -> bool:
    """Whether the address of a line has the host of one of these addresses."""
    return normalize_host(split(written)[0]) in {normalize_host(split(address)[0]) for address in addresses}


def _is_other_address(written: str, wanted: str) -> bool:
    """Whether the IP addresses or ports differ. Host names are not compared: only the load balancer resolves them."""
    written_host, written_port = split(written)
    host, port = split(wanted)
    is_other_host = is_ip(written_host) and is_ip(host) and normalize_host(written_host) != normalize_host(host)
    return is_other_host or written_port not in (None, port)
