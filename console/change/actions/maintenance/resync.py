"""resync: stop a member, move its data aside, and let it copy everything from the others.

A member that cannot start has no process that shows its directory. These rules take the place of that proof:

1. No other member reaches it, and its service is stopped or in a restart loop.
2. The machine has its address or name.
3. The directory is that of its next start, and no process uses it. The plugin tests this.

Example: db3 exits at each start, because a file is damaged. Its plan has no stop, and no rollback starts it.
"""

from collections.abc import Iterator, Mapping
from math import inf

from console.base.values.bytesize import format_bytes
from console.base.values.duration import format_rounded_duration
from console.change.actions.maintenance.checks import (
    check_inspection_succeeded,
    check_machine_is_proved,
    find_data_member,
    list_data_members,
)
from console.change.actions.members import configuration as members
from console.change.actions.members.elections import plan_elections
from console.change.actions.nodes.checks import check_service, check_service_permission
from console.change.actions.nodes.service import find_node
from console.change.operations.maintenance.data_copies import check_other_data_copies
from console.change.operations.maintenance.data_proofs import (
    DataIsRedundant,
    MemberResynced,
    PreResyncDataInState,
    check_data_is_redundant,
)
from console.change.operations.maintenance.operations import MoveDataFilesAside
from console.change.operations.members.fixes import UNREAD_FIX
from console.change.operations.members.keep_away import MEANWHILE_PARAMETER
from console.change.operations.members.long_reads import LONG_READS_PARAMETER
from console.change.operations.members.member_state import check_member_state
from console.change.operations.members.sync_checks import DISK_SAFETY_FACTOR, describe_sync_duration
from console.change.operations.nodes.operations import StartOrStopService
from console.change.operations.nodes.proofs import HasServiceState
from console.change.operations.nodes.service_steps import START_TIMEOUT_S, make_stop_step
from console.change.values.action import Action, ParameterValue, make_deadline_parameters
from console.change.values.listing import format_limited_names
from console.change.values.plan import Check, Plan, PlannedHold, Step, make_wait_step
from console.cluster.fault_tolerance.impact import Risk, RiskKind
from console.cluster.replication.reachability import is_unreachable_by_all
from console.cluster.snapshot import Admin, Health, Member, MemberState, Node, ServiceState, Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.inspection import DataDirectoryInfo, OldDataState
from console.cluster.snapshot.questions import DataQuestion
from console.ports.protocols import MovesDataDirectory

CHOICES_ON_TIMEOUT = ("wait", "extend")
DATA_MOVE_TIMEOUT_S = 120.0
PREALLOCATED_JOURNAL_BYTES = 300 * 2**20
"""The journal files that a new data directory gets at once."""
RESYNCABLE_STATES = (MemberState.SECONDARY, MemberState.RECOVERING)

PARAMETERS = make_deadline_parameters(
    86400.0, "How long to wait for the initial sync", "the sync is unfinished", CHOICES_ON_TIMEOUT, max_s=604800
)


def make_plan(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    """Stop, move the data aside, start, and wait for the initial sync."""
    member = find_data_member(snapshot, target)
    node = find_node(snapshot, target)
    inspection = snapshot.get_inspection(DataQuestion(target))
    data = inspection.answer
    usage = f"in use by {target}" if member.health is Health.UP else "not in use"
    return Plan(
        title=f"Resync {target}",
        checks=(
            *check_data_is_redundant(snapshot, target),
            *_check_state(member, node),
            *_check_node(node),
            *_check_delay(member),
            *check_machine_is_proved(snapshot, member),
            check_inspection_succeeded(inspection, f"{data.directory.path}, {usage}" if data else ""),
            *(_check_directory(target, data) if data else ()),
        ),
        steps=tuple(_make_steps(node, data, float(parameters["deadline"]))) if data else (),
        risks=(Risk(RiskKind.CLIENT_HARM, f"{target} has no data until its sync ends"),),
        state_fingerprint=(*members.make_state_fingerprint(snapshot), (f"{target} process", member.process_id)),
        notes=tuple(_list_notes(snapshot, member, data)),
        hold=PlannedHold(admin_state=Admin.READY) if snapshot.find_planned_stop(target) else None,
    )


def _check_state(member: Member, node: Node) -> Iterator[Check]:
    if is_unreachable_by_all(member):
        yield check_service(node, (ServiceState.STOPPED,))
        return
    if not member.writable:  # another check refuses the Primary
        yield check_member_state(member, RESYNCABLE_STATES)
    yield check_service(node, (ServiceState.RUNNING,))


def _check_node(node: Node) -> Iterator[Check]:
    yield from check_service_permission(node)
    if set(node.roles) != {"member"}:
        fix = "its service may not be mongod: give the member a node of its own in the cluster file"
        yield Check(
            name=f"roles of {node.name}", ok=False, actual=", ".join(node.roles), expected="only member", fix=fix
        )


def _check_delay(member: Member) -> Iterator[Check]:
    """Warn if the member is delayed: it is kept for its older data, which no other member can give back."""
    if member.delay_s:
        yield Check(
            name=f"delayed copy on {member.name}",
            ok=False,
            actual=f"given up: the data of {format_rounded_duration(member.delay_s)} ago remains only in its old files",
            expected="not needed",
            fix="if you need it to undo a mistake, export it first",
            is_warning_only=True,
        )


def _check_directory(name: str, data: DataDirectoryInfo) -> Iterator[Check]:
    if data.old_data_state is not OldDataState.NONE:
        fix = f"run `delete-old-data {name}` first"
        if data.old_data_state is OldDataState.PARTLY_MOVED:
            fix = "resume or roll back the unfinished resync"
        yield Check(
            name="data of an earlier resync", ok=False, actual=data.old_data_state.value, expected="none", fix=fix
        )
    yield _check_free_space(name, data)


def _check_free_space(name: str, data: DataDirectoryInfo) -> Check:
    label = f"free disk space of {name}"
    free = format_bytes(data.free_bytes)
    if data.primary_data_bytes is None:
        return Check(
            name=label,
            ok=False,
            actual=free,
            expected="the size of the Primary's data, which is unknown",
            fix=UNREAD_FIX,
        )
    needed_bytes = int(data.primary_data_bytes * DISK_SAFETY_FACTOR) + PREALLOCATED_JOURNAL_BYTES
    limit = f"at least {format_bytes(needed_bytes)} for data, indexes and oplog, as the old data stays"
    return Check(
        name=label, ok=data.free_bytes >= needed_bytes, actual=free, expected=limit, fix="enlarge the disk first"
    )


def _make_steps(node: Node, data: DataDirectoryInfo, deadline_s: float) -> Iterator[Step]:
    name = node.name
    directory = data.directory
    if node.service_state is not ServiceState.STOPPED:
        yield make_stop_step(node, DataIsRedundant(name), HasServiceState(name, ServiceState.RUNNING))
    yield Step(
        description=f"move the data of {name} to {data.old_data_path}",
        precondition=DataIsRedundant(name, must_be_stopped=True),
        op=MoveDataFilesAside(name, directory),
        proof=PreResyncDataInState(name, directory, OldDataState.MOVED),
        undo=MoveDataFilesAside(name, directory, is_restore=True),
        undo_note=f"move the data of {name} back",
        undo_proof=PreResyncDataInState(name, directory, OldDataState.NONE),
        undo_failure_stops_rollback=True,
        timeout_s=DATA_MOVE_TIMEOUT_S,
    )
    yield Step(
        description=f"start {node.describe_service()}",
        op=StartOrStopService(name, "start"),
        proof=PreResyncDataInState(name, directory, OldDataState.MOVED, must_be_running=True),
        undo_note="none, as the new data may hold acknowledged writes; the old data is kept",
        timeout_s=START_TIMEOUT_S,
    )
    description = f"wait until {name} has copied all data and caught up"
    yield make_wait_step(
        description, MemberResynced(name), deadline_s, stable_for_s=1.0, timeout_choices=CHOICES_ON_TIMEOUT
    )


def _list_notes(snapshot: Snapshot, member: Member, data: DataDirectoryInfo | None) -> Iterator[str]:
    name = member.name
    yield f"There is no rollback once {name} has started again. Its old data stays until `delete-old-data {name}`."
    if member.health is not Health.UP:
        yield f"If {name} has writes that never reached the other members, they remain only in its old data."
    if data and data.other_files:
        files = format_limited_names(data.other_files)
        yield f"Only the files of the database are moved. These stay in {data.directory.path}: {files}."
    yield describe_sync_duration(snapshot.replica_set)
    yield "Its oplog starts again with the size in its configuration: repeat an earlier `resize-oplog --size`."


def _suggest_after_failed_start(snapshot: Snapshot, plan: Plan) -> str | None:
    """What to add to the result if the plan could not start its member, and the others could give it a new copy."""
    name = plan.target
    member = snapshot.find_member(name)
    if plan.action == ACTION.name or not any(step.op.started_service for step in plan.steps):
        return None
    if member is None or member.health is Health.UP or name not in list_data_members(snapshot):
        return None
    if not check_other_data_copies(snapshot, name).ok:
        return None
    return f"If its log shows damaged data, `resync {name}` copies the data from the other members"


def _check_resume(snapshot: Snapshot, plan: Plan) -> tuple[Check, ...]:
    """Check that the data directory is still that of the plan, and has room.

    The steps that stop and move check the other members themselves.
    """
    proof = next(step.proof for step in plan.steps if isinstance(step.proof, PreResyncDataInState))
    result = proof.evaluate(snapshot, inf)
    data = snapshot.get_inspection(proof.question).answer
    name = f"data directory of {plan.target}"
    directory = Check(
        name=name,
        ok=not result.is_data_missing,
        actual=result.message,
        expected="that of the plan",
        fix="check `ssh` of its node, and that its data disk is mounted; or else close this run",
    )
    node = find_node(snapshot, plan.target)
    has_started = result.is_satisfied and node.service_state is ServiceState.RUNNING
    # Without a Primary the size is unknown, and the member must be able to start: its vote may be needed.
    if has_started or data is None or data.primary_data_bytes is None:
        return check_service(node), directory
    return check_service(node), directory, _check_free_space(plan.target, data)


ACTION = Action(
    name="resync",
    description="Move the data of a member aside, and let it copy everything again",
    tier="replica_set",
    effect=Effect.RESTART,
    draft_plan=plan_elections(make_plan, ends_stop=True),
    find_reversal=None,
    capabilities=(MovesDataDirectory,),
    question_types=(DataQuestion,),
    parameters=(*PARAMETERS, MEANWHILE_PARAMETER, LONG_READS_PARAMETER),
    list_targets=list_data_members,
    is_destructive=True,
    check_resume=_check_resume,
    suggest_after_failure=_suggest_after_failed_start,
)
