"""The plans of restart and resize for a server, a secondary, the Primary and a spare, and what refuses them."""

import json
from copy import replace
from typing import Any

import pytest
import rfc8785

from console.base.values.bytesize import ByteSize
from console.base.values.freshness import MAX_OBSERVATION_AGE_S
from console.change.operations.members.operations import StepDown
from console.change.operations.nodes.operations import Resize, StartOrStopService
from console.change.operations.nodes.proofs import HasServiceState, MemberCanStop
from console.change.operations.pools.operations import SetAdminState
from console.change.planning.plan_storage import decode_plan, encode_plan
from console.change.planning.registry import find_action
from console.change.values.operation import Wait
from console.change.values.plan import Plan, PlanError
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.sizing import compute_default_cache_bytes
from console.cluster.snapshot import Admin, Balancer, Health, MemberState, ReplicaSet, ServiceState, Size, Snapshot
from console.cluster.snapshot.node import SizeDefinition
from tests.change.refusals import warned
from tests.cluster.fault_tolerance.grades import make_graded_plan
from tests.cluster.pictures import calm, unknown, with_member, with_node, with_pools
from tests.cluster.replica_sets import build_set

GIB = 2**30


def plan(snapshot: Snapshot, action: str, target: str, **given: Any) -> Plan:
    named = find_action(action)
    parameters = {name.replace("_", "-"): value for name, value in given.items()}
    return make_graded_plan(named, snapshot, target, named.parse_parameters(parameters))


def refusal(made: Plan) -> str:
    assert made.blocking_checks, "it was not refused"
    return "; ".join(f"{c.name}: {c.actual} / {c.expected_with_fix}" for c in made.blocking_checks)


def kinds(made: Plan) -> list[type]:
    return [type(step.op) for step in made.steps]


def test_a_server_is_drained_and_in_maintenance_while_it_restarts() -> None:
    made = plan(calm(), "restart", "app2")
    assert not made.blocking_checks
    assert kinds(made) == [
        SetAdminState,
        Wait,
        SetAdminState,
        Wait,
        StartOrStopService,
        StartOrStopService,
        SetAdminState,
    ]
    out, back = made.steps[2].op, made.steps[-1].op
    assert isinstance(out, SetAdminState)
    assert isinstance(back, SetAdminState)
    assert {admin for _, admin in out.states} == {Admin.MAINT}
    assert {admin for _, admin in back.states} == {Admin.READY}
    assert made.steps[-1].proof.description == "app2 is healthy and up on lb1 and lb2"


@pytest.mark.parametrize("action", ["restart", "resize"])
def test_a_node_whose_role_in_the_cluster_is_unknown_is_refused(action: str) -> None:
    given = {"memory": ByteSize(8 * GIB)} if action == "resize" else {}
    unread = replace(calm(), replica_set=ReplicaSet(is_known=False))
    assert "db1 in the replica set: unknown" in refusal(plan(unread, action, "db1", **given))
    balancers = (calm().balancers[0], Balancer(name="lb2"))
    servers = tuple(replace(server, entries=()) for server in calm().app_servers)
    unread = replace(calm(), balancers=balancers, app_servers=servers)
    assert "app1 in the backends: unknown, never read from lb2" in refusal(plan(unread, action, "app1", **given))
    assert not plan(replace(unread, balancers=balancers[:1]), action, "app1", **given).blocking_checks


def test_a_server_that_was_out_of_service_stays_out() -> None:
    assert kinds(plan(with_pools(calm(), "app2", admin=Admin.MAINT), "restart", "app2")) == [
        Wait,
        StartOrStopService,
        StartOrStopService,
    ]
    back = plan(with_pools(calm(), "app2", admin=Admin.DRAIN), "restart", "app2").steps[-1].op
    assert isinstance(back, SetAdminState)
    assert {admin for _, admin in back.states} == {Admin.DRAIN}


def test_a_secondary_is_stopped_resized_started_and_its_size_is_read_inside_it() -> None:
    made = plan(calm(), "resize", "db2", memory="8GiB", cpus=4)
    assert not made.blocking_checks
    assert kinds(made) == [StartOrStopService, Resize, StartOrStopService, Wait]
    resized = made.steps[1].op
    assert isinstance(resized, Resize)
    assert resized.size == Size(cpus=4.0, memory_bytes=8 * GIB, cache_bytes=compute_default_cache_bytes(8 * GIB))
    assert made.steps[1].undo == Resize("db2", Size(cpus=8.0, memory_bytes=16 * GIB, cache_bytes=7 * GIB))
    assert made.steps[0].undo == StartOrStopService("db2", "start")
    assert made.steps[3].proof.description == "size read inside db2: 4 cpus, 8 GiB of memory, 3.5 GiB of cache"


def test_the_primary_steps_down_before_it_is_stopped() -> None:
    made = plan(calm(), "resize", "db1", memory="8GiB")
    assert not made.blocking_checks
    assert kinds(made) == [StepDown, StartOrStopService, Resize, StartOrStopService, Wait]
    assert any("is likely to become Primary" in note for note in made.notes)


def test_with_three_members_a_restart_is_degraded_but_routine() -> None:
    made = plan(calm(), "restart", "db2")
    assert made.impact.grade is SafetyGrade.DEGRADED
    assert (made.impact.is_routine, made.text_to_type) == (True, None)


def test_a_member_is_not_stopped_while_another_is_down_or_behind() -> None:
    for wanting in ({"health": Health.DOWN}, {"lag_s": 60.0}, {"lag_s": None}, {"age_s": 6.0}):
        assert "other voting members: down or behind: db3 / all up and caught up" in refusal(
            plan(with_member(calm(), "db3", **wanting), "restart", "db2")
        )
    assert "majority writes without db2: 1 vote" in refusal(
        plan(with_member(calm(), "db3", health=Health.DOWN), "restart", "db2")
    )


def test_a_temporary_lag_is_checked_again_before_the_stop_instead_of_refusing() -> None:
    idle = with_member(with_member(calm(), "db3", lag_s=19.0), "db2", lag_s=12.0)
    for target in ("db1", "db2"):
        made = plan(idle, "restart", target)
        assert not made.blocking_checks
        assert made.hash == plan(calm(), "restart", target).hash


def test_the_oplog_must_cover_twice_the_absence() -> None:
    one = with_member(calm(), "db3", oplog_window_s=200.0, oplog_full_s=200.0)
    assert not plan(one, "restart", "db2").blocking_checks  # the oplog of db1 is enough
    short = with_member(one, "db1", oplog_window_s=150.0, oplog_full_s=150.0)
    young = with_member(short, "db3", oplog_full_s=86_400.0)
    assert not plan(young, "restart", "db2").blocking_checks  # its oplog is not full yet
    assert "3 min 20 s / at least 4 min" in refusal(plan(short, "restart", "db2"))
    assert not plan(short, "restart", "db2", absence=60).blocking_checks


def test_the_impact_includes_the_absence() -> None:
    [weighed] = [says for says in plan(calm(), "restart", "db2", absence=300).impact.considerations if "oplog" in says]
    assert weighed.endswith("(expected: at least 10 min); db2 will be down for 5 min")


def test_an_oplog_that_is_a_finding_is_also_a_warning_in_the_plan() -> None:
    short = calm()
    for member in ("db1", "db2", "db3"):
        short = with_member(short, member, oplog_window_s=1800.0, oplog_full_s=1800.0)
    made = plan(short, "restart", "db2")
    assert "oplog-window-short" in [finding.code for finding in short.findings]
    assert not made.blocking_checks
    assert warned(made) == "oplog window of the other members: 30 min"
    assert made.impact.grade is SafetyGrade.DEGRADED


def test_the_condition_of_a_stop_is_checked_right_before_it() -> None:
    server, member, leader = (plan(calm(), "restart", target) for target in ("app2", "db2", "db1"))
    assert server.steps[4].precondition == server.steps[2].proof
    assert member.steps[0].precondition == MemberCanStop("db2")
    assert leader.steps[1].precondition == MemberCanStop("db1")


def test_a_size_is_changed_only_while_the_service_is_stopped() -> None:
    assert plan(calm(), "resize", "db2", cpus=4).steps[1].precondition == HasServiceState("db2", ServiceState.STOPPED)


@pytest.mark.parametrize(
    ("snapshot", "says"),
    [
        (calm(), "db2 is not Primary, and the replica set accepts writes without it"),
        (with_member(calm(), "db3", health=Health.DOWN), "down or behind, but needed without db2: db3"),
        (with_member(calm(), "db2", writable=True), "db2 is Primary"),
        (with_member(calm(), "db2", age_s=9.0), "no data from db2 for 5 s"),
    ],
)
def test_a_member_is_stopped_only_if_the_set_can_do_without_it(snapshot: Snapshot, says: str) -> None:
    verdict = MemberCanStop("db2").evaluate(snapshot, MAX_OBSERVATION_AGE_S)
    assert (verdict.is_satisfied, verdict.message) == (says.startswith("db2 is not Primary"), says)


def hung(*, sees: Health = Health.DOWN) -> Snapshot:
    """db2 does not answer this console; its service runs, and its peers report this health."""
    db2 = calm().find_member("db2")
    assert db2
    views = tuple((name, replace(view, health=sees)) for name, view in db2.seen_by)
    return with_member(
        calm(), "db2", health=Health.UNKNOWN, state=MemberState.UNKNOWN, lag_s=None, age_s=42.0, seen_by=views
    )


def test_a_member_that_answers_nobody_can_be_restarted() -> None:
    made = plan(hung(), "restart", "db2")
    assert not made.blocking_checks
    assert kinds(made) == [StartOrStopService, StartOrStopService]
    assert MemberCanStop("db2").evaluate(hung(), MAX_OBSERVATION_AGE_S).is_satisfied


def test_a_member_that_answers_others_is_not_stopped_blindly() -> None:
    seen = hung(sees=Health.UP)
    assert "state of db2: unknown" in refusal(plan(seen, "restart", "db2"))
    assert MemberCanStop("db2").evaluate(seen, MAX_OBSERVATION_AGE_S).is_data_missing
    old = with_member(hung(), "db3", age_s=9.0)
    assert MemberCanStop("db2").evaluate(old, MAX_OBSERVATION_AGE_S).is_data_missing


def test_no_member_is_stopped_without_a_primary() -> None:
    nobody = with_member(calm(), "db1", writable=False, state=MemberState.SECONDARY)
    assert "Primary: none, no member accepts writes" in refusal(plan(nobody, "restart", "db2"))


def test_a_member_without_recent_data_does_not_count_as_up() -> None:
    assert "db3 / all up and caught up" in refusal(plan(with_member(calm(), "db3", age_s=7.0), "restart", "db2"))


def test_a_voter_with_priority_0_counts_as_up() -> None:
    reserve = with_member(calm(), "db3", priority=0.0)
    assert not plan(with_member(reserve, "db3", hidden=True), "restart", "db2").blocking_checks


def test_the_last_server_in_service_is_not_stopped() -> None:
    alone = with_pools(with_pools(calm(), "app1", admin=Admin.MAINT), "app3", admin=Admin.MAINT)
    assert "in every backend of app2: 0 / at least 1" in refusal(plan(alone, "restart", "app2"))


def test_less_memory_than_in_use_is_refused() -> None:
    assert "memory in use on app2: 6 GiB / at most 4 GiB, the new size" in refusal(
        plan(calm(), "resize", "app2", memory="4GiB")
    )


def test_a_cache_that_leaves_too_little_memory_is_refused() -> None:
    words = refusal(plan(calm(), "resize", "db2", memory="8GiB", cache="7.5GiB"))
    assert "memory for mongod: 8 GiB / at least 8.5 GiB: 7.5 GiB of cache and 1 GiB for the rest" in words


def test_a_cache_below_the_minimum_of_wired_tiger_is_refused() -> None:
    assert "WiredTiger cache: 100 MiB / at least 256 MiB" in refusal(plan(calm(), "resize", "db2", cache="100MiB"))


def test_more_than_the_maximum_is_refused() -> None:
    limited = with_node(calm(), "app2", max_size=Size(cpus=16.0))
    assert "--cpus for app2: 64 cpus / at most 16 cpus" in refusal(plan(limited, "resize", "app2", cpus=64))
    assert not plan(limited, "resize", "app2", cpus=16).blocking_checks


def test_an_option_that_does_not_apply_is_refused() -> None:
    assert "--cache for app2: not supported" in refusal(plan(calm(), "resize", "app2", cache="1GiB"))
    assert "--workers for db2: not supported" in refusal(plan(calm(), "resize", "db2", workers=4))


def test_the_journal_stores_a_plan_with_memory_completely() -> None:
    made = plan(calm(), "resize", "db1", memory="8GiB", cpus=4)
    assert decode_plan(json.loads(rfc8785.dumps(encode_plan(made)))) == made


def still(snapshot: Snapshot, made: Plan) -> str:
    checks = find_action(made.action).check_resume
    assert checks
    return "; ".join(check.name for check in checks(snapshot, made) if not check.ok)


def test_an_interrupted_run_is_not_resumed_while_the_state_of_the_service_is_unknown() -> None:
    for target in ("app2", "db2"):
        made = plan(calm(), "restart", target)
        assert still(with_node(calm(), target, service_state=ServiceState.STOPPED), made) == ""
        lost = with_node(calm(), target, service_state=ServiceState.UNKNOWN)
        assert still(lost, made) == f"service of {target}"


def test_a_resumed_run_does_not_stop_the_last_server_in_service() -> None:
    made = plan(calm(), "restart", "app2")
    alone = with_pools(with_pools(calm(), "app1", admin=Admin.MAINT), "app3", admin=Admin.MAINT)
    assert still(alone, made) == "other servers in service in every backend of app2"


def test_the_current_size_needs_no_step() -> None:
    made = plan(calm(), "resize", "app2", memory="16GiB", cpus=8)
    assert (made.steps, made.blocking_checks) == ((), ())


def test_a_size_that_takes_effect_at_once_needs_no_stop() -> None:
    made = plan(with_node(calm(), "app2", can_resize_live=True), "resize", "app2", cpus=16)
    assert kinds(made) == [Resize]
    assert not made.blocking_checks


def test_a_node_without_service_or_size_is_refused_with_the_setting_to_add() -> None:
    bare = with_node(
        calm(), "app2", has_service=False, has_size_config=False, service_state=ServiceState.UNKNOWN, size=None
    )
    assert "not configured / configured with `service` in its [[nodes]] table" in refusal(plan(bare, "restart", "app2"))
    assert "not configured / configured with `size` in its [[nodes]] table" in refusal(
        plan(bare, "resize", "app2", cpus=2)
    )


def test_a_service_that_is_not_running_is_not_restarted() -> None:
    for state in (ServiceState.UNKNOWN, ServiceState.STOPPED):
        assert f"{state} / running" in refusal(plan(with_node(calm(), "app2", service_state=state), "restart", "app2"))


def test_an_unknown_cluster_refuses_a_restart() -> None:
    for target in ("app1", "db1", "db2"):
        assert plan(unknown(), "restart", target).blocking_checks


def test_a_spare_is_restarted_without_other_steps() -> None:
    spare = with_node(calm(), "app3", is_spare=True)
    spare = replace(spare, app_servers=spare.app_servers[:2])
    assert kinds(plan(spare, "restart", "app3")) == [StartOrStopService, StartOrStopService]


@pytest.mark.parametrize(
    ("target", "given", "says"),
    [
        ("ap2", {"cpus": 2}, r"no node 'ap2'; did you mean 'app2'\?"),
        ("lb1", {"cpus": 2}, "lb1 is a load balancer"),
        ("app2", {}, "No new size for app2"),
        ("app2", {"memory": "much"}, "--memory: expected an amount with its unit such as 512MiB or 8GiB, got 'much'"),
        ("app2", {"memory": "4"}, "--memory: expected an amount with its unit"),
        ("app2", {"cpus": -1}, "--cpus: expected 0 to 1024, got -1"),
    ],
)
def test_a_wrong_value_is_refused_with_what_is_expected(target: str, given: dict[str, Any], says: str) -> None:
    with pytest.raises(PlanError, match=says):
        plan(calm(), "resize", target, **given)


def test_a_cache_is_rounded_down_to_whole_mebibytes() -> None:
    assert compute_default_cache_bytes(3 * GIB + 3 * 2**20) == GIB + 2**20
    resized = plan(calm(), "resize", "db2", cache="300000000").steps[1].op
    assert isinstance(resized, Resize)
    assert resized.size == Size(cache_bytes=286 * 2**20)


def test_the_default_cache_is_that_of_mongod() -> None:
    assert compute_default_cache_bytes(16 * GIB) == 15 * GIB // 2
    assert compute_default_cache_bytes(GIB) == 256 * 2**20


def test_an_arbiter_can_be_restarted() -> None:
    arbiter = with_member(calm(), "db3", arbiter=True, priority=0.0, state=MemberState.ARBITER, lag_s=None)
    made = plan(arbiter, "restart", "db3")
    assert not made.blocking_checks
    assert made.steps[-1].proof.evaluate(arbiter, 5.0).is_satisfied


def test_a_restarted_member_without_a_vote_must_be_secondary_again() -> None:
    silent = with_member(calm(), "db3", votes=0, priority=0.0)
    started = plan(silent, "restart", "db3").steps[-1]
    assert started.proof.evaluate(silent, 5.0).is_satisfied
    recovering = with_member(silent, "db3", state=MemberState.RECOVERING)
    assert not started.proof.evaluate(recovering, 5.0).is_satisfied


def test_the_impact_of_a_member_without_a_vote_is_that_on_the_replica_set() -> None:
    impact = plan(build_set(3, 1), "restart", "db4").impact
    assert impact.grade is SafetyGrade.SAFE
    assert impact.summary.startswith("3 votes")


def test_the_notes_of_the_size_plugin_are_in_the_plan_of_a_new_size() -> None:
    snapshot = with_node(calm(), "app2", resize_notes=("The maximum is 4 CPUs.",))
    assert "The maximum is 4 CPUs." in plan(snapshot, "resize", "app2", cpus="1").notes


@pytest.mark.parametrize(
    ("written", "problem", "fixes"),
    [
        (Size(cpus=1, memory_bytes=7 * GIB), "", []),
        (Size(cpus=1, memory_bytes=GIB), "", ["set `mem_limit: 7516192768` for app in compose.yaml"]),
        (
            Size(),
            "no such file",
            ["correct this and set `cpus: 1` and `mem_limit: 7516192768` for app in compose.yaml"],
        ),
    ],
)
def test_a_size_is_refused_until_the_file_that_creates_the_node_has_it(
    written: Size, problem: str, fixes: list[str]
) -> None:
    settings = {"memory_setting": "`mem_limit: {}`", "cpus_setting": "`cpus: {}`"}
    definition = SizeDefinition(place="app in compose.yaml", size=written, problem=problem, **settings)
    made = plan(with_node(calm(), "app2", size_definition=definition), "resize", "app2", cpus="1", memory="7GiB")
    refusals = [check for check in made.checks if not check.ok and not check.is_warning_only]
    assert [check.fix.partition(", or ")[0] for check in refusals] == fixes
