"""The plans for load balancers against the reference model, and plans with mistakes that it must notice."""

from itertools import islice

import pytest
from msgspec.structs import replace

from tests.reference_rules.agreement import assert_agreement
from tests.reference_rules.balancer_simulation import BalancerSimulation, make_snapshot
from tests.reference_rules.balancers import Host, Site, list_sites
from tests.reference_rules.questions import Question

pytestmark = pytest.mark.thorough

SITE = Site(hosts=(Host(vrrp="holder", closed=True), Host(vrrp="standby", closed=True)))


def test_a_part_of_the_sites_of_two_and_three_hosts() -> None:
    assert_agreement([SITE, *islice(list_sites(2), 0, None, 5), *islice(list_sites(3), 0, None, 199)])


@pytest.mark.parametrize(
    ("action", "order", "expected"),
    [("restart", (3, 2), "outage"), ("restart", (2, 3, 4, 6, 5), "maintenance"), ("reload", (3, 4), "maintenance")],
)
def test_swapped_or_missing_steps_are_noticed(action: str, order: tuple[int, ...], expected: str) -> None:
    plan = Question(action, "any target").make_plan(make_snapshot(SITE), "lb1")
    steps = tuple(replace(plan.steps[number - 1], precondition=None) for number in order)
    assert expected in BalancerSimulation(SITE, replace(plan, steps=steps)).find_violation()
