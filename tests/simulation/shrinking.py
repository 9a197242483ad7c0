"""Finds the fewest events, on the plainest site, that still give a violation.

Hypothesis would need hundreds of runs for that, and each takes seconds.
"""

from collections.abc import Callable, Iterator
from dataclasses import MISSING, fields, replace

from tests.simulation.scenario import Event, Scenario
from tests.simulation.world.site import Site


def shrink(scenario: Scenario, still_fails: Callable[[Scenario], bool]) -> Scenario:
    """No single event of the result can be left out, and no single setting can have its default."""
    position = 0
    failed_attempts = 0
    while failed_attempts < len(candidates := list(_list_simpler(scenario))):
        position %= len(candidates)
        if still_fails(candidates[position]):
            scenario = candidates[position]
            failed_attempts = 0
        else:
            position += 1
            failed_attempts += 1
    return scenario


def _list_simpler(scenario: Scenario) -> Iterator[Scenario]:
    events = scenario.events
    for index in range(len(events)):
        yield replace(scenario, events=events[:index] + events[index + 1 :])
    for site in _list_with_one_default(scenario.site):
        if not any(repr(node) in repr(events) for node in scenario.site.role_by_node.keys() - site.role_by_node.keys()):
            yield replace(scenario, site=site)
    for index, event in enumerate(events):
        for simpler in _list_with_one_default(event):
            yield replace(scenario, events=[*events[:index], simpler, *events[index + 1 :]])


def _list_with_one_default[PartT: (Site, Event)](part: PartT) -> Iterator[PartT]:
    for key in fields(part):
        if key.default not in (MISSING, getattr(part, key.name)):
            yield replace(part, **{key.name: key.default})
