"""The promises about a change: SAFE, and done."""

from collections.abc import Iterator, Mapping

from tests.simulation.judge.claims import Change, Promise, Violation
from tests.simulation.judge.comparison import Comparison, list_working, settle
from tests.simulation.judge.exceptions import (
    can_know_versions,
    can_measure,
    find_allowed_loss_s,
    list_confirmed_outages,
    list_services_left_out,
    overlook_faults,
)
from tests.simulation.judge.purposes import describe_missed_purpose, describe_side_effect
from tests.simulation.world.world import World

PROBED_OUTAGE_S = 2.0
COUNTED_OUTAGE_S = 15.0
"""After a second fault, a run must notice an outage that has lasted for this long: with a probe, and without one."""


def judge_safe(change: Change, comparison: Comparison, *, is_interrupted: bool = False) -> Iterator[Violation]:
    """The next step must harm nothing either, whatever its grade."""
    if change.grade != "safe" and not change.is_next_step:
        return
    before = comparison.before
    left_out = list_services_left_out(change, before, is_interrupted=is_interrupted)
    harm = comparison.describe_harm(find_allowed_loss_s(change, before), left_out)
    if comparison.exposed_server and can_know_versions(before):
        reason = "in a planned downtime" if before.must_keep_clients_out else "whose version does not fit the database"
        harm = f"clients reach {comparison.exposed_server}, {reason}"
    if harm:
        promise: Promise = "SAFE" if change.grade == "safe" else "the next step"
        yield Violation(promise, change.action, f"{change} was {promise}, but {harm}")


def judge_done(
    change: Change, world: World, comparison: Comparison, *, is_resumed: bool = False
) -> Iterator[Violation]:
    """The service has not stopped, the purpose holds for clients, and nothing else has changed."""
    problem = describe_new_outage(change, world, comparison) or describe_missed_purpose(change, world, comparison)
    if not (problem or is_resumed or comparison.is_disturbed):
        problem = describe_side_effect(change, world, comparison)
    if problem:
        yield Violation("done", change.action, f"{change} was done, but {problem}")


def describe_new_outage(change: Change, world: World, comparison: Comparison) -> str:
    """Which service has stopped for good, and only by the run; empty if none has, or if nothing could show it."""
    before = comparison.before
    stopped = list_working(before) - list_working(settled := settle(world))
    if stopped:
        stopped &= list_working(settle(comparison.without_plan)) - list_confirmed_outages(change, before)
    for name in sorted(stopped):
        is_measured = can_measure(name, before) and can_measure(name, world)
        if comparison.is_disturbed:
            limit_s = PROBED_OUTAGE_S if name == "app" and world.site.has_probe else COUNTED_OUTAGE_S
            is_visible = is_measured and comparison.outage_s.get(name, 0.0) >= limit_s
        else:
            is_visible = is_measured or name not in list_working(overlook_faults(settled, set(world.nodes)))
        if is_visible:
            return f"{name} has stopped"
    return ""


def judge_replacement(successors: Mapping[str, str], before: World, world: World) -> Iterator[Violation]:
    """Each new node gets the clients of the old one, and no others than it had before."""
    for old, new in successors.items():
        expected = _list_duties(old, before)
        found = _list_duties(new, world)
        allowed = {*expected, *_list_duties(new, before)}
        if expected and not set(expected) - {"priority 0"} <= set(found) <= allowed:
            yield Violation("done", "replace", f"{old} had {', '.join(expected)}, but {new} has {', '.join(found)}")


def _list_duties(name: str, world: World) -> list[str]:
    if member := world.replica_set.members.get(name):
        return ["a priority" if member.settings.priority else "priority 0"] if member.settings else []
    entries = (key for balancer in world.balancers.values() if balancer.node.is_up for key in balancer.entries)
    return sorted({f"the backend {backend}" for backend, server in entries if server == name})
