"""Plans are stored under fixed names, so that a newer version can resume a run of an older one."""

import json
from contextlib import closing
from importlib import import_module
from pathlib import Path
from pkgutil import walk_packages
from typing import Any

import pytest

import console.change
from console.base.values.immutable import Immutable
from console.change.journal import Journal, find_confirmed_plan
from console.change.planning.plan_storage import decode_plan, encode_plan, index_classes_by_tag
from console.change.values.operation import Operation
from console.change.values.proof import Proof
from tests.compat.compare import lost
from tests.compat.conftest import RELEASES, list_releases_with, read_released
from tests.compat.stored_files import stored as records

pytestmark = pytest.mark.virtual_time

OPERATIONS, PROOFS = index_classes_by_tag(Operation), index_classes_by_tag(Proof)
STEPS = [
    (release, field, part)
    for release in RELEASES
    for field, parts in read_released(release, "steps").items()
    for part in parts
]
"""Every op and every proof of each released version, as it stored them, with no field at its default."""


def named(part: object) -> str | None:
    return str(part["is"]) if isinstance(part, dict) else None


@pytest.fixture
def plans(user: Path) -> list[dict[str, Any]]:
    """Every plan in the journal of the released version."""
    return [one["detail"]["plan"] for one in records(user) if one["event.kind"] == "plan.confirmed"]


def test_released_plans_are_read_and_written_as_the_released_version_did(
    release: str, plans: list[dict[str, Any]]
) -> None:
    assert len(plans) == read_released(release, "runs")["plans"]
    for plan in plans:
        assert lost(plan, json.loads(json.dumps(encode_plan(decode_plan(plan))))) == []


@pytest.mark.parametrize(("release", "field", "part"), STEPS, ids=named)
@pytest.mark.thorough
def test_every_released_op_and_proof_is_read(plans: list[dict[str, Any]], field: str, part: dict[str, Any]) -> None:
    plans[0]["steps"][0][field] = part
    assert lost(part, encode_plan(decode_plan(plans[0]))["steps"][0][field]) == []


def test_a_class_can_be_renamed(plans: list[dict[str, Any]]) -> None:
    before = [decode_plan(plan) for plan in plans]
    names = {kind: kind.__name__ for kind in (*OPERATIONS.values(), *PROOFS.values())}
    try:
        for kind, name in names.items():
            kind.__name__ = f"New{name}"
        assert [lost(old, encode_plan(plan)) for old, plan in zip(plans, before, strict=True)] == [[]] * len(plans)
        assert [decode_plan(plan) for plan in plans] == before
    finally:
        for kind, name in names.items():
            kind.__name__ = name


def test_an_attribute_can_be_renamed(plans: list[dict[str, Any]]) -> None:
    plan = decode_plan(plans[0])
    data = encode_plan(plan)
    assert [step["patience_s"] for step in data["steps"]] == [step.timeout_s for step in plan.steps]
    assert decode_plan(json.loads(json.dumps(data))) == plan


def test_a_plan_that_was_too_large_for_its_record_is_not_used(user: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("console.change.journal.events.KINDS_KEPT_WHOLE", ())  # as the releases have written it
    steps = [{"command": "x" * 5000}] * 20
    with closing(Journal.open(user / "state", "lab")) as journal:
        for run, plan in (("whole", {"steps": steps[:1]}), ("cut", {"steps": steps})):
            journal.append_blocking("plan.confirmed", run=run, detail={"plan": plan})
        assert find_confirmed_plan(journal.read_records(), "whole") == {"steps": steps[:1]}
        assert find_confirmed_plan(journal.read_records(), "cut") is None


@pytest.mark.thorough
def test_every_op_and_proof_has_a_fixed_name() -> None:
    modules = [import_module(found.name) for found in walk_packages(console.change.__path__, "console.change.")]
    classes = {kind for module in modules for kind in vars(module).values() if isinstance(kind, type)}
    own = {kind for kind in classes if issubclass(kind, Immutable) and kind.__module__.startswith("console.change.")}
    own = {kind for kind in own if hasattr(kind, "apply") or hasattr(kind, "evaluate")}
    indexes = index_classes_by_tag(Operation), index_classes_by_tag(Proof)  # with the modules imported just now
    tagged = {kind for index in indexes for tag, kind in index.items() if tag}
    assert own == tagged, "each needs the base class Operation or Proof, and a `tag` of its own"


def test_a_stored_plan_keeps_the_hash_in_its_records(release: str, user: Path) -> None:
    confirmed = [record for record in records(user) if record["event.kind"] == "plan.confirmed"]
    plans = [decode_plan(record["detail"]["plan"]) for record in confirmed]
    assert {plan.hash_version for plan in plans} == {1 if release in ("efd75af", "d64401a") else 2}
    if release != "efd75af":  # its proofs had another wording
        assert [plan.hash for plan in plans] == [record["plan.hash"] for record in confirmed]


@pytest.mark.parametrize("field", ["op", "proof"])
@pytest.mark.parametrize("release", list_releases_with("hashes.json"))
def test_every_released_op_and_proof_keeps_its_hash(release: str, field: str) -> None:
    plan, hashes = read_released(release, "plan"), read_released(release, "hashes")[field]
    assert hashes
    for part, released_hash in zip(read_released(release, "steps")[field], hashes, strict=True):
        plan["steps"][0][field] = part
        assert decode_plan(plan).hash == released_hash, part["is"]
