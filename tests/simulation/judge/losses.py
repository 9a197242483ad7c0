"""The promises about losing a node: "can lose N", and "reboot it" or "switch it off"."""

import re
from collections.abc import Iterator, Mapping, Sequence
from itertools import combinations

from tests.simulation.judge.claims import Violation
from tests.simulation.judge.comparison import list_working, settle
from tests.simulation.judge.exceptions import list_hidden_nodes, overlook_faults
from tests.simulation.world.world import World


def judge_tolerance(counts: Mapping[str, int], world: World) -> Iterator[Violation]:
    """Cause each loss on a copy. `counts` are by role, and for `machine`."""
    world = overlook_faults(world, list_hidden_nodes(world))
    expected = list_working(world) & list_working(settle(world))
    for role, count in counts.items():
        names = list(world.machines) if role == "machine" else [node.name for node in world.list_nodes(role)]
        for lost in combinations(names, count) if count else ():
            if stopped := expected - _list_working_without(lost, role, world, expected):
                text = f"can lose {count} {role}, but {min(stopped)} stops without {' and '.join(lost)}"
                yield Violation("can lose", role, text)


def judge_survival(names: Sequence[str], world: World) -> Iterator[Violation]:
    """Readiness says that the site survives if the machine of any one of these nodes fails now."""
    world = overlook_faults(world, list_hidden_nodes(world))
    expected = list_working(world) & list_working(settle(world))
    for name in names:
        if stopped := expected - _list_working_without([world.find_machine(name).name], "machine", world, expected):
            yield Violation("can lose", "readiness", f"the loss of {name} counts as survived, but {min(stopped)} stops")


def _list_working_without(lost: Sequence[str], role: str, world: World, expected: set[str]) -> set[str]:
    world = world.copy()
    for name in lost:
        if role == "machine":
            world.switch_off(world.machines[name])
        else:
            world.nodes[name].process.stop()
    world.advance(15)  # most losses are settled by then, which saves time
    return list_working(world if expected <= list_working(world) else settle(world))


def judge_switch_off(name: str, warning: str, world: World) -> Iterator[Violation]:
    machine = world.find_machine(name)
    for node in world.nodes.values():
        if node.machine is machine and world.has_clients(node) and not re.search(rf"\b{node.name}\b", warning):
            yield Violation(
                "switch it off", node.role, f"{name} is to be switched off, but {node.name} has clients there"
            )
