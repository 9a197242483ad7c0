"""The sessions that an operation on a load balancer ends. Its counters show no failure for them.

Invariant: the plan names them beforehand, and the result does not say that no request has failed.

1. A server that leaves maintenance, or is started, can end the sessions of the backup servers.
2. A reload ends the connections to all servers after a time, if the load balancer has such a limit.
3. `end-sessions` ends those of one server. The operator chooses that, so only the result names it.
"""

from collections.abc import Iterator

from console.base.values.immutable import Immutable
from console.base.values.text import join_names, pluralize
from console.change.operations.pools.operations import (
    AddServers,
    DeleteServers,
    EndSessions,
    SetAdminState,
    SetWeights,
    find_pool_member,
)
from console.change.values.operation import Operation
from console.cluster.findings.pools import join_backend_names
from console.cluster.routing.serving import group_by_backend
from console.cluster.snapshot import Admin, Balancer, Health, PoolMember, Snapshot, sum_sessions


class SessionEnding(Immutable, kw_only=True):
    """Sessions that a rule of a load balancer ends after one operation."""

    subject: str
    """The name of its check."""
    clause: str
    """What ends which sessions. It fits a plan and a result, because the end can follow the run."""
    fix: str
    is_expected: bool
    """Whether there are such sessions now, or probably are."""


def list_ended_sessions(snapshot: Snapshot, op: Operation) -> list[str]:
    """Clauses for the result of a run, from the cluster just before this operation."""
    if not isinstance(op, EndSessions):
        return [ending.clause for ending in list_session_endings(snapshot, op) if ending.is_expected]
    entries = list(filter(None, (find_pool_member(snapshot, entry) for entry in op.backend_servers)))
    return [f"`end-sessions` has ended {_describe_sessions(entries)}"] if entries else []


def list_session_endings(snapshot: Snapshot, op: Operation) -> Iterator[SessionEnding]:
    yield from _list_backup_endings(snapshot, op)
    is_pool_change = isinstance(op, SetAdminState | SetWeights | AddServers | DeleteServers)
    for balancer in filter(None, map(snapshot.find_balancer, dict.fromkeys(op.changed_balancers))):
        is_named = balancer.name in (op.reloaded_service, *op.reloaded_balancers)
        is_reloaded = is_named or (is_pool_change and balancer.facts.reloads_for_changes)
        if is_reloaded and balancer.facts.reload_limit:
            yield _make_reload_ending(snapshot, balancer)


def _list_backup_endings(snapshot: Snapshot, op: Operation) -> Iterator[SessionEnding]:
    """The sessions of backup servers that an operation ends (rule 1).

    A backup that takes the clients probably has a request in flight, also if the last read has none.
    """
    for entry in _list_returning_entries(snapshot, op):
        if not entry.backup_ending_rule or entry.backup or not entry.weight:
            continue
        peers = [peer for _, peer in group_by_backend(snapshot).get((entry.balancer, entry.backend), ())]
        if not (backups := [peer for peer in peers if peer.backup]):
            continue
        takes_clients = {peer.backup for peer in peers if peer.serving} == {True}
        yield SessionEnding(
            subject=f"sessions of backups in {join_backend_names([entry])}",
            clause=f"`{entry.backup_ending_rule}` on {entry.balancer} ends {_describe_sessions(backups)} "
            f"in {entry.backend} when {entry.server} returns",
            fix=f"to let them finish, remove that setting and `reload {entry.balancer}` first",
            is_expected=takes_clients or any(backup.sessions for backup in backups),
        )


def _list_returning_entries(snapshot: Snapshot, op: Operation) -> Iterator[PoolMember]:
    """The entries that their load balancer will mark as up. A drained one is up already."""
    if isinstance(op, SetAdminState):
        opened = (location for location, admin in op.states if admin is not Admin.MAINT)
        entries = filter(None, (find_pool_member(snapshot, location) for location in opened))
        yield from (entry for entry in entries if entry.admin is Admin.MAINT)
    elif op.started_service and (server := snapshot.find_server_of_service(op.started_service)):
        yield from (entry for entry in server.entries if entry.admin is not Admin.MAINT and entry.check is Health.DOWN)


def _make_reload_ending(snapshot: Snapshot, balancer: Balancer) -> SessionEnding:
    """The connections that the reload of a load balancer ends (rule 2).

    Where sessions are not counted, the configuration decides whether long ones are likely.
    """
    entries = (entry for server in snapshot.app_servers for entry in server.entries if entry.balancer == balancer.name)
    kinds = {entry.long_connections for entry in entries if entry.long_connections and entry.sessions != 0}
    connections = f"the {join_names(kinds)} of all servers" if kinds else "any request or connection that outlasts it"
    return SessionEnding(
        subject=f"long connections through {balancer.name}",
        clause=f"`{balancer.facts.reload_limit}` ends {connections} after the reload of {balancer.name}",
        fix="make sure that their clients reconnect, or choose a quiet time",
        is_expected=bool(kinds),
    )


def _describe_sessions(entries: list[PoolMember]) -> str:
    """Return the sessions of these entries in words, with their number at the last read."""
    total = sum_sessions(entries)
    sessions = f"about {pluralize(total, 'session')}" if total else "any open sessions"
    return f"{sessions} of {join_names(entry.server for entry in entries)}"
