"""Compares a plan that waits for its confirmation with the present state of the cluster."""

import time
from collections.abc import Callable, Mapping
from functools import partial
from typing import Protocol

from msgspec.structs import replace

from console.base.values.freshness import is_fresh
from console.base.values.immutable import Immutable
from console.change.planning.data_wait import FreshDataWaiter, list_age_limits_passed
from console.change.planning.large_sites import is_large
from console.change.review.difference import explain_difference
from console.change.values.action import ParameterValue
from console.change.values.plan import Plan, PlanError
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.snapshot import AppServer, Snapshot
from console.watch.polling.publisher import is_different

PLAN_EXPIRY_S = 120.0
"""A plan older than this must be read again before it can be confirmed."""


class PlanningSession(Protocol):
    """The part of a session that makes plans."""

    @property
    def snapshot(self) -> Snapshot: ...
    def plan_on_snapshot(
        self, snapshot: Snapshot, name: str, target: str, parameters: Mapping[str, ParameterValue]
    ) -> Plan: ...
    def make_plan(self, action: str, target: str, parameters: Mapping[str, ParameterValue] | None = None) -> Plan: ...
    async def compute_plans[ResultT](self, compute: Callable[[], ResultT]) -> ResultT: ...


class _Attempt(Immutable):
    """A plan on the present state, or the error that has prevented it."""

    inputs: PlanInputs
    plan: Plan | None = None
    error: PlanError | None = None
    is_waiting: bool = False


class ShownPlan:
    """A plan on screen, which is checked again so that the operator learns early what the engine would refuse."""

    def __init__(self, session: PlanningSession, make_plan: Callable[[], Plan], fixed_plan: Plan | None = None) -> None:
        """Make the first plan. A `fixed_plan` is shown in its place, and never replaced. Raises PlanError."""
        self._session = session
        self._make_plan = make_plan
        self._is_fixed = fixed_plan is not None
        self._data_wait = FreshDataWaiter(session.plan_on_snapshot, needs_new_answers=not self._is_fixed)
        self._inputs = PlanInputs(session.snapshot)
        self.plan = fixed_plan or make_plan()
        """What the operator has read, and what is started."""
        self.latest = self.plan
        self._planned_on = self._inputs.snapshot
        self.is_waiting = self._data_wait.is_waiting(self.plan, self._inputs.snapshot)
        """Whether the plan still waits for data, so that there is no result to show."""
        self._is_settled = not (self.is_waiting or self._is_fixed)
        """Whether `latest` is the final result for `_inputs`. A wait for data is not, as it also ends with time."""
        self.error: PlanError | None = None
        """Why no plan can be made now."""
        self._read_s = time.monotonic()
        self._is_rechecking = False

    @property
    def snapshot(self) -> Snapshot:
        """The state of the cluster when the plan was last made."""
        return self._inputs.snapshot

    @property
    def error_text(self) -> str:
        """Why there is no plan, for a form: it has fields, not options."""
        return ": ".join(filter(None, (self.error.parameter, self.error.problem))) if self.error else ""

    @property
    def stale_reason(self) -> str | None:
        """Why the plan must be made and read again before it can be confirmed; None if it is current."""
        if self.error:
            return "The cluster has changed: this plan is no longer possible."
        if difference := explain_difference(self.plan, self.latest, self._planned_on, self.snapshot):
            return difference
        # A stage may wait for hours. Its plan is made again all the time, so it is current without a difference.
        is_expired = not self._is_fixed and time.monotonic() - self._read_s > PLAN_EXPIRY_S
        return f"This plan is more than {PLAN_EXPIRY_S:g} s old." if is_expired else None

    @property
    def is_outdated(self) -> bool:
        """Whether the operator has to ask for a new plan. A refusal is shown at once."""
        return bool(self.stale_reason) and not self.latest.blocking_checks

    def renew(self) -> None:
        """Show a new plan, because the operator has asked for it or changed a parameter."""
        attempt = self._try_to_plan(self._make_plan)
        self._note(attempt)
        if plan := attempt.plan:
            self.plan = plan
            self.latest = plan
            self._planned_on = self.snapshot
            self.is_waiting = attempt.is_waiting
            self._is_settled = not self.is_waiting
            self._read_s = time.monotonic()

    def postpone_expiry(self) -> None:
        """Restart the time until a current plan expires, because the operator is still working on it."""
        if not self.stale_reason:
            self._read_s = time.monotonic()

    def needs_recheck(self, newest: Snapshot) -> bool:
        """Whether `recheck` could have another result now."""
        return not self._is_settled or self._inputs.have_changed(newest, self.latest.target)

    def recheck(self) -> None:
        """Plan again on the present state. While that waits for data, the previous result stays."""
        self._compare(self._try_to_plan(self._make_plan))

    @property
    def can_recheck_in_background(self) -> bool:
        """Whether a recheck would hold up the screen, and needs nothing from it: its parameters are final."""
        return is_large(self.snapshot) and not (self.is_waiting or self.error or self.latest.blocking_checks)

    async def recheck_in_background(self) -> None:
        """Plan again with the parameters of the latest plan. One that was made meanwhile is newer, and stays."""
        if self._is_rechecking:
            return
        inputs = self._inputs
        make_plan = partial(self._session.make_plan, self.latest.action, self.latest.target, self.latest.parameters)
        self._is_rechecking = True
        try:
            attempt = await self._session.compute_plans(partial(self._try_to_plan, make_plan))
        finally:
            self._is_rechecking = False
        if self._inputs is inputs:
            self._compare(attempt)

    def _compare(self, attempt: _Attempt) -> None:
        self._note(attempt)
        latest = attempt.plan
        if latest is None or attempt.is_waiting:
            return
        was_not_confirmable = self.is_waiting or self.plan.blocking_checks
        is_same_and_safe = self.plan.is_repeated_by(latest) and latest.impact.grade is SafetyGrade.SAFE
        if (was_not_confirmable or is_same_and_safe) and not self._is_fixed:
            self.plan = latest
            self._planned_on = self.snapshot
        if was_not_confirmable and not self._is_fixed:  # the repair of a host may take longer than the expiry
            self._read_s = time.monotonic()
        self.latest = latest
        self.is_waiting = False
        self._is_settled = True

    def _try_to_plan(self, make_plan: Callable[[], Plan]) -> _Attempt:
        inputs = PlanInputs(self._session.snapshot)
        try:
            plan = make_plan()
        except PlanError as error:
            return _Attempt(inputs, error=error)
        return _Attempt(inputs, plan, is_waiting=self._data_wait.is_waiting(plan, inputs.snapshot))

    def _note(self, attempt: _Attempt) -> None:
        self._inputs = attempt.inputs
        self._is_settled = False
        self.error = attempt.error


class PlanInputs:
    """What a plan was made from, and when. It decides whether a plan on screen must be made again:

    1. A state counts at once. That is all that snapshots compare, but the number of sessions: health, roles, queues,
       lag, findings, holds, and what the hosts have answered.
    2. An age counts at once when it passes the limit up to which a check relies on an observation.
    3. Everything else that a plan reads, such as sessions, rates, used disk space and the runs of colleagues, differs a
       little in each snapshot. It counts when the plan is as old as an observation may be.

    Example: the requests per second move, and the plan stays. A read of lb1 is overdue: rule 2 has it made again.
    """

    def __init__(self, snapshot: Snapshot) -> None:
        self.snapshot = snapshot
        self._made_s = time.monotonic()

    def have_changed(self, newest: Snapshot, target: str) -> bool:
        return (
            is_different(_strip_session_counts(self.snapshot), _strip_session_counts(newest))
            or list_age_limits_passed(self.snapshot, target) != list_age_limits_passed(newest, target)
            or not is_fresh(time.monotonic() - self._made_s)
        )


def _strip_session_counts(snapshot: Snapshot) -> Snapshot:
    """Return the snapshot with 0 for each known number of sessions. Whether it is known is a state, and stays."""

    def strip(server: AppServer) -> AppServer:
        entries = tuple(replace(entry, sessions=0) if entry.sessions else entry for entry in server.entries)
        return replace(server, entries=entries)

    return replace(snapshot, app_servers=tuple(map(strip, snapshot.app_servers)))
