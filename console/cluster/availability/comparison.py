"""Whether outcomes are far worse than those of peers, or of an earlier period."""

from collections.abc import Iterator
from math import sqrt

from console.cluster.snapshot import Symptom, Traffic

FAILURE_THRESHOLDS = ((3, 0.2), (5, 0.05), (10, 0.02))
"""The pairs of count and share from which failures are a fault.

With 0.1 % of errors, each is reached by chance in less than one window in a million.
"""
MIN_SYMPTOM_COUNT = 5
MIN_SYMPTOM_SHARE = 0.25
"""The share from which retries, waiting and refusals count as frequent. Every service has some."""
OUTLIER_FACTOR = 3


def list_symptoms(traffic: Traffic, usual: Traffic) -> Iterator[Symptom]:
    """The outcomes that are frequent, and far more so than usual; the worst first."""
    for symptom in Symptom:
        count = traffic.count(symptom)
        share = count / max(1, traffic.attempts)
        is_frequent = count >= MIN_SYMPTOM_COUNT and share >= MIN_SYMPTOM_SHARE
        if symptom is Symptom.ERRORS:
            is_frequent = has_too_many_failures(traffic)
        if is_frequent and share >= OUTLIER_FACTOR * usual.count(symptom) / max(1, usual.attempts):
            yield symptom


def has_too_many_failures(traffic: Traffic) -> bool:
    """Whether the failures are more than the few that every service has."""
    return traffic.failed > 0 and any(
        traffic.failed >= count and traffic.failure_ratio >= share for count, share in FAILURE_THRESHOLDS
    )


def has_lost_successes(traffic: Traffic, past: Traffic, share: float) -> bool:
    """Whether that share of the earlier successes is missing, and more than chance explains."""
    if past.served_in_time < MIN_SYMPTOM_COUNT:
        return False
    expected = past.served_in_time * traffic.window_s / max(1.0, past.window_s)
    return expected - traffic.served_in_time >= max(MIN_SYMPTOM_COUNT - 1, 2 * sqrt(expected), share * expected)


def has_displaced_successes(traffic: Traffic, past: Traffic, share: float) -> bool:
    """Whether other outcomes have taken the place of that share of successes; a scanner only adds to them.

    After 60 successes in 5 s, 60 answers with 429 are the same clients. 60 successes and 60 such answers are not.
    """
    scale = traffic.window_s / max(1.0, past.window_s)
    excess = traffic.attempts - traffic.served_in_time - (past.attempts - past.served_in_time) * scale
    return has_lost_successes(traffic, past, share) and excess >= share * past.served_in_time * scale
