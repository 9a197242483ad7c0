"""How a run ends, as a table of plan, step and signal."""

from typing import Any

import pytest
from msgspec.structs import replace

from console.change.engine.ending import Reaction, Signal, SignalKind, choose_ending
from console.change.operations.balancers.operations import ReloadBalancer, StartOrStopFailoverService
from console.change.operations.members.configuration_proofs import MemberSynced
from console.change.operations.members.operations import StepDown
from console.change.operations.pools.operations import BackendServer, SetAdminState
from console.change.values.action import DOWNTIME_PARAMETER
from console.change.values.plan import Detour, Plan, PlannedHold, Step
from console.cluster.snapshot import Admin
from console.cluster.snapshot.activity import Effect
from tests.change.engine.altered_plans import START, STOP, make_step, make_wait

ENTRY = BackendServer("lb1", "app", "app2")
CLOSE = SetAdminState(((ENTRY, Admin.MAINT),))
OPEN = SetAdminState(((ENTRY, Admin.READY),))
LEAVE = StartOrStopFailoverService("lb1", "stop")
REJOIN = StartOrStopFailoverService("lb1", "start")
MAINT_STEP = make_step(op=CLOSE, undo=OPEN)
READY_STEP = make_step(op=OPEN, undo=CLOSE)
STOP_STEP = make_step(op=STOP, undo=START)
START_STEP = make_step(op=START, undo=STOP)
LEAVE_STEP = make_step(op=LEAVE, undo=REJOIN)
REJOIN_STEP = make_step(op=REJOIN, undo=LEAVE)
FINAL_STEP = make_step(undo=None)
COPY_STEP = make_wait(proof=MemberSynced("db4", "db4:27017"))


def make_plan(effect: Effect, *steps: Step) -> Plan:
    unused_impact: Any = None
    return Plan(title="Change", target="app2", effect=effect, steps=steps, impact=unused_impact)


RELOAD = make_plan(Effect.OTHER, make_step(), make_step(op=ReloadBalancer("lb1", ()), undo=None))
FIRST_READY = replace(make_plan(Effect.READY, READY_STEP), may_end_downtime=True)
PLANS = {
    "maint": make_plan(Effect.MAINT, MAINT_STEP, make_wait()),
    "ready": make_plan(Effect.READY, READY_STEP),
    "first ready": FIRST_READY,
    "first ready of a runbook": replace(FIRST_READY, parameters={DOWNTIME_PARAMETER: "yes"}),
    "restart": make_plan(Effect.RESTART, MAINT_STEP, STOP_STEP, START_STEP, READY_STEP),
    "hand-back": make_plan(Effect.RESTART, STOP_STEP, START_STEP, make_step(hands_back=True)),
    "stop without rollback": make_plan(Effect.STOP, make_step(op=STOP, undo=None)),
    "restart without rollback": make_plan(Effect.RESTART, START_STEP, make_step(op=OPEN, undo=None)),
    "restart balancer": make_plan(Effect.RESTART, LEAVE_STEP, STOP_STEP, START_STEP, REJOIN_STEP),
    "start balancer": make_plan(Effect.START, REJOIN_STEP),
    "step-down": make_plan(Effect.OTHER, make_step(op=StepDown("db1:27017", 60, 10, 1), undo=None)),
    "add-secondary": make_plan(Effect.ADD, make_step(), COPY_STEP, make_step()),
    "resync": make_plan(Effect.RESTART, FINAL_STEP, COPY_STEP),
    "optional step": make_plan(Effect.OTHER, make_step(failure_warning="Save it by hand")),
    "reload": RELOAD,
    "reload with standby": replace(
        RELOAD, detour=Detour(step=LEAVE_STEP, hold=PlannedHold(admin_state=Admin.MAINT), repair="Repair it")
    ),
}
FACTS: dict[str, dict[str, Any]] = {
    "cause": {"can_run_be_cause": True},
    "outage": {"do_all_requests_fail": True},
    "returned": {"has_returned_server": True},
    "resumed": {"is_resumed_after_failure": True},
    "others": {"do_other_servers_work": True},
    "unchanged": {"is_step_unchanged": True},
    "standby": {"detour_reason": "no answer"},
}
ENDINGS = [
    ("restart", 2, "STOP_REQUESTED", "cause outage", "STOP_ON_REQUEST"),
    ("restart", 2, "STEP_BLOCKED", "", "ROLL_BACK"),
    ("add-secondary", 2, "STEP_BLOCKED", "", "ROLL_BACK"),
    ("add-secondary", 3, "STEP_BLOCKED", "", "KEEP_COPY"),
    ("add-secondary", 2, "MEMBER_LEFT", "", "ACCEPT_REMOVAL"),
    ("resync", 2, "MEMBER_LEFT", "", "KEEP_COPY"),
    ("restart", 3, "COPY_UNFINISHED", "", "KEEP_COPY"),
    ("hand-back", 3, "STEP_BLOCKED", "", "GIVE_UP_HAND_BACK"),
    ("hand-back", 3, "PROOF_FAILED", "", "GIVE_UP_HAND_BACK"),
    ("restart balancer", 4, "REJOIN_BLOCKED", "", "KEEP_BALANCER_OUT"),
    ("optional step", 1, "COMMAND_FAILED", "", "KEEP_FAILED_COMMAND"),
    ("restart", 3, "PROOF_FAILED", "", "ROLL_BACK"),
    ("step-down", 1, "PROOF_FAILED", "", "ROLL_BACK"),
    ("add-secondary", 2, "PROOF_FAILED", "", "ROLL_BACK"),
    ("resync", 2, "PROOF_FAILED", "", "KEEP_COPY"),
    ("optional step", 1, "PROOF_FAILED", "", "CONTINUE_WITH_WARNING"),
    ("reload with standby", 2, "PROOF_FAILED", "standby", "TAKE_DETOUR"),
    ("reload with standby", 2, "PROOF_FAILED", "standby unchanged", "ROLL_BACK"),
    ("reload with standby", 2, "PROOF_FAILED", "", "ROLL_BACK"),
    ("reload with standby", 1, "PROOF_FAILED", "standby", "ROLL_BACK"),
    ("restart balancer", 1, "MOVE_FAILED", "", "ROLL_BACK"),
    ("restart balancer", 4, "MOVE_FAILED", "", "TAKE_BALANCER_OUT"),
    ("start balancer", 1, "MOVE_FAILED", "", "ROLL_BACK"),
    ("restart", 4, "SERVER_FAILED", "returned", "TAKE_SERVER_OUT"),
    ("ready", 1, "SERVER_FAILED", "returned", "ROLL_BACK"),
    ("restart without rollback", 2, "SERVER_FAILED", "returned", "ROLL_BACK"),
    ("maint", 2, "WORSE_DURING_WAIT", "cause", "STOP_FOR_REGRESSION"),
    ("maint", 2, "WORSE_DURING_WAIT", "cause outage", "ROLL_BACK_AND_MEASURE"),
    ("maint", 2, "WORSE_DURING_WAIT", "outage", "STOP_FOR_REGRESSION"),
    ("maint", 1, "WORSE_DURING_WAIT", "cause outage", "STOP_FOR_REGRESSION"),
    ("restart", 2, "WORSE_DURING_WAIT", "cause returned", "STOP_FOR_REGRESSION"),
    ("restart", 1, "WORSE_AFTER_STEP", "cause", "STOP_FOR_REGRESSION"),
    ("restart", 1, "WORSE_AFTER_STEP", "cause outage", "ROLL_BACK_AND_MEASURE"),
    ("restart", 2, "WORSE_AFTER_STEP", "cause", "ROLL_BACK"),
    ("restart", 2, "WORSE_AFTER_STEP", "", "STOP_FOR_REGRESSION"),
    ("restart", 3, "WORSE_AFTER_STEP", "cause outage", "STOP_FOR_REGRESSION"),
    ("restart", 4, "WORSE_AFTER_STEP", "cause outage returned", "KEEP_AS_DONE"),
    ("stop without rollback", 1, "WORSE_AFTER_STEP", "cause", "STOP_FOR_REGRESSION"),
    ("step-down", 1, "WORSE_AFTER_STEP", "cause outage", "STOP_FOR_REGRESSION"),
    ("reload with standby", 2, "WORSE_AFTER_STEP", "standby", "TAKE_DETOUR"),
    ("reload with standby", 2, "WORSE_AFTER_STEP", "cause outage", "STOP_FOR_REGRESSION"),
    ("maint", 2, "CLIENTS_FAIL", "cause", "ROLL_BACK_AND_MEASURE"),
    ("maint", 2, "CLIENTS_FAIL", "cause resumed", "KEEP_AND_SUGGEST_WAY_OUT"),
    ("maint", 2, "CLIENTS_FAIL", "others", "KEEP_AND_SUGGEST_WAY_OUT"),
    ("restart", 4, "CLIENTS_FAIL", "cause", "KEEP_AND_SUGGEST_WAY_OUT"),
    ("restart", 4, "CLIENTS_FAIL", "cause others", "TAKE_SERVER_OUT"),
    ("ready", 1, "CLIENTS_FAIL", "cause others", "ROLL_BACK"),
    ("ready", 1, "CLIENTS_FAIL", "others", "KEEP_AND_SUGGEST_WAY_OUT"),
    ("first ready", 1, "CLIENTS_FAIL", "cause", "KEEP_AND_SUGGEST_WAY_OUT"),
    ("first ready of a runbook", 1, "CLIENTS_FAIL", "", "RETURN_TO_DOWNTIME"),
    ("reload", 2, "CLIENTS_FAIL", "cause standby", "KEEP_AND_SUGGEST_WAY_OUT"),
    ("reload with standby", 2, "CLIENTS_FAIL", "standby", "TAKE_DETOUR"),
    ("reload with standby", 2, "CLIENTS_FAIL", "standby resumed", "KEEP_AND_SUGGEST_WAY_OUT"),
    ("maint", 2, "CLIENTS_MISSED", "cause", "KEEP_ALL_STEPS"),
    ("reload with standby", 2, "DETOUR_FOUND", "resumed", "FINISH_DETOUR"),
]
"""Plan, step, signal, the facts that hold, and the reaction."""


def make_signal(kind: str, facts: str) -> Signal:
    fields = {name: value for fact in facts.split() for name, value in FACTS[fact].items()}
    return Signal(SignalKind[kind], "errors", **fields)


@pytest.mark.parametrize(("plan", "number", "kind", "facts", "reaction"), ENDINGS)
def test_the_reaction_to_a_signal(plan: str, number: int, kind: str, facts: str, reaction: str) -> None:
    assert choose_ending(PLANS[plan], number, make_signal(kind, facts)).reaction is Reaction[reaction]


def test_the_table_has_every_signal_and_every_reaction() -> None:
    assert {kind for _, _, kind, _, _ in ENDINGS} == set(SignalKind.__members__)
    assert {reaction for *_, reaction in ENDINGS} == set(Reaction.__members__)


@pytest.mark.parametrize(
    ("plan", "number", "kind", "facts", "reason"),
    [
        ("restart", 2, "STEP_BLOCKED", "", "step 2 was not started: errors"),
        ("optional step", 1, "PROOF_FAILED", "", "Step 1 has failed: errors. Save it by hand"),
        ("restart balancer", 4, "MOVE_FAILED", "", "clients failed after step 4 (errors)"),
        ("maint", 2, "WORSE_DURING_WAIT", "", "service got worse after step 1 of 2: errors"),
        ("restart", 2, "WORSE_AFTER_STEP", "cause", "service got worse after step 2: errors"),
        ("maint", 2, "CLIENTS_FAIL", "cause", "errors after the last step"),
        ("restart", 4, "CLIENTS_FAIL", "cause others", "errors since app2 has returned"),
        ("reload with standby", 2, "PROOF_FAILED", "standby", "after the reload, no answer"),
    ],
)
def test_the_reason_says_when_it_happened(plan: str, number: int, kind: str, facts: str, reason: str) -> None:
    assert choose_ending(PLANS[plan], number, make_signal(kind, facts)).reason == reason
