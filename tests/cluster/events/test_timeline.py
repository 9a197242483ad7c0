"""Incidents: events close together, their summary, and how long writes stopped."""

from datetime import UTC, datetime, timedelta
from typing import Any

from console.cluster.events.timeline import INCIDENT_GAP_S, TimelineEntry, group_incidents
from console.cluster.snapshot.activity import Activity, Effect

AT = datetime(2026, 11, 23, 3, 0, tzinfo=UTC)


def entry(
    seconds: float, kind: str, subject: str, after: str | None = None, tier: str = "replica_set", **more: Any
) -> TimelineEntry:
    return TimelineEntry(
        at=AT + timedelta(seconds=seconds),
        kind=kind,
        tier=tier,
        subject=subject,
        message=f"{subject} {kind} {after}",
        after=after,
        **more,
    )


def test_events_close_together_are_one_incident_and_the_newest_is_first() -> None:
    found = group_incidents(
        [entry(0, "health", "db1", "down"), entry(2, "state", "db2"), entry(2 + INCIDENT_GAP_S + 1, "health", "app1")]
    )
    assert [len(one.entries) for one in found] == [1, 2]
    assert found[1].duration_s == 2.0


def test_a_long_run_belongs_to_the_incident_in_which_it_began() -> None:
    found = group_incidents(
        [
            entry(0, "action", "app2", "begun", "action", run="a1", operator="ann", title="drain app2"),
            entry(200, "action", "app2", "done", "action", run="a1", operator="ann", title="drain app2"),
        ]
    )
    assert len(found) == 1
    assert found[0].milestones == ("t+0.0 s drain app2 begun", "t+200.0 s drain app2 done")


def test_an_election_shows_the_lost_member_the_new_primary_and_the_recovery() -> None:
    [found] = group_incidents(
        [
            entry(0, "state", "db1", "DOWN"),
            entry(0, "primary", "rs0", None),
            entry(2.1, "primary", "rs0", "db2", primary_gap_s=2.3),
            entry(9, "state", "db1", "SECONDARY"),
        ]
    )
    assert found.milestones == (
        "t+0.0 s db1 lost",
        "t+0.0 s no Primary",
        "t+2.1 s db2 is Primary",
        "t+9.0 s replica set recovered",
    )
    assert found.write_outage_text == (
        "writes stopped for 2.3 s (from the last report of the old Primary to the first of the new one)"
    )


def test_without_a_measured_gap_the_time_between_two_snapshots_is_shown() -> None:
    [found] = group_incidents([entry(1, "primary", "rs0", None), entry(4, "primary", "rs0", "db3")])
    assert found.write_outage_text == "writes stopped for about 3.0 s (between two snapshots of this console)"


def test_an_outage_without_an_end_is_shown_as_open() -> None:
    [found] = group_incidents([entry(0, "health", "db1", "down"), entry(1, "primary", "rs0", None)])
    assert found.write_outage_text == "writes stopped from t+1.0 s on, no end seen"


def test_without_events_there_is_no_incident() -> None:
    assert group_incidents([]) == ()


def test_an_incident_in_progress_shows_what_has_not_recovered() -> None:
    lost = [entry(0, "health", "db1", "down"), entry(1, "check", "lb1/passwork/app2", "down", "balancer")]
    [found] = group_incidents([*lost, entry(9, "health", "db1", "up")])
    assert found.unrecovered_text == "not recovered: app2"
    assert "; not recovered: app2" in found.summary
    [over] = group_incidents(
        [*lost, entry(9, "health", "db1", "up"), entry(9, "check", "lb1/passwork/app2", "up", "balancer")]
    )
    assert over.unrecovered_text == ""


def test_a_node_that_an_operator_started_again_has_recovered() -> None:
    lost = [entry(0, "state", "db3", "DOWN"), entry(1, "health", "db3", "down")]
    started = change(30, "started", target="db3", action="start")
    back = [entry(36, "health", "db3", "up"), entry(37, "state", "db3", "STARTUP2")]
    assert group_incidents([*lost, started, *back])[1].short_summary == "db3 lost; not recovered: db3"
    _, found = group_incidents([*lost, started, *back, entry(39, "state", "db3", "SECONDARY")])
    assert found.short_summary == "db3 lost; db3 recovered after 39 s"
    assert found.unrecovered_text == ""


def change(
    seconds: float, after: str, *, target: str = "db2", action: str = "resize", outcome: str = "done"
) -> TimelineEntry:
    about = {"run": "a1", "operator": "ann", "title": f"{action} {target}", "reason": "memory", "outcome": outcome}
    return entry(seconds, "action", target, after, "action", activity=Activity(action, target, Effect(action)), **about)


def test_a_failure_is_one_incident_until_it_is_over() -> None:
    lost = [entry(0, "health", "db1", "down"), entry(0.5, "primary", "rs0", None), entry(11, "primary", "rs0", "db2")]
    other = [entry(900, "health", "app3", "down", "app"), entry(960, "health", "app3", "up", "app")]
    back = [entry(1800, "health", "db1", "up"), entry(1801, "state", "db1", "SECONDARY")]
    found = group_incidents([*lost, *other, *back])
    assert [one.short_summary for one in found] == [
        "app3 lost, application servers and pools recovered",
        "db1 lost, no Primary, db2 is Primary, replica set recovered",
    ]
    assert found[1].duration_s == 1801


def test_a_change_with_its_effects_is_separate_from_a_failure() -> None:
    found = group_incidents(
        [
            change(0, "started"),
            entry(1, "health", "app1", "down", "app"),
            entry(2, "state", "db2", "DOWN"),
            entry(20, "state", "db2", "SECONDARY"),
            change(21, "done"),
            entry(25, "health", "db2", "up"),
            entry(300, "health", "db2", "down"),
        ]
    )
    assert [(one.kind, one.short_summary) for one in found] == [
        ("incident", "db2 lost; not recovered: db2"),
        ("incident", "app1 lost; not recovered: app1"),
        ("change", "resize db2 by ann (memory)"),
    ]
    assert found[2].summary == "resize db2 by ann: done (memory)"
    assert "t+2.0 s db2 stopped" in found[2].milestones
    assert "db2: stopped by resize" in [one.message for one in found[2].entries]


def test_what_a_change_does_to_the_whole_cluster_belongs_to_it_unless_something_fails() -> None:
    began, fewer = change(0, "started", target="app2", action="drain"), entry(2, "tolerates", "app_servers", "0")
    assert [len(one.entries) for one in group_incidents([began, fewer])] == [2]
    failed = entry(1, "health", "app1", "down", "app")
    assert [len(one.entries) for one in group_incidents([began, failed, fewer])] == [2, 1]


def test_an_interrupted_change_does_not_explain_a_failure_of_the_next_day() -> None:
    [failure, _] = group_incidents(
        [change(0, "started", outcome="interrupted"), entry(86_400, "health", "db2", "down")]
    )
    assert failure.kind == "incident"
