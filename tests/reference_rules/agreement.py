"""Compares the console with the reference model."""

from collections.abc import Iterable

from tests.reference_rules.drive import examine
from tests.reference_rules.states import State


def assert_agreement(states: Iterable[State]) -> None:
    tallies = examine(states)
    assert tallies
    assert {name: tally.examples for name, tally in tallies.items() if tally.examples} == {}
