"""The judge notices a count of requests that differs from that of the clients."""

import pytest

from tests.simulation.judge.claims import Count, Period
from tests.simulation.judge.counts import judge_count
from tests.simulation.world.clients import Tally

TALLY_BY_TIME = {tick / 2: Tally(answered=10 * tick, failed=3 * tick) for tick in range(121)}
"""20 requests a second for a minute, of which 6 fail."""


@pytest.mark.parametrize(
    ("count", "is_wrong"),
    [(Count(800, 240), False), (Count(800, 0), True), (Count(800, 400), True), (Count(400, 240), True)],
)
def test_a_count_must_be_that_of_the_clients(count: Count, is_wrong: bool) -> None:
    assert any(judge_count("restart", count, Period(10.0, 10.0, 50.0, 50.0), TALLY_BY_TIME)) is is_wrong
