"""The one message for an unprepared host, and the address of a new server."""

import shlex
from collections.abc import AsyncIterator
from pathlib import Path
from unittest.mock import AsyncMock

import pytest
from msgspec.structs import replace

from console.base.system.waiting import wait_until
from console.change.actions.members.add_secondary import ACTION
from console.change.planning.plan_storage import decode_plan, encode_plan
from console.change.planning.planner import make_plan
from console.change.planning.rules.preparation import check_preparation
from console.change.review.shown_plan import PLAN_EXPIRY_S, ShownPlan
from console.change.values.plan import Plan
from console.cluster.prediction import simulate_member_added
from console.cluster.snapshot import Health, Snapshot
from console.cluster.snapshot.preparation import FileCopy, Instruction, Preparation
from console.cluster.snapshot.questions import (
    Inspection,
    NewMemberFacts,
    NewMemberQuestion,
    NewServerFacts,
    NewServerQuestion,
)
from console.presentation.preparation import format_lines_to_copy, list_instructions
from console.presentation.short_plan import present_short_plan
from console.session import Session
from tests.change.memory_session import memory_session
from tests.change.planning.rules.drafts import NO_PLUGINS, apply_rule

pytestmark = pytest.mark.virtual_time(step_s=0.5)

KEY_PATH = "/etc/it's $(a) `key`"
UNPREPARED = Preparation(
    differences=("net.bindIp is 127.0.0.1",),
    copies=(FileCopy("db1", KEY_PATH),),
    instructions=(Instruction("", ("edit  `it`",), "db4"),),
    restart_line="restart it",
)


@pytest.fixture
async def session(tmp_path: Path) -> AsyncIterator[Session]:
    async with memory_session(tmp_path) as (session, _):
        await session.refresh_for_plan("add-secondary", "db4")
        yield session


def observe(session: Session, found: Preparation | None, problem: str = "", **spare: object) -> Snapshot:
    inspection = Inspection(
        request=NewMemberQuestion("db4").request, answer=NewMemberFacts(preparation=found), problem=problem
    )
    spares = tuple(replace(each, **spare) for each in session.snapshot.spare_members)
    return replace(session.snapshot, inspections=(inspection,), spare_members=spares)


def change_node(snapshot: Snapshot, name: str, **values: str) -> Snapshot:
    return replace(snapshot, nodes=tuple(replace(n, **values) if n.name == name else n for n in snapshot.nodes))


def plan(session: Session, snapshot: Snapshot) -> Plan:
    return make_plan(session.plugins, snapshot, "add-secondary", "db4", {"votes": 0})


async def test_one_check_has_all_differences_and_their_lines(session: Session) -> None:
    found = replace(UNPREPARED, installed_version="5.0.1")
    snapshot = observe(session, found, health=Health.DOWN, version="", reached_by=())
    problems = {"boot_problem": "not enabled", "boot_fix": "run `enable it`", "start_stop_denial_reason": "no rule"}
    made = plan(session, change_node(snapshot, "db4", **problems))
    [check] = [check for check in made.checks if not check.ok]
    assert check.result == "failed"
    for subject in ("version is 5.0.1", "bindIp", "at boot", "permissions"):
        assert subject in check.actual
    copy, _, corrections, _ = list_instructions(made)
    assert corrections.lines == ("edit  `it`", "enable it", "restart it")
    assert format_lines_to_copy(made) == "\n".join(copy.lines)
    assert "    edit  `it`" in ["".join(span.text for span in line) for line in present_short_plan(made, 80)]
    assert decode_plan(encode_plan(made)).checks == made.checks


async def test_a_path_is_quoted_for_both_shells(session: Session) -> None:
    ready = session.make_plan("add-secondary", "db4")
    plugins = replace(NO_PLUGINS, shell_name_by_node={"db1": "gate,ops@db1:2222"})
    made = apply_rule(check_preparation, observe(session, UNPREPARED), ready, plugins)
    words = shlex.split("\n".join(list_instructions(made)[0].lines))
    assert words[:5] == ["ssh", "-t", "-J", "gate", "ssh://ops@db1:2222"]
    assert KEY_PATH in shlex.split(words[5])
    assert KEY_PATH in shlex.split(words[-1])


async def test_correct_files_need_only_a_restart(session: Session) -> None:
    made = plan(session, observe(session, Preparation(restart_line="restart it"), awaits_config=False))
    assert (len(made.blocking_checks), format_lines_to_copy(made)) == (1, "restart it")


async def test_a_member_of_another_set_gets_no_lines(session: Session) -> None:
    made = plan(session, observe(session, UNPREPARED, set_name="other"))
    assert made.blocking_checks
    assert list_instructions(made) == []


async def test_missing_permissions_and_unread_settings_only_warn(session: Session) -> None:
    made = plan(session, change_node(observe(session, None, "no answer"), "db4", start_stop_denial_reason="no rule"))
    assert not made.blocking_checks
    assert [check.name for check in made.checks if not check.ok] == ["preparation of db4", "settings of db4"]


@pytest.mark.thorough
async def test_the_open_plan_notices_a_preparation_that_took_long(session: Session) -> None:
    compare = AsyncMock(return_value=UNPREPARED)
    session.plugins.replica_set.compare_new_member = compare
    await session.refresh_for_plan("add-secondary", "db4")
    shown = ShownPlan(session, lambda: session.make_plan("add-secondary", "db4"))

    def can_run() -> bool:
        shown.recheck()
        return not shown.plan.blocking_checks

    assert not await wait_until(can_run, PLAN_EXPIRY_S + 5, interval_s=2)
    compare.return_value = Preparation()
    assert await wait_until(can_run, 30, interval_s=1)
    assert shown.stale_reason is None


async def test_a_new_member_keeps_the_number_of_votes_odd(session: Session) -> None:
    snapshot = session.snapshot
    assert ACTION.propose_values(snapshot, "db4") == {"votes": 0}
    assert session.make_plan("add-secondary", "db4").parameters["votes"] == 0
    assert ACTION.propose_values(simulate_member_added(snapshot, "db4", 1), "db5") == {"votes": 1}


async def test_each_load_balancer_gets_the_address_that_it_resolves(session: Session) -> None:
    snapshot = await session.refresh_for_plan("add-server", "app4")
    ips = (("lb1", "10.7.7.7"), ("lb2", ""))
    inspection = Inspection(request=NewServerQuestion("app4").request, answer=NewServerFacts(ip_by_balancer=ips))
    made = make_plan(session.plugins, replace(snapshot, inspections=(inspection,)), "add-server", "app4", {})
    assert {spec.location.balancer for spec in made.steps[0].op.server_specs if "10.7.7.7" in spec.address} == {"lb1"}
    assert "lb2 cannot resolve" in made.blocking_checks[0].actual
