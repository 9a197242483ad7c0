"""`add-server --like`: a new server gets the settings of a model, or its plan names the difference."""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from console.base.values.address import join_address, split
from console.base.values.text import join_names
from console.change.operations.pools.operations import BackendServer, ServerSpec
from console.change.values.plan import Check, PlanError
from console.cluster.fault_tolerance.impact import Risk, RiskKind
from console.cluster.snapshot import AppServer, Backend, PoolMember, Snapshot


def find_model(snapshot: Snapshot, name: str) -> AppServer:
    """Return the server that `--like` names. Raises PlanError unless it is in a backend."""
    servers = {server.name: server for server in snapshot.app_servers if server.entries}
    if name not in servers:
        raise PlanError(f"expected a server in a backend ({join_names(servers, 'or')}), got '{name}'", parameter="like")
    return servers[name]


def copy_settings(snapshot: Snapshot, model: AppServer, server: AppServer, entry: ServerSpec) -> ServerSpec:
    """Return the entry with the port, weight and backup role of the model.

    A port of the new server replaces only the model's main port, and not one such as that for administration.
    """
    original = _list_originals(model, entry.location)[0]
    port = split(original.address)[1]
    main_port = split(model.address)[1] or split(model.entries[0].address)[1]
    if port and (port != main_port or not split(server.address)[1]):
        entry = replace(entry, address=join_address(split(entry.address)[0], port))
    if original.backup:
        entry = replace(entry, options=f"{entry.options} {_find_backend(snapshot, entry).backup_option}".strip())
    # An agent changes the weight with the load, and 0 only takes a server out of service.
    weight = original.written_weight if original.agent or not original.weight else original.weight
    return replace(entry, weight=weight or entry.weight)


def find_modelled_backend(snapshot: Snapshot, model: AppServer | None, entry: ServerSpec) -> Backend:
    """The backend with the settings of the model. Without one, with those of a peer on the same port, if any differ."""
    backend = _find_backend(snapshot, entry)
    if model:
        return backend.follow_model(_list_originals(model, entry.location)[0].server)
    place = entry.location.balancer, entry.location.backend
    peers = (
        peer for server in snapshot.app_servers for peer in server.entries if (peer.balancer, peer.backend) == place
    )
    same_port = [peer for peer in peers if not peer.backup and split(peer.address)[1] == split(entry.address)[1]]
    return backend.follow_model(min(same_port, key=lambda peer: peer.position).server) if same_port else backend


def check_equal_settings(snapshot: Snapshot, model: AppServer, entries: Sequence[ServerSpec]) -> Iterator[Check]:
    differences = dict.fromkeys(
        f"in {entry.location.backend}, {difference}"
        for entry in entries
        for difference in _list_differences(snapshot, model, entry)
    )
    if differences:
        yield Check(
            name=f"differences from {model.name}",
            ok=False,
            actual="; ".join(differences),
            expected="none",
            fix="correct the load balancers' configuration afterwards, if you need that",
            is_warning_only=True,
        )


def list_lost_backup_risks(snapshot: Snapshot, model: AppServer, entries: Sequence[ServerSpec]) -> Iterator[Risk]:
    """Yield a risk if the model is a backup and the new server cannot be one, so that it would get clients."""
    backups = (entry for entry in entries if _list_originals(model, entry.location)[0].backup)
    if backends := {entry.location.backend for entry in backups if not _find_backend(snapshot, entry).backup_option}:
        yield Risk(RiskKind.WEAKNESS, f"unlike {model.name}, it is no backup in {join_names(backends)}")


def _list_differences(snapshot: Snapshot, model: AppServer, entry: ServerSpec) -> Iterator[str]:
    original, *further = _list_originals(model, entry.location)
    backend = _find_backend(snapshot, entry)
    if second_names := {other.server for other in further if other.balancer == original.balancer}:
        yield f"it gets no second entry like {join_names(second_names)}"
    if original.weight != entry.weight:
        yield f"it gets weight {entry.weight} instead of {original.weight}"
    if original.backup and not backend.backup_option:
        yield "it is no backup, and gets clients at once"
    elif original.backup and not backend.all_backups and _has_later_backup(snapshot, original):
        yield "it is the last backup to take over"
    usual = backend.follow_model(original.server).options_of(
        original.server, original.host_name or split(model.address)[0]
    )
    if set(original.options.split()) - {*usual.split(), *entry.options.split()}:
        yield f"it gets `{entry.options}` instead of `{original.options}`"


def _list_originals(model: AppServer, location: BackendServer) -> list[PoolMember]:
    """The model's entries in that backend; first those of the same load balancer."""
    entries = (entry for entry in model.entries if entry.backend == location.backend)
    return sorted(entries, key=lambda entry: entry.balancer != location.balancer)


def _find_backend(snapshot: Snapshot, entry: ServerSpec) -> Backend:
    location = entry.location
    return snapshot.find_backend(location.balancer, location.backend) or Backend(name=location.backend)


def _has_later_backup(snapshot: Snapshot, original: PoolMember) -> bool:
    backups = (entry for server in snapshot.app_servers for entry in server.entries if entry.backup)
    peers = (entry for entry in backups if (entry.balancer, entry.backend) == (original.balancer, original.backend))
    return any(entry.position > original.position for entry in peers)
