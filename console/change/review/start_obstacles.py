"""What would refuse a plan at its start, although the state of the cluster allows it.

A run finds these obstacles when it takes the lock. A dry run takes none, so it reads what the lock would find. A lease
that was too slow to read, or that the user may only write, is no certain refusal, and stays a warning.
"""

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from msgspec.structs import replace

from console.base.system.process import describe_lock_holder
from console.base.values.reason import NO_REASON, PASSING_CAUSES, ReasonCode
from console.base.values.text import clean
from console.change.engine.preflight import RECOVERY_HINT, find_blocking_run
from console.change.journal import JournalError
from console.change.journal.past_changes import read_unfinished_records
from console.change.journal.run_state import list_unfinished_runs
from console.change.planning.rules.common import check_running_change, describe_lease_holder
from console.change.review.required_confirmation import RequiredConfirmation, find_required_confirmation
from console.change.values.plan import Check, Plan, merge_checks
from console.cluster.snapshot import Snapshot

WAIT_FIX = "try again when it has ended"


def review_start(
    plan: Plan, snapshot: Snapshot, state_dir: Path, *, uses_lease: bool, cooldown_s: float
) -> RequiredConfirmation:
    """What `run` would need now; its plan has a failed check for each certain refusal. This reads the journal."""
    if snapshot.lease_error.code in (*PASSING_CAUSES, ReasonCode.MISSING_ROLE):
        snapshot = replace(snapshot, lease_error=NO_REASON)
    required = find_required_confirmation(plan, snapshot, uses_lease=uses_lease, cooldown_s=cooldown_s)
    checks = (
        *_check_running_change(plan, snapshot, state_dir),
        *_check_interrupted_run(plan, state_dir),
        *_check_safeguards(required),
    )
    return replace(required, plan=replace(plan, checks=tuple(merge_checks(plan.checks, checks))))


def _check_running_change(plan: Plan, snapshot: Snapshot, state_dir: Path) -> Iterator[Check]:
    """Yield a failed check if another change holds the lease, or the lock on this machine."""
    if holder := describe_lease_holder(snapshot) or clean(describe_lock_holder(state_dir, plan.cluster) or ""):
        yield replace(check_running_change(holder), fix=WAIT_FIX, is_warning_only=False)


def _check_interrupted_run(plan: Plan, state_dir: Path) -> Iterator[Check]:
    with suppress(JournalError):  # an operator who may only read has no access to it
        if run := find_blocking_run(list_unfinished_runs(read_unfinished_records(state_dir)), plan):
            name = f"unfinished runs on {plan.target or plan.cluster}"
            fix = RECOVERY_HINT.format(run.run_id)
            yield Check(name=name, ok=False, actual=clean(run.summary, 1000), expected="none", fix=fix)


def _check_safeguards(required: RequiredConfirmation) -> Iterator[Check]:
    """Yield a failed check for a missing lease, and a warning for a recent change of the replica set.

    If the plan has a failed check already, the lease is left out: that check is usually the reason.
    """
    if required.refusal and not required.plan.blocking_checks:
        fix = "restore it first; `watchkeeper check` shows what prevents writes"
        yield Check(name="lease", ok=False, actual=required.refusal, expected="available", fix=fix)
    if required.skip_cooldown:
        yield Check(
            name="recent changes of the replica set",
            ok=False,
            actual=required.warning.removesuffix("."),
            expected="none",
            fix="wait, or check the set and give --again",
            is_warning_only=True,
        )
