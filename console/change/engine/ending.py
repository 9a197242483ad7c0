"""Chooses how a run ends: it rolls back all steps, rolls back one step, keeps its steps, or stops. Pure.

1. A step that fails, or that may not start, is rolled back together with those before it.
2. A copy of data is kept if a later step may not start, if a rollback is impossible, or if the run has not begun it.
   If someone else removes its member, nothing is sent: the member may be theirs by now.
3. If a returning node fails its clients, only the step that has returned it is rolled back. The complete rollback of a
   restart would give it clients again.
4. A reload has no rollback. If clients fail after it, the standby gets them.
5. If service gets worse, the run stops and the operator decides, because the cause may be another one. It is rolled
   back at once only after the stop of a service, if all requests fail, or if the other servers are overloaded.
6. If clients fail after the last step, the run is rolled back where that can help. Otherwise its steps are kept.
7. If the Primary cannot be handed back at the end, only that is given up. The purpose of the run holds without it.
8. A run whose command has failed has ended. Only the runbook knows what reverses that command.

Example: `restart app2` has returned app2, which then fails its requests. By rule 3, app2 goes back into maintenance.
After `ready app2`, the same signal rolls the whole run back.
"""

from enum import Enum, auto

from msgspec.structs import replace

from console.base.values.immutable import Immutable
from console.change.engine.reconcile import can_roll_back
from console.change.engine.service_guard import returns_node
from console.change.values.action import DOWNTIME_PARAMETER
from console.change.values.events import join_sentences
from console.change.values.plan import Plan
from console.cluster.snapshot import Admin
from console.cluster.snapshot.activity import Effect


class SignalKind(Enum):
    """What has happened at a step."""

    STOP_REQUESTED = auto()
    """The run was asked to stop, before the step or while it only waits."""
    STEP_BLOCKED = auto()
    """A check or a wait before the step has failed."""
    REJOIN_BLOCKED = auto()
    """The load balancer that the step would return has failed its test."""
    WORSE_DURING_WAIT = auto()
    PROOF_FAILED = auto()
    COPY_UNFINISHED = auto()
    """At its deadline, the step still waits for an initial sync that the run has not begun; `undo` was not chosen."""
    MEMBER_LEFT = auto()
    """The member whose copy the run waits for was removed. The run holds no lock."""
    COMMAND_FAILED = auto()
    MOVE_FAILED = auto()
    """Clients fail after the step has moved a virtual address."""
    SERVER_FAILED = auto()
    """The server that the run has returned fails its clients."""
    WORSE_AFTER_STEP = auto()
    CLIENTS_FAIL = auto()
    """Clients fail after the last step. The following signals also come only after that step."""
    CLIENTS_MISSED = auto()
    """The steps have not reached the load balancer that has the clients, or its next reload would undo them."""
    DETOUR_FOUND = auto()
    """The run is resumed after its detour was taken."""


class Signal(Immutable):
    """A reason not to continue a run, with what is known about the cluster at that time."""

    kind: SignalKind
    message: str = ""
    is_step_unchanged: bool = False
    """Whether the state is still that from before the step."""
    can_run_be_cause: bool = False
    has_returned_server: bool = False
    is_resumed_after_failure: bool = False
    """Whether the operator has resumed the run although clients failed after it, and so has chosen to keep it."""
    do_all_requests_fail: bool = False
    is_overloaded: bool = False
    """Whether the other servers become ever slower without the target."""
    do_other_servers_work: bool = False
    detour_reason: str = ""
    """How clients fail, if the standby has just passed its test; else empty."""

    def count_started_steps(self, number: int) -> int:
        """How many steps can be in effect if this is the signal of the step `number`."""
        is_before_change = self.kind in (
            SignalKind.STOP_REQUESTED,
            SignalKind.STEP_BLOCKED,
            SignalKind.REJOIN_BLOCKED,
            SignalKind.WORSE_DURING_WAIT,
        )
        return number - 1 if is_before_change else number


class Reaction(Enum):
    """What the run does after a signal."""

    # Roll back all steps.
    ROLL_BACK = auto()
    ROLL_BACK_AND_MEASURE = auto()
    """Roll back, and say in the result if that has not helped, because the cause may be another one."""
    RETURN_TO_DOWNTIME = auto()
    TAKE_DETOUR = auto()
    FINISH_DETOUR = auto()
    ACCEPT_REMOVAL = auto()
    """Send nothing, because someone else has done the work of the rollback."""
    # Roll back this step.
    TAKE_SERVER_OUT = auto()
    TAKE_BALANCER_OUT = auto()
    GIVE_UP_HAND_BACK = auto()
    # Keep the steps.
    KEEP_BALANCER_OUT = auto()
    KEEP_COPY = auto()
    KEEP_FAILED_COMMAND = auto()
    KEEP_ALL_STEPS = auto()
    KEEP_AND_SUGGEST_WAY_OUT = auto()
    KEEP_AS_DONE = auto()
    CONTINUE_WITH_WARNING = auto()
    # Stop, and leave the choice to the operator.
    STOP_ON_REQUEST = auto()
    STOP_FOR_REGRESSION = auto()


class Ending(Immutable):
    """A reaction, and the reason that the result of the run gives for it."""

    reaction: Reaction
    reason: str = ""
    blames_server: bool = False
    """Whether the server that the run has returned fails its clients."""


def choose_ending(plan: Plan, number: int, signal: Signal) -> Ending:
    """How the run ends after this signal at the step `number`, which is counted from 1."""
    if signal.detour_reason and can_use_detour(plan, number, signal):  # rule 4
        return Ending(Reaction.TAKE_DETOUR, f"after the reload, {signal.detour_reason}")
    match signal.kind:
        case SignalKind.STOP_REQUESTED:
            return Ending(Reaction.STOP_ON_REQUEST)
        case SignalKind.STEP_BLOCKED | SignalKind.REJOIN_BLOCKED:
            return _choose_for_blocked_step(plan, number, signal)
        case SignalKind.PROOF_FAILED | SignalKind.COMMAND_FAILED:
            return _choose_for_failed_proof(plan, number, signal)
        case SignalKind.COPY_UNFINISHED | SignalKind.MEMBER_LEFT:  # rule 2
            is_undone = signal.kind is SignalKind.MEMBER_LEFT and plan.effect is Effect.ADD
            return Ending(Reaction.ACCEPT_REMOVAL if is_undone else Reaction.KEEP_COPY, signal.message)
        case SignalKind.MOVE_FAILED:
            return _choose_for_failed_move(plan, number, signal.message)
        case SignalKind.SERVER_FAILED:
            return _choose_for_failing_server(plan, number, signal.message)
        case SignalKind.WORSE_DURING_WAIT | SignalKind.WORSE_AFTER_STEP:
            return _choose_for_regression(plan, number, signal)
        case SignalKind.CLIENTS_FAIL | SignalKind.CLIENTS_MISSED | SignalKind.DETOUR_FOUND:
            return _choose_after_last_step(plan, signal)


def can_use_detour(plan: Plan, number: int, signal: Signal) -> bool:
    """Whether the run takes its detour if clients fail and the standby works. Only then are these two tested."""
    if plan.detour is None or signal.is_resumed_after_failure:
        return False
    if signal.kind is SignalKind.CLIENTS_FAIL:
        return not _ends_runbook_downtime(plan)
    has_failed_midway = signal.kind is SignalKind.PROOF_FAILED and not signal.is_step_unchanged
    may_harm = has_failed_midway or signal.kind is SignalKind.WORSE_AFTER_STEP
    return may_harm and any(step.op.reloaded_service for step in plan.steps[:number])


def _choose_for_blocked_step(plan: Plan, number: int, signal: Signal) -> Ending:
    """The ending of a run whose next step may not start (rules 1 to 3, and 7)."""
    reason = f"step {number} was not started: {signal.message}"
    if plan.steps[number - 1].hands_back:
        return Ending(Reaction.GIVE_UP_HAND_BACK, signal.message)
    if signal.kind is SignalKind.REJOIN_BLOCKED:
        return Ending(Reaction.KEEP_BALANCER_OUT, reason)
    has_copy = any(step.proof.waits_for_copy for step in plan.steps[: number - 1])
    return Ending(Reaction.KEEP_COPY if has_copy else Reaction.ROLL_BACK, reason)


def _choose_for_failed_proof(plan: Plan, number: int, signal: Signal) -> Ending:
    """The ending of a run whose step has failed (rules 1, 2 and 7)."""
    step = plan.steps[number - 1]
    failure = signal.message
    if signal.kind is SignalKind.COMMAND_FAILED:
        return Ending(Reaction.KEEP_FAILED_COMMAND, failure)
    if step.failure_warning:
        warning = join_sentences(f"Step {number} has failed: {failure}", step.failure_warning)
        return Ending(Reaction.CONTINUE_WITH_WARNING, warning)
    if step.hands_back:
        return Ending(Reaction.GIVE_UP_HAND_BACK, failure)
    if step.proof.waits_for_copy and not can_roll_back(plan, number):
        return Ending(Reaction.KEEP_COPY, failure)
    return Ending(Reaction.ROLL_BACK, failure)


def _choose_for_failed_move(plan: Plan, number: int, failure: str) -> Ending:
    """The ending of a run after which a load balancer fails its clients (rule 3)."""
    reason = f"clients failed after step {number} ({failure})"
    if plan.steps[number - 1].op.interrupts_service or plan.effect.returns_to_service:
        return Ending(Reaction.ROLL_BACK, reason)
    return Ending(Reaction.TAKE_BALANCER_OUT, reason)


def _choose_for_failing_server(plan: Plan, number: int, failure: str) -> Ending:
    """The ending of a run after which an application server fails its clients (rule 3)."""
    step = plan.steps[number - 1]
    is_only_purpose = plan.effect.returns_to_service or plan.effect is Effect.ADD
    rolls_all_back = is_only_purpose or step.undo is None or step.op.writes_only_files
    return Ending(Reaction.ROLL_BACK if rolls_all_back else Reaction.TAKE_SERVER_OUT, failure, blames_server=True)


def _choose_for_regression(plan: Plan, number: int, signal: Signal) -> Ending:
    """The ending of a run during which service has got worse (rule 5).

    Clients may have needed what a step has just stopped.
    """
    done = signal.count_started_steps(number)
    reason = f"service got worse after step {done}: {signal.message}"
    if signal.kind is SignalKind.WORSE_AFTER_STEP:
        step = plan.steps[number - 1]
        if signal.has_returned_server and returns_node(plan):  # a rollback would only take capacity away
            return Ending(Reaction.KEEP_AS_DONE, f"service got worse meanwhile: {signal.message}")
        if step.op.stopped_service and step.undo and signal.can_run_be_cause:
            return Ending(Reaction.ROLL_BACK, reason)
    if done and (signal.do_all_requests_fail or signal.is_overloaded) and _can_rollback_help(plan, done, signal):
        return Ending(Reaction.ROLL_BACK_AND_MEASURE, reason)
    reason = f"service got worse after step {done} of {len(plan.steps)}: {signal.message}"
    return Ending(Reaction.STOP_FOR_REGRESSION, reason)


def _choose_after_last_step(plan: Plan, signal: Signal) -> Ending:
    """The ending of a run whose clients fail after its last step (rule 6).

    A returned server is taken out again only if the others are seen to work.
    """
    last = len(plan.steps)
    if signal.kind is SignalKind.DETOUR_FOUND:
        return Ending(Reaction.FINISH_DETOUR, "clients failed after the reload")
    if signal.kind is SignalKind.CLIENTS_MISSED:
        return Ending(Reaction.KEEP_ALL_STEPS, signal.message)
    if _ends_runbook_downtime(plan):
        return Ending(Reaction.RETURN_TO_DOWNTIME, signal.message)
    if _can_rollback_help(plan, last, signal):
        return Ending(Reaction.ROLL_BACK_AND_MEASURE, f"{signal.message} after the last step")
    changes = [step.op for step in plan.steps if not step.op.writes_only_files]
    may_be_own_fault = signal.do_other_servers_work and signal.can_run_be_cause
    if may_be_own_fault and changes and changes[-1].new_admin_state is Admin.READY:
        return _choose_for_failing_server(plan, last, f"{signal.message} since {plan.target} has returned")
    return Ending(Reaction.KEEP_AND_SUGGEST_WAY_OUT, signal.message)


def _can_rollback_help(plan: Plan, last: int, signal: Signal) -> bool:
    """Whether a rollback from the step `last` can end the harm. After a node has returned, it only removes capacity."""
    steps = plan.steps[:last]
    if returns_node(replace(plan, steps=steps)) or signal.is_resumed_after_failure:
        return False
    return signal.can_run_be_cause and all(step.undo or step.op.is_wait for step in steps)


def returns_first_server(plan: Plan) -> bool:
    """Whether the plan ends a planned downtime."""
    return plan.may_end_downtime and plan.effect is Effect.READY


def _ends_runbook_downtime(plan: Plan) -> bool:
    return returns_first_server(plan) and DOWNTIME_PARAMETER in plan.parameters
