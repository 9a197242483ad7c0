"""add-server: add an application server to every backend, test it without traffic, then raise its weight in steps."""

from collections.abc import Mapping
from contextlib import suppress
from functools import partial
from socket import AF_INET6, inet_ntop, inet_pton

from msgspec.structs import replace

from console.change.model.action import Action, Parameter, Reversal, Value
from console.change.model.plan import Check, Holding, Plan, PlanError
from console.change.pools import persist, ramp
from console.change.pools import servers as pool
from console.change.pools.abilities import check_capabilities
from console.change.pools.checks import answering_checks, health_check
from console.change.pools.down_balancers import skip_down_balancers
from console.change.pools.operations import AddServers, BackendServer, Entry
from console.cluster.analysis.whatif import impact, with_joined
from console.cluster.base.duration import Duration
from console.cluster.observed import split
from console.cluster.snapshot import Admin, AppServer, Health, Snapshot, WrittenLine
from console.cluster.snapshot.activity import Effect
from console.cluster.text import join_names, meant
from console.ports.protocols import AddsServers

PARAMETERS = (
    Parameter(
        name="weight",
        kind=int,
        default=0,
        says="Final weight",
        default_means="same as the other servers",
        least=0,
        most=256,
    ),
    Parameter(
        name="hold",
        kind=Duration,
        default=5.0,
        says="How long to watch the server at each weight before the weight is raised",
        least=1,
        most=3600,
    ),
    persist.PARAMETER,
)


def line_of(
    snapshot: Snapshot, entries: tuple[Entry, ...], written: WrittenLine | None, place: BackendServer
) -> str | None:
    """The existing configuration line, or a new one in the format of the load balancer; None if unknown."""
    if written:
        return written.line
    joining = snapshot.backend(place.balancer, place.backend)
    [entry] = [entry for entry in entries if entry.place == place]
    return joining.line_of(place.server, entry.address, entry.weight) if joining else None


def joining_notes(snapshot: Snapshot, entries: tuple[Entry, ...], *, persists: bool) -> tuple[str, ...]:
    """Notes of the load balancers, and the lines that must be added so that the server survives a reload."""
    said: dict[str, list[str]] = {}
    lines: dict[tuple[str, str], list[str]] = {}
    for entry in entries:
        place = entry.place
        joining = snapshot.backend(place.balancer, place.backend)
        if joining is None:
            continue
        for note in joining.notes:
            said.setdefault(note, []).append(f"{place.backend} on {place.balancer}")
        if joining.refuses_drain:
            note = f"{joining.refuses_drain}; the server is not tested without traffic first."
            said.setdefault(note, []).append(f"{place.backend} on {place.balancer}")
        if place.server not in joining.missing and not joining.lasts and not persists:
            line = joining.line_of(place.server, entry.address, entry.weight)
            lines.setdefault((place.backend, line), []).append(place.balancer)
    notes = [f"{join_names(where)}: {note}" for note, where in said.items()]
    notes += [
        f"A reload of {join_names(where)} removes the server, unless you add this line to backend {backend}: {line}"
        for (backend, line), where in lines.items()
    ]
    return tuple(notes)


def plan(snapshot: Snapshot, target: str, parameters: Mapping[str, Value]) -> Plan:
    """Add it in maintenance, test it without traffic, make it ready at a low weight, and raise the weight in steps."""
    server = _candidate(snapshot, target)
    entries = _entries(snapshot, server, int(parameters["weight"]))
    places, persists = [entry.place for entry in entries], persist.requested(parameters)
    written = persist.steps(snapshot, places, parameters, partial(line_of, snapshot, entries))
    joining = ramp.steps(snapshot, target, entries, float(parameters["hold"])) if entries else ()
    serving = (replace(entry.make_pool_member(), admin=Admin.READY, check=Health.UP) for entry in entries)
    after = replace(server, pools=(*server.pools, *serving))
    return Plan(
        title=f"Add {target} to the pools",
        checks=(
            _lacking_check(server, entries),
            health_check(server),
            *answering_checks(snapshot),
            *persist.checks(snapshot, places, parameters),
        ),
        steps=(*joining, *written),
        impact=impact(snapshot, with_joined(snapshot, after), tier="app"),
        fingerprint=(
            *pool.fingerprint(server),
            *((str(entry.place), "absent") for entry in entries),
            *((f"{balancer.name} process", str(balancer.process_id)) for balancer in snapshot.balancers),
        ),
        notes=(*joining_notes(snapshot, entries, persists=persists), *ramp.notes(snapshot, entries)),
        hold=Holding(admin=Admin.READY),
    )


def lacking(snapshot: Snapshot, name: str) -> list[tuple[str, str]]:
    """The (balancer, backend) pairs that have other servers of the cluster file, but not this one."""
    nodes = {node.name for node in snapshot.nodes}
    places = {(e.balancer, e.backend) for s in snapshot.app_servers if s.name in nodes for e in s.pools}
    server = snapshot.app_server(name)
    return sorted(places - {(e.balancer, e.backend) for e in (server.pools if server else ())})


def _resume_checks(snapshot: Snapshot, left: Plan) -> tuple[Check, ...]:
    """The checks of a new plan, ignoring the entries that the interrupted run has already added."""
    entries = [entry for step in left.steps if isinstance(step.op, AddServers) for entry in step.op.entries]
    joined = {(entry.place.balancer, entry.place.backend) for entry in entries}

    def before(server: AppServer) -> AppServer:
        pools = tuple(one for one in server.pools if (one.balancer, one.backend) not in joined)
        return replace(server, pools=pools) if server.name == left.target else server

    as_before = replace(snapshot, app_servers=tuple(map(before, snapshot.app_servers)))
    again = ACTION.plan(as_before, left.target, ACTION.values(left.parameters))
    return (*again.checks, *check_capabilities(snapshot, again, ACTION.capabilities))


def targets(snapshot: Snapshot) -> tuple[str, ...]:
    """Every spare server, and every server that is missing in a backend."""
    servers = (*snapshot.spare_servers, *snapshot.app_servers)
    nodes = {node.name for node in snapshot.nodes}
    return tuple(s.name for s in servers if s.name in nodes and lacking(snapshot, s.name))


def _candidate(snapshot: Snapshot, name: str) -> AppServer:
    servers = {server.name: server for server in (*snapshot.app_servers, *snapshot.spare_servers)}
    if name in servers:
        return servers[name]
    names = [spare.name for spare in snapshot.spare_servers]
    hint = meant(name, names) or meant(name, servers)
    there = f"there are: {', '.join(names)}" if names else "none has `spare = true` in the cluster file"
    raise PlanError(f"no spare application server '{name}'; {hint}{there}", unknown_name=name)


def _entries(snapshot: Snapshot, server: AppServer, weight: int) -> tuple[Entry, ...]:
    """The final entry for each backend in which the server is missing."""
    entries = []
    for name, backend in lacking(snapshot, server.name):
        joining = snapshot.backend(name, backend)
        entries.append(
            Entry(
                place=BackendServer(name, backend, server.name),
                address=_address(snapshot, server, name, backend),
                weight=weight or pool.usual_weight(snapshot, name, backend, server.name),
                options=joining.options_of(server.name) if joining else "",
                checked=joining is None or joining.checks,
            )
        )
    return tuple(entries)


def _address(snapshot: Snapshot, server: AppServer, balancer: str, backend: str) -> str:
    """Its host and port; without a port, the port of the other servers in that backend."""
    host, port = split(server.address)
    for other in snapshot.app_servers:
        for entry in other.pools:
            if port is None and (entry.balancer, entry.backend) == (balancer, backend):
                port = split(entry.address)[1]
    if ":" in host:
        with suppress(OSError):  # the spelling that load balancers report, so that the entry is recognized
            host = inet_ntop(AF_INET6, inet_pton(AF_INET6, host))
        host = f"[{host}]"
    return host if port is None else f"{host}:{port}"


def _lacking_check(server: AppServer, entries: tuple[Entry, ...]) -> Check:
    present = join_names(f"{entry.backend} on {entry.balancer}" for entry in server.pools)
    return Check(
        says=f"backends without {server.name}",
        ok=bool(entries),
        value=str(len(entries)) if entries else f"none, it is already in {present}",
        limit="at least 1",
    )


def _reverse(plan: Plan, before: Snapshot) -> Reversal | None:
    # `remove-server` would also delete the server from the pools that it was already in.
    server = before.app_server(plan.target)
    return None if server and server.pools else Reversal(action="remove-server", target=plan.target)


ACTION = Action(
    name="add-server",
    does="Add a spare application server to every pool, and raise its weight in steps while no request fails",
    tier="app",
    effect=Effect.ADD,
    draft=skip_down_balancers(plan),
    reverse=_reverse,
    capabilities=(AddsServers,),
    parameters=PARAMETERS,
    targets=targets,
    resume_checks=_resume_checks,
)
