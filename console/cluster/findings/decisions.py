"""Which state a server should have where load balancers or their files differ: the one that was chosen last.

1. A hold is the decision to keep the server out of service, and so is a state that a reload has ended.
2. Without either, it is meant to be ready, because `ready` ends a hold.
3. There is no advice while the holds are unknown, and none that would leave a backend without a server.

For example, lb1 was off during `ready app3`, and starts with the old drain. The advice is `ready app3`.
"""

from msgspec.structs import replace

from console.cluster.snapshot import Admin, AppServer, Finding, Snapshot


def find_decided_state(snapshot: Snapshot, server: AppServer) -> Admin | None:
    """Return the state that was chosen last for a server; None if a person must choose.

    The snapshot must have all servers.
    """
    decided = _find_last_decision(snapshot, server)
    return None if decided is not Admin.READY and _is_last_server(snapshot, server) else decided


def correct_advice(snapshot: Snapshot, *, stores_holds: bool) -> Snapshot:
    """Return the snapshot without the advice on differing states, if this cluster stores no holds.

    A snapshot does not show whether it does.
    """

    def correct(finding: Finding) -> Finding:
        return replace(finding, fix_action="") if finding.code == "pool-split" and not stores_holds else finding

    findings = tuple(map(correct, snapshot.findings))
    return snapshot if findings == snapshot.findings else replace(snapshot, findings=findings)


def _find_last_decision(snapshot: Snapshot, server: AppServer) -> Admin | None:
    if snapshot.holds_problem or snapshot.lease or snapshot.expired_lease:  # a run records its hold at its end
        return None
    if hold := snapshot.find_hold(server.name):
        return hold.admin
    if lost := {entry.lost for entry in server.known_pool_entries if entry.lost}:
        return Admin.MAINT if Admin.MAINT in lost else Admin.DRAIN
    return Admin.READY if snapshot.replica_set.members else None  # only a replica set stores holds


def _is_last_server(snapshot: Snapshot, server: AppServer) -> bool:
    others = (entry for other in snapshot.app_servers if other.name != server.name for entry in other.entries)
    served = {(entry.balancer, entry.backend) for entry in others if entry.serving}
    return any(entry.serving and (entry.balancer, entry.backend) not in served for entry in server.entries)
