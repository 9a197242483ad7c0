"""Which nodes of the cluster file are no longer a part of the cluster.

1. A node is removed if it has left each of its roles: it is in no backend, and not in the replica set's configuration.
   What cannot be read is not empty, and no load balancer is ever removed.
2. A removed member counts only when it is off. While it runs, clients may use its old data, so it must stay watched.
"""

from console.cluster.snapshot import Health, Node, Snapshot


def find_reason_to_keep(snapshot: Snapshot, node: Node) -> str:
    """Why the cluster file still needs this node, with the way on; empty if it does not."""
    if node.identity_problem:
        return node.identity_problem
    if node.is_spare or not node.roles or "balancer" in node.roles:
        return "it is a spare node, a load balancer, or has no role. Edit the file by hand"
    if "app" in node.roles:
        server = snapshot.find_app_server(node.name)
        if server is None or not any(balancer.health is Health.UP for balancer in snapshot.balancers):
            return "no load balancer can be read. Run `config test`"
        if server.entries:
            return f"it is in a backend. Run `remove-server {node.name}` first"
    if "member" in node.roles:
        member = snapshot.find_member(node.name)
        if member is None or not snapshot.replica_set.is_known:
            return "the replica set cannot be read. Run `config test`"
        if member.configured:
            return f"it is in the replica set. Run `remove-member {node.name}` first"
        if not _is_off(member.health, node):
            return f"its mongod may still run. Stop it first, on its host or with `stop {node.name}`"
    return ""


def is_removed_and_off(snapshot: Snapshot, node: Node) -> bool:
    """A server that runs outside the backends is not meant: a reload of the load balancers may have dropped it."""
    server = snapshot.find_app_server(node.name)
    return not find_reason_to_keep(snapshot, node) and (server is None or _is_off(server.health, node))


def _is_off(health: Health, node: Node) -> bool:
    """Its service is down, or neither the service nor its host answers."""
    return health is Health.DOWN or (health is Health.UNKNOWN and node.has_shell and node.health is not Health.UP)
