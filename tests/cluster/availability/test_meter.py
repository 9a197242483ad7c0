import random
from collections.abc import Iterable

import pytest

from console.cluster.availability.meter import TrafficMeter
from console.cluster.history.rates import RateTracker
from console.cluster.snapshot import BalancerFacts, Fault, Health, Route
from console.cluster.views import BalancerView


def read(rates: RateTracker, route: Route, at_s: float) -> Route:
    view = BalancerView(balancer="lb1", health=Health.UP, facts=BalancerFacts(backends=(route,)))
    return rates.add_rates(view, at_s).facts.backends[0]


def measure(seconds: Iterable[tuple[int, int, int]], old_errors: int = 0) -> list[Route]:
    """One reading each second, after so many successes, failures and requests without an answer."""
    rates, readings = RateTracker(), []
    requests, errors, waiting = old_errors, old_errors, 0
    for at_s, (succeeded, failed, unanswered) in enumerate([(0, 0, 0), *seconds]):
        requests, errors, waiting = requests + succeeded + failed, errors + failed, waiting + unanswered
        route = Route(name="app", requests=requests, errors=errors, arrivals=requests + waiting, sessions=waiting)
        readings.append(read(rates, route, at_s))
    return readings


def test_old_errors_and_single_failures_are_no_fault() -> None:
    assert not any(route.fault for route in measure([(0, 1, 0), (0, 1, 0), (9, 0, 0)], old_errors=10_000))


@pytest.mark.parametrize("requests_s", [1, 3, 20, 100])
@pytest.mark.thorough
def test_one_error_in_a_thousand_is_no_fault_in_an_hour(requests_s: int) -> None:
    chance = random.Random(requests_s)
    failures = [sum(chance.random() < 0.001 for _ in range(requests_s)) for _ in range(3600)]
    assert not any(route.fault for route in measure((requests_s - failed, failed, 0) for failed in failures))


@pytest.mark.parametrize("second", [(0, 1, 0), (2, 1, 0), (18, 2, 0), (970, 30, 0)])
def test_lasting_failures_are_a_fault_within_five_seconds(second: tuple[int, int, int]) -> None:
    assert measure([(sum(second), 0, 0)] * 60 + [second] * 5)[-1].fault is Fault.ERRORS


def test_rare_requests_that_all_fail_are_a_fault() -> None:
    assert measure(([(0, 0, 0)] * 8 + [(0, 1, 0)]) * 3)[-1].fault is Fault.ERRORS


@pytest.mark.parametrize("afterwards", [[(20, 0, 0)] * 5, [(0, 0, 0)] * 31])
def test_a_fault_ends_with_successes_or_with_age(afterwards: list[tuple[int, int, int]]) -> None:
    readings = measure([(0, 20, 0), *afterwards])
    assert (readings[1].fault, readings[-1].fault) == (Fault.ERRORS, None)


def test_requests_that_pile_up_in_place_of_successes_are_a_fault_until_they_are_answered() -> None:
    *_, stalled, _, answered = measure([(2, 0, 0)] * 20 + [(0, 0, 2)] * 5 + [(12, 0, -10), (2, 0, 0)])
    assert (stalled.fault, answered.fault) == (Fault.STALLED, None)


def test_requests_that_pile_up_on_a_quiet_site_are_no_fault() -> None:
    assert not any(route.fault for route in measure([(0, 0, 0)] * 20 + [(0, 0, 1)] * 30))


def test_slow_requests_that_began_together_are_no_fault() -> None:
    assert not any(route.fault for route in measure([(0, 0, 8)] + [(0, 0, 0)] * 60))


def test_only_a_lasting_queue_is_saturation() -> None:
    rates = RateTracker()
    found = [read(rates, Route(name="app", queue=queue), at_s) for at_s, queue in enumerate([4, 0, 4, 4, 4, 0])]
    assert [route.saturated for route in found] == [False, False, False, False, True, False]


def test_the_first_reading_asks_for_another_one() -> None:
    readings = measure([(20, 0, 0)], old_errors=5)
    assert [route.traffic and route.traffic.needs_more_readings for route in readings] == [True, False]


def test_old_readings_are_dropped() -> None:
    route = Route(name="app", requests=0, errors=0)
    meter = TrafficMeter(route, 0.0, 0.0)
    for at_s in range(1000):
        meter.add(route, at_s, reloaded=False)
    assert len(meter.intervals) <= 31
