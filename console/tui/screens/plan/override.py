"""Safeguards of a run that the operator can overrule in the plan screen, by typing a name."""

from console.change.model.plan import Plan
from console.change.planning.registry import find_action
from console.cluster.analysis.write_concern import describe_blocking_locks
from console.cluster.base.duration import format_rounded_duration
from console.cluster.base.immutable import Immutable
from console.session import Session


class SafetyOverride(Immutable, kw_only=True):
    """What is overruled, and what must be typed for that."""

    warning: str = ""
    """The reason and the risk; empty if nothing needs to be overruled."""
    confirm_text: str | None = None
    """None: a confirmation without typing is enough."""
    without_lease: bool = False
    ignore_cooldown: bool = False

    @property
    def cli_options(self) -> tuple[str, ...]:
        flags = (("--without-lease", self.without_lease), ("--again", self.ignore_cooldown))
        return tuple(option for option, needed in flags if needed)


def find_lease_problem(session: Session) -> str:
    """Why the lease cannot be acquired now; empty if it can, or if this cluster uses none."""
    snapshot = session.snapshot
    return (describe_blocking_locks(snapshot.replica_set) or snapshot.lease_error) if session.lease_store else ""


def find_required_override(session: Session, plan: Plan) -> SafetyOverride:
    """What a run of this plan would be refused for now, if the operator did not overrule it."""
    change, block_s = session.snapshot.last_replica_set_change, session.file.table.safety.block_s
    if (reason := find_lease_problem(session)) and not find_action(plan.action).needs_lease:
        warning = f"The lease is not available: {reason}. Make sure that no other change is running."
        return SafetyOverride(warning=warning, confirm_text=plan.cluster, without_lease=True)
    if change and plan.causes_election and not (change.finished and change.ago_s >= block_s):
        state = "" if change.finished else ", and its run has not ended"
        age = format_rounded_duration(change.ago_s)
        warning = f"The replica set was changed {age} ago ({change.what} by {change.by}){state}."
        return SafetyOverride(warning=warning, confirm_text=plan.text_to_type or plan.cluster, ignore_cooldown=True)
    if lease := session.snapshot.expired_lease:
        warning = f"This takes over the lease of {lease.owner}, whose change did not finish ({lease.says})."
        return SafetyOverride(warning=warning, confirm_text=plan.text_to_type or plan.cluster)
    return SafetyOverride(confirm_text=plan.text_to_type)
