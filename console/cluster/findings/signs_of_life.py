"""Decides whether a machine gives any sign of life.

Invariant: a machine is called silent only if nothing on it gives any sign of life.

1. Each of its roles has been read, and SSH too if it has a shell. At least one of these got no answer.
2. None of them works or has answered. A refused connection and a refused login are answers.
3. No other member reaches its member, no load balancer's check of its server passes, and no probe of its load balancer
   succeeds. These signs do not depend on its sshd, through which this console may read all its roles.

Example: sshd on pw1 is stopped. Its load balancer cannot be read, but the connection is refused and its member works,
so pw1 is not silent.
"""

from collections.abc import Iterator

from console.base.values.freshness import is_not_read_yet
from console.base.values.reason import ReasonCode
from console.cluster.availability.visibility import is_console_impaired, is_console_offline
from console.cluster.findings.replica_set import find_peers_that_reach_member
from console.cluster.findings.sight import ClusterComponent
from console.cluster.site_model.symptoms import is_timing_out
from console.cluster.snapshot import (
    Admin,
    AppServer,
    Balancer,
    Health,
    Member,
    Snapshot,
    SuccessState,
)
from console.cluster.snapshot.machines import MachineNodes, find_machine

UNANSWERED_CODES = (
    ReasonCode.NO_ANSWER,
    ReasonCode.OTHER,
    ReasonCode.UNLISTED,
    ReasonCode.OUTDATED,
    ReasonCode.NOT_READ,
    ReasonCode.UNRESOLVED_NAME,
    ReasonCode.CONNECTION_CLOSED,
    ReasonCode.TUNNEL_LOST,
)
"""The failures that are no sign of life. Every other failure needs a machine that runs."""


def is_machine_silent(machine: MachineNodes, snapshot: Snapshot) -> bool:
    """Whether a machine gives no sign of life; False if this console's own network or load may be the reason."""
    return _is_lifeless(machine, snapshot) and not (is_console_offline(snapshot) or is_console_impaired(snapshot))


def is_host_silent(name: str, snapshot: Snapshot) -> bool:
    """Whether a node has a shell, and its machine gives no sign of life.

    Without a shell, a host that is off looks like a program that hangs.
    """
    node = snapshot.find_node(name)
    return node is not None and node.has_shell and gives_no_sign_of_life(snapshot, name)


def gives_no_sign_of_life(snapshot: Snapshot, node_name: str) -> bool:
    """Whether the machine of a node gives no sign of life. It may have a single role."""
    machine = find_machine(snapshot.nodes, node_name)
    return machine is not None and _is_lifeless(machine, snapshot) and not is_console_offline(snapshot)


def _is_lifeless(machine: MachineNodes, snapshot: Snapshot) -> bool:
    parts = list(_list_read_parts(machine, snapshot))
    if any(map(_has_answered, parts)) or not any(map(is_timing_out, parts)):
        return False
    # A server without a health check is never read.
    if any(is_not_read_yet(part) for part in parts if not isinstance(part, AppServer)):
        return False
    return not any(_is_reached_by_others(part, snapshot) for part in parts)


def _list_read_parts(machine: MachineNodes, snapshot: Snapshot) -> Iterator[ClusterComponent]:
    if any(node.has_shell for node in machine.nodes):
        yield machine.latest_read_node
    for name in machine.node_names:
        yield from filter(None, (snapshot.find_balancer(name), snapshot.find_app_server(name)))
        if (member := snapshot.find_member(name)) and (member.configured or is_timing_out(member)):
            yield member


def _has_answered(part: ClusterComponent) -> bool:
    if part.health is Health.UP or part.reason.code not in UNANSWERED_CODES:
        return True
    # A member is also down if the others miss it, and a host if its hypervisor reports that.
    return isinstance(part, AppServer | Balancer) and part.health is Health.DOWN and not is_timing_out(part)


def _is_reached_by_others(part: ClusterComponent, snapshot: Snapshot) -> bool:
    if isinstance(part, Member):
        return bool(find_peers_that_reach_member(snapshot, part))
    if isinstance(part, Balancer):
        # An address of the whole site can only lead to this load balancer if there is no other.
        owners = (part.name, "") if len(snapshot.balancers) == 1 else (part.name,)
        return any(probe.balancer in owners and probe.result is SuccessState.YES for probe in snapshot.probes)
    entries = part.known_pool_entries if isinstance(part, AppServer) else ()
    return any(entry.checked and entry.check is Health.UP and entry.admin is not Admin.MAINT for entry in entries)
