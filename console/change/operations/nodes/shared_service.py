"""The guard for every stop of a service that also runs other nodes, by whichever action, resume or rollback.

1. The steps before the stop must have moved the work of these nodes away.
2. Two members or two load balancers are not stopped together, because each may be the successor of the other.
3. If it is unknown whether a node with another role shares the service, the plan warns.

Example: one container runs db3 and app3. `resync db3` does not drain app3, so it is refused until `stop db3` has.
"""

from collections.abc import Iterator, Sequence
from functools import reduce

from console.base.values.text import join_names
from console.change.operations.nodes.node_state import is_down, list_running_peers
from console.change.operations.pools.skipped_balancers import drop_pools_of_skipped_balancers
from console.change.values.listing import format_limited_names
from console.change.values.plan import Check, Step
from console.cluster.routing.virtual_addresses import find_failover_status
from console.cluster.snapshot import Health, Node, Snapshot
from console.cluster.snapshot.services import is_service_stopped, is_stopped_with

BY_HAND_FIX = "move its clients yourself, and stop the service by hand"


def check_shared_services(snapshot: Snapshot, steps: Sequence[Step]) -> Iterator[Check]:
    for index, step in enumerate(steps):
        node = snapshot.find_node(step.op.stopped_service) if step.op.stopped_service else None
        if node is None or is_service_stopped(snapshot.nodes, node):
            continue
        yield from _warn_of_possible_peers(snapshot, node)
        if peers := list_running_peers(snapshot, node.name):
            known = drop_pools_of_skipped_balancers(snapshot)
            predicted = reduce(lambda state, earlier: earlier.op.predict_snapshot(state), steps[:index], known)
            for peer in peers:
                yield from _check_peer(predicted, node, peer)
            yield from _check_successors(snapshot, node, peers)


def list_work(snapshot: Snapshot, name: str) -> Iterator[str]:
    """What a plan moves to other nodes before it stops this one."""
    member = snapshot.find_member(name)
    server = snapshot.find_app_server(name)
    failover = find_failover_status(snapshot, name)
    if member and member.writable:
        yield "it is the Primary"
    movable = [entry for entry in server.entries if not entry.is_always_ready] if server else []
    if server and server.health is not Health.DOWN and any(entry.serving for entry in movable):
        yield "it gets requests"
    if failover and failover.held_addresses:
        yield f"it holds {join_names(failover.held_addresses)}"


def _check_peer(snapshot: Snapshot, node: Node, peer: Node) -> Iterator[Check]:
    """The check that a node in the same service has no work left (rule 1).

    A standby has work too: it could take an address while it cannot serve.
    """
    work = list(list_work(snapshot, peer.name))
    fix = f"first run `stop {node.name}`, which hands over to other nodes; close an unfinished run before that"
    failover = find_failover_status(snapshot, peer.name)
    if failover and not failover.is_stopped_and_disabled:
        work = work or ["it may take a virtual address"]
    elif not failover and "balancer" in peer.roles and not is_down(snapshot, peer.name):
        work = ["it is a load balancer without a virtual address"]
        fix = f"add `failover` to the [[nodes]] table of {peer.name}; or {BY_HAND_FIX}"
    if work:
        name = f"{peer.name} can stop with the service of {node.name}"
        reason = " and ".join(work)
        failure = f"{peer.name} cannot stop with the service of {node.name}: {reason}"
        yield Check(name=name, ok=False, actual=f"no, {reason}", expected="yes", fix=fix, failure=failure)


def _check_successors(snapshot: Snapshot, node: Node, peers: Sequence[Node]) -> Iterator[Check]:
    """The checks that one service does not run two members or two load balancers (rule 2)."""
    for noun, find in (("members", snapshot.find_member), ("load balancers", snapshot.find_balancer)):
        names = [each.name for each in (node, *peers) if find(each.name)]
        if len(names) > 1:
            fix = f"correct `ssh` or `service` in the cluster file, so that each has its own service; or {BY_HAND_FIX}"
            name = f"{noun} in the service of {node.name}"
            yield Check(name=name, ok=False, actual=join_names(names), expected="at most one", fix=fix)


def _warn_of_possible_peers(snapshot: Snapshot, node: Node) -> Iterator[Check]:
    """A warning if it is unknown whether the service runs other nodes too (rule 3).

    Nodes with the same role usually have equal units on different machines.
    """
    others = (other for other in snapshot.nodes if other.roles != node.roles and not other.is_spare)
    unknown = (other.name for other in others if is_stopped_with(node, other) is None)
    if names := [name for name in unknown if not is_down(snapshot, name)]:
        yield Check(
            name=f"other nodes in the service of {node.name}",
            ok=False,
            actual=f"not checked: SSH cannot tell whether it also runs {format_limited_names(names)}",
            expected="known",
            fix="`watchkeeper config test` tests the connections",
            is_warning_only=True,
        )
