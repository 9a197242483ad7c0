"""raise-compatibility: finish an upgrade by raising the feature compatibility version."""

from collections.abc import Mapping

from msgspec.structs import replace

from console.change.actions.maintenance.checks import NO_STOP_REASSURANCE, list_irreversible_risks
from console.change.actions.members import configuration as members
from console.change.operations.maintenance.operations import SetCompatibilityVersion
from console.change.operations.maintenance.proofs import (
    AllMembersRunVersion,
    HasCompatibilityVersion,
    check_member_series,
)
from console.change.operations.maintenance.versions import (
    list_configured_members,
    parse_version,
    to_release_series,
)
from console.change.operations.members.fixes import PERMISSION_FIX, suggest_set_fix
from console.change.operations.members.member_state import check_primary
from console.change.values.action import Action, ParameterValue
from console.change.values.plan import Check, Plan, Step
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.questions import CompatibilityQuestion
from console.ports.protocols import SetsCompatibilityVersion

STEP_TIMEOUT_S = 300.0


def make_plan(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    """Plan to raise the version to the newest series that any member runs. All members must run that series."""
    primary = snapshot.replica_set.primary
    configured = list_configured_members(snapshot)
    member = members.find_member(snapshot, target) if target else primary
    name = member.name if member else ""
    series = to_release_series(max((member.version for member in configured), key=parse_version, default=""))
    current = primary.compatibility if primary else ""
    plan = Plan(
        title=f"Raise the feature compatibility version to {series or 'that of the members'}",
        target=name,
        checks=(check_primary(snapshot.replica_set, name), *check_member_series(snapshot, series)),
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
        risks=list_irreversible_risks(f"versions before {series} will no longer start on this data"),
        reassurance=NO_STOP_REASSURANCE,
        notes=("There is no rollback. Do this when the new version has worked for some days, and after a backup.",),
    )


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
