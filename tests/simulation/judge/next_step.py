"""The next step can help. If one accepted action would end an outage, the card offers one that does."""

from collections.abc import Iterator, Set

from tests.simulation.judge.claims import Violation
from tests.simulation.judge.comparison import list_working, settle
from tests.simulation.judge.exceptions import list_hidden_nodes, overlook_faults
from tests.simulation.world.interventions import copy_server_states, intervene, list_interventions
from tests.simulation.world.machines import RECOVERY_S
from tests.simulation.world.world import World

QUICK_REPAIR_S = 20.0
"""Enough for a usual start and an election."""
REMEDIES_BY_ROLE = {
    "app": ("start", "restart", "ready"),
    "balancer": ("start", "restart", "reload", "move-address"),
    "member": ("start", "restart", "release-backup-lock"),
}


def judge_advice(action: str, target: str, world: World) -> Iterator[Violation]:
    """Steps that only set a node back."""
    process = world.nodes[target].process
    if action == "resync" and not (process.has_damaged_data or process.has_broken_file):
        yield Violation("the next step", action, f"the card offers to resync {target}, which would start as it is")
    if action == "restart" and process.is_running and process.start_left_s > 0:
        yield Violation("the next step", action, f"the card offers to restart {target}, which is starting")


def judge_missed_remedy(
    remedy: tuple[str, str], label: str, world: World, excused: Set[str] = frozenset()
) -> Iterator[Violation]:
    """The card has shown `label` in place of this accepted remedy. If that was an action, it has been run."""
    action, target = remedy
    if _has_outage(settle(overlook_faults(world, list_hidden_nodes(world))), excused):
        text = f"{action} {target} would end the outage, but the card says: {label}"
        yield Violation("the next step", f"missing {action}", text)


def has_lasting_outage(world: World, excused: Set[str] = frozenset()) -> bool:
    """Whether a service that is not `excused` stays stopped, and not only by a hidden fault."""
    apparent = overlook_faults(world, list_hidden_nodes(world))
    return _has_outage(apparent, excused) and _has_outage(settle(apparent), excused)


def _has_outage(world: World, excused: Set[str]) -> bool:
    return bool({*world.backends, "writes"} - list_working(world) - excused)


def list_remedies(world: World, excused: Set[str] = frozenset()) -> Iterator[tuple[str, str]]:
    """Each action and target that would end the outage. Whether it is accepted is up to the console.

    A hidden fault may remain, but the action must restore something in spite of it, and must expose no server.
    """
    hidden = list_hidden_nodes(world)
    working = list_working(settle(world))
    for action, target in list_interventions(world, REMEDIES_BY_ROLE):
        repaired = world.copy()
        intervene(repaired, action, target)
        if action == "start" and target in world.balancers:
            copy_server_states(repaired, target)
        repaired = settle(repaired)
        lets_clients_in = world.must_keep_clients_out and not repaired.must_keep_clients_out
        is_harmless = not (lets_clients_in or repaired.list_exposed_servers())
        helps = is_harmless and bool(list_working(repaired) - working)
        if helps and not _has_outage(overlook_faults(repaired, hidden), excused):
            yield action, target


def is_quicker(step: tuple[str, str], remedy: tuple[str, str], world: World) -> bool:
    """The step ends an outage for which the remedy would only wait, as during the long recovery of a member.

    Nothing shows how much of a recovery is left, so each one counts as just begun.
    """
    if step not in list_interventions(world, REMEDIES_BY_ROLE):
        return False
    with_step, with_remedy = world.copy(), world.copy()
    for repaired, (action, target) in ((with_step, step), (with_remedy, remedy)):
        for process in repaired.processes.values():
            if process.needs_recovery and process.is_running:
                process.start_left_s = RECOVERY_S
        intervene(repaired, action, target)
        repaired.advance(QUICK_REPAIR_S)
    return bool(list_working(with_step) - list_working(with_remedy))
