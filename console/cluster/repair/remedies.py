"""The actions that may end an outage whatever its cause, because they put a node to use that is out of service.

They follow from the states in the model of the site. Whether one helps is decided by its plan (outage.py).
"""

from collections.abc import Iterator
from itertools import islice

from console.cluster.findings.signs_of_life import is_host_silent
from console.cluster.findings.steps import list_unrepaired_servers
from console.cluster.repair.actions import shorten_wait_for_sessions
from console.cluster.repair.detours import has_no_weight, make_address_move, make_weight_restore
from console.cluster.repair.outage import Outage
from console.cluster.repair.possible_step import MAX_PLANNED_NODES, Need, PossibleStep
from console.cluster.routing.virtual_addresses import list_virtual_addresses
from console.cluster.site_model.readings import State, is_stopped, read_node
from console.cluster.snapshot import Admin, AppServer, Health, Snapshot
from console.cluster.snapshot.services import is_shut_down

DRASTIC_ORDER = ("ready", "set-weight", "move-address", "start", "release-backup-lock", "restart", "add-server")
"""The actions, the least drastic first. A server that a load balancer lacks may have been removed on purpose."""


def list_remedies(outage: Outage, snapshot: Snapshot) -> list[PossibleStep]:
    """Return the steps that may end the outage, the least drastic first.

    Nodes that an operator holds come later, and those that had a fault come last.
    """
    steps = [*_list_for_members(outage, snapshot), *_list_for_balancers(outage, snapshot)]
    unrepaired = list_unrepaired_servers(snapshot)
    server_steps = [
        step for server in _list_needed_servers(outage, snapshot) for step in _list_for_server(server, snapshot)
    ]
    for action in DRASTIC_ORDER:
        steps += islice((step for step in server_steps if step.action == action), MAX_PLANNED_NODES)

    def rank(step: PossibleStep) -> tuple[bool, bool, int]:
        hold = snapshot.find_hold(step.target)
        is_worked_on = bool(snapshot.find_planned_stop(step.target) or (hold and hold.admin is not Admin.DRAIN))
        return step.target in unrepaired, is_worked_on, DRASTIC_ORDER.index(step.action)

    return sorted((step for step in steps if _can_reach_host(step, snapshot)), key=rank)


def _list_for_members(outage: Outage, snapshot: Snapshot) -> Iterator[PossibleStep]:
    for name, reading in outage.site.members.items() if outage.list_lacking("writes") else ():
        if reading.state is State.STOPPED:
            yield PossibleStep("start", name, Need.OPTIONAL)
        elif reading.state is State.FAILING:
            yield PossibleStep("release-backup-lock", name, Need.OPTIONAL, remark=" after the backup")
        elif reading.is_lost and reading.is_silent:
            yield PossibleStep("restart", name, Need.POSSIBLE, must_be_harmless=True)


def _list_for_balancers(outage: Outage, snapshot: Snapshot) -> Iterator[PossibleStep]:
    if not outage.list_lacking("servers") and not outage.list_lacking("address"):
        return
    for balancer in snapshot.balancers:
        has_left_election = balancer.failover and balancer.failover.is_known and not balancer.failover.is_running
        if has_left_election or outage.site.balancers[balancer.name].state is State.STOPPED:
            yield PossibleStep("start", balancer.name, Need.OPTIONAL)
    for shared in list_virtual_addresses(snapshot):
        if len(shared.holders) == 1:
            yield make_address_move(shared)


def _list_needed_servers(outage: Outage, snapshot: Snapshot) -> list[AppServer]:
    """Return the servers of the backends without a working one, and then those in no backend.

    The server that is in most of these backends comes first.
    """
    empty = outage.list_lacking("servers")

    def count_empty_backends(server: AppServer) -> int:
        return len(empty & {entry.backend for entry in server.entries})

    needed = (server for server in snapshot.app_servers if count_empty_backends(server) or not server.entries)
    return sorted(needed, key=count_empty_backends, reverse=True) if empty else []


def _list_for_server(server: AppServer, snapshot: Snapshot) -> Iterator[PossibleStep]:
    name = server.name
    if server.health is not Health.UP:
        if is_stopped(snapshot, name):
            yield PossibleStep("start", name, Need.OPTIONAL)
        elif read_node(snapshot, server).is_silent:
            yield shorten_wait_for_sessions(
                PossibleStep("restart", name, Need.POSSIBLE, must_be_harmless=True), snapshot
            )
        return
    if server.admin_states - {Admin.READY} and not server.is_held_by_agent:
        yield PossibleStep("start" if snapshot.find_planned_stop(name) else "ready", name, Need.OPTIONAL)
    if has_no_weight(server):
        yield from make_weight_restore(server, snapshot)
    if any(finding.fix_action == f"add-server {name}" for finding in snapshot.findings):
        yield PossibleStep("add-server", name, Need.OPTIONAL)


def _can_reach_host(step: PossibleStep, snapshot: Snapshot) -> bool:
    """Whether the host of its target allows this step.

    A start may switch on a virtual machine. A service in a restart loop would not stay up.
    """
    node = snapshot.find_node(step.target)
    if node is None or step.action not in ("start", "restart", "move-address"):
        return True
    return not node.is_in_restart_loop and (
        is_shut_down(snapshot.nodes, node) or not is_host_silent(node.name, snapshot)
    )
