"""Safeguards of a run that the operator can overrule in the plan screen, by typing a name."""

from console.change.model.plan import Plan
from console.change.planning.registry import action_named
from console.cluster.base.duration import span
from console.cluster.base.immutable import Immutable
from console.session import Session


class Override(Immutable, kw_only=True):
    """What is overruled, and what must be typed for that."""

    says: str = ""
    """The reason and the risk; empty if nothing needs to be overruled."""
    words: str | None = None
    """None: a confirmation without typing is enough."""
    without_lease: bool = False
    again: bool = False

    @property
    def options(self) -> tuple[str, ...]:
        """The same for the command line."""
        given = (("--without-lease", self.without_lease), ("--again", self.again))
        return tuple(option for option, needed in given if needed)


def missing_lease(session: Session) -> str:
    """Why the lease cannot be acquired now; empty if it can, or if this cluster uses none."""
    return session.snapshot.lease_reason if session.lease_store else ""


def override(session: Session, plan: Plan) -> Override:
    """What a run of this plan would be refused for now, if the operator did not overrule it."""
    change, block_s = session.snapshot.set_change, session.file.table.safety.block_s
    if (reason := missing_lease(session)) and not action_named(plan.action).needs_lease:
        says = f"The lease is not available: {reason}. Make sure that no other change is running."
        return Override(says=says, words=plan.cluster, without_lease=True)
    if change and plan.causes_election and not (change.finished and change.ago_s >= block_s):
        state = "" if change.finished else ", and its run has not ended"
        says = f"The replica set was changed {span(change.ago_s)} ago ({change.what} by {change.by}){state}."
        return Override(says=says, words=plan.confirm_words or plan.cluster, again=True)
    if lease := session.snapshot.expired_lease:
        says = f"This takes over the lease of {lease.owner}, whose change did not finish ({lease.says})."
        return Override(says=says, words=plan.confirm_words or plan.cluster)
    return Override(words=plan.confirm_words)
