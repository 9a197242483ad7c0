"""One cause is one incident, and what this console did not see is no outage."""

import msgspec
import pytest
from msgspec.structs import replace

from console.cluster.events.changes import ChangeTracker
from console.cluster.incidents.incident import Incident
from console.cluster.incidents.tracker import MAX_ITEMS_PER_INCIDENT, IncidentTracker
from console.cluster.merging.observation_store import assess_snapshot
from console.cluster.snapshot import (
    Admin,
    ConsoleState,
    Finding,
    Health,
    Hold,
    Lease,
    MemberState,
    Severity,
    Snapshot,
    WriteProbe,
)
from console.cluster.snapshot.activity import Activity, Effect
from tests.cluster.incidents.series import at, fail_over, feed, kill, list_failures, list_titles, set_facts
from tests.cluster.pictures import calm, failing, primary_lost, unknown, with_member

HEALTHY = 10, calm()
NO_ANSWER = "no answer within 2 s"


def silence(snapshot: Snapshot, name: str) -> Snapshot:
    return with_member(snapshot, name, health=Health.UNKNOWN, state=MemberState.UNKNOWN, backup_lock=None)


def add_lease(snapshot: Snapshot, action: str, target: str) -> Snapshot:
    activity = Activity(action, target, Effect(action))
    lease = Lease(owner="ann@b1", run="a1", says=action, activity=activity, reason="kernel", fence=1, left_s=9.0)
    return replace(snapshot, lease=lease)


def test_a_hung_primary_names_the_incident_although_servers_fail_first() -> None:
    symptoms = kill(calm(), "app1", "app2", reason="mongodb: timeout")
    tracker = feed(HEALTHY, (3, symptoms))
    [first] = tracker.incidents
    hung = kill(symptoms, "db1", reason=NO_ANSWER)
    feed((3, silence(symptoms, "db1")), (8, hung), (10, fail_over(is_repaired=True)), tracker=tracker, start_s=13)
    [incident] = tracker.incidents
    assert (incident.id, incident.title) == (first.id, "db1 stopped answering, db2 took over")
    assert "app1 and app2 failed the health check" in [part.text for part in incident.consequences]
    assert incident.ended_at == at(24)


@pytest.mark.parametrize(("code", "subject"), [("requests-failing", "lb1/app"), ("server-down", "app1")])
def test_errors_follow_from_a_primary_that_only_the_members_miss_so_far(code: str, subject: str) -> None:
    silent = Finding(code="member-silent", severity=Severity.WARNING, subject="db1", message="")
    errors = Finding(code=code, severity=Severity.CRITICAL, subject=subject, message="")
    first_signs = (1, replace(calm(), findings=(silent,))), (3, replace(calm(), findings=(silent, errors)))
    hung = kill(calm(), "db1", reason=NO_ANSWER)
    tracker = feed(HEALTHY, *first_signs, (8, hung), (10, fail_over(is_repaired=True)))
    assert list_titles(tracker) == ["db1 stopped answering, db2 took over"]


@pytest.mark.parametrize(("written_s", "count"), [(9, 1), (18, 2)])
def test_brief_failures_of_servers_follow_from_the_primary_only_if_writes_had_stopped(
    written_s: int, count: int
) -> None:
    blips = [(1, kill(calm(), name, reason="HTTP 503")) for name in ("app2", "app1")]
    lost = set_facts(primary_lost(), last_acknowledged_at=at(written_s))
    assert len(feed(HEALTHY, *blips, (7, calm()), (5, lost)).incidents) == count


def test_writes_are_timed_from_the_last_acknowledged_one_to_the_next() -> None:
    probed = set_facts(calm(), write_probe=WriteProbe(latency_ms=2.0, age_s=3.0))
    lost = set_facts(primary_lost(), last_acknowledged_at=at(7.5))
    [incident] = feed(
        (10, probed), (10, lost), (1, fail_over()), (9, set_facts(fail_over(), writable_since=at(20.7)))
    ).incidents
    assert incident.summary == "db1 failed, db2 took over, writes stopped for 13.2 s (measured)"
    assert (incident.started_at, incident.is_open) == (at(7.5), True)


def test_without_any_writer_the_interruption_is_an_estimate() -> None:
    [incident] = feed(HEALTHY, (10, primary_lost()), (5, fail_over())).incidents
    assert incident.impact == ("writes stopped for about 11 s (estimated)",)


@pytest.mark.parametrize(
    ("nodes", "title", "services"),
    [
        (("db2", "db3"), "db2 and db3 failed, majority lost", ["writes"]),
        (("lb1", "lb2"), "lb1 and lb2 failed, all load balancers down", ["requests"]),
        (("app3", "db3"), "app3 and db3 failed", []),
    ],
    ids=["majority", "balancers", "failure domain"],
)
def test_nodes_that_fail_together_are_one_incident(nodes: tuple[str, str], title: str, services: list[str]) -> None:
    [incident] = feed(HEALTHY, (3, kill(calm(), nodes[0])), (10, kill(calm(), *nodes)), HEALTHY).incidents
    assert (incident.title, incident.is_open) == (title, False)
    assert [part.service for part in incident.interruptions] == services


@pytest.mark.parametrize(("still_down", "is_minimum"), [((), False), (("lb2",), True)])
def test_an_outage_may_last_longer_while_a_balancer_stays_down(still_down: tuple[str, ...], is_minimum: bool) -> None:
    after = assess_snapshot(replace(kill(calm(), *still_down), probes=()))
    [incident] = feed(HEALTHY, (10, kill(calm(), "lb1", "lb2")), (10, after)).incidents
    assert [part.is_duration_lower_bound for part in incident.interruptions] == [is_minimum]


def test_faults_that_follow_each_other_at_once_stay_separate() -> None:
    faults = kill(calm(), "db3"), failing("app2"), kill(calm(), "lb1"), kill(calm(), "app1")
    tracker = feed(*(state for fault in faults for state in ((2, calm()), (6, fault))), HEALTHY)
    assert list_titles(tracker) == ["db3 failed", "app2 had errors", "lb1 failed", "app1 failed"]


def test_a_killed_server_is_no_consequence_of_an_election() -> None:
    tracker = feed(HEALTHY, (2, kill(primary_lost(), "app3", reason="HTTP 503")), (9, kill(primary_lost(), "app3")))
    assert list_titles(tracker) == ["db1 failed", "app3 failed"]


def test_the_outage_belongs_to_the_later_of_two_faults() -> None:
    first, second = list_failures(feed(HEALTHY, (60, kill(calm(), "db2")), (9, kill(calm(), "db2", "db3"))))
    assert (first.summary, second.summary) == ("db2 failed", "db3 failed, majority lost, writes are failing")
    broken = failing("app2")
    first, second = list_failures(feed(HEALTHY, (60, broken), (9, kill(broken, "lb1", "lb2")), (9, broken), HEALTHY))
    assert first.impact == ("requests failed for about 78 s, all of them for about 9 s (estimated)",)
    assert second.impact == ("requests failed for about 9 s (estimated)",)


def test_a_node_that_fails_again_and_again_is_one_incident_of_limited_size() -> None:
    [incident] = feed(*[(2, calm()), (2, kill(calm(), "app1"))] * MAX_ITEMS_PER_INCIDENT).incidents
    assert len(incident.entries) == MAX_ITEMS_PER_INCIDENT


def test_losing_sight_of_a_node_resolves_nothing() -> None:
    locked = with_member(calm(), "db1", backup_lock=True)
    [incident] = feed(HEALTHY, (5, locked), (30, silence(locked, "db1"))).incidents
    assert incident.summary == "a backup locked db1, writes are failing"
    changes = ChangeTracker(locked)
    assert "backup-lock" not in [change.before for change in changes.detect_changes(silence(locked, "db1"))]
    assert "backup-lock" in [change.before for change in changes.detect_changes(calm())]


def test_a_late_answer_is_no_incident_but_a_long_silence_is() -> None:
    assert feed(HEALTHY, (4, silence(calm(), "db1")), HEALTHY).incidents == ()
    [incident] = feed(HEALTHY, (20, silence(calm(), "db1")), HEALTHY).incidents
    assert incident.summary == "db1 did not answer this console"


@pytest.mark.parametrize("state", [ConsoleState(is_cpu_starved=True), ConsoleState()], ids=["starved", "cut off"])
def test_a_console_without_answers_reports_a_gap(state: ConsoleState) -> None:
    blind = assess_snapshot(replace(unknown(), console_state=state))
    [gap] = feed(HEALTHY, (2, silence(calm(), "db1")), (39, blind), HEALTHY).incidents
    assert (gap.kind, gap.summary) == ("event", "Not observed for 40 s; same Primary and term afterwards")


def test_a_suspended_console_reports_a_gap() -> None:
    resumed = assess_snapshot(replace(primary_lost(), console_state=ConsoleState(suspended_s=15.0)))
    [gap] = feed((3, resumed), HEALTHY, tracker=feed(HEALTHY), start_s=25).incidents
    assert gap.summary == "Not observed for 15 s; same Primary and term afterwards"


def test_a_stored_incident_continues_and_unobserved_time_is_no_outage() -> None:
    down = kill(calm(), "lb1", "lb2")
    encoded = msgspec.json.encode(feed(HEALTHY, (11, down)).incidents, enc_hook=str.__str__)
    [stored] = msgspec.json.decode(encoded, type=list[Incident])
    [incident] = list_failures(feed((5, down), HEALTHY, tracker=IncidentTracker([stored], at(20)), start_s=3620))
    assert (incident.id, incident.ended_at) == (stored.id, at(3625))
    assert incident.impact == ("requests failed for at least 15 s in 2 periods (estimated)",)
    assert [gap.duration_s for gap in incident.unobserved_periods] == [3600]


def test_a_new_fault_after_a_long_gap_does_not_join_an_old_incident() -> None:
    stored = feed(HEALTHY, (5, kill(calm(), "lb1")), (2, calm())).incidents
    tracker = feed((9, kill(calm(), "lb1")), tracker=IncidentTracker(stored, at(16)), start_s=3600)
    assert [incident.ended_at for incident in list_failures(tracker)] == [at(15), None]


def test_a_clock_that_is_set_back_gives_no_negative_length() -> None:
    tracker = feed(HEALTHY, tracker=feed(HEALTHY, (11, kill(calm(), "lb1", "lb2"))), start_s=-3600)
    [incident] = tracker.incidents
    assert not incident.is_open
    assert incident.impact == ("requests failed for at least 10 s (estimated)",)


def test_a_planned_stop_is_no_incident_even_if_its_lease_is_read_late() -> None:
    down = kill(calm(), "db3")
    assert feed(HEALTHY, (1, down), (3, add_lease(down, "stop", "db3")), (60, down)).incidents == ()


def test_the_note_of_a_stop_does_not_hide_a_later_failure() -> None:
    holds = (Hold(target="db3", admin=Admin.MAINT, owner="ann", reason="", since=at(0), until=None, stopped=True),)
    up, down = replace(calm(), holds=holds), replace(kill(calm(), "db3"), holds=holds)
    assert [incident.started_at for incident in feed((30, down), (30, up), (5, down)).incidents] == [at(60)]


def test_the_start_of_a_stopped_member_by_a_reboot_is_no_incident() -> None:
    holds = (Hold(target="db3", admin=Admin.MAINT, owner="ann", reason="", since=at(0), until=None, stopped=True),)
    up = replace(calm(), holds=holds)
    members = tuple(replace(m, restart_age_s=0.5) if m.name == "db3" else m for m in up.replica_set.members)
    booted = replace(up, replica_set=replace(up.replica_set, members=members))
    assert feed((60, replace(kill(calm(), "db3"), holds=holds)), (1, booted), (30, up)).incidents == ()


def test_a_node_that_does_not_return_from_a_restart_is_an_incident() -> None:
    down = kill(calm(), "db3")
    assert list_titles(feed(HEALTHY, (9, add_lease(down, "restart", "db3")), (30, down))) == ["db3 failed"]


def test_an_incident_lists_the_repair_by_another_console() -> None:
    down = kill(calm(), "db3")
    [incident] = feed(HEALTHY, (9, down), (3, add_lease(down, "start", "db3")), HEALTHY).incidents
    assert [action.describe() for action in incident.actions] == ["start db3 by ann@b1 (kernel)"]


def test_an_orderly_election_is_only_an_event() -> None:
    [event] = feed(HEALTHY, (20, fail_over(is_repaired=True))).incidents
    assert (event.kind, event.title) == ("event", "the Primary stepped down, db2 took over")


def test_writes_wait_only_while_the_election_runs() -> None:
    lost = primary_lost()
    writes = replace(lost.availability.writes, is_waiting=True)
    waiting = replace(lost, availability=replace(lost.availability, writes=writes))
    assert list_failures(feed(HEALTHY, (5, waiting)))[0].impact == ("writes are waiting",)
    assert list_failures(feed(HEALTHY, (5, waiting), HEALTHY))[0].impact[0].startswith("writes stopped for ")
