"""The length of an outage behind a load balancer without health checks and counters."""

import pytest
from msgspec.structs import replace

from console.cluster.availability.skipped_servers import SkippedServerTracker
from console.cluster.incidents.incident import Interruption
from console.cluster.snapshot import BalancerFacts, Health, Snapshot
from console.cluster.verdict.verdict import assess_cluster
from console.presentation.card import present_card
from tests.cluster.incidents.series import at, feed, kill, list_failures
from tests.cluster.pictures import calm, with_balancer, with_pools

SERVERS = ("app1", "app2", "app3")
BALANCERS = ("lb1", "lb2")


def make_site(process_id: int = 100) -> Snapshot:
    snapshot = calm()
    for balancer in BALANCERS:
        snapshot = with_balancer(snapshot, balancer, facts=BalancerFacts(), process_id=process_id)
    for server in SERVERS:
        snapshot = with_pools(snapshot, server, check=Health.UNKNOWN, checked=False, retry_interval_s=11.0)
    return snapshot


def read_each_second(*states: tuple[int, Snapshot]) -> list[Snapshot]:
    tracker = SkippedServerTracker()
    readings: list[Snapshot] = []
    for seconds, snapshot in ((3, make_site()), *states):
        for _ in range(seconds):
            answer = tracker.prolong_failure(snapshot.availability.requests, replace(snapshot, at=at(len(readings))))
            readings.append(replace(snapshot, availability=replace(snapshot.availability, requests=answer)))
    return readings


def find_interruption(*states: tuple[int, Snapshot]) -> Interruption:
    [incident] = list_failures(feed(*((1, snapshot) for snapshot in read_each_second(*states))))
    [interruption] = incident.interruptions
    return interruption


@pytest.mark.parametrize(("downtime_s", "outage_s"), [(6, 11), (14, 22)])
def test_an_outage_lasts_until_a_returned_server_is_tried(downtime_s: int, outage_s: int) -> None:
    site = make_site()
    outage = find_interruption((downtime_s, kill(site, *SERVERS)), (20, kill(site, "app2", "app3")))
    assert outage.duration_s == pytest.approx(outage_s, abs=1)
    assert (outage.is_duration_measured, outage.is_duration_lower_bound) == (False, False)


def test_the_verdict_agrees_with_the_incident() -> None:
    states = (6, kill(make_site(), *SERVERS)), (20, make_site())
    verdicts = [assess_cluster(snapshot) for snapshot in read_each_second(*states)]
    messages = [verdict.message for verdict in verdicts if verdict.condition == "NOT SERVING"]
    assert len(messages) == find_interruption(*states).duration_s == 11
    assert "probably still skips" in messages[-1]


def test_the_card_gives_the_reason_until_the_outage_ends() -> None:
    readings = read_each_second((6, kill(make_site(), *SERVERS)), (20, make_site()))
    cards = [card for snapshot in readings if (card := present_card(snapshot))]
    assert len(cards) == 11
    assert "probably still skips" in cards[-1].title.label
    assert cards[-1].texts["Now"].startswith("wait a few seconds")


def test_a_server_that_answered_with_errors_is_not_skipped() -> None:
    site = make_site()
    assert find_interruption((6, kill(site, *SERVERS, reason="HTTP 500")), (20, site)).duration_s == 6


def test_a_restarted_load_balancer_skips_no_server() -> None:
    site = make_site()
    assert find_interruption((4, kill(site, *SERVERS)), (2, site), (20, make_site(process_id=200))).duration_s == 6
