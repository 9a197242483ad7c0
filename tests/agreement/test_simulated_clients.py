"""The simulated clients get the outcomes that real clients confirm in `small_site/test_agreement.py`."""

from collections.abc import Iterator

import pytest

from tests.agreement.outcome import OBSERVATION_S, Answer, Outcome, judge_answers
from tests.agreement.scenarios import PRIMARY, SCENARIOS, Fault
from tests.simulation.world.faults import FAULT_KINDS
from tests.simulation.world.interventions import intervene
from tests.simulation.world.replica_set import Settings
from tests.simulation.world.site import Site
from tests.simulation.world.world import World

EVENTS = {
    Fault.POWER_LOSS: ("app", ["power cut"]),
    Fault.STOPPED_MEMBER: ("member", ["stop"]),
    Fault.HANGING_BALANCER: ("balancer", ["hang"]),
    Fault.STOPPED_BALANCER: ("balancer", ["stop"]),
    Fault.HANGING_SERVER: ("app", ["hang"]),
    Fault.STOPPED_SERVER: ("app", ["stop"]),
    Fault.BAD_CERTIFICATE: ("balancer", ["harmful file", "reload"]),
    Fault.LOST_CONSOLE_LINK: ("app", ["console link"]),
}
"""The role on the machine, and the simulation's own faults and actions for it."""


def build_world() -> World:
    world = World(Site(shares_machines=True))
    [preferred] = (member for member in world.replica_set.configured if member.node.machine.name == PRIMARY)
    preferred.settings = Settings(priority=2.0)
    world.advance(world.settling_s)
    assert world.replica_set.primary is preferred
    return world


def cause_fault(world: World, fault: Fault, machine: str) -> None:
    role, events = EVENTS[fault]
    [node] = (node for node in world.list_nodes(role) if node.machine.name == machine)
    for event in events:
        if event in FAULT_KINDS:
            FAULT_KINDS[event].begin(world, node)
        else:
            intervene(world, event, node.name)


def collect_answers(world: World) -> Iterator[Answer]:
    """From the measure that the simulation's judge uses. A share between 0 and 1 gives a success and a failure."""
    start_s = world.now_s
    while world.now_s < start_s + OBSERVATION_S:
        world.tick()
        success_share = min(world.measure_service().values())
        yield Answer(world.now_s - start_s, is_success=success_share > 0)
        yield Answer(world.now_s - start_s, is_success=success_share == 1)


@pytest.mark.parametrize("name", SCENARIOS)
def test_simulated_clients_get_the_outcome(name: str) -> None:
    scenario = SCENARIOS[name]
    world = build_world()
    for machine in scenario.machines:
        cause_fault(world, scenario.fault, machine)
    assert judge_answers(list(collect_answers(world))) is scenario.outcome


def test_a_server_that_keeps_failing_requests_is_neither_a_stop_nor_a_return() -> None:
    world = build_world()
    FAULT_KINDS["errors"].begin(world, world.nodes["app2"])
    assert judge_answers(list(collect_answers(world))) is Outcome.PARTLY_DOWN
