"""What a plan says about traffic that does not follow the state of a server."""

from collections import Counter
from collections.abc import Iterator, Sequence

from console.base.values.abridged import Abridged
from console.base.values.duration import format_duration
from console.base.values.text import join_names, pluralize
from console.change.operations.pools.session_wait import GRACE_PERIOD_S
from console.change.values.plan import Plan
from console.cluster.remaining_traffic import describe_fixes, join_routes
from console.cluster.routing.serving import group_by_backend
from console.cluster.snapshot import Admin, AppServer, PoolMember, Snapshot, sum_sessions
from console.cluster.snapshot.activity import Effect
lazy from console.cluster.findings.pools import join_backend_names

MIN_SESSION_SHARE = 0.5
"""The part of its peers' mean sessions from which a returned server counts as having its share."""


def list_drain_notes(snapshot: Snapshot, server: AppServer, *, then_maint: bool = True) -> tuple[str, ...]:
    """What works against a drain, and whom else it moves; with `then_maint`, maintenance follows it."""
    return (
        *_list_agent_notes(server),
        *(_list_cut_off_notes(server) if then_maint else _list_kept_client_notes(server)),
        *_list_alias_notes(server),
        *_list_connection_notes(snapshot, server),
        *_list_uncounted_session_notes(server),
        *_list_side_effects([entry for entry in server.entries if entry.admin is Admin.READY]),
    )


def list_return_notes(snapshot: Snapshot, server: AppServer) -> Iterator[str]:
    """Why a ready server may get few requests or none, and whom its return moves."""
    name = server.name
    returning = [entry for entry in server.entries if entry.admin is not Admin.READY]
    if weightless := describe_zero_weight(server):
        yield weightless
    if backups := [e for e in server.entries if e.backup and any(not p.backup for p in _list_serving(snapshot, e))]:
        yield f"{name} is a backup in {join_backend_names(backups)}: it gets no requests while a regular server works."
    if relieved := [entry for entry in returning if not entry.backup and _has_only_backups(snapshot, entry)]:
        yield f"In {join_backend_names(relieved)}, {name} takes all new clients from the backup servers."
    if slow := [entry for entry in returning if entry.slow_start_s and entry.admin is Admin.MAINT]:
        yield _describe_slow_start(name, slow)
    yield from _list_side_effects(returning)


def describe_reduced_share(server: AppServer) -> str | None:
    """Why a server that is ready now gets no clients or only a few; None if it gets its share."""
    slow = [entry for entry in server.known_pool_entries if entry.is_starting_slowly]
    return describe_zero_weight(server) or (_describe_slow_start(server.name, slow) if slow else None)


def list_kept_connection_notes(snapshot: Snapshot, plan: Plan) -> Iterator[str]:
    """Yield the note that open connections stay on the other servers, for a plan that returns a server.

    Uncounted connections may not exist, so they are only background.
    """
    server = find_returned_server(snapshot, plan) if plan.steps else None
    if server is None:
        return
    ending = _list_balancers_that_end_connections(snapshot)
    backends = {(entry.balancer, entry.backend) for entry in server.entries}
    others = (entry for other in snapshot.app_servers if other.name != server.name for entry in other.entries)
    joined = (e for e in others if (not backends or (e.balancer, e.backend) in backends) and e.balancer not in ending)
    if peers := [peer for peer in joined if peer.long_connections and peer.sessions != 0]:
        text = f"{_describe_staying(peers)}: {server.name} gets only new ones."
        yield text if any(peer.sessions for peer in peers) else Abridged(text)


def describe_kept_connections(snapshot: Snapshot, server: AppServer) -> str | None:
    """Return a note if a returned server has far fewer sessions than its peers, because theirs last; else None."""
    entries = []
    peers = []
    for entry in (entry for entry in server.entries if entry.serving and not entry.backup):
        busy = [p for p in _list_serving(snapshot, entry) if p.server != entry.server and p.long_connections]
        total = sum_sessions(busy)
        if total and entry.sessions is not None and entry.sessions < MIN_SESSION_SHARE * total / len(busy):
            entries.append(entry)
            peers += busy
    if not entries:
        return None
    counts = f"{server.name} has {pluralize(sum_sessions(entries) or 0, 'session')}, the others {sum_sessions(peers)}"
    return f"{_describe_staying(peers)}: {counts}. It gets its share only when clients reconnect."


def find_returned_server(snapshot: Snapshot, plan: Plan) -> AppServer | None:
    """The target, if the plan leaves it ready after it was out of service, stopped or absent."""
    states = [step.op.new_admin_state for step in plan.steps if step.op.new_admin_state]
    does_return = states[-1] is Admin.READY if states else plan.effect in (Effect.READY, Effect.START)
    servers = (*snapshot.app_servers, *snapshot.spare_servers) if does_return else ()
    return next((server for server in servers if server.name == plan.target), None)


def _describe_staying(peers: Sequence[PoolMember]) -> str:
    kinds = join_names(peer.long_connections for peer in peers)
    return f"Open {kinds} in {join_backend_names(peers)} stay on the other servers"


def _list_balancers_that_end_connections(snapshot: Snapshot) -> set[str]:
    """Return the load balancers on which no connection outlasts a change of a server; see ended_sessions.py."""
    return {each.name for each in snapshot.balancers if each.facts.reloads_for_changes and each.facts.reload_limit}


def describe_zero_weight(server: AppServer) -> str | None:
    weightless = [entry for entry in server.known_pool_entries if entry.weight == 0]
    if not weightless:
        return None
    problem = f"{server.name} gets no new clients in {join_backend_names(weightless)}, because its weight is 0"
    agent = ", unless its agent check sets the weight" if any(e.agent is not None for e in weightless) else ""
    return f"{problem}. Run `set-weight {server.name}`{agent}."


def _describe_slow_start(name: str, entries: Sequence[PoolMember]) -> str:
    longest_s = max(entry.slow_start_s or 0.0 for entry in entries)
    end = f"after {format_duration(longest_s)}" if longest_s else "later"
    backends = join_backend_names(entries)
    return f"Slow start in {backends}: {name} gets few or no requests at first, and its full share {end}."


def _list_serving(snapshot: Snapshot, entry: PoolMember) -> list[PoolMember]:
    """The entries of its backend that take clients."""
    return [peer for _, peer in group_by_backend(snapshot).get((entry.balancer, entry.backend), ()) if peer.serving]


def _has_only_backups(snapshot: Snapshot, entry: PoolMember) -> bool:
    serving = _list_serving(snapshot, entry)
    return bool(serving) and all(peer.backup for peer in serving)


def _list_agent_notes(server: AppServer) -> Iterator[str]:
    if agents := [entry for entry in server.entries if entry.agent is not None]:
        check = f"The agent check of {server.name} in {join_backend_names(agents)}"
        yield f"{check} is turned off until `ready {server.name}`, so that it cannot end this state."


def _list_cut_off_notes(server: AppServer) -> Iterator[str]:
    """Yield a note on the backends where requests arrive until the maintenance, which then ends them."""
    reached = (entry for entry in server.entries if entry.sticky or entry.bypasses)
    if ending := [entry for entry in reached if entry.maint_ending_rule and entry.admin is not Admin.MAINT]:
        yield (
            f"`{ending[0].maint_ending_rule}` in {join_backend_names(ending)} ends the sessions of {server.name} in "
            "maintenance. The run waits until it is idle; a request that arrives just then is cut off."
        )


def _list_kept_client_notes(server: AppServer) -> Iterator[str]:
    """Yield notes on the clients that still reach the server after a drain with `--sticky keep`."""
    name = server.name
    if pinned := [entry for entry in server.entries if entry.sticky]:
        yield f"Clients with a sticky session in {join_backend_names(pinned)} can still reach {name}."
    bypasses = [(entry.balancer, bypass) for entry in server.entries for bypass in entry.bypasses]
    if ending := [pair for pair in bypasses if pair[1].ends_with_maint]:
        yield f"Requests can still reach {name} through {join_routes(ending)}. {describe_fixes(name, ending)}"


def _list_alias_notes(server: AppServer) -> Iterator[str]:
    counts = Counter((entry.balancer, entry.backend) for entry in server.entries)
    if repeated := [entry for entry in server.entries if counts[entry.balancer, entry.backend] > 1]:
        names = join_names(entry.server for entry in repeated)
        yield f"{server.name} is listed as {names} in {join_backend_names(repeated)}; the plan changes all of them."


def _list_connection_notes(snapshot: Snapshot, server: AppServer) -> Iterator[str]:
    """Yield a note on the long connections that stay on the server.

    Where sessions are not counted, this is only background: there may be no such connection.
    """
    ending = _list_balancers_that_end_connections(snapshot)
    entries = [e for e in server.entries if e.long_connections and e.sessions != 0 and e.balancer not in ending]
    if not entries:
        return
    kinds = join_names(entry.long_connections for entry in entries)
    text = f"{kinds} in {join_backend_names(entries)} stay on {server.name} until they close, also in maintenance."
    if total := sum_sessions(entries):
        way_on = "`--at-deadline end-sessions` ends those that outlast the deadline"
        yield f"{text} It has {pluralize(total, 'session')} there; {way_on}."
    else:
        yield Abridged(f"{text} The run waits for them.")


def _list_side_effects(entries: Sequence[PoolMember]) -> Iterator[str]:
    for effect in dict.fromkeys(effect for entry in entries for effect in entry.side_effects):
        yield f"In {join_backend_names(entry for entry in entries if effect in entry.side_effects)}, {effect}."


def _list_uncounted_session_notes(server: AppServer) -> Iterator[str]:
    """The backends in which the end of its sessions is not counted."""
    if uncounted := [pool for pool in server.entries if pool.sessions is None and not pool.is_assumed]:
        yield (
            f"The number of sessions of {server.name} in {join_backend_names(uncounted)} is unknown: the plan waits "
            "for the old workers of the load balancer or, if they cannot be seen, for a grace period of up to "
            f"{GRACE_PERIOD_S:g} s."
        )
