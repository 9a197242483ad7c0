"""raise-compatibility: finish an upgrade by raising the feature compatibility version."""

from collections.abc import Iterator, Mapping

from msgspec import field
from msgspec.structs import replace

from console.change.actions.maintenance.checks import assess_no_downtime_change
from console.change.actions.maintenance.operations import SetCompatibilityVersion
from console.change.actions.maintenance.versions import (
    check_member_version,
    list_configured_members,
    parse_version,
    to_release_series,
)
from console.change.actions.members import configuration as members
from console.change.actions.members.configuration_proofs import was_seen_within
from console.change.actions.members.fixes import PERMISSION_FIX, suggest_set_fix
from console.change.values.action import Action, ParameterValue
from console.change.values.evaluation import evaluate_checks
from console.change.values.plan import Check, Plan, Step
from console.change.values.proof import Proof, ProofResult, make_no_data_result
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.questions import CompatibilityQuestion
from console.cluster.text import join_names
from console.ports.protocols import SetsCompatibilityVersion
from console.values.immutable import Immutable

STEP_TIMEOUT_S = 300.0


class AllMembersRunVersion(Immutable, Proof, tag="MembersRunSeries"):
    """Every member runs this series; MongoDB would accept the command anyway, and cut off the others."""

    release_series: str = field(name="series")

    @property
    def description(self) -> str:
        return f"every member runs {self.release_series}"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        return evaluate_checks(_check_members(snapshot, self.release_series), self.description)


class HasCompatibilityVersion(Immutable, Proof, tag="HasCompatibility"):
    """Every member with data and without a delay reports this feature compatibility version."""

    release_series: str = field(name="series")

    @property
    def description(self) -> str:
        return f"every member with current data reports compatibility version {self.release_series}"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        copies = [member for member in list_configured_members(snapshot) if member.data_bearing and not member.delay_s]
        for member in copies:
            if not was_seen_within(member, since_s) or not member.compatibility:
                return make_no_data_result(f"from {member.name}")
            if member.compatibility != self.release_series:
                return ProofResult(False, f"{member.name} reports compatibility version {member.compatibility}")
        if not copies:
            return make_no_data_result("from any member")
        return ProofResult(True, f"compatibility version {self.release_series} on {join_names(m.name for m in copies)}")


def make_plan(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    """Raise it to the newest series that any member runs; all must run it."""
    primary = snapshot.replica_set.primary
    configured = list_configured_members(snapshot)
    member = members.find_member(snapshot, target) if target else primary
    name = member.name if member else ""
    series = to_release_series(max((member.version for member in configured), key=parse_version, default=""))
    current = primary.compatibility if primary else ""
    plan = Plan(
        title=f"Raise the feature compatibility version to {series or 'that of the members'}",
        target=name,
        checks=(members.check_primary(snapshot.replica_set, name), *_check_members(snapshot, series)),
        impact=assess_no_downtime_change(snapshot),
        state_fingerprint=(("compatibility", current), *((f"{m.name} version", m.version) for m in configured)),
    )
    if current == series or not series:
        return plan
    problem = snapshot.get_inspection(CompatibilityQuestion("")).problem
    step = Step(
        description=f"set the feature compatibility version to {series}",
        precondition=AllMembersRunVersion(series),
        op=SetCompatibilityVersion(series),
        proof=HasCompatibilityVersion(series),
        undo_note="none; to return to the previous series, restore a backup",
        timeout_s=STEP_TIMEOUT_S,
    )
    is_lower = () < parse_version(current) < parse_version(series)
    return replace(
        plan,
        checks=(
            *plan.checks,
            Check(
                name="compatibility version",
                ok=is_lower,
                actual=current or "unknown",
                expected=f"below {series}",
                fix="upgrade the members first" if current else suggest_set_fix(snapshot.replica_set),
            ),
            Check(
                name="permission to change it",
                ok=not problem,
                actual=problem or "yes",
                expected="yes",
                fix=PERMISSION_FIX if primary else suggest_set_fix(snapshot.replica_set),
            ),
        ),
        steps=(step,),
        impact=assess_no_downtime_change(snapshot, f"versions before {series} will no longer start on this data"),
        notes=("There is no rollback. Do this when the new version has worked for some days, and after a backup.",),
    )


def _check_members(snapshot: Snapshot, series: str) -> Iterator[Check]:
    for member in list_configured_members(snapshot):
        fix = "it would be cut off: finish the runbook `upgrade-mongodb` first"
        is_older = to_release_series(member.version) not in ("", series)
        check = check_member_version(snapshot, member.name, series)
        yield replace(check, fix=fix) if is_older else check
        yield from members.check_backup_lock(member)


ACTION = Action(
    name="raise-compatibility",
    description="Finish an upgrade: raise the feature compatibility version",
    tier="replica_set",
    effect=Effect.OTHER,
    draft_plan=make_plan,
    find_reversal=None,
    capabilities=(SetsCompatibilityVersion,),
    question_types=(CompatibilityQuestion,),
    needs_target=False,
    list_targets=members.list_primary,
    is_destructive=True,
    check_resume=lambda snapshot, plan: make_plan(snapshot, "", {}).checks,  # another member may be Primary now
)
