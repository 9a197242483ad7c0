"""add-server: add a server to the backends of its peers, test it without traffic, then raise its weight."""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from socket import AF_INET6, inet_ntop, inet_pton

from msgspec.structs import replace

from console.base.values.address import split
from console.base.values.duration import Duration
from console.base.values.reason import Reason, ReasonCode
from console.base.values.text import format_name_suggestion, join_names
from console.change.actions.pools import servers as pool
from console.change.actions.pools.addition import Added, find_host_name, list_backend_peers
from console.change.actions.pools.checks import check_balancers, check_capabilities, check_health
from console.change.actions.pools.model_server import (
    check_equal_settings,
    copy_settings,
    find_model,
    find_modelled_backend,
    list_lost_backup_risks,
)
from console.change.actions.pools.peers import list_peer_backends
from console.change.actions.pools.pool_change import draft_pool_change
from console.change.actions.preparation import begin_with_preparation, make_preparation_steps
from console.change.operations.nodes.preparation import restarts_new_node
from console.change.operations.nodes.prepare_option import PREPARE_PARAMETER, select_resume_parameters
from console.change.operations.pools.operations import AddServers, BackendServer, ServerSpec
from console.change.operations.pools.persist_option import PERSIST_PARAMETER
from console.change.operations.pools.skipped_balancers import drop_pools_of_skipped_balancers, find_skipped_balancers
from console.change.values.action import Action, Parameter, ParameterValue, ReverseAction
from console.change.values.plan import Check, Plan, PlanError, PlannedHold
from console.cluster.snapshot import Admin, AppServer, Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.questions import NewServerQuestion
from console.ports.protocols import AddsServers

LIKE_PARAMETER = Parameter(
    name="like",
    value_type=str,
    default="",
    description="Use the backends, ports, weights and settings of this server",
    is_rare=True,
    omit_default_from_plan=True,
)
PARAMETERS = (
    Parameter(
        name="weight",
        value_type=int,
        default=0,
        description="Final weight",
        default_description="same as the other servers",
        minimum=0,
        maximum=256,
    ),
    Parameter(
        name="hold",
        value_type=Duration,
        default=5.0,
        description="How long to watch the server at each weight before the weight is raised",
        minimum=1,
        maximum=3600,
    ),
    PERSIST_PARAMETER,
    LIKE_PARAMETER,
    PREPARE_PARAMETER,
)


def _get_ip_by_balancer(snapshot: Snapshot, name: str) -> dict[str, str]:
    facts = snapshot.get_inspection(NewServerQuestion(name)).answer
    return dict(facts.ip_by_balancer) if facts else {}


def make_plan(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    """Add it in maintenance, test it without traffic, make it ready at a low weight, and raise the weight in steps."""
    server = _find_candidate(snapshot, target)
    like = str(parameters[LIKE_PARAMETER.name])
    model = find_model(snapshot, like) if like else None
    entries = _make_entries(snapshot, server, model, int(parameters["weight"]))
    change = draft_pool_change(snapshot, server, Added(entries, model), parameters)
    preparation = make_preparation_steps(snapshot, target, "app", parameters)
    plan = Plan(
        title=f"Add {target} to the backends",
        checks=(
            _check_missing(server, entries),
            *_check_existing_entries(server, entries),
            *_check_name(snapshot, server, entries),
            *(check_equal_settings(snapshot, model, entries) if model else ()),
            *(() if restarts_new_node(preparation) else (check_health(snapshot, server),)),
            *check_balancers(snapshot),
            *change.checks,
        ),
        steps=change.all_steps,
        state_fingerprint=(
            *pool.make_state_fingerprint(server),
            *((str(entry.location), "absent") for entry in entries),
            *((f"{balancer.name} process", str(balancer.process_id)) for balancer in snapshot.balancers),
        ),
        notes=change.notes,
        hold=PlannedHold(admin_state=Admin.READY),
        risks=(*(list_lost_backup_risks(snapshot, model, entries) if model else ()), *change.risks),
    )
    return begin_with_preparation(plan, target, preparation)


def _check_existing_entries(server: AppServer, entries: tuple[ServerSpec, ...]) -> Iterator[Check]:
    """Yield a failed check if the server is out of service where it is listed already: this run would leave it so."""
    closed = {entry.balancer for entry in server.known_pool_entries if entry.admin is not Admin.READY}
    if entries and closed:
        name = f"load balancers on which {server.name} is out of service"
        fix = f"run `ready {server.name}` first"
        yield Check(name=name, ok=False, actual=join_names(closed), expected="none", fix=fix)


def list_backends_without_server(
    snapshot: Snapshot, name: str, model: AppServer | None = None
) -> list[tuple[str, str]]:
    """The (balancer, backend) pairs of its peers, or of the model, that lack this server. Raises PlanError."""
    known = (each for each in (*snapshot.app_servers, *snapshot.spare_servers) if each.name == name)
    server = next(known, AppServer(name=name, address=""))
    nodes = {node.name for node in snapshot.nodes}
    names = {entry.backend for entry in model.known_pool_entries} if model else list_peer_backends(snapshot, server)
    entries = (entry for each in snapshot.app_servers if each.name in nodes for entry in each.entries)
    backends = {(entry.balancer, entry.backend) for entry in entries if entry.backend in names}
    return sorted(backends - {(entry.balancer, entry.backend) for entry in server.entries})


def _check_resume(snapshot: Snapshot, plan: Plan) -> tuple[Check, ...]:
    """The checks of a new plan, ignoring the entries that the interrupted run has already added."""
    entries = [entry for step in plan.steps if isinstance(step.op, AddServers) for entry in step.op.server_specs]
    joined = {(entry.location.balancer, entry.location.backend) for entry in entries}

    def remove_added(server: AppServer) -> AppServer:
        pools = tuple(entry for entry in server.entries if (entry.balancer, entry.backend) not in joined)
        return replace(server, entries=pools) if server.name == plan.target else server

    original = replace(snapshot, app_servers=tuple(map(remove_added, snapshot.app_servers)))
    reachable = drop_pools_of_skipped_balancers(original)
    fresh = ACTION.make_plan(reachable, plan.target, ACTION.parse_parameters(select_resume_parameters(plan)))
    capabilities = check_capabilities(snapshot, fresh, ACTION.capabilities)
    return (*fresh.checks, *capabilities, *_check_lost_entries(snapshot, plan.target, joined))


def _check_lost_entries(snapshot: Snapshot, name: str, joined: set[tuple[str, str]]) -> Iterator[Check]:
    """Yield a failed check if a load balancer has lost the server, while it is ready on another.

    The run would begin again, and its rollback would delete the entries that serve clients by now.
    """
    server = snapshot.find_app_server(name)
    states = {(entry.balancer, entry.backend): entry.admin for entry in (server.entries if server else ())}
    lacking = {balancer for balancer, _ in joined - states.keys()} - set(find_skipped_balancers(snapshot))
    if lacking and any(states.get(key) is Admin.READY for key in joined):
        fix = f"close this run, and run `add-server {name}` again"
        yield Check(
            name=f"load balancers that have lost {name}", ok=False, actual=join_names(lacking), expected="none", fix=fix
        )


def list_targets(snapshot: Snapshot) -> tuple[str, ...]:
    """Every spare server, and every server that is missing in a backend."""
    servers = (*snapshot.spare_servers, *snapshot.app_servers)
    nodes = {node.name for node in snapshot.nodes}
    has_pools = any(server.entries for server in servers if server.name in nodes)
    candidates = (server for server in servers if server.name in nodes and has_pools)
    return tuple(each.name for each in candidates if _may_join(snapshot, each))


def _may_join(snapshot: Snapshot, server: AppServer) -> bool:
    return not server.entries or bool(list_backends_without_server(snapshot, server.name))


def _find_candidate(snapshot: Snapshot, name: str) -> AppServer:
    servers = {server.name: server for server in (*snapshot.app_servers, *snapshot.spare_servers)}
    if name in servers:
        return servers[name]
    names = [spare.name for spare in snapshot.spare_servers]
    hint = format_name_suggestion(name, names) or format_name_suggestion(name, servers)
    choices = f"there are: {', '.join(names)}" if names else "none has `spare = true` in the cluster file"
    advice = "For a new host whose name does not resolve, give NAME=ADDRESS"
    raise PlanError(f"no spare application server '{name}'; {hint}{choices}. {advice}", unknown_name=name)


def _make_entries(
    snapshot: Snapshot, server: AppServer, model: AppServer | None, weight: int
) -> tuple[ServerSpec, ...]:
    """The final entry for each backend in which the server is missing."""
    entries = []
    for name, backend in list_backends_without_server(snapshot, server.name, model):
        config = snapshot.find_backend(name, backend)
        entry = ServerSpec(
            location=BackendServer(name, backend, server.name),
            address=_resolve_address(snapshot, server, name, backend),
            weight=pool.find_median_weight(snapshot, name, backend, server.name),
            options="",
            has_health_check=config is None or config.checks,
        )
        modelled = find_modelled_backend(snapshot, model, entry)
        entry = replace(entry, options=modelled.options_of(server.name, find_host_name(snapshot, server.name)))
        if model:
            entry = copy_settings(snapshot, model, server, entry)
        entries.append(replace(entry, weight=weight or entry.weight))
    return tuple(entries)


def _resolve_address(snapshot: Snapshot, server: AppServer, balancer: str, backend: str) -> str:
    """Return the server's host and port; without a port, with that of the other servers in that backend."""
    host, port = split(server.address)
    host = _get_ip_by_balancer(snapshot, server.name).get(balancer) or host
    for peer in list_backend_peers(snapshot, balancer, backend):
        port = port or split(peer.address)[1]
    if ":" in host:
        with suppress(OSError):  # the spelling that load balancers report, so that the entry is recognized
            host = inet_ntop(AF_INET6, inet_pton(AF_INET6, host))
        host = f"[{host}]"
    return host if port is None else f"{host}:{port}"


def _check_name(snapshot: Snapshot, server: AppServer, entries: tuple[ServerSpec, ...]) -> Iterator[Check]:
    """A failed check if a load balancer has no address for the name. After a slow lookup, the plan waits."""
    facts = snapshot.get_inspection(NewServerQuestion(server.name)).answer
    if facts is None:
        return
    host = split(server.address)[0]
    balancers = {entry.location.balancer for entry in entries}
    failing = [name for name, ip in facts.ip_by_balancer if name in balancers and not ip]
    unanswered = [name for name in facts.balancers_without_answer if name in balancers]
    fix = "add it to DNS or to /etc/hosts there, or give its IP address"
    actual = f"{join_names(failing)} cannot resolve {host}"
    check = Check(
        name=f"host name of {server.name}", ok=False, actual=actual, expected="known to every load balancer", fix=fix
    )
    if failing:
        yield check
    elif unanswered:
        reason = Reason(f"no answer to the lookup of {host} for {join_names(unanswered)}", ReasonCode.NO_ANSWER)
        yield check.mark_if_unanswered(reason, "try again, check the name servers, or give its IP address")


def _check_missing(server: AppServer, entries: tuple[ServerSpec, ...]) -> Check:
    present = join_names(f"{entry.backend} on {entry.balancer}" for entry in server.entries)
    value = str(len(entries)) if entries else f"none, it is already in {present}"
    if not server.entries:
        fix = "a load balancer must have a backend with a server of the cluster file; see `watchkeeper config test`"
    elif server.admin_states == {Admin.READY}:
        fix = "choose another server, or name a server of the further backend with `--like`"
    else:
        fix = f"to put it back into service, run `ready {server.name}`"
    return Check(name=f"backends without {server.name}", ok=bool(entries), actual=value, expected="at least 1", fix=fix)


def _find_reversal(plan: Plan, before: Snapshot) -> ReverseAction | None:
    # `remove-server` would also delete the server from the pools that it was already in.
    server = before.find_app_server(plan.target)
    return None if server and server.entries else ReverseAction(action="remove-server", target=plan.target)


ACTION = Action(
    name="add-server",
    description="Add a spare server to the backends of its peers, and raise its weight while no request fails",
    tier="app",
    effect=Effect.ADD,
    new_node_role="app",
    question_types=(NewServerQuestion,),
    draft_plan=make_plan,
    changes_pools=True,
    unmanaged_fix="ask the owner of the load balancer to add {}, then list it in the cluster file without `spare`",
    find_reversal=_find_reversal,
    capabilities=(AddsServers,),
    parameters=PARAMETERS,
    list_targets=list_targets,
    check_resume=_check_resume,
)
