"""The probes of other consoles in the counters of a load balancer."""

from dataclasses import dataclass, field

import pytest
from msgspec.structs import replace

from console.cluster.availability.team_probes import MAX_REPORT_AGE_S, ProbeSchedule
from console.cluster.layout import Layout, NodeLine
from console.cluster.merging.observation_store import ObservationStore
from console.cluster.merging.unmanaged import make_assumed_entry
from console.cluster.snapshot import BalancerFacts, Health, Probe, ProbeFailure, Route, Snapshot, SuccessState, Traffic
from console.cluster.views import BalancerView, HealthView
from console.presentation.summaries import summarize_service
from console.watch.team.probe_notes import decode_notes, encode_note
from tests.cluster.incidents.series import at

LAYOUT = Layout(cluster="shop", nodes=(NodeLine(name="app1", address="app1", roles=("app",)),))


@dataclass
class Site:
    """This console probes each second. `clients` is what they get in each second."""

    clients: Traffic
    colleagues: int = 1
    colleague_interval_s: int = 1
    are_notes_read: bool = True
    do_colleagues_send: bool = True
    do_probes_fail: bool = False
    store: ObservationStore = field(default_factory=lambda: ObservationStore(LAYOUT))
    now_s: int = 0
    own: Traffic = field(default_factory=Traffic)
    counted: Traffic = field(default_factory=Traffic)

    def run(self, seconds: int) -> Snapshot:
        return [self._tick() for _ in range(seconds)][-1]

    def _tick(self) -> Snapshot:
        self.now_s += 1
        one = Traffic(failed=1) if self.do_probes_fail else Traffic(succeeded=1)
        self.own += one
        is_due = self.do_colleagues_send and self.now_s % self.colleague_interval_s == 0
        self.counted = sum([one] * (1 + (self.colleagues if is_due else 0)), self.counted + self.clients)
        if self.are_notes_read:
            schedule = ProbeSchedule(console_id="", probe="site", interval_s=self.colleague_interval_s)
            schedules = [replace(schedule, console_id=str(number)) for number in range(self.colleagues)]
            self.store.set_team_probes(schedules, self.now_s)
        probe = Probe(name="site", result=SuccessState.YES, totals=self.own, sent_requests=self.now_s)
        probe = replace(probe, traffic=replace(one, succeeded_per_s=one.succeeded))
        if self.do_probes_fail:
            probe = replace(probe, result=SuccessState.NO, failure=ProbeFailure.ERROR, reason="HTTP 500")
        counts = {"requests": self.counted.answered, "errors": self.counted.failed}
        servers = (replace(make_assumed_entry("lb1", "app1", "app1"), **counts),)
        facts = BalancerFacts(backends=(Route(name="app", **counts),))
        self.store.put(HealthView(server="app1", health=Health.UP), self.now_s)
        self.store.put(probe, self.now_s)
        self.store.put(BalancerView(balancer="lb1", health=Health.UP, servers=servers, facts=facts), self.now_s)
        return self.store.make_snapshot(self.now_s, at(self.now_s))


def get_header(snapshot: Snapshot) -> str:
    return summarize_service(snapshot.availability, figures=True)[0].text


@pytest.mark.parametrize("colleagues", [0, 1, 4])
@pytest.mark.parametrize("interval_s", [1, 3])
def test_if_all_clients_fail_no_colleague_lowers_the_share(colleagues: int, interval_s: int) -> None:
    site = Site(Traffic(failed=3), colleagues, interval_s)
    site.run(20)
    assert {get_header(site.run(1)) for _ in range(10)} == {"requests fail"}


@pytest.mark.parametrize("colleagues", [1, 4])
@pytest.mark.parametrize("interval_s", [1, 3])
def test_the_successes_are_right_within_one_request_of_each_colleague(colleagues: int, interval_s: int) -> None:
    sites = [Site(Traffic(failed=3, succeeded=3), count, interval_s) for count in (0, colleagues)]
    for _ in range(30):
        alone, in_team = (site.run(1).availability.requests for site in sites)
        assert abs(in_team.totals.succeeded - alone.totals.succeeded) <= colleagues
        assert in_team.totals.failed == alone.totals.failed
    assert in_team.result is SuccessState.PARTLY


def test_without_clients_none_is_served() -> None:
    requests = Site(Traffic(), colleagues=4).run(40).availability.requests
    assert (requests.totals.answered, requests.evidence) == (0, "probes get answers from site")


@pytest.mark.parametrize("clients", [Traffic(), Traffic(failed=1), Traffic(failed=1, succeeded=9)])
def test_a_wrong_report_neither_hides_nor_adds_a_failure(clients: Traffic) -> None:
    requests = Site(clients, colleagues=4, do_colleagues_send=False).run(21).availability.requests
    assert (requests.totals.failed, requests.is_failing) == (20 * clients.failed, bool(clients.failed))


def test_while_the_probe_fails_no_success_is_taken_for_that_of_a_colleague() -> None:
    site = Site(Traffic(succeeded=3), do_probes_fail=True)
    assert site.run(11).availability.requests.totals.succeeded == 30


def test_a_report_that_cannot_be_read_again_expires() -> None:
    site = Site(Traffic(succeeded=3))
    site.run(5)
    site.are_notes_read = False
    site.do_colleagues_send = False
    before = site.run(round(MAX_REPORT_AGE_S)).availability.requests.totals
    assert (site.run(10).availability.requests.totals - before).succeeded == 30


def test_only_valid_notes_on_the_same_probe_of_the_same_cluster_count() -> None:
    note = encode_note("shop", "ann", {"https://shop.test/": 2.0, "other": 2.0})
    ignored = [
        encode_note("wiki", "bob", {"https://shop.test/": 2.0}),
        encode_note("shop", "eve", {"https://shop.test/": 0.0}),
        note.replace("ann", "new").replace('"version":1', '"version":2'),
        note[:-1],
        "[]",
    ]
    schedules = decode_notes([note, note, *ignored], "shop", ["https://shop.test/"])
    assert list(schedules) == [ProbeSchedule(console_id="ann", probe="https://shop.test/", interval_s=2.0)]
    assert "shop" not in note
