"""What is ruled out while a person has to look for the fault of a server. Only what was read counts."""

from collections.abc import Iterator

from console.cluster.findings.finding import DATABASE_LAYERS, Layer, get_layer
from console.cluster.snapshot import Health, Node, ServiceState, Snapshot, SuccessState
from console.cluster.snapshot.disk import DISK_LIMIT_PERCENT
from console.cluster.snapshot.evidence import Evidence


def list_working_parts(hosts: tuple[str, ...], evidence: Evidence, snapshot: Snapshot) -> Iterator[str]:
    """Yield the parts that are seen to work.

    There are none unless all these hosts are servers, and no host has measured a cause.
    """
    nodes = list(filter(None, map(snapshot.find_node, hosts)))
    if not nodes or not all(map(snapshot.find_app_server, hosts)) or any(fact.nodes for fact in evidence.facts):
        return
    layers = set(map(get_layer, snapshot.findings))
    if {balancer.health for balancer in snapshot.managed_balancers} == {Health.UP} and Layer.BALANCER not in layers:
        yield "load balancers"
    if snapshot.availability.writes.result is SuccessState.YES and layers.isdisjoint(DATABASE_LAYERS):
        yield "the database"
    if evidence.awaited_nodes or evidence.unread or any(node.health is not Health.UP for node in nodes):
        return
    if all(node.service_state is ServiceState.RUNNING for node in nodes):
        yield "services"
    if all(map(_has_room, nodes)):
        yield "disks and memory"


def _has_room(node: Node) -> bool:
    usages = (node.disk_used_bytes, node.disk_bytes), (node.memory_used_bytes, node.memory_bytes)
    return all(used and total and 100 * used / total <= DISK_LIMIT_PERCENT for used, total in usages)
