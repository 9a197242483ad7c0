"""A sample of `make model`: the program's plans and what-ifs against the reference model."""

import random
from itertools import islice

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from console.change.planning.registry import action_named
from tests.model.drive import Counts, ask_all, ask_one
from tests.model.pictures import picture
from tests.model.questions import QUESTIONS, Question
from tests.model.states import (
    FULL,
    KINDS,
    B,
    M,
    Place,
    S,
    State,
    constrained_sets,
    drawn,
    impaired_pools,
    odd_sets,
    pools,
    sets,
)

LOST = M(up=False, votes=True, priority=True, newest=False)


def agreed(counts: Counts) -> bool:
    assert counts
    for name, count in counts.items():
        assert (count.unsafe, count.needless) == (0, 0), f"{name}: {count.first}"
    return True


def asked(name: str) -> Question:
    return next(question for question in QUESTIONS if question.name == name)


def test_every_set_of_up_to_two_members() -> None:
    counts: Counts = {}
    for state, stands_for in sets(2):
        ask_all(state, stands_for, counts)
    assert agreed(counts)


def test_every_set_of_up_to_two_members_with_one_that_votes_and_acknowledges_nothing() -> None:
    counts: Counts = {}
    for state, stands_for in odd_sets(2):
        ask_all(state, stands_for, counts)
    assert agreed(counts)


def test_every_pool_of_one_server_and_a_part_of_those_of_two() -> None:
    counts: Counts = {}
    for number, (state, stands_for) in enumerate(pools(2)):
        if number < 48 or number % 12 == 0:
            ask_all(state, stands_for, counts)
    assert agreed(counts)


def test_a_part_of_the_sets_with_defaults_locks_and_broken_links() -> None:
    counts: Counts = {}
    for state, stands_for in islice(constrained_sets(4), 0, None, 67):
        ask_all(state, stands_for, counts)
    assert agreed(counts)


def test_a_part_of_the_pools_with_a_lost_load_balancer() -> None:
    counts: Counts = {}
    for state, stands_for in islice(impaired_pools(2), 0, None, 47):
        ask_all(state, stands_for, counts)
    assert agreed(counts)


@pytest.mark.parametrize("name", ["drain", "maint", "stop", "restart"])
def test_a_change_without_one_load_balancer_needs_a_typed_confirmation(name: str) -> None:
    server, action = S(places=tuple(Place(balancer=lb, backend="app") for lb in ("lb1", "lb2"))), action_named(name)
    states = (State(servers=(server,) * 3, balancers=(B(), B(up=up))) for up in (True, False))
    assert [action.plan(picture(state), "app1", action.values({})).confirm_words for state in states] == [None, "app1"]


def test_random_larger_clusters() -> None:
    counts: Counts = {}
    for number in range(50):
        dice = random.Random(f"suite/{number}")
        ask_one(drawn(dice), dice, counts)
    assert agreed(counts)


@settings(max_examples=60, deadline=None)
@given(
    members=st.lists(st.sampled_from(KINDS), min_size=3, max_size=7).map(tuple),
    leads=st.integers(min_value=0, max_value=6),
)
def test_sets_of_any_order(members: tuple[M, ...], leads: int) -> None:
    able = [number for number, member in enumerate(members) if member == FULL]
    state = State(members=members, primaries=(able[leads % len(able)],) if able else ())
    counts: Counts = {}
    ask_all(state, 1, counts)
    assert agreed(counts)


@pytest.mark.parametrize("most", [1, 2, 3, 4])
def test_the_classes_represent_all_states(most: int) -> None:
    whole = [orders for state, orders in sets(most) if state.primaries or FULL not in state.members]
    assert sum(whole) == sum(16**count for count in range(1, most + 1))


def test_a_disagreement_is_found() -> None:
    """The comparison works: if the program gets a wrong snapshot, the disagreement is found."""
    three = State(members=(FULL, FULL, LOST), primaries=(0,))
    told = picture(State(members=(FULL, FULL, FULL), primaries=(0,)))
    answer = asked("what if: a member is lost").ask(three, told, 1)
    assert (answer.unsafe, answer.needless) == (True, False)
    answer = asked("step-down").ask(State(members=(FULL, LOST, LOST), primaries=(0,)), told, 0)
    assert (answer.unsafe, answer.needless) == (True, False)
    answer = asked("step-down").ask(three, picture(State(members=(FULL, LOST, LOST), primaries=(0,))), 0)
    assert (answer.unsafe, answer.needless) == (False, True)
