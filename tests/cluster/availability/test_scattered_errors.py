"""A fault of some requests is one steady answer, finding and incident, which agree with the clients."""

import random
from functools import partial
from itertools import accumulate, groupby

import pytest

from console.cluster.snapshot import Snapshot
from tests.cluster.availability.site import QUICK, Answer, Site, summarize

ERROR = (500, 0.005)
SEEDS = [0, *(pytest.param(seed, marks=pytest.mark.thorough) for seed in range(1, 6))]


def start(seed: int = 0, users_per_s: float = 3) -> Site:
    site = Site(seed=seed)
    site.users_per_s = users_per_s
    site.start_probe()
    site.run(30)
    return site


def send_errors(site: Site, count: int, interval_s: float, server: str = "") -> None:
    for number in range(count):
        site.after(0.4 + number * interval_s, lambda: site.send(ERROR, server=server))


def list_verdicts(snapshots: list[Snapshot]) -> list[str]:
    return [verdict for verdict, _ in groupby(summarize(snapshot)[0] for snapshot in snapshots)]


def collect_causes(snapshots: list[Snapshot]) -> set[str]:
    return {cause for snapshot in snapshots for cause in summarize(snapshot)[2]}


@pytest.mark.parametrize("seed", SEEDS)
def test_a_page_that_fails_on_all_servers_is_one_fault(seed: int) -> None:
    site = start(seed)
    send_errors(site, 37, 2.5)
    snapshots = site.run(115)
    assert list_verdicts(snapshots) == ["HEALTHY", "CRITICAL", "HEALTHY"]
    assert collect_causes(snapshots) == {"requests-failing lb1/app"}
    assert snapshots[80].findings[0].message.endswith("All servers are affected.")
    [incident] = site.tracker.incidents
    [interruption] = incident.interruptions
    assert interruption.duration_s == pytest.approx(90, abs=2)
    assert interruption.traffic.failed == 37


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("seed", "users_per_s", "errors_per_s"), [(2, 3, 0.4), (107, 3, 0.4), (3, 3, 1.2), (6, 3, 1.2), (2, 20, 1)]
)
def test_errors_at_random_times_are_one_interruption(seed: int, users_per_s: int, errors_per_s: float) -> None:
    site = start(seed, users_per_s)
    chance = random.Random(seed)
    times_s = [at_s for at_s in accumulate(chance.expovariate(errors_per_s) for _ in range(200)) if at_s < 120]
    for at_s in times_s:
        site.after(at_s, partial(site.send, ERROR))
    snapshots = site.run(170)
    assert list_verdicts(snapshots) == ["HEALTHY", "CRITICAL", "HEALTHY"]
    assert collect_causes(snapshots) == {"requests-failing lb1/app"}
    [incident] = site.tracker.incidents
    assert [part.duration_s for part in incident.interruptions] == [pytest.approx(times_s[-1] - times_s[0], abs=2)]


@pytest.mark.parametrize("answer", [ERROR, (200, 30.0)], ids=["errors", "no answers"])
@pytest.mark.parametrize("seed", [1, 2])
def test_the_first_server_to_show_a_shared_fault_is_not_blamed(seed: int, answer: Answer) -> None:
    site = start(seed)
    site.sticky = True
    for number, name in enumerate(site.answers):
        site.after(0.2 * seed + 0.3 * number, partial(site.answers.update, {name: answer}))
    assert collect_causes(site.run(16)) == {"requests-failing lb1/app"}


@pytest.mark.parametrize("interval_s", [5, 8])
def test_a_failing_server_is_named_although_readings_are_rare(interval_s: int) -> None:
    site = start(2)
    site.answers["app2"] = ERROR
    assert summarize(site.run(3 * interval_s, interval_s)[-1]) == ("CRITICAL", "partly", ["server-failing app2"])


@pytest.mark.parametrize("fails_health_check", [False, True])
@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.thorough) for seed in range(1, 16))])
def test_the_last_errors_of_a_repaired_server_are_no_shared_fault(seed: int, fails_health_check: bool) -> None:
    site = start(seed)
    site.drained.add("app3")
    site.answers["app2"] = ERROR
    site.run(6)
    site.answers["app2"] = QUICK
    if fails_health_check:
        site.down.add("app2")
        site.after(1.5, site.down.clear)
    snapshots = [snapshot for snapshot in site.run(12) if not snapshot.availability.requests.is_recovering]
    assert "requests-failing lb1/app" not in collect_causes(snapshots)


def test_timeouts_long_after_a_server_has_left_are_no_second_outage() -> None:
    site = start(users_per_s=10)
    site.answers["app3"] = (504, 60.0)
    site.run(10)
    site.down.add("app3")
    assert list_verdicts(site.run(70)[20:]) == ["DEGRADED"]
    assert [len(incident.interruptions) for incident in site.tracker.incidents] == [1]


def test_a_server_that_refuses_everybody_is_an_outage_until_it_leaves() -> None:
    site = start(users_per_s=10)
    site.answers["app2"] = (404, 0.0)
    assert "count refusals" in site.run(20)[-1].availability.requests.evidence
    site.down.add("app2")
    site.run(10)
    [incident] = site.tracker.incidents
    assert [part.duration_s for part in incident.interruptions] == [pytest.approx(20, abs=2)]
    refused = sum(status == 404 for _, _, status in site.results)
    assert incident.interruptions[0].traffic.failed == pytest.approx(refused, abs=5)


def test_a_scanner_does_not_turn_the_errors_into_refusals() -> None:
    site = start()
    site.repeat(2.0, lambda: site.send((404, 0.0)))
    send_errors(site, 20, 2.5)
    assert "count errors for" in site.run(45)[-1].availability.requests.evidence


@pytest.mark.parametrize("seed", SEEDS)
def test_a_page_that_fails_on_one_server_names_it_until_it_leaves(seed: int) -> None:
    site = start(seed)
    send_errors(site, 24, 2.5, "app2")
    assert {str(summarize(s)[2]) for s in site.run(60)[25:]} == {"['server-failing app2']"}
    site.down.add("app2")
    assert not site.run(4)[-1].availability.is_failing


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize(("count", "interval_s"), [(5, 4.0), (12, 10.0), (9, 0.05)], ids=["one user", "rare", "burst"])
def test_a_few_errors_are_no_fault(count: int, interval_s: float, seed: int) -> None:
    site = start(seed)
    send_errors(site, count, interval_s)
    assert list_verdicts(site.run(count * interval_s + 10)) == ["HEALTHY"]


@pytest.mark.parametrize("delay_s", [0.0, 0.25, 0.55], ids=["between readings", "read late", "read early"])
def test_the_repeated_bursts_of_a_scanner_are_no_fault(delay_s: float) -> None:
    site = start()
    site.after(delay_s, lambda: site.repeat(15.0, lambda: send_errors(site, 9, 0.05)))
    assert list_verdicts(site.run(65)) == ["HEALTHY"]


@pytest.mark.parametrize("seed", SEEDS)
def test_single_errors_before_and_after_an_outage_are_not_part_of_it(seed: int) -> None:
    site = start(seed, 5)
    send_errors(site, 3, 17)
    site.run(6)
    site.answers = dict.fromkeys(site.answers, ERROR)
    site.run(20)
    site.answers = dict.fromkeys(site.answers, QUICK)
    assert not any(snapshot.availability.is_failing for snapshot in site.run(30)[4:])
    [incident] = site.tracker.incidents
    assert [part.duration_s for part in incident.interruptions] == [pytest.approx(20, abs=2)]


@pytest.mark.parametrize("seed", SEEDS)
def test_rare_successes_do_not_make_the_verdict_alternate(seed: int) -> None:
    site = start(seed, 8)
    site.answers = dict.fromkeys(site.answers, ERROR)
    for number in range(1, 10):
        site.after(4 * number, lambda: site.send(QUICK))
    assert list_verdicts(site.run(75)[10:]) == ["CRITICAL", "NOT SERVING"]


@pytest.mark.parametrize("seed", SEEDS)
def test_servers_that_are_repaired_in_turn_have_one_incident_with_both_times(seed: int) -> None:
    site = start(seed, 5)
    site.answers = dict.fromkeys(site.answers, ERROR)
    site.run(60)
    for name in site.answers:
        site.answers[name] = QUICK
        site.run(17)
    [incident] = site.tracker.incidents
    [interruption] = incident.interruptions
    assert interruption.duration_s == pytest.approx(94, abs=2)
    assert interruption.complete_s == pytest.approx(60, abs=5)
    assert "all of them for about" in incident.summary
