"""The plan in the journal: every op and every proof comes back as it was written."""

import json
from pathlib import Path

import pytest
import rfc8785

from console.change.planning.plan_storage import PlanDecodeError, decode_plan, encode_plan
from console.change.values.plan import Plan, Step
from tests.change.action_cases import Example, parametrize_examples
from tests.change.memory_session import memory_session
from tests.change.planning.stored_plans import OPS, PROOFS, built, plan_with

pytestmark = pytest.mark.virtual_time


def through_the_journal(plan: Plan) -> Plan:
    return decode_plan(json.loads(rfc8785.dumps(encode_plan(plan))))


@pytest.mark.parametrize("name", [name for name, kind in OPS.items() if hasattr(kind, "apply")])
def test_every_op_comes_back_as_it_was(name: str) -> None:
    plan = plan_with(op=built(OPS[name]), undo=built(OPS[name]), end_sessions_operation=built(OPS[name]))
    assert through_the_journal(plan) == plan


@pytest.mark.parametrize("name", [name for name, kind in PROOFS.items() if hasattr(kind, "evaluate")])
def test_every_proof_comes_back_as_it_was(name: str) -> None:
    plan = plan_with(proof=built(PROOFS[name]), undo_proof=built(PROOFS[name]))
    assert through_the_journal(plan) == plan


@pytest.mark.thorough
@parametrize_examples()
async def test_every_action_comes_back_with_the_hash_that_was_confirmed(
    tmp_path: Path, action: str, example: Example
) -> None:
    async with memory_session(tmp_path, failover=example.failover) as (session, _):
        plan = await example.prepare(session, action)
    assert through_the_journal(plan) == plan
    assert through_the_journal(plan).hash == plan.hash


def test_a_step_of_another_version_is_told_by_its_name() -> None:
    data = encode_plan(plan_with())
    data["steps"][0]["op"]["is"] = "Teleport"
    with pytest.raises(PlanDecodeError, match="this version has no operation 'Teleport'"):
        decode_plan(data)


@pytest.mark.parametrize("data", [None, {}, {"steps": 3}, "a plan"])
def test_what_is_no_plan_is_told_and_not_made_one(data: object) -> None:
    with pytest.raises(PlanDecodeError):
        decode_plan(data)


def test_half_a_character_in_a_stored_plan_is_reported() -> None:
    data = json.loads(json.dumps(encode_plan(plan_with())))
    data["impact"]["grade"] = "\ud800"
    with pytest.raises(PlanDecodeError):
        decode_plan(data)


def test_a_step_has_no_field_that_the_journal_forgets() -> None:
    assert set(Step.__struct_encode_fields__) < set(encode_plan(plan_with())["steps"][0])
