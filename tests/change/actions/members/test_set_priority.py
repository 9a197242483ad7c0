"""set-priority, freeze and unfreeze: their plans, refusals and notes."""

from typing import Any

import pytest

from console.change.operations.members.configuration_proofs import StaysSecondary
from console.change.operations.members.operations import Freeze, Reconfigure
from console.change.planning.registry import find_action
from console.change.values.plan import Plan, PlanError
from console.cluster.snapshot import Health, MemberState, Snapshot
from tests.change.refusals import refusal
from tests.cluster.fault_tolerance.grades import make_graded_plan
from tests.cluster.pictures import calm, primary_lost, with_member


def plan(snapshot: Snapshot, target: str, priority: float) -> Plan:
    action = find_action("set-priority")
    return make_graded_plan(action, snapshot, target, action.parse_parameters({"priority": priority}))


def freeze(snapshot: Snapshot, target: str = "db2", **parameters: Any) -> Plan:
    action = find_action("freeze")
    return make_graded_plan(action, snapshot, target, action.parse_parameters(parameters))


def test_one_value_is_changed_and_rolled_back() -> None:
    made = plan(calm(), "db2", 0.5)
    assert not made.blocking_checks
    [step] = made.steps
    assert isinstance(step.op, Reconfigure)
    assert [(line.votes, line.priority) for line in step.op.after] == [(1, 1.0), (1, 0.5), (1, 1.0)]
    assert step.undo == Reconfigure(step.op.after, step.op.before, best_effort=True)
    assert made.notes == ()


def test_the_current_priority_needs_no_step() -> None:
    assert plan(calm(), "db2", 1.0).steps == ()


@pytest.mark.parametrize(("target", "actual"), [("db1", "3"), ("db2", "unchanged")])
def test_the_new_priority_is_shown_for_the_primary_only_if_it_is_the_target(target: str, actual: str) -> None:
    checks = plan(calm(), target, 3).checks
    assert [check.actual for check in checks if check.name == "priority of the Primary afterwards"] == [actual]


def test_the_reversal_restores_the_previous_priority() -> None:
    before, find_reversal = with_member(calm(), "db2", priority=0.5), find_action("set-priority").find_reversal
    assert find_reversal
    assert str(find_reversal(plan(before, "db2", 3), before)) == "set-priority db2 --priority 0.5"


def test_the_primary_keeps_a_priority_above_0() -> None:
    words = refusal(plan(calm(), "db1", 0))
    assert "priority of the Primary afterwards: 0 / above 0; for 0 run `step-down db1` first" in words
    assert not plan(calm(), "db2", 0).blocking_checks


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        ({"hidden": True}, "hidden"),
        ({"arbiter": True}, "arbiter"),
        ({"delay_s": 3600}, "delayed"),
    ],
)
def test_only_a_full_member_has_a_priority(changes: dict[str, Any], words: str) -> None:
    made = plan(with_member(calm(), "db2", priority=0.0, **changes), "db2", 1)
    assert f"type of db2: {words} / full member" in refusal(made)


@pytest.mark.parametrize(("target", "priority", "wins"), [("db3", 2.0, "db3"), ("db1", 0.5, "db2")])
def test_a_step_down_replaces_the_election_that_would_follow(target: str, priority: float, wins: str) -> None:
    [proof] = [step.proof for step in plan(calm(), target, priority).steps if step.op.moves_primary]
    assert (proof.old_primary, proof.successor) == ("db1", wins)


def test_a_lagging_member_takes_over_later() -> None:
    [note] = plan(with_member(calm(), "db3", lag_s=60.0), "db3", 2).notes
    assert note == "db3 has priority 2: it becomes Primary as soon as it can be elected."


@pytest.mark.parametrize("value", [-1, 1001, "high"])
def test_a_priority_out_of_range_is_refused(value: Any) -> None:
    with pytest.raises(PlanError, match="--priority: expected"):
        find_action("set-priority").parse_parameters({"priority": value})


def test_without_a_primary_no_priority_changes() -> None:
    assert "Primary: none, no member accepts writes" in refusal(plan(primary_lost(), "db2", 2))


def test_the_rollback_of_a_freeze_ends_it() -> None:
    made = freeze(calm(), seconds=300)
    assert not made.blocking_checks
    [step] = made.steps
    assert step.op == Freeze("10.0.2.12:27017", 300)
    assert (step.undo, step.undo_proof, step.undo_note) == (Freeze("10.0.2.12:27017", 0), None, "end the freeze")
    assert step.proof == StaysSecondary("db2")
    assert "cannot be read back" in step.proof.description
    assert any("cannot be read back" in note for note in made.notes)


def test_an_unfreeze_has_no_rollback() -> None:
    [step] = make_graded_plan(find_action("unfreeze"), calm(), "db2", {}).steps
    assert (step.op, step.undo) == (Freeze("10.0.2.12:27017", 0), None)
    assert "freeze it again" in step.undo_note


def test_the_primary_is_not_frozen() -> None:
    assert "state of db1: PRIMARY" in refusal(freeze(calm(), "db1"))


def test_a_member_that_does_not_answer_is_not_frozen() -> None:
    words = refusal(freeze(with_member(calm(), "db2", health=Health.UNKNOWN, reason="no answer")))
    assert "state of db2: unknown, seen 0.2 s ago: no answer" in words
    assert "RECOVERING" in refusal(freeze(with_member(calm(), "db2", state=MemberState.RECOVERING)))


def test_the_impact_does_not_count_a_frozen_member_as_electable() -> None:
    assert freeze(calm()).impact.after.electable_count == 2
