"""Examples of repairs, and mistakes that the reference model must notice."""

import pytest
from msgspec.structs import replace

from tests.reference_rules.balancers import Host, Site
from tests.reference_rules.pictures import picture
from tests.reference_rules.questions import DEAD_END, Question, Tally
from tests.reference_rules.repair import check_repair, repair
from tests.reference_rules.simulation import Simulation
from tests.reference_rules.states import FULL, STOPPED, B, Place, S, State

SERVER = S(places=tuple(Place(balancer=name, backend="app") for name in ("lb1", "lb2")))
DRAINED = S(places=tuple(replace(place, admin="drain") for place in SERVER.places))
FAILING = replace(SERVER, failing=True)
UNREACHABLE = B(up=False, silent=True)
DAMAGED = replace(STOPPED, damaged=True)
LOOPING = replace(STOPPED, stuck="loop")
HUNG = replace(STOPPED, stuck="hung", silent=True)


@pytest.mark.parametrize(
    ("state", "commands"),
    [
        (State(servers=(FAILING,), balancers=(B(), B())), ["restart app1"]),
        (State(servers=(replace(SERVER, says="down"),), balancers=(B(), B())), ["restart app1"]),
        (State(servers=(FAILING, DRAINED), balancers=(B(), UNREACHABLE)), ["restart app1", "ready app2"]),
        (State(members=(FULL, DAMAGED, STOPPED)), ["start db3", "resync db2"]),
        (State(members=(FULL, LOOPING, LOOPING)), ["restart db2", "restart db3"]),
        (State(members=(FULL, FULL, FULL, HUNG, HUNG)), ["restart db4", "restart db5"]),
        (Site(hosts=(Host(vrrp="holder", banned=True), Host(vrrp="standby"))), ["move-address lb1"]),
        (Site(hosts=(Host(vrrp="fault", up=False),) * 2), ["start lb1", "start lb2"]),
    ],
)
def test_accepted_plans_repair_the_cluster(state: State, commands: list[str]) -> None:
    assert repair(state) == commands


@pytest.mark.parametrize(("member", "action"), [(HUNG, "restart"), (DAMAGED, "resync")])
def test_a_repair_that_could_stop_an_unseen_majority_or_lose_data_is_refused(member, action: str) -> None:
    assert Question(action, "member").make_plan(picture(State(members=(FULL, member, member))), "db2").blocking_checks


def test_a_guard_that_blocks_a_repair_is_noticed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("console.change.operations.members.stop_checks.is_member_lost", lambda *_: False)
    check_repair(State(members=(FULL, LOOPING, LOOPING)), tally := Tally())
    assert "`restart` is refused" in tally.examples[DEAD_END]


@pytest.mark.parametrize("is_off", [True, False])
def test_a_stop_behind_an_unreachable_load_balancer_is_judged_by_its_real_clients(is_off: bool) -> None:
    state = State(servers=(SERVER,) * 3, balancers=(B(), replace(UNREACHABLE, off=is_off)))
    plan = Question("stop", "server").make_plan(picture(state), "app1")
    assert plan.blocking_checks
    violation = Simulation(state, plan).find_violation()
    assert violation == "" if is_off else violation.endswith("serves the clients of an unreachable load balancer")
