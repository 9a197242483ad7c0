"""Checks whether a plan that a runbook shows for confirmation is still current."""

import time

from console.change.model.plan import Plan, PlanError
from console.change.planning.data_wait import FreshDataWaiter
from console.change.runbook.operator import StageQuestion
from console.session import Session
from console.tui.screens.plan.screen import PLAN_EXPIRY_S, find_stale_reason


class PendingPlan:
    """A plan that waits for confirmation, compared with the current state of the cluster."""

    def __init__(self, session: Session, plan: Plan, can_replan: bool) -> None:
        self.plan = plan
        self._session = session
        self._can_replan = can_replan and self._latest is not None and self._latest.hash == plan.hash
        """Whether the plan can be made again; the stored plan of an interrupted run cannot."""
        self._since_s = time.monotonic()
        self._data_wait = FreshDataWaiter(session.plan_on_snapshot)

    @classmethod
    def from_question(cls, session: Session, question: StageQuestion | None) -> "PendingPlan | None":
        """The plan to confirm; None when there is none."""
        return cls(session, question.plan, "again" in question.choices) if question and question.plan else None

    @property
    def stale_reason(self) -> str:
        """Why the plan must be made again before it can be confirmed; empty when it is current."""
        if not self._can_replan:
            return ""
        latest = self._latest
        if latest is None:
            return "The cluster has changed: this plan is no longer possible."
        if self._data_wait.is_waiting(latest, self._session.snapshot):
            latest = self.plan
        return find_stale_reason(self.plan, latest, expired=time.monotonic() - self._since_s > PLAN_EXPIRY_S)

    @property
    def _latest(self) -> Plan | None:
        try:
            return self._session.make_plan(self.plan.action, self.plan.target, self.plan.parameters)
        except PlanError:
            return None
