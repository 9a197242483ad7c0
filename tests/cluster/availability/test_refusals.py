"""A 4xx answer or a redirect has failed if the peers, or the site before, get far fewer. Ordinary ones are no fault."""

from collections.abc import Container, Sequence
from functools import partial

import pytest

from console.cluster.availability.requests import has_undecided_refusals
from console.cluster.availability.returned_server import ReturnedServer, Trial
from console.cluster.snapshot import Snapshot, Traffic
from console.presentation.card import describe_clients
from tests.cluster.availability.site import QUICK, Site, summarize

pytestmark = pytest.mark.thorough


def start(users_per_s: float, *weights: int, sticky: bool = False, seed: int = 0) -> Site:
    """The probe asks for a page that a faulty server still serves."""
    site = Site(*weights, sticky=sticky, seed=seed)
    site.users_per_s = users_per_s
    site.start_probe(answer=QUICK)
    site.run(20, interval_s=2)
    return site


def refuse(site: Site, status: int, *names: str) -> None:
    site.answers |= dict.fromkeys(names or site.answers, (status, 0.002))


def assert_counted(site: Site, snapshot: Snapshot, status: int) -> None:
    count = sum(result == status for _, _, result in site.results)
    assert count > 0
    assert snapshot.availability.requests.totals.failed == pytest.approx(count, rel=0.1, abs=5)


def list_states(snapshots: Sequence[Snapshot]) -> set[str]:
    return {snapshot.availability.requests.state for snapshot in snapshots}


def send_bursts(site: Site, per_s: float, longest_s: float) -> None:
    """In a fifth of the time, each request gets 401 or 404 from a healthy server."""
    site.users_per_s = 0
    is_in_burst = False

    def switch(begins: bool, length_s: float) -> None:
        nonlocal is_in_burst
        is_in_burst = begins
        next_s = length_s if begins else site.random.uniform(1, longest_s)
        site.after(length_s if begins else 4 * length_s, partial(switch, not begins, next_s))

    def send() -> None:
        site.send(healthy_answer=(site.random.choice((401, 404)), 0.002) if is_in_burst else QUICK)
        site.after(site.random.expovariate(per_s), send)

    switch(True, 2.0)
    send()


@pytest.mark.parametrize(
    ("users_per_s", "weights", "sticky", "names", "status"),
    [
        (4, (1, 1, 1), False, ["app2"], 403),
        (50, (1, 1, 1), False, ["app2"], 302),
        (4, (1, 1), False, ["app2"], 302),
        (4, (1, 1), True, ["app2"], 403),
        (4, (1, 1, 1), False, ["app1", "app2"], 400),
    ],
)
def test_a_server_that_refuses_is_one_fault_from_its_first_refusal_to_its_last(
    users_per_s: int, weights: tuple[int, ...], sticky: bool, names: list[str], status: int
) -> None:
    site = start(users_per_s, *weights, sticky=sticky)
    refuse(site, status, *names)
    for snapshot in site.run(70)[10:]:
        assert summarize(snapshot) == ("CRITICAL", "partly", [f"server-failing {name}" for name in names])
    verb = "redirects" if status == 302 else "refuses"
    assert snapshot.findings[0].message.startswith(f"{names[0]} {verb} ")
    assert "requests fail" in describe_clients(snapshot.availability)
    site.answers = dict.fromkeys(site.answers, QUICK)
    last = site.run(20)[-1]
    assert summarize(last) == ("HEALTHY", "yes", [])
    assert_counted(site, last, status)
    [incident] = site.tracker.incidents
    [interruption] = incident.interruptions
    assert interruption.duration_s == pytest.approx(70, abs=4)
    assert interruption.traffic.failed == pytest.approx(last.availability.requests.totals.failed, rel=0.1)


@pytest.mark.parametrize(("users_per_s", "status"), [(4, 403), (4, 302), (50, 403)])
def test_refusals_of_all_servers_never_become_usual(users_per_s: int, status: int) -> None:
    site = start(users_per_s)
    refuse(site, status)
    assert "yes" not in list_states(site.run(24)[5:])
    snapshots = site.run(240, interval_s=4)
    assert all(summarize(snapshot)[2] == ["requests-failing lb1/app"] for snapshot in snapshots)
    assert_counted(site, snapshots[-1], status)


@pytest.mark.parametrize("names", [["app2"], []], ids=["one server", "all servers"])
def test_a_new_console_reads_on_until_it_sees_the_fault(names: list[str]) -> None:
    site = start(4)
    site.run(60, interval_s=10)
    refuse(site, 403, *names)
    site.run(40, interval_s=10)
    site.open_console()
    answers = [snapshot.availability for snapshot in site.run(33, interval_s=1.1)]
    assert all(answer.needs_more_readings or answer.is_failing for answer in answers)
    assert answers[-1].is_failing


def test_a_server_that_refuses_only_writes_is_a_steady_fault() -> None:
    site = start(10)
    site.repeat(0.1, lambda: site.answers.update(app2=(400, 0.002) if site.random.random() < 0.4 else QUICK))
    site.run(25)
    snapshots = site.run(45)
    assert all(summarize(snapshot) == ("CRITICAL", "partly", ["server-failing app2"]) for snapshot in snapshots)
    assert_counted(site, snapshots[-1], 400)


def test_a_scanner_that_stays_on_one_server_is_no_fault() -> None:
    site = start(10)
    site.repeat(0.1, partial(site.send, (404, 0.002), server="app2"))
    assert not any(summarize(snapshot)[2] for snapshot in site.run(60))


def test_the_refusals_of_a_load_balancer_that_serves_nobody_have_failed() -> None:
    site = Site()
    site.run(20, interval_s=2)
    site.own_status = 429
    assert_counted(site, site.run(20)[-1], 429)


@pytest.mark.parametrize(("users_per_s", "longest_s"), [(4, 3), (4, 10), (50, 6)])
def test_ten_minutes_with_bursts_of_ordinary_refusals_and_restarts_raise_no_alarm(
    users_per_s: int, longest_s: int
) -> None:
    site = start(users_per_s, seed=longest_s)
    send_bursts(site, users_per_s, longest_s)
    snapshots = site.run(60, interval_s=2)
    for name in site.answers:
        site.drained = {name}
        snapshots += site.run(10)
        site.drained = set()
        server = ReturnedServer(name=name, before=snapshots[-1])
        since = site.run(30)
        trials = {server.judge(snapshot) for snapshot in since}
        assert trials - {Trial.UNDECIDED} == {Trial.PASSED}
        snapshots += since
    snapshots += site.run(420, interval_s=2)
    assert not any(snapshot.availability.is_failing or "failing" in str(summarize(snapshot)) for snapshot in snapshots)
    totals = snapshots[-1].availability.requests.totals
    assert (totals.failed, totals.refused / totals.answered) == (0, pytest.approx(0.2, abs=0.05))


@pytest.mark.parametrize("users_per_s", [4, 50])
@pytest.mark.parametrize("has_bursts", [False, True])
def test_a_returned_server_that_refuses_never_passes_its_trial(users_per_s: int, has_bursts: bool) -> None:
    site = start(users_per_s)
    if has_bursts:
        send_bursts(site, users_per_s, 3)
    site.drained = {"app2"}
    server = ReturnedServer(name="app2", before=site.run(60, interval_s=2)[-1])
    refuse(site, 403, "app2")
    site.drained = set()
    snapshots = site.run(20)
    trials = [server.judge(snapshot) for snapshot in snapshots]
    assert Trial.PASSED not in trials
    assert set(trials[16 if has_bursts else 7 :]) == {Trial.FAILED}
    assert server.describe_failure(snapshots[-1]).startswith("app2 refuses requests: ")
    assert_counted(site, snapshots[-1], 403)


def test_the_refusals_of_a_server_count_if_it_leaves_before_they_have_lasted_longer_than_a_burst() -> None:
    site = start(30)
    site.repeat(0.13, partial(site.send, healthy_answer=(404, 0.002)))
    site.run(120, interval_s=2)
    refuse(site, 403, "app2")
    assert site.run(5)[-1].availability.requests.totals.failed == 0
    site.drained = {"app2"}
    snapshot = site.run(15)[-1]
    assert_counted(site, snapshot, 403)
    assert not has_undecided_refusals(snapshot)


def send_writes(site: Site, per_s: float, broken: Container[str]) -> list[int]:
    """Let clients write, which the broken servers refuse. Return the list that gets the statuses of the writes."""
    statuses = []

    def write() -> None:
        server = site.choose_server()
        statuses.append(422 if server in broken else 200)
        site.send((statuses[-1], 0.002), server=server)
        site.after(site.random.expovariate(per_s), write)

    write()
    return statuses


def deploy(site: Site, names: Sequence[str], broken: set[str]) -> list[Snapshot]:
    """Let these servers return broken, in turn. Return the snapshots of the time after that."""
    site.run(120, interval_s=2)
    for name in names:
        site.drained = {name}
        site.run(10)
        site.drained = set()
        broken.add(name)
        site.run(4)
    return site.run(90)


@pytest.mark.parametrize("writes_per_s", [0.75, 1.5])
def test_a_release_that_refuses_only_the_few_writes_is_a_fault(writes_per_s: float) -> None:
    site = start(14)
    broken: set[str] = set()
    statuses = send_writes(site, writes_per_s, broken)
    snapshots = deploy(site, ["app1"], broken)
    assert {tuple(summarize(snapshot)[2]) for snapshot in snapshots[60:]} == {("server-failing app1",)}
    assert snapshots[-1].availability.requests.totals.failed == pytest.approx(statuses.count(422), rel=0.1, abs=5)


def test_such_a_release_on_all_servers_is_never_shown_as_working() -> None:
    site = start(14, 1, 1)
    broken: set[str] = set()
    send_writes(site, 1.5, broken)
    snapshots = deploy(site, ["app1", "app2"], broken)
    assert all(has_undecided_refusals(each) or each.availability.is_failing for each in snapshots[20:])


@pytest.mark.parametrize("weights", [(1, 1), (1, 1, 1)])
def test_a_scanner_that_arrives_during_a_deployment_is_no_fault(weights: tuple[int, ...]) -> None:
    site = start(14, *weights)
    site.after(130, partial(send_writes, site, 1.0, site.answers))
    snapshots = deploy(site, list(site.answers), set())
    assert not any(snapshot.availability.is_failing for snapshot in snapshots)


@pytest.mark.parametrize("refusals_per_s", [0.05, 0.2])
@pytest.mark.parametrize("weights", [(1, 1), (1, 1, 1)])
def test_a_few_usual_refusals_are_no_fault_after_restarts(weights: tuple[int, ...], refusals_per_s: float) -> None:
    site = start(15, *weights)
    send_writes(site, refusals_per_s, site.answers)
    snapshots = site.run(120, interval_s=2)
    for name in site.answers:
        site.drained = {name}
        snapshots += site.run(10)
        site.drained = set()
        snapshots += site.run(4)
    snapshots += site.run(120)
    assert not any(snapshot.availability.is_failing for snapshot in snapshots)


def test_a_result_names_the_usual_refusals() -> None:
    assert Traffic(succeeded=1095, refused=54).describe() == "none of 1095 requests failed, 54 got a 4xx answer"
    assert Traffic(succeeded=1095, refused=5).describe() == "none of 1095 requests failed"


def test_a_result_says_that_undecided_refusals_may_have_failed() -> None:
    text = Traffic(succeeded=90, refused=25, has_undecided_refusals=True).describe()
    assert text == "90 requests got an answer, 25 were refused or redirected and may have failed"
    assert Traffic(succeeded=90, refused=90).describe().endswith("90 were refused or redirected and may have failed")
