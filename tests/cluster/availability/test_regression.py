"""The one rule for "it got worse"."""

import pytest

from console.cluster.availability.regression import ServiceOutcomes, list_regressions, list_worse_outcomes
from console.cluster.snapshot import Availability, SuccessState, Symptom, Traffic


@pytest.mark.parametrize(
    ("total", "failed_before", "failed_now", "is_worse"),
    [
        (1000, 0, 1, False),
        (1000, 0, 30, True),
        (1000, 30, 800, True),
        (1000, 400, 900, True),
        (1000, 330, 500, False),  # a healthy server is drained beside a failing one
        (1000, 800, 30, False),
        (1000, 1000, 1000, False),
        (12, 0, 3, True),
        (12, 4, 8, False),  # chance
    ],
)
def test_failures_are_compared_by_their_odds(total: int, failed_before: int, failed_now: int, is_worse: bool) -> None:
    before, now = (Traffic(succeeded=total - failed, failed=failed) for failed in (failed_before, failed_now))
    assert list(list_worse_outcomes(before, now)) == ([Symptom.ERRORS] if is_worse else [])


def test_stored_outcomes_are_compared_like_observed_ones() -> None:
    def make_outcomes(failed: int) -> ServiceOutcomes:
        traffic = Traffic(succeeded=1000 - failed, failed=failed)
        requests = Availability(result=SuccessState.PARTLY, traffic=traffic, evidence=f"{failed} failed")
        return ServiceOutcomes(answers={"requests": requests, "writes": Availability()}, faults={})

    stored = ServiceOutcomes.decode(make_outcomes(30).encode())
    assert list_regressions(stored, make_outcomes(35)) == []
    assert list_regressions(stored, make_outcomes(800)) == ["some requests fail (800 failed)"]


@pytest.mark.parametrize("stored", [None, "text", {}, {"requests": {"result": "maybe"}}])
def test_missing_or_damaged_outcomes_are_not_compared(stored: object) -> None:
    assert ServiceOutcomes.decode(stored) is None
