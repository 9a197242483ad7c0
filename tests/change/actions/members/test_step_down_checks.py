"""step-down: what each check reports, which member is expected to take over, and the reversal."""

from typing import Any

import pytest

from console.change.planning.registry import find_action
from console.change.values.plan import Check, Plan
from console.cluster.snapshot import Snapshot
from tests.change.planning.limits import make_plan, with_set
from tests.cluster.pictures import calm, with_member
from tests.cluster.replica_sets import build_set, with_cut, with_lost

CALM = calm()
STEP_DOWN = "step-down db1"


def find_check(plan: Plan, name: str) -> Check:
    [check] = (check for check in plan.checks if check.name == name)
    return check


def with_lags(db2_s: float, db3_s: float) -> Snapshot:
    return with_member(with_member(CALM, "db2", lag_s=db2_s), "db3", lag_s=db3_s)


@pytest.mark.parametrize(
    ("snapshot", "check"),
    [
        (with_set(CALM, has_operator_privileges=False), "permission to change the replica set"),
        (with_lost(with_lost(CALM, "db2"), "db3"), "votes up"),
        (with_lags(31.0, 31.0), "members with the newest writes"),
        (with_cut(build_set(5), "db2", "db3"), "possible successors that are cut off"),
    ],
)
def test_each_obstacle_refuses_with_its_own_check(snapshot: Snapshot, check: str) -> None:
    assert find_check(make_plan(snapshot, STEP_DOWN), check).result == "failed"


def test_a_healthy_set_passes_every_check() -> None:
    assert {check.result for check in make_plan(CALM, STEP_DOWN).checks} == {"ok"}


@pytest.mark.parametrize(
    ("snapshot", "result", "actual"),
    [
        (CALM, "ok", "db2 and db3"),
        (with_lags(31.0, 0.0), "ok", "db3"),
        (
            with_lags(31.0, 20.0),
            "warning",
            "none (db2: lag 31.0 s, needs at most 10 s; db3: lag 20.0 s, needs at most 10 s)",
        ),
        (build_set(1), "failed", "none (there is no other member)"),
    ],
)
def test_the_possible_successors_are_named_or_else_the_reasons(snapshot: Snapshot, result: str, actual: str) -> None:
    check = find_check(make_plan(snapshot, STEP_DOWN), "secondaries that can take over")
    assert (check.result, check.actual, check.is_warning_only) == (result, actual, result == "warning")


def test_a_candidate_is_shown_with_its_values_and_their_limits() -> None:
    check = find_check(make_plan(with_lags(31.0, 0.0), STEP_DOWN), "candidate db2")
    assert "priority 1, kind full member, lag 31.0 s" in check.actual
    assert "priority above 0, kind full member, lag at most 10 s" in check.expected


@pytest.mark.parametrize(
    ("db3", "returns"),
    [({"priority": 1.0}, True), ({"priority": 2.0}, False), ({"priority": 2.0, "lag_s": 31.0}, True)],
)
def test_the_primary_is_kept_away_only_if_no_possible_successor_has_its_priority(
    db3: dict[str, Any], returns: bool
) -> None:
    snapshot = with_member(with_member(CALM, "db1", priority=2.0), "db3", **db3)
    assert make_plan(snapshot, STEP_DOWN).steps[0].keeps_away is returns


@pytest.mark.parametrize(("options", "reversal"), [("", None), (" to=db3", "step-down db3 --to db1")])
def test_only_a_handover_to_a_named_member_can_be_reversed(options: str, reversal: str | None) -> None:
    find_reversal = find_action("step-down").find_reversal
    assert find_reversal
    found = find_reversal(make_plan(CALM, STEP_DOWN + options), CALM)
    assert (found and str(found)) == reversal


@pytest.mark.parametrize(
    "settings", [{}, {"votes": 0}, {"hidden": True}, {"hidden": True, "delay_s": 3600}, {"arbiter": True}]
)
def test_a_member_that_can_never_be_elected_is_no_warning(settings: dict[str, Any]) -> None:
    plan = make_plan(with_member(build_set(5), "db5", priority=0.0, **settings), STEP_DOWN)
    assert {check.result for check in plan.checks} == {"ok"}
