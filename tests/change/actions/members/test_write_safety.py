"""Member plans under default write concerns, backup locks, index builds and broken links."""

import pytest

from console.change.planning.registry import find_action
from console.change.values.action import ParameterValue
from console.change.values.plan import Plan
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.snapshot import ServiceState, Snapshot
from tests.change.refusals import refusal, warned
from tests.cluster.fault_tolerance.grades import make_graded_plan
from tests.cluster.pictures import calm, with_member, with_node
from tests.cluster.replica_sets import build_set, with_cut, with_default, with_locks, with_lost

STOPPING = ("stop", "restart", "resize")


def plan(snapshot: Snapshot, name: str, target: str, **parameters: ParameterValue) -> Plan:
    action = find_action(name)
    return make_graded_plan(
        action, snapshot, target, action.parse_parameters({"cpus": 4} if name == "resize" else parameters)
    )


@pytest.mark.parametrize("action", [*STOPPING, "remove-member"])
@pytest.mark.parametrize("target", ["db3", "db4"], ids=["voter", "non-voter"])
def test_a_member_that_the_default_needs_stays(action: str, target: str) -> None:
    refused = plan(with_default(build_set(3, 1), 4), action, target)
    assert "(w: 4) needs 4 members, and 3 are available" in refusal(refused)
    assert "setDefaultRWConcern" in refusal(refused)
    assert refused.impact.grade is SafetyGrade.UNSAFE
    allowed = plan(with_default(build_set(3, 1), 3), action, target)
    assert (allowed.blocking_checks, allowed.impact.grade) == ((), SafetyGrade.DEGRADED)


@pytest.mark.parametrize("action", ["restart", "remove-member"])
def test_a_lost_member_can_be_repaired_while_the_default_is_unmet(action: str) -> None:
    assert plan(with_default(with_lost(calm(), "db3"), 3), action, "db3").blocking_checks == ()


def test_start_is_always_safe() -> None:
    stopped = with_node(with_lost(calm(), "db3"), "db3", service_state=ServiceState.STOPPED)
    for snapshot in (with_default(stopped, 3), with_locks(stopped, "db1", "db2"), with_cut(stopped, "db1", "db2")):
        start = plan(snapshot, "start", "db3")
        assert (start.blocking_checks, start.impact.grade) == ((), SafetyGrade.SAFE)


@pytest.mark.parametrize("action", STOPPING)
@pytest.mark.parametrize("target", ["db1", "db3", "db4"])
def test_a_locked_member_is_not_stopped(action: str, target: str) -> None:
    refused = plan(with_locks(build_set(3, 1), target), action, target)
    assert refusal(refused).count(f"`release-backup-lock {target}`") == 1


def test_a_locked_member_is_not_resized_while_it_runs() -> None:
    snapshot = with_node(with_locks(calm(), "db3"), "db3", can_resize_live=True)
    assert "backup lock on db3" in refusal(plan(snapshot, "resize", "db3"))


@pytest.mark.parametrize("target", ["db3", "db4"])
def test_lock_and_default_are_checked_again_right_before_the_stop(target: str) -> None:
    snapshot = build_set(3, 1)
    condition = plan(snapshot, "stop", target).steps[-1].precondition
    assert condition
    states = (snapshot, with_locks(snapshot, target), with_default(snapshot, 4))
    assert [condition.evaluate(state, 5).is_satisfied for state in states] == [True, False, False]


@pytest.mark.parametrize(
    ("action", "target"), [("step-down", "db1"), ("remove-member", "db3"), ("set-priority", "db3")]
)
def test_a_locked_primary_refuses_changes_of_the_set(action: str, target: str) -> None:
    assert "`release-backup-lock db1`" in refusal(plan(with_locks(calm(), "db1"), action, target))


def test_a_locked_secondary_replaces_no_other_member() -> None:
    snapshot = with_locks(calm(), "db3")
    assert "db3 is locked for a backup" in refusal(plan(snapshot, "stop", "db2"))
    assert "backup lock" in refusal(plan(snapshot, "step-down", "db1", to="db3"))
    assert plan(snapshot, "step-down", "db1").blocking_checks == ()


@pytest.mark.parametrize("action", STOPPING)
@pytest.mark.parametrize("builder", ["db1", "db3"])
def test_an_index_build_is_a_warning(action: str, builder: str) -> None:
    snapshot = with_member(build_set(3, 1), builder, index_builds=("shop.orders",))
    assert plan(snapshot, action, "db3").blocking_checks == ()
    assert "shop.orders" in warned(plan(snapshot, action, "db3"))
    assert "shop.orders" not in warned(plan(snapshot, action, "db4"))


def test_the_primary_stays_while_the_secondaries_are_cut_off() -> None:
    snapshot = with_cut(calm(), "db2", "db3")
    assert "db2 and db3 cannot reach each other" in refusal(plan(snapshot, "stop", "db1"))
    assert "link to db3 broken" in refusal(plan(snapshot, "step-down", "db1"))
    assert plan(snapshot, "restart", "db3").blocking_checks == ()


def test_the_successor_must_be_chosen_if_mongodb_could_choose_one_that_is_cut_off() -> None:
    snapshot = with_cut(build_set(5), "db2", "db3")
    assert "`step-down --to db4`" in refusal(plan(snapshot, "step-down", "db1"))
    assert plan(snapshot, "step-down", "db1", to="db4").blocking_checks == ()


def test_the_only_link_between_two_members_is_not_removed_but_can_become_primary() -> None:
    snapshot = with_cut(calm(), "db1", "db3")
    assert "db1 and db3 cannot reach each other" in refusal(plan(snapshot, "remove-member", "db2"))
    assert plan(snapshot, "step-down", "db1").blocking_checks == ()
