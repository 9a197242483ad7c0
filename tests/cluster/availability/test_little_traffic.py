"""A small site, where probes are much of the traffic, and clients pause."""

from functools import partial

import pytest

from tests.cluster.availability.site import QUICK, Site, summarize

pytestmark = pytest.mark.thorough


def start(users_per_s: float, seed: int = 0) -> Site:
    site = Site(seed=seed)
    site.users_per_s = users_per_s
    site.run(30)
    return site


@pytest.mark.parametrize("interval_s", [1.0, 5.0])
def test_probes_are_in_no_rate_and_no_total(interval_s: float) -> None:
    site = start(3)
    site.start_probe(size=9)
    site.answers["app3"] = (500, 0.0)
    snapshot = site.run(40, interval_s)[-1]
    newest = [status for _, end_s, status in site.results if end_s > site.now_s - 5]
    assert snapshot.availability.requests.totals.failed == sum(status == 500 for *_, status in site.results)
    assert snapshot.availability.requests.traffic.answered == len(newest)
    assert snapshot.load.requests_per_s == pytest.approx(len(newest) / 5)
    assert snapshot.load.errors_per_s == pytest.approx(newest.count(500) / 5)


def test_one_answer_is_no_yes() -> None:
    site = start(0)
    site.send((500, 0.0))
    site.open_console()
    site.run(1)
    site.send()
    answer = site.run(4)[-1].availability.requests
    assert (answer.state, answer.needs_more_readings) == ("not measured", True)


def test_a_second_without_requests_is_no_complete_outage() -> None:
    site = start(30)
    site.answers["app3"] = (500, 0.0)
    site.run(10)
    site.users_per_s = 0
    assert {summarize(snapshot)[0] for snapshot in site.run(3)} == {"CRITICAL"}


@pytest.mark.parametrize("seed", range(8))
def test_errors_that_have_ended_do_not_return_in_a_pause(seed: int) -> None:
    site = start(5, seed)
    site.answers["app3"] = (500, 0.0)
    site.run(15)
    site.answers["app3"] = QUICK
    while site.run(1)[0].availability.is_failing:
        assert site.now_s < 60
    site.run(1)
    site.users_per_s = 0
    snapshots = site.run(30)
    assert not any(snapshot.availability.is_failing for snapshot in snapshots)
    assert not any(summarize(snapshot)[2] for snapshot in snapshots[5:])


@pytest.mark.parametrize("has_probe", [True, False])
def test_tabs_with_expired_sessions_are_no_fault_when_the_visitors_have_left(has_probe: bool) -> None:
    site = start(2)
    if has_probe:
        site.start_probe()
    site.run(35)
    site.users_per_s = 0
    site.repeat(0.5, partial(site.send, (401, 0.002)))
    site.repeat(10.0, site.send)
    assert {summarize(snapshot)[0] for snapshot in site.run(90)} == {"HEALTHY"}
    assert not site.tracker.incidents


@pytest.mark.parametrize(("users_per_s", "after_s"), [(3, 17), (10, 7)])
def test_servers_that_refuse_everybody_are_a_fault(users_per_s: int, after_s: int) -> None:
    site = start(0)
    site.repeat(1 / users_per_s, site.send)
    site.run(70)
    site.answers = dict.fromkeys(site.answers, (404, 0.0))
    assert {summarize(snapshot)[0] for snapshot in site.run(90)[after_s:]} == {"NOT SERVING"}


@pytest.mark.parametrize("seed", range(3))
def test_requests_go_on_waiting_when_their_server_leaves_the_backend(seed: int) -> None:
    site = start(5, seed)
    snapshots = []
    for name in ("app1", "app2"):
        site.answers[name] = (200, 600.0)
        snapshots += site.run(12)
        site.down.add(name)
        snapshots += site.run(4)
    site.answers["app3"] = (200, 600.0)
    snapshots += site.run(15)
    assert all(snapshot.availability.requests.is_waiting for snapshot in snapshots[10:])
    [incident] = site.tracker.incidents
    assert (incident.title, len(incident.interruptions)) == ("all servers of lb1/app failed", 1)


def test_requests_on_a_server_that_stays_down_do_not_wait_for_ever() -> None:
    site = start(5)
    site.answers["app1"] = (200, 600.0)
    site.run(12)
    site.down.add("app1")
    assert not site.run(17)[-1].availability.is_failing
    assert summarize(site.run(15)[-1]) == ("DEGRADED", "yes", ["server-down app1"])
