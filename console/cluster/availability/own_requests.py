"""Tells the requests of probes from those of clients; the load balancers count both.

Those of this console are known. Those of other consoles are predicted (team_probes.py), and then treated the same.
"""

from collections import Counter, defaultdict, deque
from typing import NamedTuple

from msgspec.structs import replace

from console.cluster.availability.meter import MAX_WINDOW_S, MIN_INTERVAL_S
from console.cluster.snapshot import Traffic

OUTCOMES = ("served", "redirected", "refused", "failed", "abandoned")
FAILED_KINDS = {"refused": "failed_refusals", "redirected": "failed_redirects"}
MAX_ROUND_AGE_S = 6.0
"""The age from which a probe's requests are not looked for in an interval: something else has answered them."""
MAX_PENDING_ROUNDS = 200
INTERVALS_TO_KEEP = round(MAX_WINDOW_S / MIN_INTERVAL_S)


class _Round(NamedTuple):
    start_s: float
    balancer: str
    """The load balancer that was probed; empty if any of them may count the round."""
    unmatched: dict[str, int]
    """The number of its requests that have not been found in the counters yet, by outcome."""
    is_usually_served: bool
    """Whether the probe is usually served.

    A refusal is then probably a failure, and not one of the usual 4xx answers.
    """


class _Interval(NamedTuple):
    counted: Traffic
    own: dict[str, int]


class OwnRequestTracker:
    """Matches each request of a probe with one counted request that had the same outcome."""

    def __init__(self) -> None:
        self._rounds: deque[_Round] = deque(maxlen=MAX_PENDING_ROUNDS)
        self._intervals: defaultdict[str, deque[_Interval]] = defaultdict(lambda: deque(maxlen=INTERVALS_TO_KEEP))

    def add_round(self, balancer: str, outcomes: Traffic, start_s: float, *, is_usually_served: bool = True) -> None:
        counts = {name: count for name in OUTCOMES if (count := getattr(outcomes, name))}
        self._rounds.append(_Round(start_s, balancer, counts, is_usually_served))

    def match(self, balancer: str, counted: Traffic, at_s: float) -> Traffic:
        """The part of the probes in the interval that has just ended.

        The rest of a round waits for the next intervals, because probes and counters are read at different times.
        """
        own: dict[str, int] = {}
        for start_s, target, unmatched, is_usually_served in self._rounds:
            if target in ("", balancer) and start_s >= at_s - counted.window_s - MAX_ROUND_AGE_S:
                for outcome in unmatched:
                    for name in _list_counts(outcome, is_usually_served=is_usually_served):
                        matched = min(unmatched[outcome], _get_count(counted, name) - own.get(name, 0))
                        own[name] = own.get(name, 0) + matched
                        unmatched[outcome] -= matched
        pending = [r for r in self._rounds if any(r.unmatched.values()) and at_s - r.start_s < MAX_WINDOW_S]
        self._rounds = deque(pending, maxlen=MAX_PENDING_ROUNDS)
        self._intervals[balancer].appendleft(_Interval(counted, own))
        return _make_traffic(own)

    def measure_shares(self, balancer: str, period_s: float) -> dict[str, float]:
        """Return the share of the probes in what a load balancer has counted in the last seconds, by outcome."""
        own = Counter[str]()
        counted = []
        for interval in self._intervals[balancer]:
            own.update(interval.own)
            counted.append(interval.counted)
            period_s -= interval.counted.window_s
            if round(period_s, 3) <= 0:
                break
        return {name: count / sum(_get_count(part, name) for part in counted) for name, count in own.items() if count}


def estimate_own_requests(traffic: Traffic, shares: dict[str, float]) -> Traffic:
    """Return the part of a backend's traffic that the probes have caused.

    A probe does not know which backend has answered, so each gets the same shares.
    """
    return _make_traffic({name: round(share * _get_count(traffic, name)) for name, share in shares.items()})


def compute_client_rates(traffic: Traffic, shares: dict[str, float]) -> tuple[float, float]:
    """Answers and errors per second, without those for the probes."""
    own_answers = sum(share * _get_count(traffic, name) for name, share in shares.items() if name != "abandoned")
    errors = sum(_get_count(traffic, name) * (1 - shares.get(name, 0.0)) for name in ("failed", *FAILED_KINDS.values()))
    return (traffic.answered - own_answers) / traffic.window_s, errors / traffic.window_s


def subtract_own_requests(traffic: Traffic, own: Traffic) -> Traffic:
    """Return what clients got, without the probes. The times stay those of all requests."""
    succeeded = max(0, traffic.succeeded - own.succeeded)
    failed = max(0, traffic.failed - own.failed)
    return replace(
        traffic,
        succeeded=succeeded,
        failed=failed,
        failed_refusals=max(0, traffic.failed_refusals - own.failed_refusals),
        failed_redirects=max(0, traffic.failed_redirects - own.failed_redirects),
        broken=min(traffic.broken, failed),
        redirected=max(0, traffic.redirected - own.redirected),
        refused=max(0, traffic.refused - own.refused),
        delayed=min(traffic.delayed, succeeded) if own.succeeded else traffic.delayed,
        abandoned=max(0, traffic.abandoned - own.abandoned),
    )


def _list_counts(outcome: str, *, is_usually_served: bool) -> tuple[str, ...]:
    """The counts that may have a probe's request with this outcome, the likelier one first."""
    if outcome not in FAILED_KINDS:
        return (outcome,)
    return (FAILED_KINDS[outcome], outcome) if is_usually_served else (outcome, FAILED_KINDS[outcome])


def _get_count(traffic: Traffic, name: str) -> int:
    """Return the count of one outcome. No request is in two of these counts, so `failed` is without the refusals."""
    count: int = getattr(traffic, name)
    return count - traffic.turned_away if name == "failed" else count


def _make_traffic(counts: dict[str, int]) -> Traffic:
    served, redirected, refused, failed, abandoned = (counts.get(name, 0) for name in OUTCOMES)
    failed_refusals, failed_redirects = (counts.get(name, 0) for name in FAILED_KINDS.values())
    return Traffic(
        succeeded=served + redirected + refused,
        redirected=redirected,
        refused=refused,
        failed=failed + failed_refusals + failed_redirects,
        failed_refusals=failed_refusals,
        failed_redirects=failed_redirects,
        abandoned=abandoned,
    )
