"""A typed name means a named harm: the planned and temporary loss of a spare needs none on a healthy site."""

from datetime import UTC, datetime

import pytest
from msgspec.structs import replace

from console.change.engine.confirmation import describe_worsening
from console.change.planning.grading import grade_new_risks
from console.change.planning.plan_storage import decode_plan, encode_plan
from console.change.values.plan import Check, Plan
from console.cluster.fault_tolerance.change import Change
from console.cluster.fault_tolerance.grade import grade_change
from console.cluster.fault_tolerance.impact import RiskKind, find_worst_impact, merge_impacts
from console.cluster.prediction import simulate_member_down, simulate_node_stopped
from console.cluster.snapshot import Admin, Health, Hold, Snapshot
from console.presentation.plan_json import plan_to_json
from console.presentation.short_plan import present_short_plan
from tests.change.planning import limits
from tests.cluster.pictures import calm, large, with_pools, with_server, with_verified_services
from tests.cluster.small_site import make_small_site

MINIMUM = large(2)
HOLD = Hold(
    target="app1", admin=Admin.DRAIN, owner="bob", reason="disk", since=datetime(2026, 1, 1, tzinfo=UTC), until=None
)


def make_plan(snapshot: Snapshot, command: str) -> Plan:
    return limits.make_plan(with_verified_services(snapshot), command)


def read(plan: Plan, *, needs_name: bool = False) -> str:
    return " ".join(
        "".join(span.text for span in line) for line in present_short_plan(plan, 100, needs_name=needs_name)
    ).strip()


@pytest.mark.parametrize(
    "command", ["drain app2", "maint app2", "stop app2", "restart app2", "stop db2", "restart db2", "restart db1"]
)
def test_routine_work_on_the_smallest_site_needs_no_name(command: str) -> None:
    plan = make_plan(MINIMUM, command)
    assert (plan.blocking_checks, plan.text_to_type, plan.cli_confirm_option) == ((), None, "--yes")
    assert plan.is_confirmed_by(plan.target)
    assert read(plan).startswith("▲ WARNING ")
    assert "cannot lose another" in read(plan)
    document = plan_to_json(plan)
    assert (document["result"], document["impact"]["grade"]) == ("warning", "degraded")


@pytest.mark.parametrize("command", ["remove-server app2", "set-weight app2 weight=0"])
def test_a_lasting_loss_needs_the_name(command: str) -> None:
    assert make_plan(MINIMUM, command).text_to_type == "app2"


@pytest.mark.parametrize(
    ("snapshot", "command", "missing"),
    [
        (with_pools(calm(), "app3", admin=Admin.MAINT), "drain app2", "app3"),
        (with_pools(calm(), "app3", admin=Admin.DRAIN), "restart db2", "app3"),
        (with_server(calm(), "app3", health=Health.DOWN, reason="HTTP 503"), "restart db2", "app3"),
        (with_server(calm(), "app3", health=Health.UNKNOWN, reason="no answer within 2 s"), "restart db2", "app3"),
        (replace(calm(), holds=(HOLD,)), "restart db2", "app1"),
        (simulate_member_down(MINIMUM, "db3"), "drain app2", "db3"),
        (with_pools(make_small_site(), "app1", admin=Admin.MAINT), "stop db2", "app1"),
        (with_server(make_small_site(), "app2", health=Health.DOWN, reason="HTTP 503"), "stop db2", "app2"),
    ],
)
def test_another_missing_node_is_named_and_needs_the_name(snapshot: Snapshot, command: str, missing: str) -> None:
    plan = make_plan(snapshot, command)
    assert plan.text_to_type == plan.target
    assert read(plan).startswith("▲ CAUTION ")
    assert f"{missing} is already out of service" in read(plan)
    assert f"{missing} is already out of service" in plan.risk_description


def test_the_roles_of_one_machine_are_one_loss() -> None:
    without_server = simulate_node_stopped(with_pools(make_small_site(), "app2", admin=Admin.MAINT), "app2")
    assert make_plan(without_server, "stop db2").impact.is_routine


def test_an_oplog_that_is_too_short_is_a_harm() -> None:
    stop = Change(before=MINIMUM, moments=[simulate_member_down(MINIMUM, "db2")], tier="replica_set", absence_s=3600)
    assert grade_change(stop, "db2").is_routine
    impact = grade_change(replace(stop, absence_s=90 * 3600), "db2")
    assert (impact.needs_name, impact.names_harm) == (True, True)


def test_one_key_does_not_cover_a_harm_that_appears_later() -> None:
    routine = make_plan(MINIMUM, "drain app2")
    harmful = grade_new_risks(routine.add_risk(RiskKind.CLIENT_HARM, "it ends open sessions"), routine)
    assert harmful.text_to_type == "app2"
    assert harmful.impact.is_worse_than(routine.impact)
    assert "was graded WARNING" in describe_worsening(routine, harmful)


def test_one_key_does_not_cover_a_node_that_is_lost_before_the_start() -> None:
    later = make_plan(simulate_member_down(MINIMUM, "db3"), "drain app2")
    assert "db3 is already out of service" in describe_worsening(make_plan(MINIMUM, "drain app2"), later)
    assert not later.is_confirmed_by(None)


def test_several_changes_need_a_name_if_one_of_them_does() -> None:
    drain, restart, removal = (
        make_plan(MINIMUM, command).impact for command in ("drain app2", "restart db2", "remove-server app2")
    )
    assert merge_impacts([drain, restart], drain.before).is_routine
    assert merge_impacts([drain, restart, removal], drain.before).needs_name
    assert find_worst_impact([drain, removal]).needs_name


def test_a_plan_of_an_earlier_version_keeps_its_confirmation() -> None:
    stored = encode_plan(make_plan(MINIMUM, "drain app2"))
    assert decode_plan(stored).text_to_type is None
    for field in ("names_harm", "is_routine", "missing_nodes"):
        del stored["impact"][field]
    assert decode_plan(stored).text_to_type == "app2"


def test_people_read_caution_wherever_they_type_a_name() -> None:
    safe = make_plan(calm(), "drain app2")
    unread = replace(safe, checks=(Check.from_failed_read("holds", "no answer within 2 s"),))
    assert read(unread).startswith("▲ CAUTION ")
    assert plan_to_json(unread)["result"] == "warning"
    assert read(safe, needs_name=True).startswith("▲ CAUTION ")
