"""The reference model notices plans with a wrong order, a missing step, a wrong rollback or a wrong grade."""

from typing import Any

import pytest
from msgspec.structs import replace

from console.change.operations.nodes.operations import StartOrStopService
from console.change.values.plan import Plan
from console.cluster.fault_tolerance.impact import SafetyGrade
from tests.reference_rules.pictures import picture
from tests.reference_rules.questions import Question
from tests.reference_rules.simulation import Simulation
from tests.reference_rules.states import FULL, B, Place, S, State

SERVER = S(places=(Place(balancer="lb1", backend="app", sticky=True),))
CLUSTER = State(members=(FULL,) * 3, primaries=(0,), servers=(SERVER,) * 2, balancers=(B(),))


def make_valid_plan(command: str) -> Plan:
    action, target, *options = command.split()
    parameters = dict(option.split("=") for option in options)
    plan = Question(action, "any target", parameters=parameters).make_plan(picture(CLUSTER), target)
    assert (plan.blocking_checks, find_violation(plan)) == ((), "")
    return plan


def find_violation(plan: Plan, **changes: Any) -> str:
    return Simulation(CLUSTER, replace(plan, **changes)).find_violation()


@pytest.mark.parametrize(
    ("command", "order", "expected"),
    [
        ("restart db1", (2, 1, 3), "the Primary is stopped without a step-down"),
        ("restart app1", (1, 2, 5, 4, 3, 6, 7), "app1 is stopped outside maintenance"),
        ("restart app1", (1, 2, 3, 5, 4, 6, 7), "app1 still has requests in flight"),
        ("restart app1", (1, 2, 3, 4, 5, 7, 6), "app1 is down and gets clients"),
        ("remove-server app1", (1, 2, 3, 5), "app1 still has requests in flight"),
        ("resize db2 cpus=2", (2, 1, 3, 4), "db2 is resized while it runs"),
        ("resize db2 memory=2GiB", (1, 3, 4, 5, 2), "the cache exceeds the memory"),
        ("resize db2 memory=24GiB", (6, 1, 2, 3, 5), "the cache exceeds the memory"),
        ("resize db2 disk=200GiB", (1, 3, 2), "has 128 GiB"),
        ("add-secondary db4 votes=1", (1, 3, 2), "it votes before its initial sync"),
        ("step-down db1 to=db3", (2, 1, 3), "instead of db3"),
    ],
)
def test_swapped_or_missing_steps_are_noticed(command: str, order: tuple[int, ...], expected: str) -> None:
    plan = make_valid_plan(command)
    steps = tuple(replace(plan.steps[number - 1], precondition=None) for number in order)  # by the model's own rules
    assert expected in find_violation(plan, steps=steps)


@pytest.mark.parametrize(
    ("command", "number", "undo", "expected"),
    [
        ("drain app1", 1, None, "the previous settings are not restored"),
        ("remove-member db3", 1, None, "the previous settings are not restored"),
        ("stop app1", 5, None, "app1 is down and gets clients"),
        ("resize app1 cpus=2", 9, None, "app1 is stopped outside maintenance"),
        ("restart db2", 2, StartOrStopService("db3", "stop"), "outage: majority writes"),
    ],
)
def test_a_wrong_rollback_is_noticed(command: str, number: int, undo: StartOrStopService | None, expected: str) -> None:
    plan = make_valid_plan(command)
    steps = list(plan.steps)
    steps[number - 1] = replace(steps[number - 1], undo=undo)
    violation = find_violation(plan, steps=tuple(steps))
    assert violation.startswith("rollback")
    assert violation.endswith(expected)


def test_an_outage_between_two_harmless_states_is_noticed() -> None:
    first, second = make_valid_plan("restart app1"), make_valid_plan("restart app2")
    assert find_violation(first, steps=(*first.steps, *second.steps)) == ""
    overlapping = (*first.steps[:-1], *second.steps, first.steps[-1])
    assert find_violation(first, steps=overlapping).endswith("outage: service of app on lb1")


@pytest.mark.parametrize("command", ["restart app1", "restart db2"])
def test_a_grade_that_is_too_good_is_noticed(command: str) -> None:
    plan = make_valid_plan(command)
    assert "graded safe" in find_violation(plan, impact=replace(plan.impact, grade=SafetyGrade.SAFE))
