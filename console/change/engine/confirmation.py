"""Decides whether a confirmation still covers a plan, which may have become worse since it was confirmed.

Invariant: a run never has a worse impact than the plan that was confirmed. The rules are the same for a person and for
a script, and for a new run, a resume and a rollback.

1. A confirmation with a hash covers only the plan with that hash.
2. A run without the lease needs the name of the cluster.
3. It covers no plan with a worse impact (`Impact.is_worse_than`), and none that overrules a further hold.
4. It must have the name that the confirmed plan has asked for, and the one that the plan asks for now.

Example: `stop app2` is confirmed as safe, and app3 fails before the run starts, so the plan is now degraded. By rule 3,
the run is refused, also with `--confirm app2`.
"""

import shlex

from console.base.values.text import join_names
from console.change.engine.cluster_lock import ClusterLock
from console.change.engine.run import Run, RunRefused
from console.change.values.plan import Plan


def describe_worsening(confirmed: Plan, fresh: Plan) -> str | None:
    """How the fresh plan is worse than the confirmed one, or why it asks for another name; None if neither holds."""
    needs_another_name = confirmed.text_to_type not in (fresh.text_to_type, confirmed.cluster) and fresh.text_to_type
    new_name = f"this plan now {fresh.risk_description}" if needs_another_name else None
    return _describe_further_harm(confirmed, fresh) or new_name


def _describe_further_harm(confirmed: Plan, fresh: Plan) -> str | None:
    """The further harm that the fresh plan does, as a clause; None if there is none (rule 3)."""
    then = confirmed.impact
    now = fresh.impact
    if now.deletes_more_than(then) and then.deleted:
        return f"this plan now also deletes {join_names(set(now.deleted) - set(then.deleted))}"
    if now.is_worse_than(then):
        before, after = (f"{impact.description} ({impact.summary})" for impact in (then, now))
        return f"this plan was {before}, and is now {after}"
    return f"this plan now {fresh.risk_description}" if fresh.overrules_other_hold_than(confirmed) else None


def check_confirmation(run: Run, lock: ClusterLock, current: Plan) -> None:
    """Raise RunRefused unless the confirmation covers the plan as it is now."""
    given = run.confirmation
    if given.plan_hash is not None and given.plan_hash not in (run.plan.hash, current.hash):
        problem = f"the confirmed plan {given.plan_hash} is out of date: the current plan is {run.plan.hash}"
        raise RunRefused(f"{problem}. Read the plan again")
    check_typed_cluster_name(run, lock)
    if harm := _describe_further_harm(run.confirmed_plan, current):
        raise RunRefused(f"{harm}. Read the plan again")
    for plan in (run.confirmed_plan, current):
        if not plan.is_confirmed_by(given.typed_text):
            hint = f"Type {plan.text_to_type} to confirm (`{plan.cli_confirm_option}`)"
            raise RunRefused(f"this plan {plan.risk_description}. {hint}{plan.warning_advice}")
    _check_needless_name(run.confirmed_plan, given.typed_text)


def _check_needless_name(plan: Plan, typed_text: str | None) -> None:
    """Raise RunRefused if the loss of a spare was confirmed for another node: the operator may mean that one."""
    if plan.impact.is_routine and typed_text and typed_text not in (plan.target, plan.cluster):
        raise RunRefused(f"this plan is for {plan.target}, but the confirmation has another name. Correct one of them")


def check_typed_cluster_name(run: Run, lock: ClusterLock) -> None:
    """Raise RunRefused if a run without the lease was not confirmed with the name of the cluster."""
    name = run.plan.cluster
    if lock.without_lease and run.confirmation.typed_text != name:
        hint = f"Type {name} to confirm (`--confirm {shlex.quote(name)}`)"
        raise RunRefused(f"without the lease, other consoles can make changes at the same time. {hint}")
