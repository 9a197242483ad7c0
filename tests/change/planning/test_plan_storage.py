"""The plan in the journal: every op and every proof comes back as it was written."""

import dataclasses
import json
import types
from collections.abc import Mapping
from datetime import UTC, datetime
from enum import Enum
from pathlib import Path
from typing import Any, Literal, Union, get_args, get_origin, get_type_hints

import pytest
import rfc8785

from console.change.model.operation import Operation, Wait
from console.change.model.plan import Plan, Step
from console.change.model.proof import Proof
from console.change.planning.plan_storage import PlanDecodeError, decode_plan, encode_plan, index_classes_by_tag
from console.change.planning.registry import ACTIONS
from tests.change.action_cases import Example, parametrize_examples
from tests.change.memory_session import memory_session
from tests.cluster.pictures import calm

OPS, PROOFS = index_classes_by_tag(Operation), index_classes_by_tag(Proof)


def example(kind: Any, of_class: type[Any]) -> Any:
    """A value of a type that is not its default, however it is put together."""
    if kind in (Operation, Proof):
        return Wait() if kind is Operation else example(next(iter(PROOFS.values())), of_class)
    origin, args = get_origin(kind), get_args(kind)
    if origin in (Union, types.UnionType):
        return example(next(one for one in args if one is not type(None)), of_class)
    if origin is Literal:
        return args[-1]
    if origin is tuple:
        return tuple(example(one, of_class) for one in args if one is not Ellipsis)
    if origin is not None and issubclass(origin, Mapping):
        return {example(args[0], of_class): example(args[1], of_class)}
    if dataclasses.is_dataclass(kind):
        assert isinstance(kind, type)
        return built(kind)
    if isinstance(kind, type) and issubclass(kind, Enum):
        return list(kind)[-1]
    plain = {str: "lb1: §", int: 7, float: 2.5, bool: True, datetime: datetime(2026, 1, 2, tzinfo=UTC)}
    assert kind in plain, f"{of_class.__name__} has a field of type {kind}: the journal cannot keep it"
    return plain[kind]


def built(kind: type[Any]) -> Any:
    hints = get_type_hints(kind)
    return kind(**{field.name: example(hints[field.name], kind) for field in dataclasses.fields(kind)})


def plan_with(**parts: Any) -> Plan:
    base = ACTIONS[0].make_plan(calm(), "app2", ACTIONS[0].parse_parameters({}))
    return dataclasses.replace(base, steps=(dataclasses.replace(base.steps[0], **parts),))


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
