"""Decides whether the requests between two snapshots are enough to show that the site works.

Invariant: only successes are evidence. Silence, an unread load balancer and first signs of a fault prove nothing.

1. Every load balancer that is not down counts its answers, and no fault is suspected.
2. No request has failed, was retried elsewhere or waits in a queue.
3. No server that is out of service has got a request.
4. Each regular server in service has served MIN_SERVER_SUCCESSES, and more than it has refused or redirected.
   Together they have served MIN_SUCCESSES more than were open at the beginning, because those may have been sent
   before a change.

Example: after `maint app2`, app1 serves 7 requests and app3 serves 6, which is enough. If app3 serves none, it is not.
"""

from collections.abc import Iterable

from console.cluster.availability.counters import ZERO_COUNTERS, count_between, have_counters_fallen
from console.cluster.snapshot import Health, PoolMember, Route, Snapshot, Traffic
from console.cluster.snapshot.outcomes import add_up

MIN_SUCCESSES = 10
MIN_SERVER_SUCCESSES = 3


def is_service_proved(before: Snapshot, now: Snapshot) -> bool:
    """Whether the requests since `before` meet the rules of this module."""
    balancers = [balancer for balancer in now.balancers if balancer.health is not Health.DOWN]
    if not all(balancer.health is Health.UP and balancer.facts.has_response_counters for balancer in balancers):
        return False
    if now.availability.needs_more_readings or now.availability.is_failing or _has_backend_trouble(before, now):
        return False
    earlier = index_entries(before)
    served_count = 0
    for server in now.app_servers:
        in_service = [entry for entry in server.entries if entry.serving]
        own = count_since(earlier, in_service)
        strays = count_since(earlier, (entry for entry in server.entries if not entry.serving))
        is_regular = any(not entry.backup for entry in in_service)
        has_served = own.served >= MIN_SERVER_SUCCESSES and 2 * own.served > own.succeeded
        if own.failed or own.retried or strays.attempts or (is_regular and not has_served):
            return False
        served_count += own.served
    return served_count >= MIN_SUCCESSES + sum(entry.sessions or 0 for entry in earlier.values())


def index_entries(snapshot: Snapshot) -> dict[tuple[str, str, str], PoolMember]:
    return {_identify(entry): entry for server in snapshot.app_servers for entry in server.entries}


def count_since(earlier: dict[tuple[str, str, str], PoolMember], entries: Iterable[PoolMember]) -> Traffic:
    """What the clients of these entries have got since the snapshot of `earlier`."""
    return add_up([_count(earlier.get(_identify(entry), entry), entry) for entry in entries])


def _has_backend_trouble(before: Snapshot, now: Snapshot) -> bool:
    """Whether a backend has a queue or new errors. These include the answers of the load balancer itself."""
    earlier = {(each.name, route.name): route for each in before.balancers for route in each.facts.backends}
    return any(
        route.queue or _count(earlier.get((balancer.name, route.name), route), route).failed
        for balancer in now.balancers
        for route in balancer.facts.backends
    )


def _count(old: PoolMember | Route, new: PoolMember | Route) -> Traffic:
    return count_between(ZERO_COUNTERS if have_counters_fallen(old, new) else old, new, 0.0)


def _identify(entry: PoolMember) -> tuple[str, str, str]:
    return entry.balancer, entry.backend, entry.server
