"""The plans of add-server, remove-server and set-weight, and what refuses them."""

from copy import replace
from typing import Any

import pytest

from console.change.actions.pools.checks import check_capabilities
from console.change.operations.pools.configuration_operations import WriteConfigLines
from console.change.operations.pools.configuration_proofs import HasConfigLines
from console.change.operations.pools.join_proofs import (
    PassesHealthChecks,
    ServerDeleted,
    ServerPresent,
    ServesWithoutErrors,
)
from console.change.operations.pools.operations import AddServers, DeleteServers, SetAdminState, SetWeights
from console.change.operations.pools.proofs import HasWeight
from console.change.planning.registry import find_action
from console.change.values.operation import Wait
from console.change.values.plan import Plan, PlanError
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.snapshot import Admin, Health, Snapshot
from tests.cluster.fault_tolerance.grades import make_graded_plan
from tests.cluster.pictures import (
    calm,
    unknown,
    with_backend,
    with_balancer,
    with_pools,
    with_server,
    with_spare_server,
)

PLACES = [("lb1", "app"), ("lb1", "web"), ("lb2", "app"), ("lb2", "web")]


def plan(snapshot: Snapshot, action: str, target: str = "app2", **given: Any) -> Plan:
    named = find_action(action)
    parameters = {name.replace("_", "-"): value for name, value in given.items()}
    made = make_graded_plan(named, snapshot, target, named.parse_parameters(parameters))
    return replace(made, checks=(*made.checks, *check_capabilities(snapshot, made, named.capabilities)))


def added(snapshot: Snapshot | None = None, target: str = "app4", **given: Any) -> Plan:
    return plan(snapshot or with_spare_server(calm()), "add-server", target, **given)


def refusal(made: Plan) -> str:
    assert made.blocking_checks, "it was not refused"
    return "; ".join(f"{c.name}: {c.actual} / {c.expected_with_fix}" for c in made.blocking_checks)


def without(snapshot: Snapshot, name: str, **where: str) -> Snapshot:
    """The snapshot without a server, in the given balancer and backend or in all."""
    server = snapshot.find_app_server(name)
    assert server
    gone = [p for p in server.entries if all(getattr(p, key) == value for key, value in where.items())]
    return with_server(snapshot, name, entries=tuple(p for p in server.entries if p not in gone))


def test_a_spare_server_is_added_in_maintenance_tested_without_traffic_and_then_raised_in_steps() -> None:
    made = added()
    assert not made.blocking_checks
    join, trial, first, second, third, write = made.steps
    assert isinstance(join.op, AddServers)
    assert [(e.location.balancer, e.location.backend) for e in join.op.server_specs] == PLACES
    assert {(e.address, e.weight, e.options) for e in join.op.server_specs} == {
        ("10.0.1.14:8080", 10, "check inter 2s")
    }
    assert trial.op == SetAdminState(tuple((entry.location, Admin.DRAIN) for entry in join.op.server_specs))
    assert first.op == SetAdminState(tuple((entry.location, Admin.READY) for entry in join.op.server_specs))
    assert [isinstance(step.op, SetWeights) for step in (second, third)] == [True, True]
    assert [type(step.proof) for step in made.steps] == [
        ServerPresent,
        PassesHealthChecks,
        ServesWithoutErrors,
        ServesWithoutErrors,
        ServesWithoutErrors,
        HasConfigLines,
    ]
    assert isinstance(write.op, WriteConfigLines)
    assert {edit.after for edit in write.op.edits} == {"server app4 10.0.1.14:8080 check weight 100"}
    assert [
        {w for _, w in step.proof.weights} for step in made.steps if isinstance(step.proof, ServesWithoutErrors)
    ] == [
        {10},
        {50},
        {100},
    ]


def test_every_step_of_add_server_has_a_rollback() -> None:
    made = added()
    states = [{a for _, a in step.undo.states} for step in made.steps if isinstance(step.undo, SetAdminState)]
    assert states == [{Admin.MAINT}, {Admin.DRAIN}, {Admin.DRAIN}, {Admin.DRAIN}], "out of traffic at once"
    assert isinstance(made.steps[0].undo, DeleteServers)
    assert isinstance(made.steps[0].undo_proof, ServerDeleted)


def test_each_weight_is_watched_for_the_requested_time() -> None:
    assert [step.stable_for_s for step in added(hold=60).steps[2:-1]] == [60.0, 60.0, 60.0]
    assert all(step.timeout_s > step.stable_for_s for step in added(hold=60).steps)


def test_a_server_gets_the_weight_of_the_others_or_the_requested_one() -> None:
    snapshot = with_pools(with_spare_server(calm()), "app1", balancer="lb2", weight=40)
    snapshot = with_pools(snapshot, "app2", balancer="lb2", weight=40)
    last = added(snapshot).steps[-2].op
    assert isinstance(last, SetWeights)
    assert [weight for _, weight in last.weights] == [100, 100, 40, 40]
    asked = added(weight=20).steps[-2].op
    assert isinstance(asked, SetWeights)
    assert {weight for _, weight in asked.weights} == {20}


def test_a_weight_too_small_for_steps_is_set_at_once_with_a_note() -> None:
    made = added(weight=1)
    assert len(made.steps) == 4
    assert "the server gets its full weight at once" in made.notes[-1]


def test_notes_of_a_load_balancer_are_shown_with_their_backends() -> None:
    snapshot = with_backend(with_spare_server(calm()), "lb1", "web", notes=("it pins no client.",))
    assert added(snapshot).notes[0] == "web on lb1: it pins no client."


def test_one_more_server_is_safe() -> None:
    impact = added().impact
    assert (impact.grade, impact.before.servers_up, impact.after.servers_up) == (SafetyGrade.SAFE, 3, 4)
    assert impact.after.non_backup_server_count == 4


@pytest.mark.parametrize("health", [Health.DOWN, Health.UNKNOWN])
def test_an_unhealthy_spare_server_is_not_added(health: Health) -> None:
    words = refusal(added(with_spare_server(calm(), health=health, reason="mongodb: fail")))
    assert f"health of app4: {health}, seen 0.4 s ago: mongodb: fail / up" in words


def test_a_spare_server_without_recent_data_is_not_added() -> None:
    assert "health of app4: up, seen 7.0 s ago / up, seen within 5 s" in refusal(
        added(with_spare_server(calm(), age_s=7.0))
    )


def test_add_server_leaves_out_an_unreachable_load_balancer_but_not_a_read_only_one() -> None:
    silent = with_balancer(with_spare_server(calm()), "lb2", health=Health.UNKNOWN, reason="no answer")
    assert added(silent).unreachable_balancers == ("lb2",)
    reading = with_balancer(with_spare_server(calm()), "lb1", writable=False)
    assert "lb1 accepts changes: no: the socket is read-only / yes" in refusal(added(reading))


def test_a_backend_that_cannot_change_servers_refuses_with_its_reason() -> None:
    snapshot = with_backend(with_spare_server(calm()), "lb2", "web", refuses_servers="`balance static-rr` does not")
    assert "lb2 can change servers in web without a reload: `balance static-rr` does not / yes" in refusal(
        added(snapshot)
    )
    assert "lb2 can change servers in web without a reload: unknown" in refusal(
        added(with_balancer(with_spare_server(calm()), "lb2", pools=()))
    )


def test_a_server_in_every_backend_is_not_added_again() -> None:
    words = refusal(added(calm(), "app2"))
    assert "backends without app2: none, it is already in app on lb1, app on lb2" in words


def test_a_server_missing_on_one_load_balancer_is_added_only_there() -> None:
    op = added(without(calm(), "app2", balancer="lb2"), "app2").steps[0].op
    assert isinstance(op, AddServers)
    assert [(e.location.balancer, e.location.backend) for e in op.server_specs] == [("lb2", "app"), ("lb2", "web")]


def list_new_lines(made: Plan) -> dict[tuple[str, str], str | None]:
    edits = (edit for step in made.steps if isinstance(step.op, WriteConfigLines) for edit in step.op.edits)
    return {(edit.location.balancer, edit.location.backend): edit.after for edit in edits}


def added_at_run_time(snapshot: Snapshot, balancer: str) -> Snapshot:
    for backend in ("app", "web"):
        snapshot = with_backend(snapshot, balancer, backend, written=())
    return with_pools(snapshot, "app2", balancer=balancer, dynamic=True, written_weight=None, weight=40)


def deleted_at_run_time(snapshot: Snapshot, balancer: str) -> Snapshot:
    for backend in ("app", "web"):
        snapshot = with_backend(snapshot, balancer, backend, missing=("app2",))
    return without(snapshot, "app2", balancer=balancer)


def test_add_server_writes_the_line_where_the_server_was_added_only_at_run_time() -> None:
    snapshot = without(added_at_run_time(calm(), "lb2"), "app2", balancer="lb1")
    lines = list_new_lines(added(snapshot, "app2"))
    assert lines["lb2", "app"] == lines["lb2", "web"] == "server app2 10.0.1.12:8080 check weight 40"
    assert not list_new_lines(added(snapshot, "app2", persist="no"))
    unwritable = with_backend(snapshot, "lb2", "app", refuses_lines="it is read-only")
    assert "the next reload of lb2 reverts this change" in [risk.text for risk in added(unwritable, "app2").risks]


def test_a_backup_that_was_added_at_run_time_is_written_as_a_backup() -> None:
    snapshot = with_pools(added_at_run_time(calm(), "lb2"), "app2", balancer="lb2", backup=True)
    for backend in ("app", "web"):
        snapshot = with_backend(snapshot, "lb2", backend, backup_option="backup")
    lines = list_new_lines(added(without(snapshot, "app2", balancer="lb1"), "app2"))
    assert "backup" in str(lines["lb2", "app"]).split()


def test_add_server_enables_a_line_that_a_console_has_disabled_where_the_server_is_ready() -> None:
    [write] = (step.op for step in plan(calm(), "maint").steps if isinstance(step.op, WriteConfigLines))
    snapshot = without(write.predict_snapshot(calm()), "app2", balancer="lb1")
    lines = list_new_lines(added(snapshot, "app2"))
    assert str(lines["lb2", "app"]).startswith("server app2 ")
    assert "disabled" not in str(lines["lb2", "app"])


@pytest.mark.parametrize(
    ("action", "given", "ending"),
    [
        ("remove-server", {}, "None"),
        ("set-weight", {"weight": 30}, "weight 30"),
        ("drain", {}, "disabled"),
        ("maint", {}, "disabled"),
    ],
)
def test_the_line_is_changed_where_the_server_was_deleted_only_at_run_time(
    action: str, given: dict[str, int], ending: str
) -> None:
    snapshot = deleted_at_run_time(calm(), "lb2")
    lines = list_new_lines(plan(snapshot, action, "app2", **given))
    assert sorted(lines) == PLACES
    assert all(str(line).endswith(ending) for line in lines.values())
    assert not list_new_lines(plan(snapshot, action, "app2", persist="no", **given))
    down = with_balancer(snapshot, "lb2", health=Health.DOWN, reason="connection refused")
    assert sorted(list_new_lines(plan(down, action, "app2", **given))) == PLACES[:2]


def test_ready_enables_the_line_that_maint_has_disabled_for_a_deleted_entry() -> None:
    snapshot = deleted_at_run_time(calm(), "lb2")
    for step in plan(snapshot, "maint").steps:
        snapshot = step.op.predict_snapshot(snapshot)
    assert sorted(list_new_lines(plan(snapshot, "ready"))) == PLACES


def test_a_repeated_addition_or_removal_is_not_reported_as_done_while_a_reload_would_revert_it() -> None:
    assert added(added_at_run_time(added_at_run_time(calm(), "lb1"), "lb2"), "app2").blocking_checks
    removal = plan(deleted_at_run_time(deleted_at_run_time(calm(), "lb1"), "lb2"), "remove-server")
    assert removal.blocking_checks
    assert not removal.steps


def test_an_unknown_spare_server_is_refused_with_the_closest_name() -> None:
    with pytest.raises(PlanError, match=r"no spare application server 'ap4'; did you mean 'app4'\? there are: app4"):
        added(target="ap4")
    with pytest.raises(PlanError, match="none has `spare = true` in the cluster file"):
        added(calm())


def test_targets_are_spare_servers_and_servers_missing_in_a_backend() -> None:
    targets = find_action("add-server").list_targets
    assert targets(with_spare_server(calm())) == ("app4",)
    assert targets(without(calm(), "app2", balancer="lb2")) == ("app2",)


def test_a_server_is_deleted_after_drain_and_maintenance_and_the_rollback_restores_it() -> None:
    made = plan(calm(), "remove-server")
    assert not made.blocking_checks
    kinds = [type(step.op) for step in made.steps]
    assert kinds == [SetAdminState, Wait, SetAdminState, Wait, DeleteServers, WriteConfigLines]
    deletion = made.steps[-2]
    assert isinstance(deletion.undo, AddServers)
    assert {(e.address, e.weight, e.options, e.has_health_check) for e in deletion.undo.server_specs} == {
        ("10.0.1.12:8080", 100, "check inter 2s", True)
    }
    assert deletion.undo.best_effort
    assert deletion.undo_proof == ServerPresent(deletion.undo.server_specs)


def test_a_server_in_maintenance_is_deleted_without_another_drain() -> None:
    made = plan(with_pools(calm(), "app2", admin=Admin.MAINT), "remove-server")
    assert [type(step.op) for step in made.steps] == [Wait, DeleteServers, WriteConfigLines]


def test_the_last_server_in_service_is_not_removed() -> None:
    alone = with_server(with_pools(calm(), "app3", admin=Admin.MAINT), "app1", health=Health.DOWN)
    assert "other servers in service in every backend of app2: 0 / at least 1" in refusal(plan(alone, "remove-server"))


def test_removing_one_of_three_is_safe_and_one_of_two_is_degraded() -> None:
    assert (
        plan(calm(), "remove-server").impact.summary
        == "2 of 2 application servers stay in service; one more can be lost"
    )
    two = plan(with_pools(calm(), "app3", admin=Admin.MAINT), "remove-server")
    assert (two.impact.grade, two.text_to_type) == (SafetyGrade.DEGRADED, "app2")


def test_a_server_is_not_removed_from_a_backend_that_cannot_add_it_again() -> None:
    snapshot = with_backend(calm(), "lb1", "app", refuses_servers="`balance static-rr` does not")
    assert "lb1 can change servers in app without a reload" in refusal(plan(snapshot, "remove-server"))


def test_a_weight_is_set_in_every_backend_and_rolled_back_to_each_previous_weight() -> None:
    snapshot = with_pools(calm(), "app2", balancer="lb2", weight=60)
    step, _ = plan(snapshot, "set-weight", weight=30).steps
    assert isinstance(step.op, SetWeights)
    assert {weight for _, weight in step.op.weights} == {30}
    assert isinstance(step.undo, SetWeights)
    assert [(p.balancer, weight) for p, weight in step.undo.weights] == [
        ("lb1", 100),
        ("lb1", 100),
        ("lb2", 60),
        ("lb2", 60),
    ]
    assert step.undo_proof == HasWeight(step.undo.weights)


def test_the_default_weight_is_that_of_the_others() -> None:
    assert plan(calm(), "set-weight").steps == ()
    [step] = plan(with_pools(calm(), "app2", weight=7), "set-weight").steps
    assert isinstance(step.op, SetWeights)
    assert {weight for _, weight in step.op.weights} == {100}


def test_weight_zero_is_checked_like_a_drain() -> None:
    made = plan(calm(), "set-weight", weight=0)
    assert not made.blocking_checks
    assert made.impact.after.servers_up == 2
    assert "`drain app2` also shows" in made.notes[0]
    two = with_pools(calm(), "app3", admin=Admin.MAINT)
    assert plan(two, "set-weight", weight=0).impact.grade is SafetyGrade.DEGRADED
    alone = with_pools(two, "app1", admin=Admin.DRAIN)
    assert "every backend of app2: 0 / at least 1" in refusal(plan(alone, "set-weight", weight=0))
    assert not plan(alone, "set-weight", weight=1).blocking_checks


def test_a_backend_that_cannot_change_weights_refuses_with_its_reason() -> None:
    snapshot = with_backend(calm(), "lb1", "web", refuses_weights="`balance source` does only with consistent")
    assert "lb1 can change weights in web without a reload: `balance source` does only" in refusal(
        plan(snapshot, "set-weight", weight=5)
    )


@pytest.mark.parametrize("action", ["add-server", "remove-server", "set-weight"])
def test_an_unknown_cluster_refuses_every_change(action: str) -> None:
    assert plan(unknown(), action).blocking_checks


@pytest.mark.parametrize(
    ("action", "given", "says"),
    [
        ("set-weight", {"weight": 257}, "--weight: expected -1 to 256, got 257"),
        ("set-weight", {"weight": "many"}, "--weight: expected a whole number, got 'many'"),
        ("add-server", {"hold": 0}, "--hold: expected 1 to 3600, got 0"),
        ("add-server", {"weight": 300}, "--weight: expected 0 to 256, got 300"),
        ("remove-server", {"colour": "red"}, "remove-server has no parameter 'colour'; it has: deadline, at-deadline"),
    ],
)
def test_a_wrong_parameter_is_refused_with_the_expected_value(action: str, given: dict[str, Any], says: str) -> None:
    with pytest.raises(PlanError, match=says):
        plan(calm(), action, **given)


def test_a_plan_is_valid_only_for_the_weights_and_processes_it_was_made_from() -> None:
    before = plan(calm(), "set-weight", weight=30)
    moved = plan(with_pools(calm(), "app2", balancer="lb1", backend="app", weight=31), "set-weight", weight=30)
    assert before.describe_difference(moved) == "lb1: app/app2 weight was 100, is 31"
    reloaded = with_balancer(with_spare_server(calm()), "lb1", process_id=9)
    assert added().describe_difference(added(reloaded)) == "lb1 process was 4001, is 9"


def test_an_added_server_has_its_own_port_or_that_of_the_others() -> None:
    own = with_spare_server(calm(), address="10.0.1.14:9090")
    op = added(own).steps[0].op
    assert isinstance(op, AddServers)
    assert {entry.address for entry in op.server_specs} == {"10.0.1.14:9090"}
    six = with_spare_server(calm(), address="fd00::4")
    op = added(six).steps[0].op
    assert isinstance(op, AddServers)
    assert {entry.address for entry in op.server_specs} == {"[fd00::4]:8080"}
    long = with_spare_server(calm(), address="FD00:0:0::4")
    op = added(long).steps[0].op
    assert isinstance(op, AddServers)
    assert {entry.address for entry in op.server_specs} == {"[fd00::4]:8080"}, "the spelling of the load balancer"


def test_a_server_tracked_by_another_is_not_removed() -> None:
    tracked = with_pools(calm(), "app2", "lb1", "app", refuses_deletion="chat/app2 tracks its health check (`track`)")
    assert (
        "lb1 can delete app/app2 without a reload: no: chat/app2 tracks its health check (`track`) / yes; "
        "use `maint app2`, remove its configuration lines and reload"
    ) in refusal(plan(tracked, "remove-server"))


def test_servers_outside_the_cluster_file_do_not_determine_the_backends() -> None:
    stranger = calm().app_servers[0]
    pools = tuple(replace(pool, backend="other") for pool in stranger.entries)
    snapshot = with_spare_server(calm())
    foreign = replace(snapshot, app_servers=(*snapshot.app_servers, replace(stranger, name="foreign", entries=pools)))
    op = added(foreign).steps[0].op
    assert isinstance(op, AddServers)
    assert {entry.location.backend for entry in op.server_specs} == {"app", "web"}


def test_a_load_balancer_that_leaves_or_returns_is_named_in_the_difference() -> None:
    complete = plan(calm(), "set-weight", weight=30)
    partial = replace(complete, state_fingerprint=(*complete.state_fingerprint, ("lb3 health", "unreachable")))
    assert complete.describe_difference(partial) == "lb3 is now unreachable"
    assert partial.describe_difference(complete) == "lb3 is no longer unreachable"
