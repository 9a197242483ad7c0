"""Checks whether a plan that a runbook shows for confirmation is still current."""

import time

from console.change.model.plan import Plan, PlanError
from console.change.runbook.operator import Asks
from console.session import Session
from console.tui.screens.plan.screen import EXPIRES_S


class Offered:
    """A plan that waits for confirmation, compared with the current state of the cluster."""

    def __init__(self, session: Session, plan: Plan, anew: bool) -> None:
        self.plan = plan
        self._session = session
        self._anew = anew and self._live is not None and self._live.hash == plan.hash
        """Whether the plan can be made again; the stored plan of an interrupted run cannot."""
        self._since_s = time.monotonic()

    @classmethod
    def of(cls, session: Session, asks: Asks | None) -> "Offered | None":
        """The plan to confirm; None when there is none."""
        return cls(session, asks.plan, "again" in asks.ways) if asks is not None and asks.plan is not None else None

    @property
    def outdated(self) -> str:
        """Why the plan must be made again before it can be confirmed; empty when it is current."""
        if not self._anew:
            return ""
        live = self._live
        if live is None:
            return "The cluster has changed: this plan is no longer possible."
        if live.hash != self.plan.hash:
            return f"The cluster has changed: {self.plan.difference(live)}."
        if live.refusals:
            return f"This plan would now be refused: {live.refusals[0].describe()}."
        return f"This plan is more than {EXPIRES_S:g} s old." if time.monotonic() - self._since_s > EXPIRES_S else ""

    @property
    def _live(self) -> Plan | None:
        try:
            return self._session.plan(self.plan.action, self.plan.target, self.plan.parameters)
        except PlanError:
            return None
