"""release-backup-lock: release a lock that a backup has left behind."""

from collections.abc import Mapping

from msgspec.structs import replace

from console.change.actions.maintenance import checks
from console.change.actions.members.elections import announce_takeover
from console.change.operations.maintenance.operations import ReleaseBackupLock
from console.change.operations.maintenance.proofs import BackupLockReleased
from console.change.values.action import Action, ParameterValue
from console.change.values.plan import Plan, Step
from console.cluster.replication.write_concern import describe_blocking_locks
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.questions import BackupLockQuestion
from console.ports.protocols import ReleasesBackupLocks


def make_plan(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    """Plan the release, which always needs a typed confirmation. Without a lock, the plan has no step."""
    member = checks.find_data_member(snapshot, target)
    title = f"Release the backup lock of {target}"
    inspection = snapshot.get_inspection(BackupLockQuestion(target))
    lock = inspection.answer.id if inspection.answer else None
    check = checks.check_inspection_succeeded(inspection, "held" if lock else "none")
    check = replace(check, expected="can be released")
    if check.ok and member.backup_lock and not lock:
        check = replace(check, ok=False, actual="it has just changed", fix="try again")
    if not lock:
        return Plan(title=title, checks=(check,))
    step = Step(
        description=f"release the backup lock of {target}",
        op=ReleaseBackupLock(target, lock),
        proof=BackupLockReleased(target, lock),
        undo_note="a released lock cannot be restored; start the backup again",
    )
    notes = [f"Make sure that no backup is copying the files of {target}: the console cannot see that."]
    if describe_blocking_locks(snapshot.replica_set):
        notes.append(
            "The lock also blocks the lease: in a command, give --without-lease and confirm the cluster's name."
        )
    loss = "a backup that is still running becomes unusable"
    return Plan(
        title=title,
        checks=(check,),
        steps=(step,),
        risks=checks.list_irreversible_risks(loss),
        reassurance=checks.NO_STOP_REASSURANCE,
        state_fingerprint=((f"{target} backup lock", lock),),
        notes=(*notes, *announce_takeover(snapshot, member, "the release")),
    )


ACTION = Action(
    name="release-backup-lock",
    description="Release a lock that a backup has left on a member",
    tier="replica_set",
    effect=Effect.OTHER,
    draft_plan=make_plan,
    find_reversal=None,
    capabilities=(ReleasesBackupLocks,),
    question_types=(BackupLockQuestion,),
    list_targets=lambda snapshot: tuple(member.name for member in snapshot.replica_set.members if member.backup_lock),
    is_destructive=True,
    repairs_replica_set=True,
)
