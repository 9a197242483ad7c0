"""Which checks and notes a plan has in unusual states, and what they report."""

from typing import Any

import pytest
from msgspec.structs import replace

from console.change.actions.members import configuration
from console.change.actions.pools.checks import check_capacity
from console.change.operations.members.stop_checks import mark_outdated_members_unknown
from console.change.planning.planner import find_reversal
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.snapshot import Admin, Health, MemberState, ServiceState, Size, Snapshot
from tests.change.planning.limits import (
    ADD,
    ALONE,
    CALM,
    DB1,
    DB2,
    DB3,
    DOWN,
    FORCE,
    HAND_OVER,
    LB2,
    NODE,
    OUTSIDE,
    SET,
    SPARE,
    SPARE_SERVER,
    UNKNOWN,
    judge,
    make_plan,
    with_set,
)
from tests.cluster.pictures import (
    primary_lost,
    unknown,
    with_balancer,
    with_member,
    with_members,
    with_node,
    with_pools,
    with_server,
    with_spare,
    with_spares,
    with_verified_services,
)
from tests.cluster.replica_sets import build_set, with_cut, with_default, with_lost

LEASE = with_spares(CALM).lease
FIVE, WITH_NON_VOTER, LEADERLESS = build_set(5), build_set(3, 1), primary_lost()
TWO_OF_FIVE = with_lost(with_lost(with_lost(FIVE, "db1"), "db4"), "db5")
IN_MAINT = with_pools(CALM, "app2", admin=Admin.MAINT)
STOPPED = NODE(service_state=ServiceState.STOPPED)
ARBITER = DB3(arbiter=True, state=MemberState.ARBITER, priority=0, lag_s=None, oplog_full_s=None, oplog_window_s=None)
LOOPBACK = with_members(CALM, *(replace(CALM.find_member(f"db{n}"), address=f"127.0.0.{n}:1") for n in (1, 2, 3)))


@pytest.mark.parametrize(
    ("command", "snapshot", "name", "results"),
    [
        ("drain app2", replace(CALM, lease=LEASE), "other running", "warning"),
        ("drain app2", replace(CALM, lease=replace(LEASE, ours=True)), "other running", ""),
        ("drain app2", replace(CALM, expired_lease=LEASE), "unfinished changes", "warning"),
        ("drain app2", replace(CALM, lease_error="denied"), "lease", "warning"),
        ("drain app2", CALM, "lease", ""),
        ("drain app2", LB2(health=DOWN), "health of lb2", "warning"),
        ("drain app2", LB2(health=UNKNOWN), "lb2 accepts", ""),
        ("stop db1", SET(has_operator_privileges=False), "permission to change", "failed"),
        ("stop db2", SET(is_known=False), "db2 in the replica set", ""),
        ("stop db2", LB2(health=UNKNOWN), "db2 in the backends", ""),
        ("stop app2", LB2(health=UNKNOWN), "app2 in the backends", ""),
        ("stop app4", with_balancer(SPARE_SERVER, "lb2", age_s=None), "app4 in the backends", "failed"),
        ("stop db2", DB2(state=MemberState.ROLLBACK), "state of db2", "failed"),
        ("stop db2", DB2(health=UNKNOWN, seen_by=()), "state of db2", "failed"),
        ("stop db1", build_set(1), "other voting", "failed"),
        ("stop db2", DB2(lag_s=99.0), "other voting", "ok"),
        ("stop db2", with_lost(WITH_NON_VOTER, "db4"), "other voting", "ok"),
        ("stop db2", ARBITER, "other voting", "ok"),
        ("stop db3", ARBITER, "oplog", ""),
        ("stop db2", with_default(with_member(FIVE, "db3", age_s=9.0), 4), "writes without", "failed"),
        ("resize db2 cpus=2", NODE(max_size=Size(memory_bytes=1)), "--memory", ""),
        ("start db2", NODE(has_shell=False), "host of", ""),
        ("start app2", CALM, "backends with", ""),
        ("start app2", with_balancer(IN_MAINT, "lb2", writable=False), "lb2 accepts", "failed"),
        ("start app2", with_server(IN_MAINT, "app2", health=DOWN), "health of app2", "failed"),
        (
            "start app2",
            with_node(with_server(CALM, "app2", health=UNKNOWN), "app2", service_state=ServiceState.STOPPED),
            "another",
            "warning",
        ),
        ("start db2", with_cut(STOPPED, "db2", "db1", "db3"), "another process", "failed"),
        ("start db4", with_node(STOPPED, "db2", name="db4", is_spare=True), "another process", "failed"),
        (ADD, DB3(**OUTSIDE, process_id=""), "identity", "ok"),
        (ADD, LOOPBACK, "members with a loopback", "failed"),
        (ADD, with_spare(LOOPBACK, address="127.0.0.4:1"), "members with a loopback", "ok"),
        (ADD, with_spare(LEADERLESS, version=""), "version of", "failed"),
        (ADD, SPARE(compatibility="6.x"), "feature", "failed"),
        (ADD, ARBITER, "oplog", "ok"),
        (ADD, SET(has_operator_privileges=False), "permission to change the replica set", "failed"),
        (ADD, DB3(health=DOWN, config_version=1), "configuration version", "ok"),
        ("remove-member db2", unknown(), "configuration version", "failed"),
        ("remove-member db3", with_member(DB2(priority=0), "db3", priority=0), "other members that can", "ok"),
        ("remove-member db3", with_default(DB3(too_stale=True), 3), "writes without", "warning"),
        ("remove-member db3", with_default(DB3(health=DOWN, seen_by=()), 3), "writes without", "warning"),
        ("remove-member db2", with_default(build_set(2), 2), "writes without", "failed"),
        (FORCE, with_member(ALONE, "db2", backup_lock=True), "backup lock", "failed"),
        (FORCE, with_cut(TWO_OF_FIVE, "db2", "db3"), "network between", "failed"),
        (FORCE, with_lost(with_lost(WITH_NON_VOTER, "db1"), "db3"), "votes that answer", "ok"),
        (FORCE, with_member(LEADERLESS, "db3", age_s=9.0), "lost members", "failed failed warning"),
        ("set-priority db2 priority=2", DB2(delay_s=1), "type of", "failed"),
        ("set-priority db2 priority=0", DB2(hidden=True), "type of", "ok"),
        ("set-priority db1 priority=2", CALM, "priority of the Primary", "ok"),
        ("step-down ", DB3(priority=0), "candidate", "ok"),
        ("step-down db2", SET(name="db2"), "Primary", "failed"),
        (
            "step-down db1",
            with_cut(with_member(with_member(FIVE, "db4", priority=0), "db5", priority=0), "db4", "db5"),
            "possible successors",
            "",
        ),
        (HAND_OVER, DB3(priority=2, hidden=True), "members with a higher", "ok"),
        (HAND_OVER, DB3(priority=2, arbiter=True), "members with a higher", "ok"),
        (HAND_OVER, DB3(priority=2, configured=False), "members with a higher", "ok"),
        (HAND_OVER, with_member(FIVE, "db5", priority=1000), "highest priority", "failed"),
    ],
)
def test_the_results_of_the_checks_with_one_name(command: str, snapshot: Snapshot, name: str, results: str) -> None:
    checks = make_plan(snapshot, command).checks
    assert [check.result for check in checks if check.name.startswith(name)] == results.split()


@pytest.mark.parametrize(
    ("command", "snapshot", "name", "value"),
    [
        ("resize db2 cpus=2", NODE(size=None), "size of", "unknown"),
        ("freeze db2", CALM, "state of", "SECONDARY, seen 0.2 s ago"),
        (ADD, with_spare(DB2(process_id=""), process_id=""), "identity", "unknown, db4 does not report it"),
        ("drain app2", IN_MAINT, "other servers", "not needed, app2 is not in service"),
        ("drain app1", with_pools(IN_MAINT, "app2", saturated=True), "other servers", "1"),
        ("drain app2", with_pools(CALM, "app3", backup=True), "other servers", "1"),
        ("drain app2", with_pools(CALM, "app2", balancer="lb2", known=False), "other servers", "2"),
        ("drain app2", with_pools(IN_MAINT, "app2", balancer="lb2", known=False), "other servers", "unknown"),
    ],
)
def test_the_value_that_a_check_reports(command: str, snapshot: Snapshot, name: str, value: str) -> None:
    assert [check.actual for check in make_plan(snapshot, command).checks if check.name.startswith(name)] == [value]


@pytest.mark.parametrize(
    ("servers", "change", "result"),
    [
        (1, {"saturated": True}, "failed"),
        (2, {"saturated": True}, "warning"),
        (1, {"admin": Admin.DRAIN}, "failed"),
        (1, {"backup": True}, "failed"),
    ],
)
def test_the_last_server_is_not_its_own_replacement(servers: int, change: dict[str, Any], result: str) -> None:
    snapshot = replace(CALM, app_servers=CALM.app_servers[:servers])
    for server in snapshot.app_servers:
        snapshot = with_pools(snapshot, server.name, **change)
    check = check_capacity(snapshot, snapshot.app_servers[0], Admin.MAINT)
    assert (check.result, check.actual[0]) == (result, "0")
    assert ("`add-server`" if servers == 1 else "`watchkeeper check`") in check.fix


@pytest.mark.parametrize(
    ("command", "snapshot", "text", "noted"),
    [
        (HAND_OVER, CALM, "db2 is likely", True),
        ("step-down db1", DB3(priority=0.5), "becomes Primary again", False),
        (
            "step-down db1 keep-away=no",
            with_member(DB1(priority=2), "db3", priority=2, lag_s=20.0),
            "becomes Primary again",
            True,
        ),
        (
            "set-priority db3 priority=1",
            with_members(CALM, *CALM.replica_set.members[::-1]),
            "calls an election",
            False,
        ),
        ("drain app2", CALM, "at the address", False),
    ],
)
def test_when_a_plan_has_a_note(command: str, snapshot: Snapshot, text: str, noted: bool) -> None:
    assert any(text in note for note in make_plan(snapshot, command).notes) is noted


def test_a_neighbour_matters_only_if_it_serves_and_the_target_stops_serving() -> None:
    address = CALM.app_servers[0].address
    shared = with_server(with_server(CALM, "app2", address=address), "app3", address=address)
    assert make_plan(shared, "drain app1").notes[:-1] == make_plan(CALM, "drain app1").notes
    other_entry = replace(CALM.app_servers[2].entries[0], backend="admin")
    mixed = with_server(shared, "app3", entries=(other_entry,))
    *usual, warning = make_plan(mixed, "restart app1").checks
    assert (len(usual), warning.result) == (len(make_plan(CALM, "restart app1").checks), "warning")
    assert judge(make_plan(mixed, "ready app1").checks, "other nodes") == "ok"
    assert judge(make_plan(with_pools(mixed, "app3", admin=Admin.MAINT), "drain app1").checks, "other nodes") == "ok"


def test_a_reversal_is_temporary_like_its_change() -> None:
    weight, maint = make_plan(CALM, "set-weight app2 weight=5 persist=no"), make_plan(CALM, "maint app2 persist=no")
    assert dict(find_reversal(weight, CALM).parameters) == {"weight": 100, "persist": "no"}
    assert find_reversal(weight, with_pools(CALM, "app2", balancer="lb2", weight=7)) is None
    drained = with_pools(CALM, "app2", admin=Admin.DRAIN)
    assert str(find_reversal(maint, drained)) == "drain app2 --sticky keep --persist no"


@pytest.mark.parametrize("command", [HAND_OVER, "set-priority db2 priority=2"])
def test_there_is_no_reversal_to_an_unknown_state(command: str) -> None:
    assert find_reversal(make_plan(CALM, command), SET(members=())) is None


def test_the_essential_checks_of_a_stop_are_not_marked_as_warnings() -> None:
    marked = [
        check.name
        for check in make_plan(with_verified_services(CALM), "stop db1").checks + make_plan(CALM, HAND_OVER).checks
        if check.is_warning_only
    ]
    assert set(marked) == {"candidate db2", "candidate db3"}


def test_an_outdated_primary_is_neither_up_nor_writable() -> None:
    member = mark_outdated_members_unknown(DB1(age_s=9.0)).find_member("db1")
    assert (member.health, member.writable) == (Health.UNKNOWN, False)


def test_a_new_configuration_must_keep_the_implicit_default() -> None:
    same, other = map(configuration.get_member_configs, (CALM, ARBITER))
    assert judge(configuration.check_write_concern(CALM.replica_set, same), "implicit") == "ok"
    assert judge(configuration.check_write_concern(CALM.replica_set, other), "implicit") == "failed"


def test_an_even_number_of_voters_never_improves_a_grade_and_concerns_only_voters() -> None:
    impact = make_plan(build_set(4, 1), "remove-member db5").impact
    assert "even number" not in impact.summary
    unsafe = make_plan(with_lost(with_lost(FIVE, "db4"), "db5"), "remove-member db3").impact
    assert (unsafe.grade, "even number" in unsafe.summary) == (SafetyGrade.UNSAFE, True)


def test_the_proofs_of_reconfigurations() -> None:
    assert type(make_plan(CALM, "remove-member db2").steps[0].proof).__name__ == "MemberRemoved"
    assert "db2 has priority 2" in make_plan(CALM, "set-priority db2 priority=2").steps[0].proof.description
    forced = make_plan(with_member(ALONE, "db3", **OUTSIDE), FORCE)
    assert forced.steps[0].proof.needs_primary
    assert forced.title.endswith("with only db2")


def test_without_a_primary_a_step_down_targets_the_set_and_has_no_steps() -> None:
    plan = make_plan(with_set(LEADERLESS, name="rs1"), "step-down  to=db2")
    assert (plan.target, plan.steps) == ("rs1", ())
