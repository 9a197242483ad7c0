"""Leases, records and plans of the releases have no effect, and their consoles share a cluster with this one."""

from copy import replace
from pathlib import Path

import pytest

from console.change.planning.plan_storage import decode_plan
from console.change.planning.registry import find_action
from console.cluster.events.changes import diff_snapshots
from console.cluster.snapshot import Health, Lease
from console.cluster.snapshot.activity import Activity, Effect, read_effect
from plugins.mongodb.lease_documents import parse_lease_state
from tests.cluster.pictures import calm, with_member
from tests.compat.stored_files import stored

pytestmark = pytest.mark.virtual_time

RELEASED_ACTIONS = (
    "drain ready maint add-server remove-server set-weight step-down add-secondary remove-member set-priority freeze "
    "unfreeze start restart stop resize force-reconfigure"
)


@pytest.mark.parametrize("action", RELEASED_ACTIONS.split())
def test_the_fallback_finds_the_effect_of_each_released_action(action: str) -> None:
    assert read_effect(None, action) is find_action(action).effect


def test_a_stored_effect_counts_even_if_it_is_unknown() -> None:
    assert read_effect("restart", "stop-and-patch") is Effect.RESTART
    assert read_effect("teleport", "stop") is Effect.OTHER


def test_released_plans_get_their_effects(user: Path) -> None:
    plans = [
        decode_plan(record["detail"]["plan"]) for record in stored(user) if record["event.kind"] == "plan.confirmed"
    ]
    assert plans
    assert [plan.effect for plan in plans] == [find_action(plan.action).effect for plan in plans]


@pytest.mark.parametrize(
    ("text", "activity", "cause"),
    [
        ("Stop db2: stop the service of db2", None, ""),
        ("", None, ""),
        ("Any title", Activity("patch", "db2", Effect.RESTART), "patch (ann)"),
        ("Stop db2", Activity("patch", "db3", Effect.RESTART), ""),
        ("Stop db2 from voting", Activity("mute", "db2", Effect.OTHER), ""),
    ],
)
def test_only_the_activity_of_a_lease_explains_a_stop(text: str, activity: Activity | None, cause: str) -> None:
    lease = Lease(owner="ann", run="1a", says=text, activity=activity, reason="", left_s=9, fence=1)
    after = replace(with_member(calm(), "db2", health=Health.DOWN), lease=lease)
    assert [change.stopped_by for change in diff_snapshots(calm(), after) if change.kind == "health"] == [cause]


def test_the_activity_that_an_old_console_leaves_in_the_lease_is_ignored() -> None:
    activity = {"action": "stop", "target": "db2", "effect": "stop", "rid": "first"}
    assert parse_lease_state({"rid": "first", "activity": activity}).activity == Activity("stop", "db2", Effect.STOP)
    assert parse_lease_state({"rid": "second", "activity": activity}).activity is None
    assert parse_lease_state({"rid": "second"}).activity is None


def test_the_event_of_a_lease_has_its_target() -> None:
    activity = Activity("step-down", "db1", Effect.OTHER)
    lease = Lease(owner="ann", run="1a", says="Any", activity=activity, reason="", left_s=9, fence=1)
    assert [change.action_target for change in diff_snapshots(calm(), replace(calm(), lease=lease))] == ["db1"]
