"""delete-old-data: delete the files that a resync has moved aside."""

from collections.abc import Iterator, Mapping
from datetime import UTC, datetime

from msgspec.structs import replace

from console.base.values.bytesize import format_bytes
from console.base.values.times import format_time
from console.change.actions.maintenance import checks
from console.change.operations.maintenance.data_copies import check_other_data_copies
from console.change.operations.maintenance.data_proofs import PreResyncDataInState
from console.change.operations.maintenance.operations import DeleteOldData
from console.change.operations.members.member_state import check_member_state
from console.change.values.action import Action, ParameterValue
from console.change.values.listing import format_limited_names, format_sizes
from console.change.values.plan import Check, Plan, Step
from console.cluster.fault_tolerance.impact import Risk, RiskKind
from console.cluster.snapshot import Member, Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.inspection import DataDirectoryInfo, OldDataState
from console.cluster.snapshot.questions import DataQuestion
from console.ports.protocols import MovesDataDirectory

DELETE_TIMEOUT_S = 600.0


def make_plan(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    """Plan the deletion, which always needs a typed confirmation. Without old data, the plan has no step."""
    member = checks.find_data_member(snapshot, target)
    inspection = snapshot.get_inspection(DataQuestion(target))
    data = inspection.answer
    title = f"Delete the old data of {target}"
    access = checks.check_inspection_succeeded(inspection, data.directory.path if data else "")
    if data is None or data.old_data_state is OldDataState.NONE:
        return Plan(title=title, checks=(access,))
    deleted_bytes = sum(size_bytes for _, size_bytes in data.old_data_files) or data.old_data_bytes
    loss = f"{format_bytes(deleted_bytes)} are deleted permanently"
    step = Step(
        description=f"delete {data.old_data_path} on {target}",
        op=DeleteOldData(target, data.directory, data.old_data_moved_epoch_s),
        proof=PreResyncDataInState(target, data.directory, OldDataState.NONE),
        undo_note="deleted files cannot be restored",
        timeout_s=DELETE_TIMEOUT_S,
    )
    return Plan(
        title=title,
        checks=(access, *_check_deletion(snapshot, member, data)),
        steps=(step,),
        risks=(Risk(RiskKind.IRREVERSIBLE, loss, deleted=tuple(name for name, _ in data.old_data_files)),),
        reassurance=checks.NO_STOP_REASSURANCE,
        state_fingerprint=((f"{target} old data", f"{data.old_data_state} {data.old_data_moved_epoch_s}"),),
        notes=tuple(_list_notes(data)),
    )


def _list_notes(data: DataDirectoryInfo) -> Iterator[str]:
    if data.old_data_files:
        yield f"Deletes these files of the database: {format_sizes(data.old_data_files)}."
    if data.old_other_files:
        files = format_limited_names(data.old_other_files)
        yield f"Other files that were moved aside are kept, in {data.old_other_files_path}: {files}."


def _check_deletion(snapshot: Snapshot, member: Member, data: DataDirectoryInfo) -> Iterator[Check]:
    moved_at = format_time(datetime.fromtimestamp(data.old_data_moved_epoch_s, UTC), "minutes")
    yield Check(
        name=f"old data of {member.name}",
        ok=data.old_data_state is not OldDataState.PARTLY_MOVED,
        actual=f"{data.old_data_state} at {moved_at}",
        expected="completely moved aside",
        fix="resume or roll back the unfinished resync",
    )
    yield from checks.check_machine_is_proved(snapshot, member)
    yield check_other_data_copies(snapshot, member.name)
    # Only a warning: the member may need the space to finish its sync, or may need another resync.
    yield replace(check_member_state(member, checks.SERVING_STATES), is_warning_only=True)


ACTION = Action(
    name="delete-old-data",
    description="Delete the data that a resync has moved aside",
    tier="replica_set",
    effect=Effect.OTHER,
    draft_plan=make_plan,
    find_reversal=None,
    capabilities=(MovesDataDirectory,),
    question_types=(DataQuestion,),
    list_targets=checks.list_data_members,
    is_destructive=True,
)
