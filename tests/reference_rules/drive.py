"""Asks every question about many states."""

import multiprocessing
import random
from collections import defaultdict
from collections.abc import Iterable, Sequence

from tests.reference_rules.machine_patch import check_patch
from tests.reference_rules.pictures import picture
from tests.reference_rules.questions import QUESTIONS, Tally
from tests.reference_rules.repair import check_repair
from tests.reference_rules.states import State

Tallies = dict[str, Tally]
"""By the name of the question."""
BATCH_SIZE = 4
"""Small, so that no processor is idle for long at the end of a group: one state takes up to half a second."""


def examine(states: Iterable[State]) -> Tallies:
    """Ask about every target; in the large clusters, which have both tiers, about one random target."""
    tallies: Tallies = defaultdict(Tally)
    for state in states:
        snapshot = picture(state)
        generator = random.Random(repr(state)) if state.members and state.servers else None
        for question in QUESTIONS:
            targets = question.list_targets(state)
            for number, name in [generator.choice(targets)] if generator and targets else targets:
                question.ask(state, snapshot, number, name, tallies[question.name])
        check_repair(state, tallies["repair"])
        if any(server.machine for server in state.servers):
            check_patch(state, tallies["rolling-patch"])
    return tallies


def examine_in_parallel(states: Sequence[State]) -> Tallies:
    """The same on all processors."""
    batches = (states[first : first + BATCH_SIZE] for first in range(0, len(states), BATCH_SIZE))
    with multiprocessing.Pool() as pool:
        return merge(pool.imap(examine, batches))


def merge(parts: Iterable[Tallies]) -> Tallies:
    tallies: Tallies = defaultdict(Tally)
    for part in parts:
        for name, tally in part.items():
            tallies[name].merge(tally)
    return tallies
