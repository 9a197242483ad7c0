"""Advises a check of the network only if there is a sign of a fault in it.

A program that hangs and a network that drops packets both give no answer. SSH tells them apart.
"""

from collections.abc import Collection

from console.cluster.findings.finding import NextStep
from console.cluster.site_model.symptoms import is_faulty_for_balancers
from console.cluster.snapshot import Finding, Health, Snapshot


def suggest_checking_path_to_servers(finding: Finding, snapshot: Snapshot) -> NextStep | None:
    """Suggest checking the network to one server, or to all.

    That applies if their hosts do not answer, and the load balancers see no fault.
    """
    server = snapshot.find_app_server(finding.subject)
    servers = (server,) if server else snapshot.app_servers
    if any(map(is_faulty_for_balancers, servers)) or does_any_host_answer({s.name for s in servers}, snapshot):
        return None
    return NextStep(label=f"check the network to {server.name if server else 'the application servers'}")


def suggest_checking_path_to_members(finding: Finding, snapshot: Snapshot) -> NextStep | None:
    """Suggest checking the network to one member, or to all that are missing, if their hosts do not answer either."""
    member = snapshot.find_member(finding.subject)
    names = {member.name} if member else {other.name for other in snapshot.replica_set.members if not other.up}
    if does_any_host_answer(names, snapshot):
        return None
    target = f"from here to {member.name}" if member else "to the members"
    return NextStep(label=f"check the network {target}")


def does_any_host_answer(names: Collection[str], snapshot: Snapshot) -> bool:
    return any(node.health is Health.UP and node.name in names for node in snapshot.nodes)
