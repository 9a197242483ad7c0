"""Plans and findings for load balancers with a state file."""

from typing import Any

import pytest

from console.change.operations.balancers.operations import RestorePools
from console.change.operations.balancers.pool_state import DisabledServer
from console.change.planning.registry import find_action
from console.change.values.plan import Plan
from console.cluster.fault_tolerance.impact import RiskKind
from console.cluster.snapshot import Admin, SavedState, Snapshot
from tests.change.planning import limits
from tests.cluster.pictures import calm, with_backend, with_pools


def make_plan(snapshot: Snapshot, name: str, **given: Any) -> Plan:
    action = find_action(name)
    return action.make_plan(snapshot, "app2", action.parse_parameters(given))


def with_file(running: Admin, saved: Admin, **fields: Any) -> Snapshot:
    return with_pools(calm(), "app2", admin=running, sessions=0, saved=SavedState(path="/state", admin=saved, **fields))


@pytest.mark.parametrize(("running", "saved"), [(Admin.READY, Admin.DRAIN), (Admin.MAINT, Admin.READY)])
def test_repeating_the_running_state_corrects_the_file(running: Admin, saved: Admin) -> None:
    snapshot = with_file(running, saved)
    [op] = [step.op for step in make_plan(snapshot, running).steps if not step.op.is_wait]
    assert op.new_admin_state is running
    assert not make_plan(op.predict_snapshot(snapshot), running).steps
    assert not make_plan(with_file(running, saved, is_foreign=True), running, persist="no").steps


def test_a_state_that_the_file_refuses_is_reported_and_not_repeated() -> None:
    after = with_file(Admin.DRAIN, Admin.READY, refuses_drain="it would not start")
    assert not make_plan(after, "drain", sticky="keep", persist="no").steps
    [finding] = [finding for finding in after.findings if finding.code == "state-file-differs"]
    assert finding.message.endswith("cannot be saved: it would not start.")


@pytest.mark.parametrize(("closed", "serving"), [(["app1"], ["app3"]), (["app1", "app3"], ["app2"])])
def test_a_restart_without_a_peer_ends_an_old_saved_state_only_to_keep_the_service(
    closed: list[str], serving: list[str]
) -> None:
    servers = tuple(DisabledServer(server=name, address="", admin_state=Admin.MAINT) for name in closed)
    after = RestorePools("lb1", "", servers).predict_snapshot(with_file(Admin.DRAIN, Admin.DRAIN))
    assert [s.name for s in after.app_servers if any(e.serving and e.balancer == "lb1" for e in s.entries)] == serving


def test_a_setting_that_the_file_overrides_is_a_risk_of_ready() -> None:
    plan = make_plan(with_file(Admin.MAINT, Admin.MAINT, conflict="old port"), "ready")
    assert [risk.kind for risk in plan.risks if "old port" in risk.text] == [RiskKind.CLIENT_HARM]


@pytest.mark.parametrize(
    ("refusal", "is_reported"),
    [
        ("the check whether haproxy.cfg is writable did not finish within 2 s", True),
        ("cannot read haproxy.cfg: Permission denied", True),
        ("set `config` to the path of haproxy.cfg, and `socket` to a unix:// or ssh:// address", False),
    ],
)
def test_ready_does_not_take_a_file_that_it_could_not_read_for_one_without_disabled_lines(
    refusal: str, is_reported: bool
) -> None:
    snapshot = with_backend(
        with_pools(calm(), "app2", admin=Admin.MAINT), "lb1", "app", written=(), refuses_lines=refusal
    )
    plan = limits.make_plan(snapshot, "ready app2")
    assert any(refusal in check.actual for check in plan.checks if not check.ok) is is_reported
