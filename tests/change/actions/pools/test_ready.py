"""The case of `ready` for the tests of all actions, and states that no operator has set."""

import pytest

from console.change.actions.pools.ready import ACTION
from console.change.planning.registry import find_action
from console.change.values.plan import Plan
from console.cluster.snapshot import Admin, Health, Snapshot
from tests.cluster.pictures import calm, with_pools


def make_plan(snapshot: Snapshot, action: str) -> Plan:
    found = find_action(action)
    return found.make_plan(snapshot, "app2", found.parse_parameters({}))


@pytest.mark.parametrize(
    ("cause", "text"),
    [
        ({"unresolved": True, "host_name": "app2.shop"}, "name resolution of app2.shop fails on lb1"),
        ({"state_source": "checks/other"}, "it follows the state of checks/other on lb1"),
        ({"unpublished": True}, "the backend is unpublished"),
    ],
)
def test_only_the_state_of_an_operator_can_be_ended(cause: dict[str, object], text: str) -> None:
    disabled = with_pools(calm(), "app2", "lb1", check=Health.DOWN, **cause)
    [check] = [check for check in make_plan(disabled, "ready").checks if not check.ok]
    assert text in check.actual
    in_maint = with_pools(disabled, "app2", admin=Admin.MAINT)
    plan = make_plan(in_maint, "ready")
    assert all(check.ok for check in plan.checks)
    assert text in plan.notes[0]
    assert not plan.steps[0].proof.evaluate(disabled, 60.0).is_satisfied
    assert not ACTION.would_repair_target(in_maint, "app2")


def test_a_restart_does_not_wait_for_an_entry_that_was_disabled_before() -> None:
    disabled = with_pools(calm(), "app2", "lb1", check=Health.DOWN, unresolved=True)
    proof = make_plan(disabled, "restart").steps[-1].proof
    assert proof.evaluate(disabled, 60.0).is_satisfied
    assert not proof.evaluate(with_pools(disabled, "app2", "lb1", admin=Admin.MAINT), 60.0).is_satisfied
    assert not make_plan(calm(), "restart").steps[-1].proof.evaluate(disabled, 60.0).is_satisfied


@pytest.mark.parametrize(("admin", "agent"), [(Admin.READY, False), (Admin.DRAIN, True)])
def test_a_restart_leaves_the_agent_check_as_it_was(admin: Admin, agent: bool) -> None:
    before = after = with_pools(calm(), "app2", admin=admin, agent=agent)
    for step in make_plan(before, "restart").steps:
        after = step.op.predict_snapshot(after)
    assert after.find_app_server("app2").entries == before.find_app_server("app2").entries
