"""Whether a server that is drained or in maintenance is really out of service; plans, results and findings ask here.

1. It is out of service only if it has no session, gets no request, and no known way leads requests to it.
2. Requests are stated as a fact only if a counter has shown them. A way in the configuration is a possibility.
3. A drain keeps sticky clients on purpose. Requests that they cannot explain mean that the change has failed.

Example: `use-server` sends `/admin` to the drained app2. It "can still get" requests, until its counter rises. Then it
"still gets" them, which is a failure by rule 3 unless its backend is sticky.
"""

from collections.abc import Iterable, Sequence
from datetime import datetime

from console.base.values.text import join_names
from console.cluster.snapshot import Admin, AppServer, Health, Hold, PoolMember, Snapshot
from console.cluster.snapshot.bypass import RECENT_REQUEST_S, Bypass

STATE_LABELS = {Admin.READY: "ready", Admin.DRAIN: "draining", Admin.MAINT: "in maintenance"}
BalancerBypass = tuple[str, Bypass]
"""A bypass, after the name of its load balancer."""


def is_out_of_service(server: AppServer) -> bool:
    """Whether the entries of a server that are not ready have no sessions and get no requests."""
    return not (may_have_sessions(server) or describe_remaining_requests(server))


def may_have_sessions(server: AppServer) -> bool:
    """Whether it has sessions where it is not ready. Uncounted ones matter only where they can last."""
    entries = _list_closed_entries(server)
    may_last = server.health is not Health.DOWN and any(e.sessions is None and e.long_connections for e in entries)
    return any(entry.sessions for entry in entries) or may_last


def describe_state(server: AppServer) -> str:
    """Return the words that complete "app2 is …" for a server that was drained or put into maintenance."""
    if is_out_of_service(server):
        return "out of service"
    return join_names(STATE_LABELS[entry.admin] for entry in _list_closed_entries(server))


def describe_hold(snapshot: Snapshot, hold: Hold, now: datetime | None = None) -> str:
    """Return a text such as `app2 is out of service: …`, with the owner and the reason of the hold.

    A hold is only an intention, so the state in the text is the observed one.
    """
    server = snapshot.find_app_server(hold.target)
    state = f"is {describe_state(server)}" if server else "is out of service"
    if server and any(entry.serving for entry in server.entries):
        state = "should be out of service, but is ready"
    return f"{hold.target} {state}: {hold.describe(now)}"


def gets_unwanted_requests(entry: PoolMember) -> bool:
    """Whether an entry that is not ready gets requests which sticky clients cannot explain.

    Without a known rule, the requests of a drained server may be those of unknown sticky clients.
    """
    if entry.admin is Admin.READY or not entry.known:
        return False
    has_rule = not entry.sticky and bool(entry.bypasses)
    return _is_bypass_used(entry) or (entry.gets_late_requests and (entry.admin is Admin.MAINT or has_rule))


def would_lose_requests(entry: PoolMember) -> bool:
    """Whether requests arrive that would fail if the server stopped now.

    Those on a route with `option redispatch` would not, because HAProxy sends them to another server.
    """
    bypasses = _list_open_bypasses(entry)
    used = bypasses if entry.gets_late_requests else [bypass for bypass in bypasses if bypass.is_used]
    return gets_unwanted_requests(entry) and not (used and all(bypass.is_redispatched for bypass in used))


def would_maint_move_clients(server: AppServer) -> bool:
    """Whether it is drained, and maintenance would close a way that the drain leaves open."""
    for entry in (entry for entry in server.known_pool_entries if entry.admin is Admin.DRAIN):
        if any(bypass.ends_with_maint for bypass in entry.bypasses):
            return True
        is_reached = _keeps_sticky_clients(entry) or (entry.gets_late_requests and not entry.bypasses)
        if is_reached and not any(bypass.is_for_sticky_clients for bypass in entry.bypasses):
            return True
    return False


def describe_remaining_requests(server: AppServer) -> str | None:
    """Sentences on the requests that still reach it or can, and on what stops them; None if there are none."""
    name = server.name
    entries = _list_closed_entries(server)
    seen = [entry for entry in entries if entry.gets_late_requests or _is_bypass_used(entry)]
    bypasses = [
        (entry.balancer, bypass)
        for entry in seen or (entries if server.health is not Health.DOWN else ())
        for bypass in _list_open_bypasses(entry)
        if not seen or entry.gets_late_requests or bypass.is_used
    ]
    is_sticky = any(_keeps_sticky_clients(entry) for entry in entries if not seen or entry.gets_late_requests)
    if bypasses:
        verb = "still gets" if seen else "can still get"
        sticky = "from sticky clients or " if is_sticky else ""
        fixes = describe_fixes(name, bypasses)
        if is_sticky and would_maint_move_clients(server) and not any(b.ends_with_maint for _, b in bypasses):
            fixes += f" `maint {name}` moves the sticky clients."
        return f"{name} {verb} requests {sticky}through {join_routes(bypasses)}. {fixes}"
    if is_sticky:
        counted = f", and did so in the last {RECENT_REQUEST_S:g} s" if seen else ""
        return f"Sticky clients can still reach {name}{counted}. To move them, run `maint {name}`."
    if not seen:
        return None
    backends = join_names(f"{entry.backend} on {entry.balancer}" for entry in seen)
    is_in_maint = any(entry.admin is Admin.MAINT for entry in seen)
    way_on = "Look for a rule there that ignores the state" if is_in_maint else f"Try `maint {name}`"
    return f"{name} still gets requests in {backends}, for an unknown reason. {way_on}."


def join_routes(bypasses: Iterable[BalancerBypass]) -> str:
    """Each route once, with the load balancers that have it."""
    balancers: dict[str, set[str]] = {}
    for balancer, bypass in bypasses:
        balancers.setdefault(bypass.route, set()).add(balancer)
    return join_names((f"{route} on {join_names(names)}" for route, names in balancers.items()), "or")


def describe_fixes(name: str, bypasses: Sequence[BalancerBypass]) -> str:
    """The sentence that says what closes these ways."""
    fixes = dict.fromkeys(f"run `maint {name}`" if bypass.ends_with_maint else bypass.fix for _, bypass in bypasses)
    return f"To stop them, {'; '.join(fixes)}."


def _list_closed_entries(server: AppServer) -> list[PoolMember]:
    return [entry for entry in server.known_pool_entries if entry.admin is not Admin.READY]


def _list_open_bypasses(entry: PoolMember) -> list[Bypass]:
    return [bypass for bypass in entry.bypasses if not (bypass.ends_with_maint and entry.admin is Admin.MAINT)]


def _is_bypass_used(entry: PoolMember) -> bool:
    return any(bypass.is_used for bypass in entry.bypasses)


def _keeps_sticky_clients(entry: PoolMember) -> bool:
    return entry.sticky and entry.admin is Admin.DRAIN and entry.check is not Health.DOWN
