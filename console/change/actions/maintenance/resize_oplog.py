"""resize-oplog: set the size of a member's oplog, or the time that it covers at least."""

from collections.abc import Iterator, Mapping

from console.base.values.bytesize import ByteSize, format_bytes
from console.base.values.duration import format_rounded_duration
from console.base.values.text import join_names
from console.change.actions.maintenance import checks
from console.change.operations.maintenance.operations import ResizeOplog, SaveOplogRetention
from console.change.operations.maintenance.proofs import (
    HasOplogLimits,
    OplogRetentionSaved,
    format_oplog_limits,
    round_up_to_mib,
)
from console.change.operations.members.fixes import UNREAD_FIX
from console.change.operations.members.member_state import check_backup_lock, check_member_state
from console.change.values.action import (
    Action,
    CurrentParameterValue,
    CurrentParameterValues,
    Parameter,
    ParameterValue,
    ReverseAction,
)
from console.change.values.plan import Check, Plan, PlanError, Step
from console.cluster.replication.oplog import MIN_WINDOW_S, WINDOW_SAFETY_FACTOR
from console.cluster.sizing import MIB
from console.cluster.snapshot import Member, Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.inspection import OplogInfo
from console.cluster.snapshot.questions import OplogQuestion
from console.ports.protocols import ResizesOplog

MIN_SIZE_BYTES = 990 * MIB
MAX_SIZE_BYTES = 2**50
"""The largest oplog that MongoDB accepts; MIN_SIZE_BYTES is the smallest."""
MAX_RETENTION_HOURS = 8760
KEEP_CURRENT_RETENTION = -1.0
RESERVED_DISK_FRACTION = 0.1
STEP_TIMEOUT_S = 60.0

PARAMETERS = (
    Parameter(
        name="size", value_type=ByteSize, default=0, description="Size of the oplog", default_description="unchanged"
    ),
    Parameter(
        name="hours",
        value_type=float,
        default=KEEP_CURRENT_RETENTION,
        description="Hours for which entries are kept, even if the oplog then exceeds its size",
        default_description="unchanged",
    ),
)


def make_plan(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    """Plan to store the retention, which a restart would forget, and then to change the running member."""
    member = checks.find_data_member(snapshot, target)
    inspection = snapshot.get_inspection(OplogQuestion(target))
    oplog = inspection.answer
    title = f"Resize the oplog of {target}"
    current = format_oplog_limits(oplog.size_bytes, oplog.retention_hours) if oplog else ""
    basics = (
        check_member_state(member, checks.SERVING_STATES),
        *check_backup_lock(member),
        checks.check_inspection_succeeded(inspection, current),
    )
    if oplog is None:
        return Plan(title=title, checks=basics)
    size_bytes, hours = _read_limits(parameters, oplog)
    shrinks = size_bytes < oplog.size_bytes or hours < oplog.retention_hours
    # A retention that was set by hand is stored too.
    differs = hours != (oplog.retention_hours if oplog.config_problem else oplog.configured_retention_hours or 0.0)
    stores = parameters["hours"] != KEEP_CURRENT_RETENTION and differs
    return Plan(
        title=title,
        checks=(
            *basics,
            *([_check_config(target, oplog, stores)] if stores or float(parameters["hours"]) > 0 else ()),
            *_check_disk(member, oplog, size_bytes, hours),
            *(_check_shrinking(snapshot, member, oplog, size_bytes, hours) if shrinks else ()),
        ),
        steps=tuple(_make_steps(target, oplog, size_bytes, hours, stores)),
        risks=checks.list_irreversible_risks(_describe_loss(oplog, size_bytes) if shrinks else ""),
        reassurance=checks.NO_STOP_REASSURANCE,
        state_fingerprint=((f"{target} oplog", f"{oplog.size_bytes} bytes, {oplog.retention_hours:g} h"),),
        notes=("Each member has its own oplog: repeat this for the others.",),
    )


def _describe_loss(oplog: OplogInfo, size_bytes: int) -> str:
    amount = f" (up to {format_bytes(oplog.used_bytes - size_bytes)})" if oplog.used_bytes > size_bytes else ""
    return f"the oldest entries{amount} may be deleted permanently"


def _read_limits(parameters: Mapping[str, ParameterValue], oplog: OplogInfo) -> tuple[int, float]:
    """Size and retention afterwards. Raises PlanError."""
    size_bytes = int(parameters["size"])
    hours = float(parameters["hours"])
    if not size_bytes and hours == KEEP_CURRENT_RETENTION:
        raise PlanError("give a size or a number of hours, for example --size 20GiB or --hours 24")
    if hours != KEEP_CURRENT_RETENTION and not 0 <= hours <= MAX_RETENTION_HOURS:
        raise PlanError(f"expected 0 to {MAX_RETENTION_HOURS}, got {hours:g}", parameter="hours")
    hours = oplog.retention_hours if hours == KEEP_CURRENT_RETENTION else hours
    if size_bytes in (0, oplog.size_bytes):
        return oplog.size_bytes, hours
    if not MIN_SIZE_BYTES <= size_bytes <= MAX_SIZE_BYTES:
        raise PlanError(f"expected 990 MiB to 1024 TiB, got {format_bytes(size_bytes)}", parameter="size")
    return round_up_to_mib(size_bytes), hours


def _check_config(name: str, oplog: OplogInfo, required: bool) -> Check:
    return Check(
        name=f"configuration file of {name}",
        ok=not oplog.config_problem,
        actual=oplog.config_problem or oplog.config_path,
        expected="writable, as a restart would forget the hours",
        fix="correct this, or use --size, which needs no file" if required else "",
        is_warning_only=not required,
    )


def _check_disk(member: Member, oplog: OplogInfo, size_bytes: int, hours: float) -> Iterator[Check]:
    """Check that the disk has room for a growing oplog, because MongoDB accepts any size.

    Compression is not counted, because encrypted values do not compress.
    """
    if size_bytes <= oplog.size_bytes and hours <= oplog.retention_hours:
        return
    name = f"free disk space of {member.name}"
    rate = _estimate_bytes_per_s(member, oplog)
    if member.disk_bytes is None or member.disk_used_bytes is None or rate is None:
        yield Check(
            name=name,
            ok=False,
            actual="the disk or the rate of writes is not measured",
            expected="known",
            fix=UNREAD_FIX,
        )
        return
    growth_bytes = max(0, max(size_bytes, int(rate * hours * 3600)) - oplog.used_bytes)
    free_bytes = member.disk_bytes - member.disk_used_bytes
    reserve_bytes = int(member.disk_bytes * RESERVED_DISK_FRACTION)
    yield Check(
        name=name,
        ok=free_bytes >= growth_bytes + reserve_bytes,
        actual=format_bytes(free_bytes),
        expected=f"{format_bytes(growth_bytes)} more for the oplog, and a reserve of {format_bytes(reserve_bytes)}",
        fix="choose less, or enlarge the disk first",
    )


def _check_shrinking(
    snapshot: Snapshot, member: Member, oplog: OplogInfo, size_bytes: int, hours: float
) -> Iterator[Check]:
    """Check that a smaller oplog takes no entries from a member that has yet to copy them."""
    copies = [other for other in snapshot.replica_set.members if other.configured and other.data_bearing]
    absent = [m.name for m in copies if m.lag_s is None or not check_member_state(m, checks.SERVING_STATES).ok]
    yield Check(
        name="members that do not replicate",
        ok=not absent,
        actual=join_names(absent),
        expected="none",
        fix=f"keep the size until {join_names(absent)} can replicate again",
    )
    rate = _estimate_bytes_per_s(member, oplog)
    window_s = max(hours * 3600, size_bytes / rate if rate else 0.0)
    needed_s = max(MIN_WINDOW_S, *(WINDOW_SAFETY_FACTOR * max(other.lag_s or 0.0, other.delay_s) for other in copies))
    value = format_rounded_duration(window_s) if window_s else "unknown"
    limit = f"at least {format_rounded_duration(needed_s)}"
    yield Check(
        name="oplog window afterwards",
        ok=window_s >= needed_s,
        actual=value,
        expected=limit,
        fix="choose a larger --size, or more --hours",
    )


def _make_steps(name: str, oplog: OplogInfo, size_bytes: int, hours: float, stores: bool) -> Iterator[Step]:
    if stores and not oplog.config_problem:
        yield Step(
            description=f"write {format_oplog_limits(None, hours)} to {oplog.config_path} on {name}",
            op=SaveOplogRetention(name, oplog.config_path, hours or None),
            proof=OplogRetentionSaved(name, hours or None),
            undo=SaveOplogRetention(name, oplog.config_path, oplog.configured_retention_hours),
            undo_note=f"restore the previous retention in {oplog.config_path}",
            undo_proof=OplogRetentionSaved(name, oplog.configured_retention_hours),
            timeout_s=STEP_TIMEOUT_S,
        )
    resizes = size_bytes != oplog.size_bytes
    retains = hours != oplog.retention_hours
    if resizes or retains:
        new = size_bytes if resizes else None, hours if retains else None
        old = round_up_to_mib(oplog.size_bytes) if resizes else None, oplog.retention_hours if retains else None
        is_reversible = not resizes or oplog.size_bytes >= MIN_SIZE_BYTES
        yield Step(
            description=f"give the oplog of {name} {format_oplog_limits(*new)}",
            op=ResizeOplog(name, *new),
            proof=HasOplogLimits(name, *new),
            undo=ResizeOplog(name, *old) if is_reversible else None,
            undo_proof=HasOplogLimits(name, *old) if is_reversible else None,
            undo_note="restore the old limits" if is_reversible else "MongoDB cannot return to a size below 990 MiB",
            timeout_s=STEP_TIMEOUT_S,
        )


def _estimate_bytes_per_s(member: Member, oplog: OplogInfo) -> float | None:
    return None if member.oplog_window_s is None else oplog.used_bytes / max(1.0, member.oplog_window_s)


def _read_settings(snapshot: Snapshot, target: str, given: Mapping[str, ParameterValue]) -> CurrentParameterValues:
    oplog = snapshot.get_inspection(OplogQuestion(target)).answer
    if oplog is None:
        return {p.name: CurrentParameterValue(value="", range_hint="", display_text="unknown") for p in PARAMETERS}
    return {
        "size": CurrentParameterValue(value=oplog.size_bytes, range_hint="at least 990 MiB"),
        "hours": CurrentParameterValue(value=oplog.retention_hours, range_hint="kept even beyond the size; 0: none"),
    }


def _find_reversal(plan: Plan, before: Snapshot) -> ReverseAction | None:
    undo = plan.steps[-1].undo if plan.steps else None
    if not isinstance(undo, ResizeOplog):
        return None
    values = (("size", undo.size_bytes), ("hours", undo.retention_hours))
    parameters = tuple((name, value) for name, value in values if value is not None)
    return ReverseAction(action=plan.action, target=plan.target, parameters=parameters)


ACTION = Action(
    name="resize-oplog",
    description="Set the size of a member's oplog, or the hours that it covers",
    tier="replica_set",
    effect=Effect.OTHER,
    draft_plan=make_plan,
    find_reversal=_find_reversal,
    capabilities=(ResizesOplog,),
    question_types=(OplogQuestion,),
    parameters=PARAMETERS,
    list_targets=checks.list_data_members,
    read_current_values=_read_settings,
)
