"""What a change of one application server means for its clients and its neighbours."""

import shlex
from collections.abc import Iterator

from console.base.values.text import inflect, join_names, pluralize
from console.change.actions.pools.checks import check_capabilities
from console.change.operations.pools.traffic_notes import list_kept_connection_notes
from console.change.planning.draft import Draft, Remark
from console.change.values.plan import Check, Plan
from console.cluster.fault_tolerance.impact import Risk, RiskKind
from console.cluster.findings.steps import list_backend_peers, list_unrepaired_servers
from console.cluster.findings.unrepaired_servers import REQUESTS_FAULT, find_server_fault, is_out_of_service
from console.cluster.identity.servers import find_servers_on_same_host
from console.cluster.snapshot import Admin, Snapshot
from console.cluster.snapshot.machines import find_shared_machine
from console.cluster.snapshot.services import list_service_nodes

MAX_LISTED_COLOCATED_SERVERS = 5


def note_command_after_edit(draft: Draft) -> Iterator[str]:
    """The site's own command follows each step that has written a file."""
    operations = [step.op for step in draft.plan.steps]
    if draft.plugins.after_edit and any(op.changed_balancers or op.changes_size for op in operations):
        yield f"After each edit of a file, `{shlex.join(draft.plugins.after_edit)} REASON` runs on its host."


def check_balancer_capabilities(draft: Draft) -> Iterator[Check]:
    return check_capabilities(draft.snapshot, draft.plan, draft.action.capabilities)


def note_kept_connections(draft: Draft) -> Iterator[str]:
    return list_kept_connection_notes(draft.snapshot, draft.plan)


def warn_of_failed_server(draft: Draft) -> Iterator[Risk]:
    if returns_failed_server(draft.snapshot, draft.plan):
        yield Risk(RiskKind.CLIENT_HARM, f"{draft.plan.target} has failed, and has not been seen to work since")


def returns_failed_server(snapshot: Snapshot, plan: Plan) -> bool:
    """Whether the plan gives such a server clients that others serve now. A server that it starts anew may work."""
    server = snapshot.find_app_server(plan.target)
    if server is None or not is_out_of_service(server) or any(step.op.started_service for step in plan.steps):
        return False
    has_failed = (
        server.name in list_unrepaired_servers(snapshot) or find_server_fault(snapshot, server.name) == REQUESTS_FAULT
    )
    is_returned = any(step.op.new_admin_state is Admin.READY for step in plan.steps)
    return has_failed and is_returned and any(peer.is_serving for peer in list_backend_peers(snapshot, server.name))


def warn_of_neighbours(draft: Draft) -> Iterator[Remark]:
    """The other nodes with the target's address that keep serving: a warning if they do so in other backends."""
    snapshot = draft.snapshot
    plan = draft.plan
    server = snapshot.find_app_server(plan.target)
    if server is None or not (plan.effect.takes_out_of_service or plan.effect.is_temporary):
        return
    machine = find_shared_machine(snapshot.nodes, server.name)
    on_machine = (other for other in snapshot.app_servers if machine and other.name in machine.node_names)
    covered = list_service_nodes(snapshot.nodes, server.name) if plan.effect.stops_service else [server.name]
    # Servers that only a load balancer lists have no node, and so no machine.
    serving = {
        other.name: backends
        for other in (*find_servers_on_same_host(server, snapshot.app_servers), *on_machine)
        if other.name not in covered and (backends := {entry.backend for entry in other.entries if entry.serving})
    }
    if not serving:
        return
    names = [f"{name} ({', '.join(sorted(backends))})" for name, backends in serving.items()]
    if len(names) > MAX_LISTED_COLOCATED_SERVERS:
        names[MAX_LISTED_COLOCATED_SERVERS:] = [pluralize(len(names) - MAX_LISTED_COLOCATED_SERVERS, "other node")]
    fact = f"{join_names(names)} {inflect(len(serving), 'keeps', 'keep')} serving"
    own = {entry.backend for entry in server.entries}
    if all(backends & own for backends in serving.values()):  # several instances of one application
        yield f"{fact} at the address of {server.name}."
        return
    fix = "take them out too, or give the machine one node without `port` in the cluster file"
    label = f"other nodes with the address of {server.name}"
    yield Check(name=label, ok=False, actual=fact, expected="none in service", fix=fix, is_warning_only=True)
