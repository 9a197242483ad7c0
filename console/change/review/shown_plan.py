"""Compares a plan that waits for its confirmation with the present state of the cluster."""

import time
from collections.abc import Callable, Mapping
from typing import Protocol

from console.change.planning.data_wait import FreshDataWaiter
from console.change.review.difference import explain_difference
from console.change.review.plan_inputs import PlanInputs
from console.change.values.action import ParameterValue
from console.change.values.plan import Plan, PlanError
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.snapshot import Snapshot

PLAN_EXPIRY_S = 120.0
"""A plan older than this must be read again before it can be confirmed."""


class PlanningSession(Protocol):
    """The part of a session that makes plans."""

    @property
    def snapshot(self) -> Snapshot: ...
    def plan_on_snapshot(
        self, snapshot: Snapshot, name: str, target: str, parameters: Mapping[str, ParameterValue]
    ) -> Plan: ...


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

    @property
    def snapshot(self) -> Snapshot:
        """The state of the cluster when the plan was last made."""
        return self._inputs.snapshot

    @property
    def error_text(self) -> str:
        """Why there is no plan, for a form: it has fields, not options."""
        return ": ".join(filter(None, (self.error.parameter, self.error.problem))) if self.error else ""

    @property
    def stale_reason(self) -> str:
        """Why the plan must be made and read again before it can be confirmed; empty if it is current."""
        if self.error:
            return "The cluster has changed: this plan is no longer possible."
        if difference := explain_difference(self.plan, self.latest, self._planned_on, self.snapshot):
            return difference
        # A stage may wait for hours. Its plan is made again all the time, so it is current without a difference.
        is_expired = not self._is_fixed and time.monotonic() - self._read_s > PLAN_EXPIRY_S
        return f"This plan is more than {PLAN_EXPIRY_S:g} s old." if is_expired else ""

    @property
    def is_outdated(self) -> bool:
        """Whether the operator has to ask for a new plan. A refusal is shown at once."""
        return bool(self.stale_reason) and not self.latest.blocking_checks

    def renew(self) -> None:
        """Show a new plan, because the operator has asked for it or changed a parameter."""
        if plan := self._try_to_plan():
            self.plan = plan
            self.latest = plan
            self._planned_on = self.snapshot
            self.is_waiting = self._data_wait.is_waiting(plan, self.snapshot)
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
        latest = self._try_to_plan()
        if latest is None or self._data_wait.is_waiting(latest, self.snapshot):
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

    def _try_to_plan(self) -> Plan | None:
        self._inputs = PlanInputs(self._session.snapshot)
        self._is_settled = False
        self.error = None
        try:
            return self._make_plan()
        except PlanError as error:
            self.error = error
            return None
