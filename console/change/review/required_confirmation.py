"""What a person must type to start a plan now, and which safeguards that overrules."""

from console.base.values.duration import format_rounded_duration
from console.base.values.immutable import Immutable
from console.change.engine.run import Confirmation
from console.change.planning.registry import find_action
from console.change.values.plan import Plan
from console.cluster.identity.typed_names import list_named_nodes
from console.cluster.layout import Layout
from console.cluster.replication.arbiters import describe_losses_without_lease
from console.cluster.replication.write_concern import describe_blocking_locks
from console.cluster.snapshot import Snapshot


class RequiredConfirmation(Immutable, kw_only=True):
    """What a front end shows and asks before it starts a plan."""

    plan: Plan
    text_to_type: str | None = None
    """The name that must be typed; None if a confirmation without typing is enough."""
    warning: str = ""
    """The safeguard that is overruled, and the risk; empty if there is none."""
    refusal: str = ""
    """Why no confirmation is enough, apart from the checks of the plan; empty if one is."""
    without_lease: bool = False
    skip_cooldown: bool = False
    layout: Layout | None = None
    """The nodes of the cluster file. With them, the short name of the target is accepted too."""

    @property
    def cli_options(self) -> tuple[str, ...]:
        flags = (("--without-lease", self.without_lease), ("--again", self.skip_cooldown))
        return tuple(option for option, needed in flags if needed)

    def complete(self, typed_text: str) -> str:
        """Return the target's full name if the text can mean nothing else, or else the text as it is.

        The cluster's name has no short form.
        """
        plan = self.plan
        if self.layout is None or plan.cluster in (typed_text, plan.target):
            return typed_text
        role = find_action(plan.action).target_role
        return plan.target if list_named_nodes(self.layout, typed_text, role=role) == [plan.target] else typed_text

    def accepts(self, typed_text: str) -> bool:
        return self.text_to_type in (None, self.complete(typed_text))

    def accepts_answer(self, answer: str) -> bool:
        """Whether an answer at a prompt confirms the plan.

        A safe plan needs `yes`. A stronger answer is enough, because a script may give it.
        """
        enough = (self.text_to_type,) if self.text_to_type else ("yes", self.plan.target)
        return bool(answer) and self.complete(answer) in (*enough, self.plan.cluster)

    def confirm(self, reason: str, typed_text: str) -> Confirmation:
        """The confirmation of a person who has read this plan."""
        return Confirmation(
            reason=reason.strip(),
            typed_text=None if self.text_to_type is None else self.complete(typed_text),
            plan_hash=self.plan.hash,
            without_lease=self.without_lease,
            skip_cooldown=self.skip_cooldown,
        )


def find_required_confirmation(
    plan: Plan, snapshot: Snapshot, *, uses_lease: bool, cooldown_s: float, own_run: str = ""
) -> RequiredConfirmation:
    """Return what confirms this plan now, given the lease and the last change of the replica set.

    `own_run` is the interrupted run that continues: its own lease and change are no obstacle.
    """
    replica_set = snapshot.replica_set
    problem = describe_blocking_locks(replica_set) or snapshot.lease_error or describe_losses_without_lease(snapshot)
    if uses_lease and problem:
        if find_action(plan.action).needs_lease(plan, snapshot):
            refusal = f"Not possible without the lease: {problem}"
            return RequiredConfirmation(plan=plan, text_to_type=plan.text_to_type, refusal=refusal)
        warning = f"The lease is not available: {problem}. Make sure that no other change is running."
        return RequiredConfirmation(plan=plan, text_to_type=plan.cluster, warning=warning, without_lease=True)
    name = plan.text_to_type or plan.cluster
    change = snapshot.last_replica_set_change
    if plan.causes_election and change and change.run != own_run and (not change.finished or change.ago_s < cooldown_s):
        state = "" if change.finished else ", and its run has not ended"
        age = format_rounded_duration(change.ago_s)
        last_change = f"The replica set was changed {age} ago ({change.what} by {change.by}){state}."
        warning = f"{last_change} That is why this change needs a typed name."
        return RequiredConfirmation(plan=plan, text_to_type=name, warning=warning, skip_cooldown=True)
    if (lease := snapshot.expired_lease) and lease.run != own_run:
        warning = f"This takes over the lease of {lease.owner}, whose change did not finish ({lease.says})."
        return RequiredConfirmation(plan=plan, text_to_type=name, warning=warning)
    return RequiredConfirmation(plan=plan, text_to_type=plan.text_to_type)
