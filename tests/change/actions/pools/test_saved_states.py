"""Plans and findings for load balancers with a state file, and the drain that moves sticky clients."""

from typing import Any

import pytest

from console.change.operations.balancers.operations import RestorePools
from console.change.operations.balancers.pool_state import DisabledServer
from console.change.planning.registry import find_action
from console.change.values.plan import Plan
from console.cluster.snapshot import Admin, SavedState, Snapshot
from tests.cluster.pictures import calm, with_pools


def make_plan(snapshot: Snapshot, name: str, **given: Any) -> Plan:
    action = find_action(name)
    return action.make_plan(snapshot, "app2", action.parse_parameters(given))


def with_file(running: Admin, saved: Admin, **fields: Any) -> Snapshot:
    return with_pools(calm(), "app2", admin=running, saved=SavedState(path="/state", admin=saved, **fields))


@pytest.mark.parametrize("action", ["drain", "maint", "stop"])
def test_a_plan_mentions_reloads_only_if_the_file_is_not_written(action: str) -> None:
    def join_notes(**fields: Any) -> str:
        return " ".join(make_plan(with_file(Admin.READY, Admin.READY, **fields), action).notes)

    assert "reload" not in join_notes()
    assert "only if the site saves it in /state first" in join_notes(is_foreign=True)
    assert "lb1 and lb2 can end this state of app2: no access." in join_notes(problem="no access")


@pytest.mark.parametrize(("running", "saved"), [(Admin.READY, Admin.DRAIN), (Admin.MAINT, Admin.READY)])
def test_repeating_the_running_state_corrects_the_file(running: Admin, saved: Admin) -> None:
    snapshot = with_file(running, saved)
    [op] = [step.op for step in make_plan(snapshot, running).steps if not step.op.is_wait]
    assert op.new_admin_state is running
    assert not make_plan(op.predict_snapshot(snapshot), running).steps
    assert not make_plan(with_file(running, saved, is_foreign=True), running).steps


@pytest.mark.parametrize("is_sticky", [True, False])
def test_a_drain_offers_to_move_sticky_clients(is_sticky: bool) -> None:
    snapshot = with_pools(calm(), "app2", sticky=is_sticky)
    offered = [parameter.name for parameter in find_action("drain").list_parameters(snapshot, "app2")]
    assert ("sticky" in offered) is is_sticky
    moving = make_plan(snapshot, "drain", sticky="move")
    expected = make_plan(snapshot, "maint" if is_sticky else "drain")
    assert (moving.steps, moving.hold) == (expected.steps, expected.hold)
    assert "sticky" not in make_plan(snapshot, "drain").parameters


def test_a_state_that_the_file_refuses_is_noted_and_not_repeated() -> None:
    before = with_file(Admin.READY, Admin.READY, refuses_drain="it would not start")
    assert "reload" not in " ".join(make_plan(before, "maint").notes)
    assert "can end this state of app2: it would not start." in " ".join(make_plan(before, "drain").notes)
    after = with_file(Admin.DRAIN, Admin.READY, refuses_drain="it would not start")
    assert not make_plan(after, "drain").steps
    [finding] = [finding for finding in after.findings if finding.code == "state-file-differs"]
    assert finding.message.endswith("cannot be saved: it would not start.")


@pytest.mark.parametrize(("closed", "serving"), [(["app1"], ["app3"]), (["app1", "app3"], ["app2"])])
def test_a_restart_without_a_peer_ends_an_old_saved_state_only_to_keep_the_service(
    closed: list[str], serving: list[str]
) -> None:
    servers = tuple(DisabledServer(server=name, address="", admin_state=Admin.MAINT) for name in closed)
    after = RestorePools("lb1", "", servers).predict_snapshot(with_file(Admin.DRAIN, Admin.DRAIN))
    assert [s.name for s in after.app_servers if any(e.serving and e.balancer == "lb1" for e in s.entries)] == serving


def test_ready_warns_of_a_setting_that_the_file_overrides() -> None:
    plan = make_plan(with_file(Admin.MAINT, Admin.MAINT, conflict="old port"), "ready")
    assert [check.result for check in plan.checks if "old port" in check.actual] == ["warning"]
