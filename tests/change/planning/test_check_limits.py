"""Each safety check on its own, at its limit and beyond it: a plan that is refused for two reasons hides one."""

import re
from collections.abc import Callable
from functools import partial
from typing import Any

import pytest
from msgspec.structs import replace

from console.change.actions.members import step_down_to
from console.change.actions.members.candidate import check_spare_can_join
from console.change.actions.sizes.checks import check_resize_allowed
from console.change.planning.registry import find_action
from console.change.values.plan import PlanError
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
    SERVER,
    SET,
    SPARE,
    SPARE_SERVER,
    UNKNOWN,
    judge,
    make_plan,
    with_set,
)
from tests.cluster.pictures import (
    GIB,
    primary_lost,
    with_balancer,
    with_member,
    with_node,
    with_pools,
    with_server,
    with_spare,
    with_spares,
)
from tests.cluster.replica_sets import build_set, with_default, with_lost, with_view

LAST_SECONDARY = partial(with_member, with_lost(CALM, "db3"), "db2")
AGES = {5.0: "ok", 5.1: "failed", None: "failed"}
LAGS = {10.0: "ok", 10.1: "warning", 30.0: "warning", 30.1: "failed", None: "failed"}
HEALTH = {Health.UP: "ok", UNKNOWN: "failed"}
REQUIRED, FORBIDDEN, NO_TEXT = (
    {True: "ok", False: "failed"},
    {False: "ok", True: "failed"},
    {"": "ok", "text": "failed"},
)

LIMITS = [
    (ADD, "health of db4", SPARE, "age_s", {15.0: "ok", 15.1: "failed", None: "failed"}),
    (ADD, "health of db4", SPARE, "health", HEALTH),
    (ADD, "current replica set", SPARE, "set_name", NO_TEXT),
    (ADD, "clock", SPARE, "clock_skew_s", {5.0: "ok", -5.0: "ok", 5.1: "failed", -5.1: "failed", None: "failed"}),
    (ADD, "feature", SPARE, "compatibility", {"6.0": "ok", "5.3": "failed", "": "failed"}),
    (ADD, "feature", DB1, "compatibility", {"5.0": "ok", "": "failed"}),
    (ADD, "feature", partial(with_spare, DB1(compatibility="new")), "compatibility", {"new": "ok", "": "failed"}),
    (ADD, "identity", SPARE, "address", {"10.0.2.14:27017": "ok", "10.0.2.12:27017": "failed"}),
    (ADD, "identity", DB2, "process_id", {"other": "ok", "": "failed"}),
    (ADD, "members with a loopback", DB2, "address", {"db2:1": "ok", "127.0.0.2:1": "failed", "localhost:1": "failed"}),
    (ADD, "oplog", DB2, "oplog_full_s", {4096.0: "ok", 4095.0: "warning", 1024.0: "warning", 1023.0: "failed"}),
    (ADD, "oplog", DB2, "data_bytes", {None: "ok", 9000 * GIB: "failed"}),
    (ADD, "oplog", partial(DB3, oplog_full_s=1.0), "configured", FORBIDDEN),
    (ADD, "permission to change the conf", SET, "can_reconfigure", REQUIRED),
    (ADD, "permission to change the conf", partial(SET, can_reconfigure=False), "has_operator_privileges", FORBIDDEN),
    (ADD, "configuration version", partial(DB3, config_version=1), "configured", FORBIDDEN),
    (ADD, "votes up", SET, "majority", {0: "failed", 1: "ok", 3: "ok", 4: "failed"}),
    (ADD, "votes up", LAST_SECONDARY, "age_s", AGES),
    (ADD, "votes up", LAST_SECONDARY, "newly_added", FORBIDDEN),
    (ADD, "Primary", DB1, "age_s", AGES),
    (ADD, "Primary", partial(DB2, writable=True), "health", {DOWN: "ok", Health.UP: "failed"}),
    (ADD, "elections", SET, "elections_last_minute", {2: "ok", 3: "failed"}),
    ("drain app2", "elections", SET, "elections_last_minute", {3: "ok"}),
    ("freeze db2", "state of db2", DB2, "health", HEALTH),
    (FORCE, "permission to change the conf", partial(with_set, ALONE), "can_reconfigure", REQUIRED),
    (FORCE, "state of db2", partial(with_member, ALONE, "db2"), "arbiter", FORBIDDEN),
    (FORCE, "state of db2", partial(with_member, ALONE, "db2"), "age_s", AGES),
    (FORCE, "remaining members", partial(with_member, ALONE, "db2"), "arbiter", FORBIDDEN),
    (FORCE, "remaining members", partial(with_member, ALONE, "db2"), "votes", {1: "ok", 0: "failed"}),
    (FORCE, "lost members", partial(with_member, ALONE, "db3", age_s=9.0), "configured", FORBIDDEN),
    (FORCE, "lost members that may", partial(with_member, ALONE, "db3"), "health", {DOWN: "ok", UNKNOWN: "warning"}),
    (FORCE, "votes that answer", SET, "majority", {4: "failed"}),
    ("remove-member db2", "state of db2", DB2, "writable", FORBIDDEN),
    ("remove-member db3", "votes up without", DB2, "age_s", AGES),
    ("remove-member db3", "voting members with data", DB2, "too_stale", FORBIDDEN),
    (HAND_OVER, "election timeout", SET, "election_timeout_s", {8.0: "ok", 7.9: "failed"}),
    (HAND_OVER, "highest priority", DB3, "priority", {999: "ok", 999.5: "failed"}),
    (HAND_OVER, "highest priority", DB2, "priority", {1000: "ok"}),
    (HAND_OVER, "members with a higher", DB1, "priority", {2: "ok"}),
    (HAND_OVER, "members with a higher", partial(DB3, priority=2), "newly_added", REQUIRED),
    (HAND_OVER, "chosen successor", DB2, "lag_s", LAGS),
    (HAND_OVER, "chosen successor", DB2, "health", HEALTH),
    (
        HAND_OVER,
        "chosen successor",
        partial(with_view, CALM, "db1", "db2"),
        "heartbeat_age_s",
        {4.0: "ok", 4.1: "failed", None: "failed"},
    ),
    ("step-down db1", "members with the newest", LAST_SECONDARY, "lag_s", LAGS),
    ("step-down db1", "members with the newest", LAST_SECONDARY, "age_s", AGES),
    ("step-down db1", "secondaries that can", LAST_SECONDARY, "lag_s", LAGS),
    ("step-down db1", "votes up", LAST_SECONDARY, "health", HEALTH),
    ("stop db2", "other voting members", DB3, "lag_s", LAGS),
    ("stop db2", "other voting members", DB3, "age_s", AGES),
    ("stop db2", "other voting members", DB3, "health", HEALTH),
    ("stop db1", "majority writes", partial(with_member, DB3(priority=0), "db2"), "lag_s", LAGS),
    ("stop db2", "state of db2", DB2, "age_s", AGES),
    ("stop db2", "state of db2", DB2, "health", HEALTH),
    (
        "restart db3",
        "oplog",
        partial(with_member, DB1(oplog_full_s=1.0), "db2"),
        "oplog_full_s",
        {3600: "ok", 3599: "warning", 240: "warning", 239: "failed"},
    ),
    (
        "stop db3",
        "oplog",
        partial(with_member, DB1(oplog_full_s=1.0), "db2"),
        "oplog_full_s",
        {7200: "ok", 7199: "failed"},
    ),
    ("stop db2", "backup lock", partial(DB2, **OUTSIDE), "backup_lock", FORBIDDEN),
    ("stop db2", "index builds", partial(DB2, index_builds=("a.b",)), "configured", {False: "ok", True: "warning"}),
    (
        "stop db2",
        "index builds",
        partial(with_member, DB1(index_builds=("a.b",)), "db2"),
        "arbiter",
        {True: "ok", False: "warning"},
    ),
    ("stop db2", "permission to start", NODE, "start_stop_denial_reason", NO_TEXT),
    ("stop db2", "member or backend server", NODE, "identity_problem", NO_TEXT),
    ("stop db2", "service of", NODE, "has_service", REQUIRED),
    ("start db2", "service of", NODE, "has_service", REQUIRED),
    ("stop app4", "app4 in the backends", partial(with_balancer, SPARE_SERVER, "lb2"), "age_s", AGES),
    ("stop app4", "requests from lb2", partial(with_balancer, SPARE_SERVER, "lb2"), "health", HEALTH | {DOWN: "ok"}),
    (
        "start app4",
        "another process",
        partial(with_node, SPARE_SERVER, "app4"),
        "service_state",
        {ServiceState.RUNNING: "ok", ServiceState.STOPPED: "failed"},
    ),
    ("start app1", "reason why", partial(replace, CALM), "holds", {with_spares(CALM).holds: "ok"}),
    ("resize db2 cpus=2", "size of", NODE, "size_reading_age_s", {90.0: "ok", 90.1: "failed", None: "failed"}),
    ("resize db2 cpus=2", "size of", NODE, "size", {None: "failed"}),
    ("resize db2 cpus=2", "size of", NODE, "has_size_config", REQUIRED),
    ("resize db2 cpus=2", "permission to resize", NODE, "resize_denial_reason", NO_TEXT),
    ("resize db2 cpus=2", "--cpus", NODE, "max_size", {Size(cpus=2): "ok", Size(cpus=1.9): "failed"}),
    (
        "resize db2 memory=8GiB cache=7GiB",
        "memory in use",
        NODE,
        "service_memory_bytes",
        {8 * GIB: "ok", 8 * GIB + 1: "failed", None: "failed"},
    ),
    ("drain app2", "backends with", SERVER, "entries", {(): "failed"}),
    ("drain app2", "health of lb2", LB2, "age_s", AGES),
    ("drain app2", "health of lb2", LB2, "health", HEALTH | {Health.UNKNOWN: "warning"}),
    ("ready app2", "health of app2", SERVER, "age_s", AGES),
]


@pytest.mark.parametrize(("command", "check", "vary", "field", "expected"), LIMITS)
def test_one_value_decides_one_check(
    command: str, check: str, vary: Callable[..., Snapshot], field: str, expected: dict[object, str]
) -> None:
    assert {value: judge(make_plan(vary(**{field: value}), command).checks, check) for value in expected} == expected


@pytest.mark.parametrize(
    ("size", "allowed"),
    [
        (Size(memory_bytes=8 * GIB), True),
        (Size(memory_bytes=8 * GIB - 1), False),
        (Size(cache_bytes=15 * GIB), True),
        (Size(cache_bytes=15 * GIB + 1), False),
        (Size(cache_bytes=GIB // 4), True),
        (Size(cache_bytes=GIB // 4 - 1), False),
    ],
)
def test_the_limits_of_memory_and_cache(size: Size, allowed: bool) -> None:
    assert all(check.ok for check in check_resize_allowed(CALM.find_node("db2"), size)) is allowed


@pytest.mark.parametrize(("members", "voters", "result"), [(49, 6, "ok"), (50, 6, "failed"), (49, 7, "failed")])
def test_the_largest_set(members: int, voters: int, result: str) -> None:
    snapshot = SET(members=(CALM.find_member("db2"),) * members, votes=voters)
    assert judge(check_spare_can_join(snapshot, CALM.spare_members[0], 1), "size of") == result


def test_only_a_member_that_certainly_acknowledges_nothing_may_leave_an_unmet_default() -> None:
    for snapshot, result in ((CALM, "failed"), (with_lost(CALM, "db3"), "warning")):
        unread = with_default(with_member(snapshot, "db3", health=UNKNOWN), 3)
        assert judge(make_plan(unread, "remove-member db3").checks, "writes without") == result


@pytest.mark.parametrize(
    ("command", "snapshot", "check"),
    [
        ("restart db1", SET(has_operator_privileges=False), "permission to change"),
        ("restart db2", SET(is_known=False, members=()), "db2 in the replica set"),
        ("restart db2", NODE(service_state=ServiceState.UNKNOWN), "service of"),
        ("restart db2", NODE(has_service=False), "service of"),
        ("restart app2", LB2(writable=False), "lb2 accepts"),
        (HAND_OVER, primary_lost(), "Primary"),
        (HAND_OVER, DB2(lag_s=99.0), "chosen successor"),
    ],
)
def test_a_resumed_plan_is_checked_again(command: str, snapshot: Snapshot, check: str) -> None:
    plan = make_plan(CALM, command)
    assert [judge(find_action(plan.action).check_resume(now, plan), check) for now in (CALM, snapshot)] == [
        "ok",
        "failed",
    ]


def test_a_handover_can_be_resumed_after_the_election() -> None:
    elected = with_member(
        DB1(writable=False, state=MemberState.SECONDARY), "db2", writable=True, state=MemberState.PRIMARY
    )
    assert {check.result for check in find_action("step-down").check_resume(elected, make_plan(CALM, HAND_OVER))} == {
        "ok"
    }


def test_the_targets_and_values_that_are_offered() -> None:
    with pytest.raises(PlanError, match="drain needs a target"):
        make_plan(CALM, "drain ")
    step_down, leaderless = find_action("step-down"), primary_lost()
    assert [step_down.list_targets(snapshot) for snapshot in (CALM, leaderless)] == [("db1",), ()]
    assert [step_down_to.list_successors(snapshot) for snapshot in (CALM, leaderless)] == [("db2", "db3"), ()]
    assert [step_down.read_current_values(snapshot, "", {})["to"].display_text for snapshot in (CALM, leaderless)] == [
        "db1 Primary",
        "no Primary",
    ]
    assert step_down.read_current_values(DB3(priority=0), "", {})["to"].range_hint.startswith("db2;")
    assert find_action("freeze").list_targets(leaderless) == ("db1", "db2", "db3")
    assert find_action("freeze").list_targets(DB3(**OUTSIDE)) == ("db2",)
    for snapshot, name, lowest in ((CALM, "db1", "above 0"), (CALM, "db2", "0"), (leaderless, "db2", "above 0")):
        assert (
            find_action("set-priority")
            .read_current_values(snapshot, name, {})["priority"]
            .range_hint.startswith(lowest)
        )
    minority = with_member(with_lost(with_lost(build_set(3, 2), "db1"), "db3"), "db5", **OUTSIDE)
    assert find_action("force-reconfigure").list_targets(with_member(minority, "db2", arbiter=True)) == ("db4",)
    assert find_action("force-reconfigure").list_targets(leaderless) == ()
    assert [
        find_action("start").would_repair_target(NODE(service_state=state), "db2")
        for state in (ServiceState.STOPPED, ServiceState.RUNNING)
    ] == [True, False]


def test_a_cache_can_be_set_where_the_memory_is_unknown() -> None:
    node = replace(CALM.find_node("db2"), size=Size(cache_bytes=GIB))
    assert {check.result for check in check_resize_allowed(node, Size(cache_bytes=2 * GIB))} == {"ok"}


@pytest.mark.parametrize(
    ("command", "snapshot", "text"),
    [
        (ADD, DB2(data_bytes=20 * GIB), "copying 20.0 GiB in that time needs"),
        (ADD, SPARE(health=DOWN, reason="refused"), "ago: refused"),
        (ADD, SPARE(empty=None), "previous replica set of db4: unknown"),
        (ADD, SPARE(empty=False, former=True), "its data is used again"),
        (ADD, CALM, "previous replica set of db4: none"),
        (ADD, CALM, "27017: not a member yet"),
        (ADD, DB2(health=DOWN, reason="refused"), "ago: refused"),
        ("drain app2", LB2(writable=False, read_only_reason="level user"), "lb2 accepts no changes: level user"),
        (
            "drain app2",
            with_pools(with_pools(CALM, "app1", saturated=True), "app2", saturated=True),
            "(not counted: app1 is saturated)",
        ),
        ("drain app2", with_server(CALM, "app1", age_s=9.0), "(not counted: app1 seen 9.0 s ago)"),
        ("resize db2 cpus=2", NODE(size=None, size_read_error="denied"), "unknown: denied"),
        ("stop db2", DB3(backup_lock=True), "electable; db3 is locked for a backup (expected"),
    ],
)
def test_a_check_names_its_evidence(command: str, snapshot: Snapshot, text: str) -> None:
    assert text in "\n".join(check.describe() for check in make_plan(snapshot, command).checks)


def test_a_forced_configuration_names_the_remaining_members_and_is_bound_to_them() -> None:
    plan = make_plan(ALONE, FORCE)
    assert plan.title.endswith("with only db2")
    state = dict(plan.state_fingerprint)
    assert [state[key] for key in ("Primary", "db1 answers", "db2 answers")] == ["none", "no", "yes"]


@pytest.mark.parametrize(
    ("command", "changed"),
    [
        ("step-down db1", primary_lost()),
        (HAND_OVER, SET(config_version=4)),
        (HAND_OVER, DB3(priority=0.5)),
        ("remove-member db2", primary_lost()),
        ("remove-member db2", DB3(options=("_id=9",))),
    ],
)
def test_a_plan_is_bound_to_the_state_of_the_set(command: str, changed: Snapshot) -> None:
    assert make_plan(CALM, command).state_fingerprint != make_plan(changed, command).state_fingerprint


@pytest.mark.parametrize(
    "change",
    [{"health": UNKNOWN}, {"state": MemberState.RECOVERING}, {"votes": 0}, {"delay_s": 9}, {"backup_lock": True}],
)
def test_only_members_that_acknowledge_writes_follow_the_successor(change: dict[str, Any]) -> None:
    assert [
        len(make_plan(snapshot, "step-down db1").steps[0].op.sync_source_overrides)
        for snapshot in (CALM, DB3(**change))
    ] == [
        2,
        0,
    ]


def test_old_data_of_a_voter_does_not_allow_the_stop_of_a_member_that_the_default_needs() -> None:
    snapshot = with_default(with_member(build_set(2, 1), "db2", age_s=9.0), 3)
    assert judge(make_plan(snapshot, "stop db3").checks, "writes without") == "failed"


@pytest.mark.parametrize(
    ("change", "result"),
    [({}, "failed"), ({"sticky": False}, "ok"), ({"check": DOWN}, "ok"), ({"admin": Admin.MAINT}, "ok")],
)
def test_a_drained_server_needs_a_replacement_only_for_its_sticky_clients(change: dict[str, Any], result: str) -> None:
    snapshot = with_pools(replace(CALM, app_servers=CALM.app_servers[:1]), "app1", **({"admin": Admin.DRAIN} | change))
    assert [
        judge(make_plan(snapshot, line).checks, "other servers") for line in ("drain app1 sticky=keep", "maint app1")
    ] == [
        "ok",
        result,
    ]


def test_connections_are_not_proved_without_any_member() -> None:
    assert judge(check_spare_can_join(SET(members=()), CALM.spare_members[0], 1), "connections") == "failed"


def test_a_hold_is_noted_only_in_plans_that_change_its_server() -> None:
    plans = (make_plan(with_spares(CALM), command) for command in ("maint app2", "maint app1", "ready app2"))
    assert [any("kernel update" in note for note in plan.notes) for plan in plans] == [True, False, True]


def test_the_likely_successor_is_one_that_can_take_over_now() -> None:
    assert make_plan(DB2(lag_s=20.0), "step-down db1").notes[0].startswith("db3 is likely")


def test_capacity_is_not_assumed_while_no_pool_can_be_read() -> None:
    assert judge(make_plan(with_pools(CALM, "app2", known=False), "drain app2").checks, "other servers") == "failed"


def test_an_unread_replica_set_does_not_prevent_the_restart_of_a_server() -> None:
    assert make_plan(SET(is_known=False, members=()), "restart app2").blocking_checks == ()


def test_too_little_memory_does_not_prevent_a_change_of_cpus() -> None:
    assert (
        make_plan(NODE(size=Size(cpus=1, memory_bytes=GIB, cache_bytes=GIB)), "resize db2 cpus=2").blocking_checks == ()
    )


@pytest.mark.parametrize(("neighbours", "shortened"), [(5, False), (7, True)])
def test_at_most_five_nodes_with_the_same_address_are_named(neighbours: int, shortened: bool) -> None:
    servers = tuple(replace(CALM.app_servers[0], name=f"app{number}") for number in range(neighbours + 1))
    note = make_plan(replace(CALM, app_servers=servers), "drain app1").notes[-1]
    assert (note.count("(app, web)"), bool(re.search(r"\b2 other nodes", note))) == (5, shortened)
    assert ("other node" in note) is shortened


@pytest.mark.parametrize("sticky", [False, True])
def test_a_drain_leaves_a_down_server_in_maintenance_if_sticky_clients_would_return(sticky: bool) -> None:
    plan = make_plan(
        with_pools(SERVER(health=DOWN), "app2", admin=Admin.MAINT, sessions=0, sticky=sticky),
        "drain app2 sticky=keep persist=no",
    )
    assert (not plan.steps, any("stays in maintenance" in note for note in plan.notes)) == (sticky, sticky)


def test_no_forced_configuration_is_offered_while_a_primary_answers() -> None:
    assert find_action("force-reconfigure").list_targets(with_lost(with_lost(CALM, "db2"), "db3")) == ()
