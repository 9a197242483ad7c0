"""Which nodes of the cluster file are no longer a part of the cluster.

1. A node is removed if it has left each of its roles: it is in no backend, and not in the replica set's configuration.
   What cannot be read is not empty.
2. A removed member counts only when it is off. While it runs, clients may use its old data, so it must stay watched.
3. A load balancer has left when it is stopped and takes no virtual address. Another one must be up.
4. A load balancer whose machine gives no sign of life has left only if it has no clients. Without a virtual address,
   nothing can show that, so only its replacement removes it: there, the operator sends its clients elsewhere.
"""

from console.cluster.findings.signs_of_life import gives_no_sign_of_life
from console.cluster.routing.balancer_clients import has_clients
from console.cluster.snapshot import Health, Node, Snapshot


def find_reason_to_keep(snapshot: Snapshot, node: Node) -> str | None:
    """Return why the cluster file still needs this node, and what to do; None if it is not needed."""
    if node.identity_problem:
        return node.identity_problem
    if not node.roles:
        return "it has no role. Edit the file by hand"
    for role in node.roles:
        if use := _describe_use(snapshot, node.name, role):
            return use
    unread = (
        b.name for b in snapshot.balancers if b.health is Health.UNKNOWN and not _has_balancer_left(snapshot, b.name)
    )
    if "app" in node.roles and not node.is_spare and (balancer := next(unread, "")):
        return f"{balancer} cannot be read, and may send it clients. Run `config test`"
    if "member" in node.roles and not is_member_off(snapshot, node.name):
        return f"its mongod may still run. Stop it first, on its host or with `stop {node.name}`"
    return None


def is_in_use(snapshot: Snapshot, name: str, role: str) -> bool:
    """Whether the node still has this role in the cluster, or that is unknown."""
    return bool(_describe_use(snapshot, name, role))


def is_member_off(snapshot: Snapshot, name: str) -> bool:
    """Whether the database of a node is off. A spare that has not joined counts as off."""
    member = snapshot.find_member(name)
    node = snapshot.find_node(name)
    return member is None or node is None or _is_off(member.health, node)


def is_removed_and_off(snapshot: Snapshot, node: Node) -> bool:
    """Whether a node has left the cluster and is off, so that its removal from the cluster file is advised.

    That is never advised for a spare, or for a load balancer, which may only have failed. Nor is it for a server that
    runs outside the backends, which a reload of the load balancers may have dropped. Where DNS assigns the slots, it is
    advised for no server, because a server leaves the backends whenever it is off.
    """
    if node.is_spare or "balancer" in node.roles:
        return False
    if "app" in node.roles and any(balancer.has_free_slots for balancer in snapshot.balancers):
        return False
    server = snapshot.find_app_server(node.name)
    return not find_reason_to_keep(snapshot, node) and (server is None or _is_off(server.health, node))


def describe_possible_clients(snapshot: Snapshot, name: str) -> str:
    """Return why this load balancer cannot be removed from the cluster file, and what to do."""
    balancer = snapshot.find_balancer(name)
    if balancer is None or not gives_no_sign_of_life(snapshot, name):
        return f"it may still get clients. Run `stop {name}` first"
    problem = "it does not answer, but may still serve clients"
    if balancer.failover:
        return f"{problem}. Switch it off, and make sure that another load balancer takes its virtual addresses"
    return f"{problem}. If you know that it is off, use `replace {name}`, or delete its tables from the file by hand"


def _describe_use(snapshot: Snapshot, name: str, role: str) -> str | None:
    """Return how a node still has this role, or why that is unknown, and what to do; None if it has left the role."""
    if role == "member":
        if not (snapshot.replica_set.is_known and snapshot.replica_set.members):
            return "the replica set cannot be read. Run `config test`"
        member = snapshot.find_member(name)
        return f"it is in the replica set. Run `remove-member {name}` first" if member and member.configured else None
    if not any(balancer.health is Health.UP for balancer in snapshot.balancers):
        return "no load balancer can be read. Run `config test`"
    if role == "balancer":
        return None if _has_balancer_left(snapshot, name) else describe_possible_clients(snapshot, name)
    server = snapshot.find_app_server(name)
    if server and not all(_has_balancer_left(snapshot, entry.balancer) for entry in server.entries):
        return f"it is in a backend. Run `remove-server {name}` first"
    return None


def _has_balancer_left(snapshot: Snapshot, name: str) -> bool:
    balancer = snapshot.find_balancer(name)
    if balancer is None:
        return True
    if gives_no_sign_of_life(snapshot, name):
        return balancer.failover is None or has_clients(snapshot, balancer) is False
    return balancer.health is Health.DOWN and (balancer.failover is None or balancer.failover.is_stopped_and_disabled)


def _is_off(health: Health, node: Node) -> bool:
    """Whether the service of a node is down, or neither the service nor its host answers."""
    return health is Health.DOWN or (health is Health.UNKNOWN and node.has_shell and node.health is not Health.UP)
