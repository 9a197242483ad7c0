"""A fault that returns, or that shows on one server after the other, is one finding and one incident."""

import pytest
from msgspec.structs import replace

from console.cluster.events.changes import ChangeTracker
from console.cluster.events.grouping import EventLog
from console.cluster.findings import diagnose
from console.cluster.findings.history import FindingHistory
from console.cluster.incidents.incident import Incident
from console.cluster.merging.observation_store import assess_snapshot
from console.cluster.snapshot import (
    Admin,
    BalancerFacts,
    ConsoleState,
    Fault,
    Health,
    Hold,
    Lease,
    Probe,
    ProbeFailure,
    Route,
    ServiceState,
    Severity,
    Snapshot,
    SuccessState,
    Traffic,
)
from console.cluster.snapshot.activity import Activity, Effect
from console.cluster.snapshot.failover import FailoverStatus
from console.cluster.verdict.next_step import suggest_next_step
from console.cluster.verdict.verdict import assess_cluster
from tests.cluster.findings.test_causes import SERVERS, moved, with_database
from tests.cluster.incidents.series import at, feed, kill, list_failures
from tests.cluster.pictures import AT, calm, failing, primary_lost, with_balancer, with_node, with_pools, with_server

TIMEOUT = "no answer within 2 s"
START = (10, calm())


def watch(*states: tuple[int, Snapshot]) -> list[Snapshot]:
    """What an open console shows in each second; each state lasts for so many seconds."""
    history = FindingHistory()
    seconds = (state for duration_s, state in states for _ in range(duration_s))
    timed = (replace(state, at=at(second)) for second, state in enumerate(seconds))
    return [replace(snapshot, findings=diagnose(snapshot, history)) for snapshot in timed]


def list_incidents(snapshots: list[Snapshot]) -> list[Incident]:
    return list_failures(feed(*((1, snapshot) for snapshot in snapshots)))


def collect_causes(snapshots: list[Snapshot]) -> set[tuple[str, str]]:
    return {f.key for s in snapshots for f in s.findings if not f.cause and f.severity is not Severity.INFO}


def collect_verdicts(snapshots: list[Snapshot]) -> set[str]:
    return {assess_cluster(snapshot).condition for snapshot in snapshots}


def get_step(snapshot: Snapshot) -> str:
    return suggest_next_step(snapshot.findings[0], snapshot).label


def fail_probes(snapshot: Snapshot, *names: str) -> Snapshot:
    probes = (Probe(name=name, result=SuccessState.NO, failure=ProbeFailure.ERROR, reason="HTTP 502") for name in names)
    return assess_snapshot(replace(snapshot, probes=tuple(probes)))


def stall(snapshot: Snapshot, name: str) -> Snapshot:
    return with_pools(snapshot, name, fault=Fault.STALLED, traffic=Traffic(waiting=9, longest_wait_s=6.0))


def hang(*names: str) -> Snapshot:
    snapshot = calm()
    for name in names:
        snapshot = with_server(snapshot, name, health=Health.UNKNOWN, reason=TIMEOUT)
        snapshot = with_pools(snapshot, name, check=Health.DOWN)
    return snapshot


def stop_db3(reason: str) -> Snapshot:
    hold = Hold(target="db3", admin=Admin.MAINT, owner="ann", reason="disk", since=AT, until=None, stopped=True)
    return kill(replace(calm(), holds=(hold,)), "db3", reason=reason)


def switch_off_db3() -> Snapshot:
    return with_node(stop_db3(TIMEOUT), "db3", health=Health.UNKNOWN, reason=TIMEOUT)


@pytest.mark.parametrize("pause_s", [11, 50])
@pytest.mark.parametrize(
    "outage",
    [fail_probes(calm(), "site"), failing("app2"), failing(*SERVERS), kill(calm(), "lb1", "lb2")],
    ids=["address", "server", "backend", "balancers"],
)
@pytest.mark.thorough
def test_a_fault_that_keeps_returning_is_one_finding_and_one_incident(outage: Snapshot, pause_s: int) -> None:
    snapshots = watch(START, *[(7, outage), (pause_s, calm())] * 4, (60, calm()))
    recurring = snapshots[17 + pause_s : -60]
    assert collect_causes(recurring) == collect_causes([outage])
    assert "HEALTHY" not in collect_verdicts(recurring)
    assert "has returned 3 times" in recurring[-1].findings[0].message
    assert collect_verdicts(snapshots[-1:]) == {"HEALTHY"}
    [incident] = list_incidents(snapshots)
    assert (len(incident.interruptions), incident.ended_at) == (4, at(10 + 4 * 7 + 3 * pause_s))


def test_errors_at_a_virtual_address_name_its_holder() -> None:
    site = with_balancer(calm(), "lb2", failover=FailoverStatus(node="lb2", state=ServiceState.RUNNING))
    assert "lb1" not in fail_probes(site, "site").findings[0].message  # its counters will show whose errors they are
    site = with_balancer(site, "lb1", facts=BalancerFacts())
    snapshots = watch((10, site), *[(7, fail_probes(site, "site")), (11, site)] * 3)
    [reminder] = (finding for finding in snapshots[-1].findings if finding.is_paused)
    assert reminder.message.startswith("A fault on lb1 has returned 2 times")
    assert [incident.title for incident in list_incidents(snapshots)] == ["lb1 answered probes of site with errors"]


def test_the_last_second_of_an_outage_does_not_decide_whose_fault_it_was() -> None:
    """The counters already recover while a probe still fails: the finding on the backend then sums up the others."""
    old_errors = {"fault": Fault.ERRORS, "traffic": Traffic(failed=9, is_recovering=True)}
    end = with_pools(failing("app2"), "app2", "lb1", "app", **old_errors)
    end = with_balancer(end, "lb1", facts=BalancerFacts(backends=(Route(name="app", **old_errors),)))
    assert end.findings[0].key == ("requests-failing", "lb1/app")
    snapshots = watch(START, *[(7, failing("app2")), (1, fail_probes(end, "site")), (11, calm())] * 3)
    assert [(finding.subject, finding.return_count) for finding in snapshots[-1].findings] == [("app2", 2)]
    assert len(list_incidents(snapshots)) == 1


def test_a_repaired_server_that_is_ready_on_one_load_balancer_first_does_not_fail_in_turn() -> None:
    restarting = with_pools(failing(*SERVERS), "app1", admin=Admin.MAINT)
    returning = with_pools(restarting, "app1", "lb2", admin=Admin.READY, fault=None)
    snapshots = watch(START, (20, failing(*SERVERS)), (8, restarting), (1, returning), (3, failing("app2", "app3")))
    assert collect_causes(snapshots[-1:]) == {("server-failing", "app2"), ("server-failing", "app3")}


def test_another_fault_of_the_same_backend_is_no_return() -> None:
    snapshots = watch(START, (9, hang(*SERVERS)), (40, calm()), (9, failing(*SERVERS)), (1, calm()))
    assert collect_verdicts(snapshots[-1:]) == {"HEALTHY"}


def test_a_slow_rhythm_is_known_at_the_third_outage() -> None:
    snapshots = watch(START, *[(5, failing("app2")), (95, calm())] * 3)
    assert [assess_cluster(s).condition for s in snapshots[15::100]] == ["HEALTHY", "HEALTHY", "DEGRADED"]


def test_a_recurring_fault_keeps_its_step_until_the_server_is_taken_out() -> None:
    repaired = with_pools(calm(), "app2", admin=Admin.MAINT)
    snapshots = watch(*[START, (5, failing("app2"))] * 3, (1, calm()), (1, repaired))
    assert get_step(snapshots[-3]) == "maint app2"
    assert snapshots[-2].availability == calm().availability
    assert [finding.severity for finding in snapshots[-2].findings] == [Severity.WARNING]
    assert [finding.code for finding in snapshots[-1].findings] == ["server-not-repaired", "server-drained"]


LEASE = Lease(
    owner="ann",
    run="0badcafe",
    says="Restart app2",
    activity=Activity("restart", "app2", Effect.RESTART),
    reason="update",
    fence=1,
    left_s=50.0,
)


@pytest.mark.parametrize(
    "states",
    [
        [(5, failing("app2")), (3, calm())],
        [(5, failing("app2")), (10, replace(calm(), console_state=ConsoleState(suspended_s=9.0)))],
        [(5, replace(fail_probes(calm(), "site"), lease=LEASE)), START],
        [(5, fail_probes(with_pools(calm(), "app2", admin=Admin.MAINT), "site")), START],
        [(1, failing(*SERVERS)), (5, with_database(failing(*SERVERS), primary_lost())), (20, calm())],
    ],
    ids=["short pauses", "not observed", "planned", "planned without a lease", "caused by the database"],
)
def test_what_is_no_recurring_fault_is_healthy_at_once(states: list[tuple[int, Snapshot]]) -> None:
    assert collect_verdicts(watch(START, *states * 3, (1, calm()))[-1:]) == {"HEALTHY"}


def test_servers_that_run_out_of_workers_in_turns_are_one_fault() -> None:
    """The order is that of three servers with PHP-FPM whose mail server dropped packets."""
    snapshots = watch(
        START,
        (6, stall(calm(), "app3")),
        (13, hang("app3")),
        (3, stall(hang("app2", "app3"), "app1")),
        (7, hang("app1", "app2")),
        (5, stall(hang("app1", "app2"), "app3")),
        (6, fail_probes(hang(*SERVERS), "site")),
        (10, stall(hang("app3"), "app2")),
        (6, stall(hang("app2", "app3"), "app1")),
        (10, calm()),
    )
    assert collect_causes(snapshots[29:]) == {("requests-failing", "lb1/app")}
    assert set(map(get_step, snapshots[29:-10])) == {"read the errors of all nodes"}
    assert collect_verdicts(snapshots[-10:]) == {"HEALTHY"}
    assert [incident.title for incident in list_incidents(snapshots)] == ["all servers of lb1/app failed"]


def test_waiting_requests_say_more_than_an_unknown_health() -> None:
    unknown = with_server(calm(), "app2", health=Health.UNKNOWN, reason=TIMEOUT)
    assert collect_causes([stall(unknown, "app2")]) == {("server-failing", "app2")}


def test_no_server_is_taken_out_while_most_of_them_stall() -> None:
    assert get_step(stall(calm(), "app2")) == "maint app2"
    assert get_step(stall(hang("app3"), "app2")) == "read the errors of all nodes"


def test_a_server_that_goes_on_failing_alone_is_named_again() -> None:
    snapshots = watch(START, (6, failing("app1")), (6, failing("app2")), (40, failing("app3")))
    assert collect_causes(snapshots[22:50]) == {("requests-failing", "lb1/app")}
    assert get_step(snapshots[-1]) == "maint app3"


def test_two_servers_of_three_and_restarts_share_nothing() -> None:
    two = watch(START, *[(6, failing("app1")), (6, failing("app2"))] * 2)
    restarts = watch(START, *((6, kill(calm(), name)) for name in SERVERS))
    assert {code for code, _ in collect_causes(two + restarts)} == {"server-failing", "server-down"}


def test_stalls_name_the_silent_host_of_a_stopped_member() -> None:
    off = switch_off_db3()
    snapshots = watch(START, (40, off), (8, stall(off, "app1")), (30, off), (8, stall(off, "app3")))
    assert not {subject for _, subject in collect_causes(snapshots)}.intersection(SERVERS)
    assert snapshots[-1].findings[0].key == ("servers-stalling-with-silent-member", "db3")
    assert snapshots[-1].findings[0].return_count == 1
    assert "possibly because the host of db3 is silent" in snapshots[-1].findings[0].message
    assert [incident.title for incident in list_incidents(snapshots)] == ["servers stalled while db3 was silent"]


@pytest.mark.parametrize(
    "states",
    [
        [(8, stall(stop_db3("connection refused"), "app1"))],
        [(30, stall(stop_db3("connection refused"), "app1")), (8, stall(switch_off_db3(), "app1"))],
        [(8, with_database(failing("app1"), switch_off_db3()))],
    ],
    ids=["it refuses connections", "the stall is older", "the server sends errors"],
)
def test_a_lost_member_does_not_explain_every_server(states: list[tuple[int, Snapshot]]) -> None:
    assert watch(START, *states)[-1].findings[0].key == ("server-failing", "app1")


@pytest.mark.parametrize("earlier_s", [10, 35])
def test_an_election_is_not_the_cause_of_an_earlier_outage(earlier_s: int) -> None:
    outage = hang(*SERVERS)
    snapshots = watch(START, (earlier_s - 3, failing(*SERVERS)), (3, outage), (30, with_database(outage, moved())))
    assert {code for code, _ in collect_causes(snapshots)} == {"requests-failing", "no-serving-server"}
    assert not [incident.title for incident in list_incidents(snapshots) if "Primary" in incident.title]


def test_the_network_is_named_only_if_nothing_else_reaches_or_misses_the_server() -> None:
    unknown = with_server(calm(), "app2", health=Health.UNKNOWN, reason=TIMEOUT)
    cut_off = with_node(unknown, "app2", health=Health.UNKNOWN, reason=TIMEOUT)
    assert get_step(cut_off) == "check the network to app2"
    assert get_step(unknown) == "read the errors of all nodes"
    assert get_step(stall(cut_off, "app2")) == "maint app2"


def test_the_probes_of_one_fault_are_one_entry() -> None:
    names = ("a", "b", "c", "d")
    later = ((1, fail_probes(failing("app3"), *names[:count])) for count in (1, 2, 3, 4))
    snapshots = watch(START, (1, fail_probes(calm(), "a")), *later)
    changes = ChangeTracker()
    assert [e.subject for e in EventLog(c for s in snapshots for c in changes.detect_changes(s))] == ["app3"]
    [incident] = list_incidents(snapshots)
    assert sum(entry.after == "address-failing" for entry in incident.entries) == 1


@pytest.mark.parametrize("is_recovering", [False, True])
def test_a_lost_primary_does_not_prolong_the_incident_of_a_repaired_server(is_recovering: bool) -> None:
    old_errors = with_pools(calm(), "app3", fault=Fault.ERRORS, traffic=Traffic(failed=9, is_recovering=True))
    repaired = old_errors if is_recovering else calm()
    lost = with_database(old_errors if is_recovering else failing("app3"), primary_lost())
    first, _ = list_incidents(watch(START, (19, failing("app3")), (9, repaired), (9, lost), (20, calm())))
    assert (first.title, first.duration_s) == ("app3 had errors", 19)
