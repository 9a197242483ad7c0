"""The length of an interruption of requests, from readings through the store to the incident."""

import pytest
from msgspec.structs import replace

from console.cluster.incidents.incident import Interruption, describe_interruptions
from console.cluster.incidents.timers import RequestOutageTimer
from console.cluster.incidents.tracker import IncidentTracker
from console.cluster.layout import Layout
from console.cluster.merging.observation_store import ObservationStore
from console.cluster.snapshot import Availability, BalancerFacts, Health, Probe, Route, SuccessState
from console.cluster.views import BalancerView
from tests.cluster.incidents.series import at
from tests.cluster.pictures import calm


@pytest.mark.parametrize("start_s", [20.1, 20.5, 20.9])
@pytest.mark.parametrize("length_s", [2.0, 9.3, 70.6])
@pytest.mark.thorough
def test_counters_time_errors_among_the_few_that_every_service_has(start_s: float, length_s: float) -> None:
    store, tracker = ObservationStore(Layout(cluster="shop")), IncidentTracker()
    for second in range(1, 110):
        errors = second + round(300 * min(max(0.0, second - start_s), length_s))
        facts = BalancerFacts(backends=(Route(name="app", requests=1000 * second, errors=errors),))
        store.put(BalancerView(balancer="lb1", health=Health.UP, facts=facts), second)
        tracker.update(store.make_snapshot(second, at(second)))
    [incident] = tracker.incidents
    [interruption] = incident.interruptions
    assert interruption.is_duration_measured
    assert interruption.is_partial
    assert interruption.duration_s == pytest.approx(length_s, abs=1.0)


def test_at_least_is_not_above_the_truth_if_the_clients_leave_at_the_end() -> None:
    store, tracker = ObservationStore(Layout(cluster="shop")), IncidentTracker()
    for second in range(1, 110):
        errors = 2 * min(second, 52)
        successes = max(0, second - 52) // 6
        facts = BalancerFacts(backends=(Route(name="app", requests=errors + successes, errors=errors),))
        store.put(BalancerView(balancer="lb1", health=Health.UP, facts=facts), second)
        tracker.update(store.make_snapshot(second, at(second)))
    [incident] = tracker.incidents
    [interruption] = incident.interruptions
    assert interruption.is_duration_lower_bound
    assert 45 <= interruption.duration_s <= 52


def test_at_least_includes_the_errors_that_were_counted_before_the_first_verdict() -> None:
    store, tracker = ObservationStore(Layout(cluster="shop")), IncidentTracker()
    for second in range(1, 60):
        errors = 50 * min(max(0, second - 20), 15)
        facts = BalancerFacts(backends=(Route(name="app", requests=100 * second, errors=errors),))
        store.put(BalancerView(balancer="lb1", health=Health.UP, facts=facts), second)
        if second > 25:
            tracker.update(store.make_snapshot(second, at(second)))
    [interruption] = tracker.incidents[0].interruptions
    assert interruption.is_duration_lower_bound
    assert 13 <= interruption.duration_s <= 15


@pytest.mark.parametrize(("answers", "is_lower_bound"), [("+--+", False), ("+--?", True), ("+?--+", True)])
def test_an_end_that_a_busy_console_could_not_see_gives_a_lower_bound(answers: str, is_lower_bound: bool) -> None:
    results = {"+": SuccessState.YES, "-": SuccessState.NO, "?": SuccessState.NOT_MEASURED}
    timer = RequestOutageTimer(SuccessState.NO)
    for second, answer in enumerate(answers):
        availability = replace(calm().availability, requests=Availability(result=results[answer]))
        probe = Probe(name="site", has_local_timeout=answer == "?")
        timer.update(replace(calm(), at=at(second), availability=availability, probes=(probe,)))
    assert timer.latest.is_duration_lower_bound is is_lower_bound


def test_a_lower_bound_is_never_called_a_moment() -> None:
    part = Interruption(service="requests", started_at=at(0), ended_at=at(0), is_duration_lower_bound=True)
    assert describe_interruptions(part) == "requests failed for an unknown time (estimated)"
