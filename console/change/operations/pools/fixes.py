"""The step that a refusal names when a server or a load balancer is not in the state that its plan needs."""

from collections.abc import Sequence

from console.base.values.freshness import is_not_read_yet
from console.base.values.reason import ReasonCode
from console.cluster.replication.reachability import is_seen_up
from console.cluster.routing.serving import ServerEntry
from console.cluster.snapshot import Admin, AppServer, Balancer, Health, ServiceState, Snapshot
lazy from console.cluster.findings.steps import describe_missing_clients_fix, list_unrepaired_servers

MAX_SUGGESTED_SERVERS = 3
"""The maximum number of servers that a refusal suggests to put back."""
RETRY_FIX = "try again when it has been read"


def describe_connection_fix(name: str) -> str:
    """Return the fix for anything that the console cannot read."""
    return f"restore the connection to {name}; `watchkeeper config test` shows what fails"


def describe_unread_fix(part: AppServer | Balancer) -> str:
    """Return the fix for a part that cannot be read: in its own files if the fault is there, or else the connection."""
    reason = part.reason
    if reason.code is ReasonCode.CONFIGURATION and reason.fix:
        return f"{reason.fix} on {part.name}"
    return describe_connection_fix(part.name)


def describe_access_fix(name: str) -> str:
    return f"allow changes on {name}; `watchkeeper config roles` prints what they need"


def suggest_repair(snapshot: Snapshot, part: AppServer | Balancer) -> str:
    """Return the fix for a part that was not seen up recently. Only actions that its node supports are named."""
    name = part.name
    node = snapshot.find_node(name)
    if part.reason.code is ReasonCode.UNLISTED:
        return f"add {name} to the cluster file, so that its health is checked"
    if part.health is Health.UP or is_not_read_yet(part):
        return RETRY_FIX
    if node and node.service_state is ServiceState.STOPPED:
        return f"run `start {name}` first"
    if part.health is Health.UNKNOWN:
        return describe_unread_fix(part)
    if node is None or not node.has_service:
        return f"start or repair {name} on its host"
    if node.service_state is ServiceState.RUNNING and isinstance(part, AppServer):
        return f"look for the cause with `watchkeeper logs {name}`, or run `restart {name}`"
    return f"run `start {name}` if its service is stopped; otherwise see `watchkeeper logs {name}`"


def suggest_more_capacity(snapshot: Snapshot, others: Sequence[ServerEntry]) -> str:
    """Return the fix with the least effort for backends in which these other servers do not serve."""
    usable = [(s, entry) for s, entry in others if is_seen_up(s) and not s.entries_disabled_by_balancer]
    unrepaired = list_unrepaired_servers(snapshot)
    closed = {server.name for server, entry in usable if entry.admin is not Admin.READY and not entry.is_held_by_agent}
    if drained := sorted(closed - unrepaired):
        commands = ", ".join(f"`ready {name}`" for name in drained[:MAX_SUGGESTED_SERVERS])
        return f"put a drained server back first: {commands}"
    if weightless := [server.name for server, entry in usable if not entry.weight]:
        return f"give another server a weight first: `set-weight {weightless[0]}`"
    regular = [server for server, entry in others if not entry.backup]
    if unhealthy := [server for server in regular if not is_seen_up(server)]:
        return suggest_repair(snapshot, unhealthy[0])
    if unused := [server for server in regular if server.has_no_clients]:
        return describe_missing_clients_fix(unused[0])
    if regular:
        return "`watchkeeper check` shows why the other servers do not serve, and what to do"
    return "add another server with `add-server` first"
