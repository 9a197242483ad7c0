"""The plans of drain, ready and maint, and what refuses them."""

from typing import Any

import pytest
from msgspec.structs import replace

from console.change.operations.pools.operations import SetAdminState
from console.change.planning.registry import find_action
from console.change.values.operation import Wait
from console.change.values.plan import Check, Plan, PlanError, Step
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.snapshot import Admin, Fault, Health, Snapshot
from tests.cluster.fault_tolerance.grades import make_graded_plan
from tests.cluster.pictures import calm, draining, unknown, with_backend, with_balancer, with_pools, with_server


def plan(snapshot: Snapshot, action: str = "drain", target: str = "app2", **given: Any) -> Plan:
    named = find_action(action)
    parameters = {name.replace("_", "-"): value for name, value in given.items()}
    return make_graded_plan(named, snapshot, target, named.parse_parameters(parameters))


def refusal(made: Plan) -> str:
    assert made.blocking_checks, "it was not refused"
    return "; ".join(f"{c.name}: {c.actual} / {c.expected_with_fix}" for c in made.blocking_checks)


def test_a_drain_covers_every_backend_in_one_step_and_then_waits() -> None:
    made = plan(calm(), sticky="keep", persist="no")
    assert not made.blocking_checks
    drained, waited = made.steps
    assert isinstance(drained.op, SetAdminState)
    assert {(p.balancer, p.backend, admin) for p, admin in drained.op.states} == {
        (balancer, backend, Admin.DRAIN) for balancer in ("lb1", "lb2") for backend in ("app", "web")
    }
    assert isinstance(drained.undo, SetAdminState)
    assert {admin for _, admin in drained.undo.states} == {Admin.READY}
    assert isinstance(waited.op, Wait)
    assert waited.timeout_choices == ("wait", "extend", "end-sessions", "undo")


def test_a_drain_with_three_servers_is_safe_and_with_two_it_is_degraded() -> None:
    assert plan(calm()).impact.grade is SafetyGrade.SAFE
    assert plan(calm()).text_to_type is None
    two = plan(with_pools(calm(), "app3", admin=Admin.MAINT))
    assert two.impact.grade is SafetyGrade.DEGRADED
    assert two.text_to_type == "app2"


def test_the_last_server_in_service_is_not_drained() -> None:
    alone = with_server(with_pools(calm(), "app3", admin=Admin.MAINT), "app1", health=Health.DOWN, reason="HTTP 503")
    assert "other servers in service in every backend of app2: 0 / at least 1" in refusal(plan(alone))


@pytest.mark.parametrize("fault", Fault)
@pytest.mark.parametrize("action", ["drain", "maint", "stop", "restart"])
@pytest.mark.parametrize("balancer", ["", "lb2"])
def test_a_server_with_a_fault_is_no_replacement(action: str, fault: Fault, balancer: str) -> None:
    one_faulty = with_pools(calm(), "app1", balancer, fault=fault)
    two_faulty = with_pools(one_faulty, "app3", balancer, fault=fault)
    assert plan(one_faulty, action).impact.grade is SafetyGrade.DEGRADED
    assert plan(two_faulty, action).impact.grade is SafetyGrade.UNSAFE
    assert "every backend of app2: 0 (not counted: app1 " in refusal(plan(two_faulty, action))


@pytest.mark.parametrize("fault", Fault)
@pytest.mark.parametrize(
    ("others", "text_to_type"), [((), None), (("app1",), "app2"), (("app1", "app3"), "passwork-prod")]
)
def test_a_server_with_a_fault_can_be_drained(fault: Fault, others: tuple[str, ...], text_to_type: str | None) -> None:
    snapshot = calm()
    for name in ("app2", *others):
        snapshot = with_pools(snapshot, name, fault=fault)
    assert (plan(snapshot).blocking_checks, plan(snapshot).text_to_type) == ((), text_to_type)


def test_a_refusal_names_the_drained_servers_that_can_be_put_back_first() -> None:
    alone = with_pools(with_pools(calm(), "app3", admin=Admin.MAINT), "app1", admin=Admin.DRAIN)
    assert refusal(plan(alone)).endswith("at least 1; put a drained server back first: `ready app1`, `ready app3`")
    down = with_server(alone, "app1", health=Health.DOWN, reason="HTTP 503")
    assert refusal(plan(down)).endswith("put a drained server back first: `ready app3`")


def test_the_last_regular_server_is_drained_only_for_a_backup_that_works() -> None:
    with_backup = with_pools(calm(), "app3", backup=True)
    assert with_backup.fault_tolerance.app_servers == 1
    assert not plan(with_backup, target="app1").blocking_checks
    assert not plan(with_backup, target="app3").blocking_checks
    alone = with_pools(with_backup, "app1", admin=Admin.DRAIN)
    assert alone.fault_tolerance.app_servers == 0
    for action in ("drain", "maint"):
        made = plan(alone, action)
        assert (made.blocking_checks, made.impact.grade) == ((), SafetyGrade.UNSAFE)
        assert "only a backup would be left" in made.impact.summary
        for doubt in ({"health": Health.UNKNOWN}, {"age_s": 600.0}):
            assert "only backup server app3 / at least 1" in refusal(plan(with_server(alone, "app3", **doubt), action))
    assert plan(with_pools(alone, "app3", saturated=True)).blocking_checks
    assert plan(
        with_server(with_pools(alone, "app1", admin=Admin.READY), "app1", health=Health.UNKNOWN)
    ).blocking_checks
    assert not plan(alone, target="app3").blocking_checks


def test_every_backup_that_would_take_over_is_named() -> None:
    two = with_pools(with_pools(calm(), "app1", backup=True, position=2), "app3", backup=True, position=1)
    two = with_server(two, "app1", health=Health.UNKNOWN)
    assert "only backup server app3" in [check.actual for check in plan(two).checks if check.is_warning_only]
    for balancer in ("lb1", "lb2"):
        for backend in ("app", "web"):
            two = with_backend(two, balancer, backend, all_backups=True)
    assert "only backup servers app1 and app3" in refusal(plan(two))


def test_a_backend_without_a_backup_is_not_reported_with_one() -> None:
    alone = with_pools(with_pools(calm(), "app1", admin=Admin.DRAIN), "app3", admin=Admin.DRAIN)
    one = with_pools(alone, "app3", "lb1", "web", admin=Admin.READY, backup=True)
    assert "of app2: 0 / at least 1" in refusal(plan(one))


def test_a_server_whose_check_requests_no_new_clients_does_not_count_as_in_service() -> None:
    stopping = with_pools(with_pools(calm(), "app1", stopping=True), "app3", admin=Admin.MAINT)
    assert stopping.fault_tolerance.app_servers == 0
    assert "of app2: 0 / at least 1" in refusal(plan(stopping))
    assert not plan(stopping, target="app1").blocking_checks


def test_a_server_whose_health_is_unknown_does_not_count_as_in_service() -> None:
    dim = with_server(with_server(calm(), "app1", health=Health.UNKNOWN), "app3", health=Health.UNKNOWN)
    assert "of app2: 0 / at least 1" in refusal(plan(dim))


def test_the_last_server_of_one_backend_on_one_balancer_is_enough_to_refuse() -> None:
    split = with_pools(calm(), "app1", balancer="lb2", backend="web", admin=Admin.DRAIN)
    split = with_pools(split, "app3", balancer="lb2", backend="web", admin=Admin.DRAIN)
    assert "of app2: 0 / at least 1" in refusal(plan(split))


def test_a_server_out_of_service_may_be_drained_while_only_one_other_is_in_service() -> None:
    lonely = with_pools(with_pools(calm(), "app3", admin=Admin.MAINT), "app2", admin=Admin.MAINT)
    assert not plan(lonely, target="app3").blocking_checks


def test_a_drain_is_refused_if_no_balancer_answers() -> None:
    only_lb2 = with_balancer(calm(), "lb1", health=Health.DOWN)
    words = refusal(plan(with_balancer(only_lb2, "lb2", health=Health.UNKNOWN, reason="no answer within 2 s")))
    assert "health of lb2: unknown, seen 0.3 s ago: no answer within 2 s / up, seen within 5 s" in words


def test_data_that_is_too_old_refuses_the_drain_with_its_age() -> None:
    assert "health of lb1: up, seen 7.5 s ago / up, seen within 5 s" in refusal(
        plan(with_balancer(calm(), "lb1", age_s=7.5))
    )


def test_a_read_only_socket_refuses_the_drain() -> None:
    assert "lb1 accepts changes: no: the socket is read-only / yes" in refusal(
        plan(with_balancer(calm(), "lb1", writable=False))
    )


def test_an_unknown_cluster_refuses_every_change() -> None:
    for action in ("drain", "ready", "maint"):
        assert plan(unknown(), action).blocking_checks


def test_only_a_drain_that_keeps_sticky_clients_has_a_note_on_them() -> None:
    note = "Clients with a sticky session in web on lb1 and web on lb2 can still reach app2."
    assert plan(calm(), sticky="keep").notes == (note,)
    assert [plan(calm(), action).notes for action in ("drain", "maint", "remove-server")] == [(), (), ()]


def test_an_agent_check_is_turned_off_with_a_note() -> None:
    with_agent = with_pools(calm(), "app2", "lb1", "app", agent=True)
    note = "The agent check of app2 in app on lb1 is turned off until `ready app2`, so that it cannot end this state."
    for action in ("drain", "maint", "remove-server"):
        assert note in plan(with_agent, action).notes
    by_its_agent = with_pools(draining(), "app2", agent=True)
    assert len(plan(by_its_agent, sticky="keep", persist="no").steps) == 2, "the agent could end this drain"
    assert any("request it again within seconds" in note for note in plan(by_its_agent, "ready").notes)


def test_ready_turns_an_agent_check_on_again() -> None:
    left_off = with_pools(calm(), "app2", agent=False)
    made = plan(left_off, "ready")
    assert len(made.steps) == 1
    assert made.notes == (
        "The agent check of app2 in app on lb1, app on lb2, web on lb1 and web on lb2 is turned on again.",
    )
    assert plan(with_pools(calm(), "app2", agent=True), "ready").steps == ()


def test_draining_a_drained_server_needs_no_step() -> None:
    assert plan(with_pools(draining(), "app2", sessions=0), sticky="keep", persist="no").steps == ()
    assert not plan(draining()).blocking_checks


def test_a_partial_drain_is_completed_and_rolled_back_to_the_partial_state() -> None:
    half = with_pools(calm(), "app2", balancer="lb1", admin=Admin.DRAIN)
    undo = plan(half).steps[0].undo
    assert isinstance(undo, SetAdminState)
    assert {(p.balancer, admin) for p, admin in undo.states} == {("lb1", Admin.DRAIN), ("lb2", Admin.READY)}


def test_maint_drains_waits_and_then_sets_maintenance() -> None:
    made = plan(calm(), "maint")
    drained, waited, maintained, last_wait, _ = made.steps
    assert last_wait.proof == waited.proof
    assert isinstance(maintained.op, SetAdminState)
    assert {admin for _, admin in maintained.op.states} == {Admin.MAINT}
    assert waited.timeout_s == 60.0
    assert drained.description == "drain app2 on every load balancer"


def test_maint_of_a_drained_server_still_waits_for_its_sessions() -> None:
    waited, maintained, *_ = plan(draining(), "maint").steps
    assert isinstance(waited.op, Wait)
    assert isinstance(maintained.op, SetAdminState)


def test_ready_checks_the_health_of_the_server_first() -> None:
    sick = with_server(draining(), "app2", health=Health.DOWN, reason="mongodb: fail")
    assert "health of app2: down, seen 0.4 s ago: mongodb: fail" in refusal(plan(sick, "ready"))
    assert not plan(draining(), "ready").blocking_checks


def test_the_hash_depends_on_the_state_that_the_plan_was_made_from() -> None:
    before, moved = plan(calm()), plan(with_pools(calm(), "app2", balancer="lb1", admin=Admin.MAINT))
    assert before.hash == plan(calm()).hash
    assert before.hash != moved.hash
    assert before.describe_difference(moved) == "lb1: app/app2 was ready, is maint; lb1: web/app2 was ready, is maint"


def test_the_steps_that_differ_are_named_if_the_state_is_the_same() -> None:
    before = plan(calm(), "maint")
    drained, waited, maintained, *_ = before.steps
    drained = replace(drained, command="lb1: set app2 drain\nlb2: set app2 drain")
    before = replace(before, steps=(drained, waited, maintained))

    def difference(*steps: Step) -> str:
        return before.describe_difference(replace(before, steps=steps))

    does = "drain app2 on every load balancer"
    other = replace(drained, command="lb1: set app2 drain\nlb2: set app2 maint", timeout_s=20.0)
    assert difference(other, waited, maintained) == (
        f"step 1 ({does}): command was lb2: set app2 drain, is lb2: set app2 maint; "
        f"step 1 ({does}): timeout was 15 s, is 20 s"
    )
    assert difference(waited, maintained) == f"step 1 was removed: {does}"
    assert difference(drained, waited, waited, maintained) == "step 3 is new: wait until app2 has no sessions"
    other = replace(drained, command="lb2: set app2 drain\nlb1: set app2 drain")
    assert difference(other, waited, maintained) == (
        f"step 1 ({does}): command was lb1: set app2 drain, lb2: set app2 drain, "
        "is lb2: set app2 drain, lb1: set app2 drain"
    )


def test_an_unknown_target_is_refused_with_the_closest_name() -> None:
    with pytest.raises(PlanError, match=r"no application server 'ap2'; did you mean 'app2'\?"):
        plan(calm(), target="ap2")


@pytest.mark.parametrize(
    ("given", "says"),
    [
        ({"deadline": 0}, "--deadline: expected 1 to 86400, got 0"),
        ({"deadline": "soon"}, "--deadline: expected a duration such as .* got 'soon'"),
        ({"at_deadline": "explode"}, "--at-deadline: expected one of ask, wait, extend, end-sessions, undo"),
        ({"colour": "red"}, "drain has no parameter 'colour'; it has: deadline, at-deadline"),
    ],
)
def test_a_wrong_parameter_is_refused_with_the_expected_value(given: dict[str, Any], says: str) -> None:
    with pytest.raises(PlanError, match=says):
        plan(calm(), **given)


def test_an_unknown_action_is_refused_with_the_closest_name() -> None:
    with pytest.raises(PlanError, match=r"no action 'drian'; did you mean 'drain'\?"):
        find_action("drian")


@pytest.mark.parametrize(
    ("until", "seconds"), [("open", None), ("90s", 90), ("30m", 1800), ("2h", 7200), ("1d", 86400), ("2h30m", 9000)]
)
@pytest.mark.parametrize(("options", "admin"), [({"sticky": "keep"}, Admin.DRAIN), ({}, Admin.MAINT)])
def test_until_sets_the_end_of_the_hold(options: dict[str, str], admin: Admin, until: str, seconds: int | None) -> None:
    hold = plan(calm(), until=until, **options).hold
    assert hold
    assert (hold.admin_state, hold.duration_s) == (admin, seconds)


def test_the_plan_shows_how_the_duration_was_understood() -> None:
    note = "Out of service for 2 h 30 min; other operators see this."
    assert note in plan(calm(), "drain", until="2.5h").notes
    assert note not in plan(calm(), "drain").notes


@pytest.mark.parametrize("until", ["soon", "0m", "-5m", "m", "91d", "9999999999s", "1h1h", "2h30", ""])
def test_an_invalid_duration_is_refused_with_the_expected_format(until: str) -> None:
    with pytest.raises(PlanError, match=f"--until: expected a duration of at most 90d such as 30min, .* got '{until}'"):
        plan(calm(), until=until)


def test_ready_ends_the_hold() -> None:
    hold = plan(draining(), "ready").hold
    assert hold
    assert hold.admin_state is Admin.READY


def test_a_passed_check_shows_no_fix() -> None:
    check = Check(name="Primary", ok=True, actual="none", expected="none", fix="run `step-down db1` first")
    assert check.expected_text == "none"
    assert replace(check, ok=False).expected_text == check.expected_with_fix == "none; run `step-down db1` first"


@pytest.mark.parametrize(
    ("health", "sticky", "stays"), [(Health.DOWN, True, True), (Health.DOWN, False, False), (Health.UP, True, False)]
)
def test_a_drain_sends_no_sticky_clients_to_a_server_that_is_down(health: Health, sticky: bool, stays: bool) -> None:
    in_maint = with_server(
        with_pools(calm(), "app2", admin=Admin.MAINT, sticky=sticky, sessions=0), "app2", health=health
    )
    made = plan(in_maint, sticky="keep", persist="no")
    assert not made.blocking_checks
    assert bool(made.steps) is not stays
    assert any("stays in maintenance" in note for note in made.notes) is stays


def test_a_server_that_is_down_is_drained_where_it_is_not_in_maintenance() -> None:
    entries = calm().find_app_server("app2").entries
    mixed = tuple(replace(e, admin=Admin.MAINT, sticky=True) if e.balancer == "lb1" else e for e in entries)
    made = plan(with_server(calm(), "app2", health=Health.DOWN, entries=mixed))
    assert not made.blocking_checks
    assert {(entry.balancer, admin) for entry, admin in made.steps[0].op.states} == {("lb2", Admin.DRAIN)}
