"""Whether the site is in a planned downtime. Findings, plans, the engine and runbooks all ask here.

1. A runbook marks the hold of each server that it takes out for a downtime. The mark ends with the hold, or with a run
   after which clients are served.
2. The site is in its downtime while a hold has that mark, and clients can reach no server. It does not matter who has
   returned a server, or how.
3. A server that is ready without a hold has ended the downtime for good. A later outage is no planned one.
4. A load balancer that cannot be read has the states that were last seen there, or else those of the holds.
5. Behind a load balancer that is not managed, the operator closes the site by hand. Clients then count as kept away
   from the servers with a hold, unless requests are seen to succeed.

Example: all servers are out, and a reload makes them ready on the standby. The downtime lasts, because the standby has
no clients. It ends when the virtual address moves there.
"""

from console.cluster.routing.balancer_clients import has_clients
from console.cluster.snapshot import Admin, Health, Hold, Snapshot, SuccessState


def list_downtime_holds(snapshot: Snapshot) -> list[Hold]:
    """Return the holds that are marked for a downtime, the oldest first.

    Those of servers that have been removed are left out.
    """
    holds = (hold for hold in snapshot.holds if hold.is_downtime and snapshot.find_app_server(hold.target))
    return sorted(holds, key=lambda hold: hold.since)


def is_in_downtime(snapshot: Snapshot) -> bool:
    if not list_downtime_holds(snapshot) or list_open_servers(snapshot) or has_server_in_regular_service(snapshot):
        return False
    if all(balancer.health is Health.UP for balancer in snapshot.balancers):
        return True
    return all(server.entries or snapshot.find_hold(server.name) for server in snapshot.app_servers)


def is_closed_to_new_clients(snapshot: Snapshot) -> bool:
    """Whether a planned downtime keeps new clients out.

    That is also true if a drain has let sticky clients in, because their errors are no reason to let all others in.
    """
    has_ready_server = any(Admin.READY in server.admin_states for server in snapshot.app_servers)
    return is_in_downtime(snapshot) or (bool(list_downtime_holds(snapshot)) and not has_ready_server)


def may_be_in_unread_downtime(snapshot: Snapshot) -> bool:
    """Whether all servers are in maintenance, and the holds cannot be read, as during a restore of the database."""
    states = {state for server in snapshot.app_servers for state in server.admin_states}
    return bool(snapshot.holds_problem) and states == {Admin.MAINT}


def has_server_in_regular_service(snapshot: Snapshot) -> bool:
    """Whether a server is ready without a hold (rule 3)."""
    ready = (server for server in snapshot.app_servers if Admin.READY in server.admin_states)
    return any(not snapshot.find_hold(server.name) for server in ready)


def list_open_servers(snapshot: Snapshot) -> list[str]:
    """The servers to which a load balancer sends clients. A drained one counts, because sticky clients reach it."""
    if _is_closed_by_hand(snapshot):
        return [server.name for server in snapshot.app_servers if not snapshot.find_hold(server.name)]
    used = {balancer.name for balancer in snapshot.balancers if has_clients(snapshot, balancer) is not False}
    return [
        server.name
        for server in snapshot.app_servers
        if any(entry.admin is not Admin.MAINT and entry.balancer in used for entry in server.entries)
    ]


def _is_closed_by_hand(snapshot: Snapshot) -> bool:
    """Whether clients count as kept away behind a load balancer that is not managed (rule 5)."""
    do_requests_succeed = snapshot.availability.requests.result is SuccessState.YES
    return bool(snapshot.unmanaged_balancer and list_downtime_holds(snapshot)) and not do_requests_succeed
