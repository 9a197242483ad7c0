"""The judge objects to each kind of false claim, and a violation is shrunk to what causes it."""

from collections.abc import Sequence
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from console.base.values.outcome import Outcome
from console.change.engine.step_runner import StepRunner
from console.cluster.findings.finding import NextStep
from console.cluster.snapshot.repair import Repair
from tests.simulation import scenario
from tests.simulation.generation import generate_scenario
from tests.simulation.judge.changes import judge_done, judge_safe
from tests.simulation.judge.claims import Caveat, Change
from tests.simulation.judge.comparison import Comparison
from tests.simulation.judge.exceptions import (
    CORRECTED_SUDO_SENTENCE,
    HANGING_SERVER_SENTENCE,
    HIDDEN_FAULTS,
    HIDDEN_FAULTS_PAGE,
    HIDDEN_FAULTS_SENTENCE,
    RECOVERED_SERVER_SENTENCE,
    UNTRIED_FAULT_SENTENCE,
    hide_untried_faults,
    list_hidden_nodes,
)
from tests.simulation.judge.losses import judge_survival, judge_switch_off, judge_tolerance
from tests.simulation.judge.next_step import has_lasting_outage, judge_advice, list_remedies
from tests.simulation.judge.rollbacks import judge_rollback
from tests.simulation.operator import dashboard
from tests.simulation.play import play
from tests.simulation.scenario import Act, FollowCard, Interrupt, Recover, Scenario, Wait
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
    ("faults", "target", "caveats", "harms"),
    [
        ([], "app1", (), []),
        ([], "db1", (), ["clients lose 0.5 s of writes"]),
        ([], "db1", ("election",), []),
        ([Fault("crash", "app2"), Fault("cache", "app1")], "app1", (), ["app does not return when the faults end"]),
        ([Fault("crash", "app2")], "app1", ("election",) * 99, ["clients lose 25.0 s of app"]),
        ([Fault("errors", "app1")], "app2", (), []),
        ([Fault("errors", "app1"), Fault("crash", "db3")], "db2", (), ["clients lose 25.0 s of writes"]),
    ],
)
def test_a_safe_stop_takes_nothing_from_clients(
    faults: list[Fault], target: str, caveats: tuple[Caveat, ...], harms: list[str]
) -> None:
    world = make_world(faults)
    comparison = Comparison(world, faults, list_hidden_nodes(world))
    intervene(world, "stop", target)
    comparison.finish()
    violations = judge_safe(Change("stop", target, "safe", caveats), comparison)
    assert [violation.text.partition(", but ")[2] for violation in violations] == harms


@pytest.mark.parametrize(
    ("kind", "action", "target", "problem"),
    [("console link", "maint", "app2", "it still gets clients"), ("harmful file", "reload", "lb1", "app has stopped")],
)
def test_done_must_hold_for_clients(kind: str, action: str, target: str, problem: str) -> None:
    world = make_world([Fault(kind, "lb1")])
    comparison = Comparison(world, [])
    intervene(world, action, target)
    [violation] = judge_done(Change(action, target, "degraded"), world, comparison)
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


@pytest.mark.parametrize(
    ("fault", "action", "target", "problem"),
    [
        (Fault("crash", "lb1"), "restart", "db2", "start lb1 would end the outage, but the card says: restart db2"),
        (Fault("errors", "app1"), "maint", "app2", "maint app2 was the next step, but clients lose"),
    ],
)
def test_a_wrong_action_on_the_card_is_found(
    fault: Fault, action: str, target: str, problem: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    repair = Repair(finding=("", ""), action=action, target=target, grade="safe")
    step = NextStep(label=f"{action} {target}", action=action, target=target, repair=repair)
    monkeypatch.setattr(dashboard, "suggest_next_step", lambda *_: step)
    assert problem in play(Scenario(Site(balancer_count=1), [fault, FollowCard()])).story[-1]


def test_a_rollback_that_does_nothing_is_found(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(StepRunner, "roll_back", AsyncMock(return_value=(Outcome.DONE, "rolled back")))
    timeline = play(Scenario(Site(), [Interrupt(2), Act("stop", "app1"), Recover(rolls_back=True)]))
    assert timeline.violation.text.endswith("its share of the clients of lb1 is not restored")


@pytest.mark.parametrize("reports_failure", [False, True])
def test_a_rollback_must_report_its_outage(reports_failure: bool) -> None:
    world = make_world([Fault("crash", "app2")])
    comparison = Comparison(world, [])
    intervene(world, "stop", "app1")
    violations = judge_rollback(
        Change("start", "app1", "degraded"), world, comparison, {}, reports_failure=reports_failure
    )
    assert any(violations) is not reports_failure


@pytest.mark.parametrize(
    "sentence",
    [
        CORRECTED_SUDO_SENTENCE,
        HANGING_SERVER_SENTENCE,
        HIDDEN_FAULTS_SENTENCE,
        RECOVERED_SERVER_SENTENCE,
        UNTRIED_FAULT_SENTENCE,
        *(fault.sentence for fault in HIDDEN_FAULTS),
    ],
)
def test_the_manual_names_each_hidden_fault(sentence: str) -> None:
    page = Path(__file__).parents[2] / HIDDEN_FAULTS_PAGE
    assert sentence in " ".join(page.read_text().split())


@pytest.mark.parametrize("action", ["start", "restart"])
def test_a_new_load_balancer_process_is_no_remedy_for_servers_in_maintenance(action: str) -> None:
    world = make_world([Fault("crash", "lb1")] if action == "start" else [])
    for server in world.site.list_nodes("app"):
        intervene(world, "maint", server)
    assert {name for name, _ in list_remedies(world)} == {"ready"}


def test_damaged_data_excuses_only_the_first_start() -> None:
    world = make_world([Fault("crash", "db2"), Fault("damaged data", "db1")])
    assert ("start", "db1") in list_remedies(hide_untried_faults(world))
    intervene(world, "start", "db1")
    world.advance(5)
    assert ("start", "db1") not in list_remedies(hide_untried_faults(world))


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
