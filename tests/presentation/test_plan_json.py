"""A plan as JSON has what its text shows."""

from typing import Any

from console.change.planning.registry import find_action
from console.cluster.snapshot import Snapshot
from console.presentation.plan_json import plan_to_json
from tests.cluster.fault_tolerance.grades import make_graded_plan
from tests.cluster.pictures import calm, with_member


def make_document(name: str, target: str, snapshot: Snapshot) -> dict[str, Any]:
    action = find_action(name)
    return plan_to_json(make_graded_plan(action, snapshot, target, action.parse_parameters({})))


def test_a_failed_check_that_does_not_refuse_the_plan_is_ok_with_a_warning() -> None:
    document = make_document("step-down", "", with_member(calm(), "db3", lag_s=120.0))
    [check] = [check for check in document["preflight"] if check["warning"]]
    assert "db3" in check["says"]
    assert check["ok"] is True


def test_checks_that_pass_are_no_warnings() -> None:
    assert {check["warning"] for check in make_document("step-down", "", calm())["preflight"]} == {False}


def test_a_step_has_its_precondition_or_null() -> None:
    assert "at most 10 s behind" in make_document("step-down", "", calm())["steps"][0]["only_if"]
    assert make_document("drain", "app2", calm())["steps"][-1]["only_if"] is None
