"""Follows a returned server that fails only a few requests, such as the writes after a wrong release.

One period of its trial has too few errors for a decision, so they are added up since its return.

1. It is compared with the peers that have not been changed, or with all if there is no such peer. Only the time counts
   in which one of them is in service.
2. It has failed if its errors recur, and it has so many more than those peers that chance does not explain it.
3. After an error that they do not share, it is undecided until it has served many requests, or some time has passed.

Example: app1 fails one request in 20, and app2 and app3 none. After its first error, nothing else is taken out. With
its seventh, it has failed. If it serves 100 requests instead, the error was a stray one.
"""

from collections.abc import Collection
from math import inf

from console.cluster.availability.proved_service import count_since, index_entries
from console.cluster.availability.refusal_series import Answers, measure_difference
from console.cluster.availability.returned_server import ReturnedServer
from console.cluster.snapshot import AppServer, PoolMember, Snapshot, Traffic

MIN_EVIDENCE = 7.0
"""The evidence that a server fails more than its peers. Chance reaches it in about one comparison in 5,000."""
MIN_FAILING_READINGS = 4
"""The readings with errors that tell a lasting fault from a burst."""
CLEARING_SUCCESSES = 100
"""A server that fails one request in 20 serves so many in a row less than once in 100 times."""
MAX_UNDECIDED_S = 30.0
"""The longest wait for those successes."""


class RareErrorDetector:
    """The errors of one server since its return, and those of its peers."""

    def __init__(self, server: ReturnedServer) -> None:
        self._name = server.name
        self._earlier = index_entries(server.before)
        self._own = Answers()
        self._peers = Answers()
        self._failing_reading_count = 0
        self._error_s = -inf
        self._served_since_error = 0
        self._has_peers = False

    def add(self, snapshot: Snapshot, changed: Collection[str], at_s: float) -> None:
        """Add the answers since the last call. `changed` names the servers that have returned from a change."""
        server = snapshot.find_app_server(self._name)
        entries = server.entries if server else ()
        backends = {(entry.balancer, entry.backend) for entry in entries}
        others = [each for each in snapshot.app_servers if each.name != self._name]
        unchanged = [each for each in others if each.name not in changed]
        peers = _list_entries(unchanged, backends) or _list_entries(others, backends)
        serving_peers = [entry for entry in peers if entry.serving]
        own = count_since(self._earlier, entries)
        self._has_peers = bool(peers)
        self._served_since_error += own.served
        if own.failed:
            self._error_s = at_s
            self._served_since_error = 0
        if serving_peers:
            self._compare(own, serving_peers)
        self._earlier |= index_entries(snapshot)

    def _compare(self, own: Traffic, peers: list[PoolMember]) -> None:
        usual = count_since(self._earlier, peers)
        self._own = self._own.add(Answers(own.answered, own.failed))
        self._peers = self._peers.add(Answers(usual.answered, usual.failed))
        if own.failed:
            self._failing_reading_count += 1

    def describe_failure(self) -> str | None:
        """How the server fails its clients; None if that is not proved (rule 2)."""
        if self._failing_reading_count < MIN_FAILING_READINGS:
            return None
        if measure_difference(self._own, self._peers) < MIN_EVIDENCE:
            return None
        own = f"{self._own.refused:.0f} of its {self._own.total:.0f} requests"
        peers = f"{self._peers.refused:.0f} of {self._peers.total:.0f}"
        return f"{self._name} has failed {own}, and its peers {peers}"

    def is_undecided(self, now_s: float) -> bool:
        """Whether it has lately had an error that may be its own (rule 3)."""
        is_recent = self._served_since_error < CLEARING_SUCCESSES and now_s - self._error_s < MAX_UNDECIDED_S
        is_shared = bool(self._peers.refused) and not measure_difference(self._own, self._peers)
        return self._has_peers and is_recent and not is_shared


def _list_entries(servers: list[AppServer], backends: Collection[tuple[str, str]]) -> list[PoolMember]:
    entries = (entry for server in servers for entry in server.entries if not entry.backup)
    return [entry for entry in entries if (entry.balancer, entry.backend) in backends]
