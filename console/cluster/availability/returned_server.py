"""Decides whether a server that has returned to service serves as its peers do, or fails its clients.

1. Only requests since its return count, because the errors that led to its restart are still in the recent rates.
2. It must do far worse than the other servers in the same time. What they all share is not its own fault, and is not
   ended by taking it out again.
3. If it serves some requests, each of its backends needs another server in service, because some are better than none.
4. Without counters, it fails if requests have got worse since its return.
5. Its 4xx answers and redirects have failed if refusals.py says so. Until that is decided, it has not passed.
6. It has passed when it has served enough requests, and its other outcomes are few, or are refusals that its peers
   have as well. Requests that stay open only on this server may hang, so it has not passed while it has them.
7. Its requests still count when its health check has taken it out, because that check would let it in again.

Example: after `ready app2`, app2 fails 4 of 4 requests and the others none of 9, so app2 fails its clients. If the
others fail all 9 too, it does not, by rule 2.
"""

from enum import Enum, auto
from operator import attrgetter

from console.base.values.immutable import Immutable
from console.cluster.availability.backlog import MIN_HANGING_SHARE, has_most_open_requests
from console.cluster.availability.meter import is_out_by_check
from console.cluster.availability.proved_service import count_since, index_entries
from console.cluster.availability.regression import ServiceOutcomes, list_regressions, list_worse_outcomes
from console.cluster.snapshot import PoolMember, Snapshot, Symptom, Traffic
from console.cluster.snapshot.outcomes import add_up

FULL_TRIAL_REQUESTS = 12
"""The successes that a full trial needs.

A server that fails half of its requests serves so many in a row in one trial of 4,096.
"""
MIN_TRIAL_REQUESTS = 3
"""The successes that are enough on a site with few clients. Each other outcome needs as many more."""
MIN_OPEN_REQUESTS = 2
USUAL_REFUSAL_FACTOR = 1.5
"""How many times as often as its peers a server may refuse, and still count as refusing as they do."""


class Trial(Enum):
    """Whether a server has served as its peers do since its return."""

    PASSED = auto()
    FAILED = auto()
    UNDECIDED = auto()
    """Too few requests were answered, or too many of them look wrong for a pass, and too few for a failure."""


class ReturnedServer(Immutable, kw_only=True):
    """A server that gets clients again."""

    name: str
    before: Snapshot
    """The cluster right before its return."""

    def count_requests(self, snapshot: Snapshot) -> Traffic:
        """What its clients have got since its return."""
        return self._count(self._list_entries(snapshot))

    def judge(self, snapshot: Snapshot, needed_count: int = FULL_TRIAL_REQUESTS) -> Trial:
        """The result so far, if a pass needs that many successes. A server that has passed can still fail later."""
        if self.describe_failure(snapshot):
            return Trial.FAILED
        entries = self._list_entries(snapshot)
        own = self._count(entries)
        if own.served < needed_count or _may_refuse(entries) or self._may_hang(snapshot, entries):
            return Trial.UNDECIDED
        usual = self._count(self._list_peers(snapshot, entries))
        usual_share = (usual.refused + usual.redirected) / max(1, usual.succeeded)
        usual_count = min(own.refused + own.redirected, USUAL_REFUSAL_FACTOR * usual_share * own.succeeded)
        other_count = own.attempts - own.served - usual_count
        return Trial.PASSED if own.served >= needed_count + MIN_TRIAL_REQUESTS * other_count else Trial.UNDECIDED

    def has_bad_signs(self, snapshot: Snapshot) -> bool:
        """Whether an undecided trial has more against it than too few requests, so that waiting will decide it."""
        entries = self._list_entries(snapshot)
        own = self._count(entries)
        if own.failed or own.retried or _may_refuse(entries) or self._may_hang(snapshot, entries):
            return True
        refuses_many = 4 * own.served < 3 * own.succeeded
        # A request that hangs is counted as an error only at the load balancer's timeout.
        peers = self._count(self._list_peers(snapshot, entries))
        leaves_many_unanswered = Symptom.WAITING in list_worse_outcomes(peers, own)
        return refuses_many or leaves_many_unanswered

    def serves_while_peers_fail(self, snapshot: Snapshot) -> bool:
        """Whether it has served every request since its return, while its peers have failed or refused several."""
        entries = self._list_entries(snapshot)
        own = self._count(entries)
        peers = self._count(self._list_peers(snapshot, entries))
        serves_all = own.served == own.attempts >= MIN_TRIAL_REQUESTS
        return serves_all and peers.answered - peers.served >= MIN_TRIAL_REQUESTS

    def fails_without_peer(self, snapshot: Snapshot) -> bool:
        """Whether it fails requests as the only server in service. Only the return of another can decide its trial."""
        entries = self._list_entries(snapshot)
        return any(entry.fault for entry in entries) and not self._list_peers(snapshot, entries)

    def shares_errors(self, snapshot: Snapshot) -> bool:
        """Whether it has errors as its peers have, and does no worse than they do in any other way."""
        entries = self._list_entries(snapshot)
        own = self._count(entries)
        peers = self._count(self._list_peers(snapshot, entries))
        return bool(own.failed and peers.failed) and not any(list_worse_outcomes(peers, own))

    def describe_failure(self, snapshot: Snapshot) -> str | None:
        """Why clients would be served better without it; None if they would not."""
        server = snapshot.find_app_server(self.name)
        entries = [entry for entry in server.entries if entry.serving or is_out_by_check(entry)] if server else []
        backends = {(entry.balancer, entry.backend) for entry in entries}
        peers = self._list_peers(snapshot, entries)
        own = self._count(entries)
        is_replaceable = backends == {(peer.balancer, peer.backend) for peer in peers}
        if not peers or not (is_replaceable or (own.failed and not own.served)):
            return None
        outcomes = ServiceOutcomes.from_snapshot(snapshot)
        if all(entry.errors is None for entry in entries):
            return "; ".join(list_regressions(ServiceOutcomes.from_snapshot(self.before), outcomes, ["writes"])) or None
        usual = self._count(peers)
        if not usual.served and (usual.failed or any(peer.fault for peer in peers)):
            return None
        symptom = next(list_worse_outcomes(usual, own), None)
        has_serving_peer = any(not self._count([peer]).turned_away for peer in peers)
        if own.turned_away and has_serving_peer:  # however long it has served before
            symptom = Symptom.ERRORS
        if symptom is Symptom.ERRORS and 2 * own.turned_away > own.failed:
            verb = "redirects" if own.failed_redirects > own.failed_refusals else "refuses"
            shown = max(own, _count_lasting_refusals(entries), key=attrgetter("failed"))
            return f"{self.name} {verb} requests: {shown.failed} of its last {shown.answered} have failed"
        if symptom is Symptom.ERRORS:
            return f"{self.name} has failed {own.failed} of its {own.answered} requests"
        if symptom is Symptom.WAITING and not any(entry.serving for entry in entries):
            return f"{self.name} keeps requests waiting, and fails its health check"
        # A few retries or open requests are normal, so the usual rules for symptoms must confirm them.
        return outcomes.faults.get(self.name) if symptom or self._may_hang(snapshot, entries) else None

    def _may_hang(self, snapshot: Snapshot, entries: list[PoolMember]) -> bool:
        """Whether some of its requests are still open, and hardly any of its peers' are."""
        own = self._count(entries)
        if own.unanswered_requests < max(MIN_OPEN_REQUESTS, MIN_HANGING_SHARE * own.attempts):
            return False
        return any(has_most_open_requests(entry, self._list_peers(snapshot, [entry])) for entry in entries)

    def _list_entries(self, snapshot: Snapshot) -> list[PoolMember]:
        server = snapshot.find_app_server(self.name)
        return [entry for entry in server.entries if entry.serving] if server else []

    def _list_peers(self, snapshot: Snapshot, entries: list[PoolMember]) -> list[PoolMember]:
        backends = {(entry.balancer, entry.backend) for entry in entries}
        others = (entry for server in snapshot.app_servers if server.name != self.name for entry in server.entries)
        return [entry for entry in others if entry.serving and (entry.balancer, entry.backend) in backends]

    def _count(self, entries: list[PoolMember]) -> Traffic:
        earlier = index_entries(self.before)
        return add_up([_fail_refusals(count_since(earlier, [entry]), entry) for entry in entries])


def _fail_refusals(counted: Traffic, entry: PoolMember) -> Traffic:
    """Return the counts with their refusals as failures, if the entry has a fault from refusals.

    The counters alone do not show which refusals have failed.
    """
    recent = entry.traffic
    if recent is None or not recent.symptom or recent.is_recovering:
        return counted
    refusals = counted.refused if recent.failed_refusals else 0
    return counted.fail_refusals(refusals, counted.redirected if recent.failed_redirects else 0)


def _may_refuse(entries: list[PoolMember]) -> bool:
    """Whether its refusals are undecided, or a fault that lasts. Many successes can lie between two of them."""
    is_undecided = any(entry.traffic and entry.traffic.has_undecided_refusals for entry in entries)
    return is_undecided or _count_lasting_refusals(entries).turned_away > 0


def _count_lasting_refusals(entries: list[PoolMember]) -> Traffic:
    """The recent outcomes of those entries whose refusals are a fault that has not ended."""
    recent = (entry.traffic for entry in entries if entry.traffic and entry.traffic.turned_away)
    return add_up([traffic for traffic in recent if traffic.symptom and not traffic.is_recovering])
