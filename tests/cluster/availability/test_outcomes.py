"""Faults are found by comparison with peers and with the past; unusual traffic is no fault."""

from collections.abc import Callable
from functools import partial
from itertools import cycle

import pytest

from console.cluster.snapshot import Traffic
from tests.cluster.availability.site import QUICK, Site, summarize

pytestmark = pytest.mark.thorough

HEALTHY = ("HEALTHY", "yes", [])
SITES = {
    "three servers": Site,
    "two servers": partial(Site, 1, 1),
    "unequal weights": partial(Site, 3, 1),
    "sticky clients": partial(Site, 1, 1, sticky=True),
}


def start(make_site: Callable[..., Site] = Site, **options: object) -> Site:
    site = make_site(**options)
    assert summarize(site.run(30)[-1]) == HEALTHY
    return site


@pytest.mark.parametrize("make_site", SITES.values(), ids=SITES)
@pytest.mark.parametrize("seconds", [8.0, 600.0])
def test_a_slow_server_is_the_cause_for_as_long_as_it_is_slow(make_site: Callable[..., Site], seconds: float) -> None:
    site = start(make_site)
    site.answers["app2"] = (200, seconds)
    for snapshot in site.run(90)[9:]:
        assert summarize(snapshot) == ("CRITICAL", "partly waiting", ["server-failing app2"])
    site.answers["app2"] = QUICK
    assert summarize(site.run(25)[-1]) == HEALTHY
    [incident] = site.tracker.incidents
    assert incident.cause.text == "app2 answered late"
    assert 90 <= incident.duration_s <= 102


def test_a_new_console_finds_a_slow_server_within_the_time_of_a_command() -> None:
    site = start()
    site.answers["app2"] = (200, 8.0)
    site.run(60)
    site.open_console()
    *earlier, last = site.run(6.6, interval_s=1.1)
    assert all(snapshot.availability.needs_more_readings or snapshot.findings for snapshot in earlier)
    assert summarize(last)[2] == ["server-failing app2"]
    assert last.findings[0].message.startswith("app2 takes up to 8 s to answer")


def test_servers_whose_failures_are_repeated_elsewhere_are_no_spares() -> None:
    site = start()
    site.repeats_errors = True
    site.answers |= {"app2": (503, 0.0), "app3": (503, 0.0)}
    snapshot = site.run(6)[-1]
    assert summarize(snapshot) == ("DEGRADED", "yes", ["server-failing app2", "server-failing app3"])
    assert snapshot.fault_tolerance.app_servers == 0


@pytest.mark.parametrize("make_site", SITES.values(), ids=SITES)
def test_a_server_that_alone_refuses_is_critical(make_site: Callable[..., Site]) -> None:
    site = start(make_site)
    site.answers["app2"] = (404, 0.0)
    for snapshot in site.run(90)[9:]:
        assert summarize(snapshot) == ("CRITICAL", "partly", ["server-failing app2"])


@pytest.mark.parametrize(("usual_per_s", "has_moved", "causes"), [(5, True, []), (1, False, ["server-failing app2"])])
def test_usual_refusals_that_fall_on_one_server_are_no_fault(
    usual_per_s: int, has_moved: bool, causes: list[str]
) -> None:
    site = Site()
    targets = cycle(site.weights)
    site.repeat(1 / usual_per_s, lambda: site.send((404, 0.0), server=next(targets)))
    site.run(60)
    if has_moved:
        targets = cycle(["app2"])
        site.weights["app2"] = 0.01
    else:
        site.answers["app2"] = (404, 0.0)
    assert summarize(site.run(8)[-1])[2] == causes


@pytest.mark.parametrize(("own_status", "status", "subject"), [(429, 200, "web"), (503, 200, "web"), (0, 302, "app")])
def test_nothing_is_served_where_much_was(own_status: int, status: int, subject: str) -> None:
    site = start()
    site.own_status = own_status
    site.answers = dict.fromkeys(site.answers, (status, 0.0))
    for snapshot in site.run(90)[7:]:
        assert summarize(snapshot) == ("NOT SERVING", "no", [f"requests-failing lb1/{subject}"])


def hold_answers(site: Site, seconds: float) -> None:
    """As database drivers do during an election; they find the new Primary one after the other."""
    site.answers = {name: (200, max(0.005, seconds - 0.3 * index)) for index, name in enumerate(site.answers)}
    if seconds > 0:
        site.after(0.05, partial(hold_answers, site, seconds - 0.05))


def test_an_outage_does_not_make_the_next_one_look_usual() -> None:
    site = start()
    for _ in range(4):
        hold_answers(site, 11.0)
        assert summarize(site.run(7)[-1])[1] == "waiting"
        site.run(18)


def test_websockets_that_open_when_the_last_user_has_left_do_not_wait() -> None:
    site = start()
    site.users_per_s = 0
    site.repeat(0.2, partial(site.send, (101, 0.005), open_s=60))
    assert not any(summarize(snapshot)[2] for snapshot in site.run(30))


@pytest.mark.parametrize("interval_s", [1.0, 2.0])
@pytest.mark.parametrize("seed", range(3))
def test_requests_that_wait_for_all_servers_have_not_failed(seed: int, interval_s: float) -> None:
    site = start(seed=seed)
    site.run(0.3 * seed + 1, interval_s=0.3 * seed + 1)
    hold_answers(site, 11.4)
    assert summarize(site.run(10, interval_s)[-1]) == ("NOT SERVING", "waiting", ["requests-failing lb1/app"])
    assert {cause for snapshot in site.run(30) for cause in summarize(snapshot)[2]} <= {"requests-failing lb1/app"}
    [incident] = site.tracker.incidents
    [interruption] = incident.interruptions
    waited = [end - start for start, end, _ in site.results if end - start > 1]
    assert (interruption.is_waiting, interruption.is_partial, interruption.traffic.failed) == (True, False, 0)
    assert interruption.traffic.delayed == pytest.approx(len(waited), rel=0.1)
    assert interruption.traffic.longest_wait_s == pytest.approx(max(waited), abs=1)
    assert interruption.duration_s == pytest.approx(max(waited), abs=1)


@pytest.mark.parametrize(("servers", "text"), [(["app2"], "some requests"), (["app1", "app2", "app3"], "all requests")])
@pytest.mark.parametrize("reloads", [False, True])
def test_an_incident_has_the_count_of_failed_requests(servers: list[str], text: str, reloads: bool) -> None:
    site = start()
    site.answers |= dict.fromkeys(servers, (500, 0.0))
    site.run(6)
    if reloads:
        site.reload()
    site.run(7)
    site.answers = dict.fromkeys(site.answers, QUICK)
    assert {summarize(snapshot)[1] for snapshot in site.run(20)[2:]} == {"recovering", "yes"}
    [incident] = site.tracker.incidents
    assert incident.impact[0].startswith(f"{text} failed for ")
    assert incident.interruptions[0].traffic.failed == sum(status == 500 for *_, status in site.results)
    assert incident.interruptions[0].duration_s == pytest.approx(13, abs=1)


@pytest.mark.parametrize("is_new_console", [False, True])
def test_a_backlog_that_grows_on_all_servers_is_waiting(is_new_console: bool) -> None:
    site = start(SITES["two servers"])
    site.users_per_s = 40
    began_s = site.now_s

    def lengthen_queue() -> None:
        site.answers = dict.fromkeys(site.answers, (200, 0.4 + 0.6 * (site.now_s - began_s)))

    site.repeat(0.1, lengthen_queue)
    site.run(16)
    if is_new_console:
        site.open_console()
        site.run(6)
    for snapshot in site.run(20):
        assert summarize(snapshot) == ("CRITICAL", "partly waiting", ["requests-failing lb1/app"])


def test_a_server_that_gets_all_requests_is_not_blamed_for_the_overload() -> None:
    site = start(SITES["two servers"])
    site.weights["app2"] = 10_000
    site.answers["app2"] = (200, 8.0)
    for snapshot in site.run(40)[12:]:
        assert summarize(snapshot)[2] == ["requests-failing lb1/app"]
    assert "No request is on app1" in snapshot.findings[0].message
    assert "app1" not in [finding.subject for finding in snapshot.findings if finding.code == "server-failing"]


def test_a_scanner_that_stays_when_the_users_leave_is_no_fault() -> None:
    site = start()
    site.repeat(0.1, partial(site.send, QUICK, own_status=400))
    site.run(15)
    site.users_per_s = 0
    assert not any(summarize(snapshot)[2] for snapshot in site.run(30))


@pytest.mark.parametrize("seed", range(6))
def test_no_server_is_blamed_for_recovering_last(seed: int) -> None:
    site = start(seed=seed)
    site.answers = dict.fromkeys(site.answers, (500, 0.0))
    site.run(20)
    site.after(0.5, lambda: site.answers.update(dict.fromkeys(site.answers, QUICK)))
    assert {cause for snapshot in site.run(20) for cause in summarize(snapshot)[2]} == {"requests-failing lb1/app"}
    assert [incident.cause.text for incident in site.tracker.incidents] == ["errors in lb1/app"]


def scan(site: Site) -> None:
    site.repeat(1.0, lambda: site.send(QUICK, own_status=503))
    site.repeat(0.7, lambda: site.send((404, 0.0), server="app1" if site.sticky else ""))
    site.repeat(60.0, lambda: [site.send((501, 0.0)) for _ in range(9)])


def poll(site: Site, tabs: int) -> None:
    for _ in range(tabs):
        server = site.random.choice(list(site.weights)) if site.sticky else ""
        send = partial(site.send, (200, 25.0), server=server)
        site.after(site.random.uniform(0, 10), partial(site.repeat, 25.01, send))
    site.repeat(2.0, lambda: site.send((101, 0.005), open_s=site.random.uniform(10, 300)))


def slow_down(site: Site) -> None:
    site.answers = {name: (200, 1.2 if name == "app2" else 0.6) for name in site.answers}


@pytest.mark.parametrize("make_site", [SITES["three servers"], SITES["sticky clients"]], ids=["three", "sticky"])
@pytest.mark.parametrize("users_per_s", [0, 1, 10])
@pytest.mark.parametrize(
    "disturb",
    [scan, partial(poll, tabs=5), partial(poll, tabs=40), lambda site: site.repeat(3.1, site.reload), slow_down],
    ids=["scanner", "few polls", "many polls", "reloads", "slower server"],
)
def test_unusual_traffic_is_no_fault(make_site: Callable[..., Site], users_per_s: int, disturb: Callable) -> None:
    site = make_site()
    if disturb is slow_down:  # from milliseconds, it would be a slowdown of the whole backend
        site.answers = dict.fromkeys(site.answers, (200, 0.6))
    site.run(30)
    site.users_per_s = users_per_s
    site.run(90, interval_s=3)
    disturb(site)
    alarms = [(snapshot.at, snapshot.findings[0].message) for snapshot in site.run(300) if summarize(snapshot)[2]]
    assert alarms == []


def test_refusals_that_become_failures_later_belong_to_the_period_of_their_answers() -> None:
    earlier = Traffic(succeeded=100, refused=60)
    later = (earlier + Traffic(succeeded=20, refused=10)).fail_refusals(70, 0)
    assert later.count_since(earlier) == Traffic(succeeded=10, failed=10, failed_refusals=10)
