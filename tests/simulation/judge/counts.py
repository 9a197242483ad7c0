"""A count of requests in a result is the count that clients have."""

from collections.abc import Iterator, Mapping

from tests.simulation.judge.claims import Count, Period, Violation
from tests.simulation.world.clients import Tally

TOLERATED_SHARE = 0.1
TOLERATED_COUNT = 5
READING_DELAY_S = 2.5
"""Counters are read at intervals, so a count can begin and end this much earlier than its period."""


def judge_count(
    subject: str, count: Count, period: Period, tally_by_time: Mapping[float, Tally]
) -> Iterator[Violation]:
    """The count has at least the clients' requests during the work, and at most all requests around it.

    Nothing is compared if the console could not read the load balancer all the time, or if that has lost its counters.
    """

    def get_tally(time_s: float) -> Tally:
        return tally_by_time[max(0.0, time_s)]

    around = get_tally(period.end_s) - get_tally(period.start_s - READING_DELAY_S)
    during = get_tally(max(period.first_step_s, period.last_step_s - READING_DELAY_S)) - get_tally(period.first_step_s)
    if around.uncounted_tick_count:
        return
    least_failed = max(0, during.failed - during.failed_test_count - count.undecided)
    comparisons = (
        ("requests", count.answered, during.answered - during.test_count, around.answered),
        ("failed requests", count.failed, least_failed, around.failed),
    )
    for noun, reported, least, most in comparisons:
        if not least - _find_tolerance(least) <= reported <= most + _find_tolerance(most):
            yield Violation(
                "the count", subject, f"{subject} reports {reported} {noun}, but clients had {least} to {most}"
            )


def _find_tolerance(count: int) -> float:
    return max(TOLERATED_COUNT, TOLERATED_SHARE * count)
