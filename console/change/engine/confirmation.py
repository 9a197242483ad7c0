"""Decides whether a confirmation still covers a plan, which may have become worse since it was confirmed.

Invariant: a run never has a worse impact than its operator has accepted. A person accepts the impact that was shown.
A script sees nothing, so it accepts the impact that its options name.

A plan has become worse if its impact is worse (`Impact.is_worse_than`), if it overrules a further hold, or if it now
asks for a name that it did not ask for.

1. A confirmation with a hash covers only the plan with that hash.
2. A run without the lease needs the name of the cluster. That also covers the holds and runs of other operators
   becoming unreadable, because they are stored with the lease.
3. A person must read a worse plan again, whatever they have typed.
4. A script must give the name that the plan asks for now, or that of the cluster. The name for the earlier plan is
   enough if the plan has not become worse.
5. A script that resumes or rolls back a run needs a further name only if the operations do new harm, or leave out an
   unreachable load balancer.

Example: `stop app2` is confirmed as safe, and app3 fails before the run starts, so the plan is now degraded. A person
is refused by rule 3. By rule 4, a script with `--yes` is refused, and one with `--confirm app2` continues.
"""

import shlex

from msgspec.structs import replace

from console.change.engine.cluster_lock import ClusterLock
from console.change.engine.run import Run, RunRefused
from console.change.planning.judgement import Judgement
from console.change.sharing.checks import HOLDS_CHECK_NAME, RUNS_CHECK_NAME
from console.change.values.plan import Plan
from console.cluster.text import join_names


def describe_worsening(confirmed: Plan, fresh: Plan) -> str:
    """How the fresh plan is worse than the confirmed one, as a clause; empty if it is not."""
    then = confirmed.impact
    now = fresh.impact
    if now.deletes_more_than(then) and then.deleted:
        return f"this plan now also deletes {join_names(set(now.deleted) - set(then.deleted))}"
    if now.is_worse_than(then):
        before, after = (f"{impact.grade.description} ({impact.summary})" for impact in (then, now))
        return f"this plan was {before}, and is now {after}"
    ends_another_hold = fresh.overrules_other_hold_than(confirmed)
    needs_another_name = confirmed.text_to_type not in (fresh.text_to_type, confirmed.cluster) and fresh.text_to_type
    return f"this plan now {fresh.risk_description}" if ends_another_hold or needs_another_name else ""


def check_confirmation(run: Run, lock: ClusterLock, current: Plan) -> None:
    """Raises RunRefused unless the confirmation covers the plan as it is now."""
    given = run.confirmation
    if given.plan_hash is not None and not any(plan.matches_hash(given.plan_hash) for plan in (run.plan, current)):
        problem = f"the confirmed plan {given.plan_hash} is out of date: the current plan is {run.plan.hash}"
        raise RunRefused(f"{problem}. Read the plan again")
    check_typed_cluster_name(run, lock)
    if risk := describe_unconfirmed_risk(run, current):
        if given.interactive and describe_worsening(run.confirmed_plan, current):
            raise RunRefused(f"{risk}. Read the plan again")
        raise _ask_for_name(risk, current)


def check_recovery_confirmation(run: Run, lock: ClusterLock, judgement: Judgement, *, needs_name: bool) -> None:
    """Raises RunRefused unless the confirmation covers a resume or a rollback (rule 5).

    A script cannot know what has happened since the interruption. Its options stay valid while the operations do no
    new harm. Otherwise they must name what a person would have to type, also for the hold of another operator.
    With `needs_name`, they must at least confirm the stored plan, apart from a hold that has ended since.
    """
    given = run.confirmation
    current = judgement.plan
    if given.interactive:
        check_confirmation(run, lock, current)
        return
    check_typed_cluster_name(run, lock)
    if given.typed_text is not None and given.typed_text in (current.text_to_type, current.cluster):
        return
    if (judgement.does_new_harm or current.unreachable_balancers) and current.text_to_type:
        raise _ask_for_name(describe_worsening(run.plan, current) or f"this plan {current.risk_description}", current)
    if needs_name:
        stored = run.plan if current.overridden_hold_owner else replace(run.plan, overridden_hold_owner="")
        check_confirmation(run, lock, stored)


def _ask_for_name(risk: str, plan: Plan) -> RunRefused:
    return RunRefused(f"{risk}. Type {plan.text_to_type} to confirm (`{plan.cli_confirm_option}`){plan.warning_advice}")


def describe_unconfirmed_risk(run: Run, current: Plan) -> str:
    """Rules 3 and 4: why the confirmation does not cover the current plan, as a clause; empty if it does."""
    given = run.confirmation
    confirmed = run.confirmed_plan
    if given.without_lease and given.typed_text == current.cluster:
        unread = [check for check in current.unread_checks if check.name in (HOLDS_CHECK_NAME, RUNS_CHECK_NAME)]
        current = replace(current, checks=tuple(check for check in current.checks if check not in unread))
    worsening = describe_worsening(confirmed, current)
    if worsening and given.interactive:
        return worsening
    if _is_named(current, run):
        return ""
    if _is_named(confirmed, run) and not worsening:
        return ""
    return worsening or f"this plan {current.risk_description}"


def check_typed_cluster_name(run: Run, lock: ClusterLock) -> None:
    """Raises RunRefused if a run without the lease was not confirmed with the name of the cluster."""
    name = run.plan.cluster
    if lock.without_lease and run.confirmation.typed_text != name:
        hint = f"Type {name} to confirm (`--confirm {shlex.quote(name)}`)"
        raise RunRefused(f"without the lease, other consoles can make changes at the same time. {hint}")


def _is_named(plan: Plan, run: Run) -> bool:
    """Whether the typed text is enough for this plan."""
    given = run.confirmation
    return plan.is_confirmed_by(given.typed_text, is_script=given.is_script)
