"""Checks in states that the simulated cluster does not reach by itself."""

import pytest
from msgspec.structs import replace

from console.api import AutomaticRestart, Inspection, StopFacts, Verification
from console.change.actions.sizes.checks import check_memory_of_machine
from console.change.operations.nodes.host_checks import check_inspections
from console.cluster.snapshot import Admin, Health, Hold, ServiceState, Size
from console.cluster.snapshot.questions import StopQuestion
from tests.change.planning.limits import CALM, DB2, DB3, HAND_OVER, NODE, judge, make_plan
from tests.cluster.pictures import with_node, with_server

GIB = 2**30


@pytest.mark.parametrize(("command", "overruled"), [("stop app2", ""), ("maint app2", "bob")])
def test_a_second_stop_does_not_overrule_that_of_a_colleague(command: str, overruled: str) -> None:
    hold = Hold(target="app2", admin=Admin.MAINT, owner="bob", reason="disk", since=CALM.at, until=None, stopped=True)
    assert make_plan(replace(CALM, holds=(hold,)), command).overridden_hold_owner == overruled


@pytest.mark.parametrize(
    ("has_shell", "health", "advice"),
    [(True, Health.UNKNOWN, "db2 is on"), (True, Health.UP, "`service`"), (False, Health.UNKNOWN, "`service`")],
)
def test_the_fix_for_an_unknown_service_depends_on_its_host(has_shell: bool, health: Health, advice: str) -> None:
    plan = make_plan(NODE(service_state=ServiceState.UNKNOWN, has_shell=has_shell, health=health), "stop db2")
    [fix] = (check.fix for check in plan.blocking_checks if check.name == "service of db2")
    assert advice in fix


@pytest.mark.parametrize(
    ("has_exited", "health", "result"),
    [(True, Health.DOWN, "warning"), (True, Health.UP, "failed"), (False, Health.DOWN, "failed")],
)
def test_only_a_restart_loop_allows_a_stop_with_a_bad_file(has_exited: bool, health: Health, result: str) -> None:
    restart = AutomaticRestart(count=3, exited_at=CALM.at, started_at=CALM.at) if has_exited else None
    snapshot = with_node(with_server(CALM, "app2", health=health), "app2", automatic_restart=restart)
    question = StopQuestion("app2")
    facts = StopFacts(process=Verification(True, "runs"), configuration=Verification(False, "syntax error"))
    snapshot = replace(snapshot, inspections=(Inspection(request=question.request, answer=facts, age_s=0.1),))
    assert judge(check_inspections(snapshot, [question], ()), "configuration of") == result


@pytest.mark.parametrize(
    ("wanted", "results"),
    [
        (Size(memory_bytes=6 * GIB), ["ok"]),
        (Size(memory_bytes=6 * GIB + 1), ["warning"]),
        (Size(memory_bytes=8 * GIB), ["warning"]),
        (Size(memory_bytes=8 * GIB + 1), []),
        (Size(cache_bytes=5 * GIB), ["ok"]),
        (Size(cache_bytes=5 * GIB + 1), ["warning"]),
        (Size(cpus=2), []),
    ],
)
def test_the_other_roles_of_a_machine_keep_the_memory_that_they_use(wanted: Size, results: list[str]) -> None:
    snapshot = NODE(machine="pw2", memory_bytes=8 * GIB, memory_used_bytes=3 * GIB, service_memory_bytes=GIB)
    snapshot = with_node(snapshot, "app2", machine="pw2")
    assert [check.result for check in check_memory_of_machine(snapshot, snapshot.find_node("db2"), wanted)] == results


@pytest.mark.parametrize(("health", "result"), [(Health.UNKNOWN, "failed"), (Health.UP, "ok"), (Health.DOWN, "ok")])
def test_an_earlier_backup_lock_counts_only_while_the_member_is_unknown(health: Health, result: str) -> None:
    assert judge(make_plan(DB2(had_backup_lock=True, health=health), "stop db2").checks, "backup lock") == result


def test_a_handover_stays_within_the_highest_priority_of_mongodb() -> None:
    plan = make_plan(DB3(priority=999), HAND_OVER)
    assert max(member.priority for step in plan.steps for member in getattr(step.op, "after", ())) == 1000
