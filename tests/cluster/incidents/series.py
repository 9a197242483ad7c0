"""Feeds a tracker with states of the cluster, one snapshot a second."""

from datetime import datetime, timedelta
from typing import Any

from msgspec.structs import replace

from console.cluster.events.changes import ChangeTracker
from console.cluster.incidents.incident import Incident
from console.cluster.incidents.tracker import IncidentTracker
from console.cluster.merging.observation_store import assess_snapshot
from console.cluster.prediction import simulate_member_down
from console.cluster.snapshot import Health, MemberState, Snapshot
from tests.cluster.pictures import AT, calm, with_balancer, with_member, with_pools, with_server


def at(seconds: float) -> datetime:
    return AT + timedelta(seconds=seconds)


def feed(*states: tuple[int, Snapshot], tracker: IncidentTracker | None = None, start_s: int = 0) -> IncidentTracker:
    """Each state lasts for so many seconds."""
    tracker = tracker or IncidentTracker()
    changes = ChangeTracker()
    snapshots = (snapshot for seconds, snapshot in states for _ in range(seconds))
    for second, snapshot in enumerate(snapshots, start_s):
        timed = replace(snapshot, at=at(second))
        events = changes.detect_changes(timed)
        tracker.update(timed, events=events if second > start_s else None)
    return tracker


def list_failures(tracker: IncidentTracker) -> list[Incident]:
    """The oldest first."""
    return [incident for incident in reversed(tracker.incidents) if incident.is_failure]


def list_titles(tracker: IncidentTracker) -> list[str]:
    return [incident.title for incident in list_failures(tracker)]


def kill(snapshot: Snapshot, *names: str, reason: str = "connection refused") -> Snapshot:
    for name in names:
        if snapshot.find_member(name):
            lost = {"state": MemberState.DOWN, "writable": False, "seen_by": ()}
            snapshot = with_member(snapshot, name, health=Health.DOWN, reason=reason, **lost)
        elif snapshot.find_balancer(name):
            snapshot = with_balancer(snapshot, name, health=Health.DOWN, reason=reason)
            for server in snapshot.app_servers:
                snapshot = with_pools(snapshot, server.name, name, known=False, check=Health.UNKNOWN, fault=None)
        else:
            snapshot = with_server(snapshot, name, health=Health.DOWN, reason=reason)
    return snapshot


def fail_over(*, is_repaired: bool = False) -> Snapshot:
    """db2 is Primary in term 8."""
    snapshot = kill(simulate_member_down(calm(), "db1"), "db1")
    repaired = {"health": Health.UP, "state": MemberState.SECONDARY, "term": 8, "lag_s": 0.0, "reason": ""}
    return with_member(snapshot, "db1", believes_primary=None, **repaired) if is_repaired else snapshot


def set_facts(snapshot: Snapshot, **values: Any) -> Snapshot:
    facts = replace(snapshot.replica_set.facts, **values)
    return assess_snapshot(replace(snapshot, replica_set=replace(snapshot.replica_set, facts=facts)))
