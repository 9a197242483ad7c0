"""Selects the scenarios in which the card probably meets an outage that one action would end.

Most violations are found there, but few seeds get that far. The world alone tells that in milliseconds. It only
guesses what the console accepts, so the choice is approximate.
"""

from tests.simulation.judge.comparison import list_working
from tests.simulation.judge.next_step import has_lasting_outage, list_remedies
from tests.simulation.operator.desk import NOTICE_S
from tests.simulation.scenario import Act, FollowCard, Scenario, Wait
from tests.simulation.timeline import MAX_FAULTS
from tests.simulation.world.faults import Fault
from tests.simulation.world.interventions import intervene
from tests.simulation.world.world import World

MIN_CAUSE_COUNT = 3
"""Of faults and changes. The usual search soon covers the states with fewer."""


def may_reach_outage(scenario: Scenario) -> bool:
    world = World(scenario.site)
    faults: list[Fault] = []
    cause_count = 0
    for event in scenario.events:
        faults = [fault for fault in faults if fault.is_present(world)]
        match event:
            case Fault() if len(faults) < MAX_FAULTS and event.duration_s > NOTICE_S:
                event.begin(world)
                faults.append(event)
                cause_count += 1
            case Act() if event.target in world.nodes and not _stops_service(event, world):
                intervene(world, event.action, event.target)
                cause_count += 1
            case Wait():
                world.advance(event.duration_s)
            case FollowCard():
                world.advance(NOTICE_S)
                if cause_count >= MIN_CAUSE_COUNT and has_lasting_outage(world) and any(list_remedies(world)):
                    return True
                if faults:
                    faults.pop(0).end(world)
    return False


def _stops_service(act: Act, world: World) -> bool:
    """The console refuses most such actions."""
    changed = world.copy()
    intervene(changed, act.action, act.target)
    changed.advance(NOTICE_S)
    return bool(list_working(world) - list_working(changed))
