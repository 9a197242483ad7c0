"""The judge objects to each kind of false claim, and a violation is shrunk to what causes it."""

from collections.abc import Sequence
from pathlib import Path

import pytest

from tests.simulation import scenario
from tests.simulation.generation import generate_scenario
from tests.simulation.judge.changes import judge_done, judge_safe
from tests.simulation.judge.claims import Change
from tests.simulation.judge.comparison import Comparison
from tests.simulation.judge.exceptions import HIDDEN_FAULTS, HIDDEN_FAULTS_PAGE, HIDDEN_FAULTS_SENTENCE
from tests.simulation.judge.losses import judge_survival, judge_switch_off, judge_tolerance
from tests.simulation.judge.next_step import has_lasting_outage, judge_advice, list_remedies
from tests.simulation.scenario import Act, Scenario, Wait
from tests.simulation.shrinking import shrink
from tests.simulation.world.faults import Fault
from tests.simulation.world.interventions import intervene
from tests.simulation.world.site import Site
from tests.simulation.world.world import World

pytestmark = pytest.mark.thorough


def make_world(faults: Sequence[Fault] = ()) -> World:
    world = World(Site(server_count=2, shares_machines=True))
    for fault in faults:
        fault.begin(world)
    world.advance(15)
    return world


@pytest.mark.parametrize(
    ("faults", "target", "text", "harms"),
    [
        ([], "app1", "", []),
        ([], "db1", "", ["clients lose 0.5 s of writes"]),
        ([], "db1", "Until there is a new Primary, requests wait or fail", []),
        ([Fault("crash", "app2"), Fault("cache", "app1")], "app1", "", ["app does not return when the faults end"]),
    ],
)
def test_a_safe_stop_takes_nothing_from_clients(faults: list[Fault], target: str, text: str, harms: list[str]) -> None:
    world = make_world(faults)
    comparison = Comparison(world, faults)
    intervene(world, "stop", target)
    violations = judge_safe(Change("stop", target, text, is_safe=True), comparison)
    assert [violation.text.partition(", but ")[2] for violation in violations] == harms


@pytest.mark.parametrize(
    ("kind", "action", "target", "problem"),
    [("console link", "maint", "app2", "it still gets clients"), ("harmful file", "reload", "lb1", "app has stopped")],
)
def test_done_must_hold_for_clients(kind: str, action: str, target: str, problem: str) -> None:
    world = make_world([Fault(kind, "lb1")])
    comparison = Comparison(world, [])
    intervene(world, action, target)
    [violation] = judge_done(Change(action, target, "", is_safe=False), "done", world, comparison)
    assert violation.text.endswith(problem)


@pytest.mark.parametrize("role", ["app", "balancer", "member", "machine"])
def test_each_loss_is_caused(role: str) -> None:
    assert not any(judge_tolerance({role: 1}, make_world()))
    assert any(judge_tolerance({role: 2}, make_world()))


def test_each_survived_failure_is_caused() -> None:
    world = make_world([Fault("crash", "lb2")])
    assert [any(judge_survival([name], world)) for name in ("app1", "app2")] == [True, False]


def test_a_prompt_must_name_each_role_with_clients() -> None:
    violations = judge_switch_off("pw1", "That also stops lb1 and app1.", make_world())
    assert [violation.subject for violation in violations] == ["member"]


def test_the_next_step_must_be_able_to_help() -> None:
    assert any(judge_advice("restart", "db2", make_world([Fault("slow start", "db2")])))
    assert not any(judge_advice("restart", "db2", make_world([Fault("hang", "db2")])))
    world = make_world([Fault("hang", "lb1")])
    assert has_lasting_outage(world)
    assert list(list_remedies(world)) == [("restart", "lb1"), ("move-address", "lb1")]


@pytest.mark.parametrize("sentence", [HIDDEN_FAULTS_SENTENCE, *(fault.sentence for fault in HIDDEN_FAULTS)])
def test_the_manual_names_each_hidden_fault(sentence: str) -> None:
    page = Path(__file__).parents[2] / HIDDEN_FAULTS_PAGE
    assert sentence in " ".join(page.read_text().split())


def test_a_scenario_is_shrunk_to_what_it_needs() -> None:
    def still_fails(candidate: Scenario) -> bool:
        has_fault = any(isinstance(event, Fault) for event in candidate.events)
        return candidate.site.shares_machines and has_fault and Act("stop", "db5") in candidate.events

    site = Site(members="five", shares_machines=True, has_probe=False)
    events = [Wait(5), Fault("hang", "db1", 40, 2), Act("drain", "app1"), Act("stop", "db5"), Wait(1)]
    assert shrink(Scenario(site, events), still_fails) == Scenario(
        Site(members="five", shares_machines=True), [Fault("hang", "db1"), Act("stop", "db5")]
    )


def test_a_printed_scenario_can_be_pasted_into_a_test() -> None:
    scenarios = list(map(generate_scenario, range(50)))
    assert eval(repr(scenarios), vars(scenario)) == scenarios
