"""Checks and results that the maintenance actions share."""

from console.change.actions.members import configuration as members
from console.change.values.plan import Check, PlanError
from console.cluster.fault_tolerance.impact import Risk, RiskKind
from console.cluster.snapshot import Health, Member, MemberState, Snapshot
from console.cluster.snapshot.questions import Inspection, MachineQuestion, get_verification

SERVING_STATES = (MemberState.PRIMARY, MemberState.SECONDARY)

NO_STOP_REASSURANCE = "no member is stopped"


def list_data_members(snapshot: Snapshot) -> tuple[str, ...]:
    return tuple(member.name for member in snapshot.replica_set.members if member.configured and member.data_bearing)


def find_data_member(snapshot: Snapshot, name: str) -> Member:
    """The member with this name. Raises PlanError, also for an arbiter."""
    member = members.find_member(snapshot, name)
    if member.arbiter:
        raise PlanError(f"{member.name} is an arbiter: it has no data, no oplog and no users")
    if member.name != name:
        raise PlanError(f"give the name of the member instead of its address: {member.name}")
    return member


def check_inspection_succeeded(inspection: Inspection, found: str) -> Check:
    """Check that the facts of an inspection were read, and may be changed."""
    problem = inspection.problem
    return Check(
        name=inspection.request.subject,
        ok=not problem,
        actual=problem or found,
        expected="accessible",
        fix="correct this on its host or in the cluster file; `watchkeeper config test` tests the access",
    )


def check_machine_is_proved(snapshot: Snapshot, member: Member) -> tuple[Check, ...]:
    """Return a failed check if a member does not answer, and its machine is not proved by its address or name.

    A running member proves its machine by its process.
    """
    inspection = snapshot.get_inspection(MachineQuestion(member.name))
    result = get_verification(inspection)
    is_doubtful = result is not None and (result.is_assumed or result.is_passed is None)
    if member.health is Health.UP or not (is_doubtful or inspection.has_failed):
        return ()
    check = Check(
        name=f"machine of {member.name}",
        ok=False,
        actual=f"not proved: {result.detail if result else inspection.problem}",
        expected=f"one with the address or name of {member.name}",
        fix="check `ssh` in its [[nodes]] table; if that is right, add the machine's own address to `also` there",
    )
    return (check,)


def list_irreversible_risks(loss: str) -> tuple[Risk, ...]:
    """The risk of a loss that cannot be reversed; none if the text is empty."""
    return (Risk(RiskKind.IRREVERSIBLE, loss),) if loss else ()
