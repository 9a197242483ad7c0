"""Answers that become slow for most clients are a finding; a few slow requests are not."""

from copy import replace
from functools import partial

import pytest

from console.cluster.availability.regression import ServiceOutcomes, list_regressions
from console.cluster.merging.observation_store import assess_snapshot
from console.cluster.repair.suspects import list_suspects
from console.cluster.snapshot import ConsoleState
from console.cluster.verdict.next_step import suggest_next_step
from tests.cluster.availability.site import QUICK, Site, summarize
from tests.cluster.incidents.series import at

pytestmark = pytest.mark.thorough

SLOW = ("DEGRADED", "yes", ["requests-slow lb1/app"])


def start(users_per_s: float, seed: int = 0) -> Site:
    site = Site(seed=seed)
    site.users_per_s = users_per_s
    site.start_probe(answer=QUICK)
    return site


def start_searches(site: Site, seconds: list[float]) -> None:
    """Six people who wait for each answer, and then read it; it takes about `seconds[0]`."""

    def search() -> None:
        duration_s = seconds[0] * site.random.uniform(0.5, 1.5)
        site.send((200, duration_s))
        site.after(duration_s + site.random.uniform(1, 2), search)

    for _ in range(6):
        search()


@pytest.mark.parametrize("interval_s", [1.0, 3.0])
@pytest.mark.parametrize("seed", range(3))
def test_answers_of_a_second_are_a_warning_that_never_becomes_usual(seed: int, interval_s: float) -> None:
    site, seconds = start(0, seed), [0.004]
    start_searches(site, seconds)
    before = site.run(30, interval_s)[-1]
    seconds[0] = 1.0
    site.run(18, interval_s)
    snapshots = site.run(330 * interval_s, interval_s)
    assert [summarize(snapshot) for snapshot in snapshots if summarize(snapshot) != SLOW] == []
    assert not list_regressions(*map(ServiceOutcomes.from_snapshot, (before, snapshots[-1])))
    seconds[0] = 0.004
    assert summarize(site.run(18, interval_s)[-1]) == ("HEALTHY", "yes", [])


@pytest.mark.parametrize("seed", range(3))
def test_requests_wait_if_most_answers_take_seconds(seed: int) -> None:
    site, seconds = start(0, seed), [0.004]
    start_searches(site, seconds)
    site.run(30)
    seconds[0] = 6.0
    snapshots = site.run(120)[25:]
    assert all(snapshot.availability.requests.is_waiting for snapshot in snapshots)
    slow = next(snapshot for snapshot in snapshots if [f.code for f in snapshot.findings] == ["requests-slow"])
    starved = assess_snapshot(replace(slow, console_state=ConsoleState(is_cpu_starved=True)))
    assert summarize(starved) == ("DEGRADED", "not measured", ["requests-slow lb1/app"])


@pytest.mark.parametrize(("users_per_s", "answer_s"), [(3, 3.5), (10, 4.0)])
@pytest.mark.parametrize("follows_errors", [False, True])
def test_a_slowdown_is_dated_by_when_clients_waited(users_per_s: float, answer_s: float, follows_errors: bool) -> None:
    site = start(users_per_s)
    site.run(30)
    began_s = site.now_s
    if follows_errors:
        site.answers = dict.fromkeys(site.answers, (503, 0.005))
        site.run(8)
    for seconds in (2.2, answer_s):
        site.answers = dict.fromkeys(site.answers, (200, seconds))
        site.run(15)
    site.answers = dict.fromkeys(site.answers, QUICK)
    site.run(25)
    ended_s = max(end_s for start_s, end_s, _ in site.results if end_s - start_s > 2)
    parts = [part for incident in site.tracker.incidents for part in incident.interruptions]
    assert abs(min(part.started_at for part in parts) - at(began_s)).total_seconds() <= 2
    assert abs(max(part.ended_at for part in parts) - at(ended_s)).total_seconds() <= 3
    assert sum(part.duration_s for part in parts) == pytest.approx(ended_s - began_s, abs=4)


def test_the_advice_on_a_slowdown_blames_no_healthy_node() -> None:
    site = start(10)
    site.run(30)
    site.answers = dict.fromkeys(site.answers, (200, 0.9))
    snapshot = site.run(12)[-1]
    [finding] = (finding for finding in snapshot.findings if finding.code == "requests-slow")
    assert suggest_next_step(finding, snapshot).label == "find out what the slow requests wait for"

    [balancer] = snapshot.balancers
    [backend] = balancer.facts.backends
    with_own_errors = replace(backend, traffic=replace(backend.traffic, failed=3))
    balancer = replace(balancer, facts=replace(balancer.facts, backends=(with_own_errors,)))
    assert list_suspects(finding, replace(snapshot, balancers=(balancer,))) == ("app1", "app2", "app3")


def test_open_websockets_do_not_hide_a_slowdown() -> None:
    site = start(10)
    for _ in range(200):
        site.send((101, 0.005), open_s=999)
    site.run(30)
    site.answers = dict.fromkeys(site.answers, (200, 0.9))
    assert summarize(site.run(12)[-1]) == SLOW


def test_a_new_console_has_no_past_and_only_gives_the_time() -> None:
    site = Site()
    site.answers = dict.fromkeys(site.answers, (200, 1.5))
    site.run(20)
    site.open_console()
    snapshot = site.run(20)[-1]
    assert summarize(snapshot) == ("HEALTHY", "yes", [])
    assert snapshot.availability.requests.evidence.endswith("they took 1.5 s on average")


@pytest.mark.parametrize("interval_s", [1.0, 3.0])
@pytest.mark.parametrize("users_per_s", [0, 0.3, 3])
@pytest.mark.parametrize("seed", range(2))
def test_a_few_exports_are_no_finding(seed: int, users_per_s: float, interval_s: float) -> None:
    site = start(users_per_s, seed)
    site.run(30, interval_s)
    site.repeat(8.01, partial(site.send, (200, 8.0)))
    for start_s in (32, 70) * 4:
        site.after(start_s, partial(site.send, (200, 12.0)))
    assert [summarize(snapshot) for snapshot in site.run(120, interval_s) if summarize(snapshot)[2]] == []


@pytest.mark.parametrize(("users_per_s", "every_s", "seed"), [(0.3, 3.01, 8), (3, 2.01, 16), (3, 2.01, 25)])
def test_frequent_exports_are_no_finding_in_a_lull(users_per_s: float, every_s: float, seed: int) -> None:
    site = start(users_per_s, seed)
    site.run(30, 3)
    site.repeat(every_s, partial(site.send, (200, 8.0)))
    for start_s in (32, 70) * 4:
        site.after(start_s, partial(site.send, (200, 12.0)))
    assert {summarize(snapshot)[0] for snapshot in site.run(60, 3)} == {"HEALTHY"}


@pytest.mark.parametrize("seed", range(4))
def test_a_new_console_compares_with_the_average_of_the_load_balancer(seed: int) -> None:
    site, seconds = start(0, seed), [0.004]
    for _ in range(2):
        start_searches(site, seconds)
    site.run(60, 30)
    seconds[0] = 14.0
    site.run(30, 30)
    site.open_console()
    answers = (snapshot.availability.requests for snapshot in site.run(6.6, 1.1))
    assert all(answer.needs_more_readings or answer.state == "not measured" for answer in answers)
    assert all(snapshot.balancers[0].facts.backends[0].is_slow for snapshot in site.run(40)[10:])


@pytest.mark.parametrize("users_per_s", [0, 0.3, 3])
@pytest.mark.parametrize(("tabs", "seconds"), [(1, 8.0), (4, 12.0), (8, 25.0), (40, 25.0)])
def test_a_new_console_takes_no_exports_or_long_polls_for_a_slowdown(
    tabs: int, seconds: float, users_per_s: float
) -> None:
    site = start(users_per_s)
    site.run(300, 300)
    for _ in range(tabs):
        site.after(site.random.uniform(0, seconds), partial(site.repeat, seconds, partial(site.send, (200, seconds))))
    site.run(180, 180)
    for _ in range(5):
        site.open_console()
        assert {summarize(snapshot)[0] for snapshot in site.run(6.6, 1.1)} == {"HEALTHY"}


@pytest.mark.parametrize("duration_s", [2.5, 6.0])
def test_a_server_whose_check_times_out_in_a_slowdown_has_no_incident_of_its_own(duration_s: float) -> None:
    site, seconds = start(0), [0.004]
    start_searches(site, seconds)
    site.run(30)
    seconds[0] = duration_s
    site.run(60)
    site.down.add("app2")
    assert summarize(site.run(12)[-1])[2] == ["requests-slow lb1/app"]
    assert [incident.cause.subjects for incident in site.tracker.incidents] == [("lb1/app",)]


def test_a_slowdown_that_has_become_the_average_is_no_yes() -> None:
    site = start(0)
    start_searches(site, [14.0])
    site.run(600, 600)
    site.open_console()
    assert summarize(site.run(6.6, 1.1)[-1]) == ("HEALTHY", "not measured", [])
