"""Events: one for each cause, however many changes it has."""

from copy import replace
from datetime import timedelta
from typing import Any

from console.cluster.events.changes import diff_snapshots
from console.cluster.events.grouping import EventLog
from console.cluster.incidents.timeline import build_timeline
from console.cluster.incidents.tracker import IncidentTracker
from console.cluster.merging.observation_store import assess_snapshot
from console.cluster.prediction import simulate_member_down
from console.cluster.snapshot import Admin, Health, Lease, MemberState, Snapshot
from console.cluster.snapshot.activity import Activity, Effect
from tests.cluster.findings.holds import HOLD
from tests.cluster.pictures import AT, calm, draining, primary_lost, with_member, with_node, with_pools

LOST: dict[str, Any] = {"health": Health.DOWN, "state": MemberState.DOWN}


def events(*seen: tuple[float, Snapshot]) -> list[tuple[float, str]]:
    """(second, text) of each event, the oldest first."""
    log, before = EventLog(), calm()
    for second, picture in seen:
        after = replace(picture, at=AT + timedelta(seconds=second))
        log.extend(diff_snapshots(before, after))
        before = after
    return [((event.at - AT).total_seconds(), event.message) for event in reversed(list(log))]


def test_a_drain_is_one_event_although_load_balancers_are_read_one_after_the_other() -> None:
    half = with_pools(calm(), "app2", balancer="lb1", admin=Admin.DRAIN)
    says = "app2 is set to drain on lb1 and lb2, was ready"
    assert events((1, half), (2, draining())) == [(1, says)]
    assert events((1, half), (2, draining()), (5, calm())) == [
        (1, says),
        (5, "app2 is set to ready on lb1 and lb2, was drain"),
    ]


def test_a_hold_tells_who_drained_a_server_and_why() -> None:
    held = assess_snapshot(replace(draining(), holds=(HOLD,)))
    assert events((1, draining()), (300, held)) == [
        (1, "app2: drained by ann@bastion1 at 02:00 UTC, no end time: kernel")
    ]


def test_a_lost_primary_and_its_member_are_an_event_each() -> None:
    lost = [(1, "db1 is down, was up: connection refused"), (1, "no Primary (was db1)")]
    assert events((1, primary_lost())) == lost
    assert events((1, primary_lost()), (90, calm()))[:2] == lost


def test_a_member_that_starts_is_one_event_although_it_passes_through_several_states() -> None:
    down = with_member(calm(), "db2", **LOST)
    states = (MemberState.REMOVED, MemberState.STARTUP, MemberState.UNKNOWN, MemberState.STARTUP2)
    starting = [(20 + second, with_member(calm(), "db2", state=state)) for second, state in enumerate(states)]
    found = events((1, down), *starting, (26, calm()))
    assert found == [(1, "db2 is down, was up"), (20, "db2 is up, was down")]


def test_a_restart_by_another_console_is_no_failure_although_the_member_starts_as_removed() -> None:
    lease = Lease(
        owner="ann@bastion1",
        run="1a2b",
        says="Restart db2: step 1",
        activity=Activity("restart", "db2", Effect.RESTART),
        reason="kernel",
        fence=1,
        left_s=30.0,
    )
    down, removed = with_member(calm(), "db2", **LOST), with_member(calm(), "db2", state=MemberState.REMOVED)
    for snapshots in ((calm(), down, removed, calm()), (calm(), removed, calm())):
        tracker = IncidentTracker()
        for number, snapshot in enumerate(snapshots):
            tracker.update(replace(snapshot, lease=lease, at=AT + timedelta(seconds=3 * number)))
        assert [row.kind for row in build_timeline(tracker.incidents, tracker.events)] == ["event"]


def test_an_election_is_one_event() -> None:
    assert events((1, simulate_member_down(calm(), "db1")))[1:] == [(1, "db2 is Primary in term 8")]


def test_a_slow_election_has_an_event_for_the_loss_and_one_for_the_new_primary() -> None:
    """First only this console has lost the Primary, then the members agree, then one of them is elected."""
    short = with_member(calm(), "db2", oplog_window_s=1800.0, oplog_full_s=None)
    unseen = with_member(short, "db1", health=Health.UNKNOWN, state=MemberState.UNKNOWN, reason="no answer")
    down = with_member(primary_lost(), "db2", oplog_window_s=1800.0, oplog_full_s=None)
    found = events((1, short), (9, unseen), (14, down), (22, simulate_member_down(calm(), "db1")), (80, calm()))
    assert [(second, says.partition(":")[0]) for second, says in found] == [
        (1, "The oplog of db2 covers only 30 min"),
        (9, "db1 is unknown, was up"),
        (9, "the Primary is unknown (was db1)"),
        (22, "db2 is Primary in term 8"),
        (80, "db1 is up, was down"),
        (80, "db1 is Primary in term 7 since 2026-11-20 12"),
    ]


def test_a_finding_without_another_cause_is_an_event_and_so_is_its_end() -> None:
    full = with_node(calm(), "db1", disk_used_bytes=195 * 2**30)
    [(_, found), (_, over)] = events((1, full), (300, calm()))
    assert "The disk of db1 is" in found
    assert over == "Resolved: The disk of db1 is 98 % full"


def test_a_planned_stop_names_the_change_and_the_operator() -> None:
    lease = Lease(
        owner="ann@bastion1",
        run="1a",
        says="Resize db2 to 8 GiB: stop",
        activity=Activity("resize", "db2", Effect.RESIZE),
        reason="",
        left_s=9,
        fence=1,
        ours=True,
    )
    before = replace(calm(), lease=lease)
    stopped = replace(with_member(calm(), "db2", **LOST), lease=lease)
    assert "db2: stopped by resize (ann@bastion1)" in [
        event.message for event in EventLog(diff_snapshots(before, stopped))
    ]
    other = replace(with_member(calm(), "db3", **LOST), lease=lease)
    assert "db3 is down, was up" in [event.message for event in EventLog(diff_snapshots(before, other))]
