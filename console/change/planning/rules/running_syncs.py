"""The warnings of a plan that would disturb an initial sync, whoever has started that."""

from collections.abc import Iterator

from console.change.operations.maintenance.operations import ResizeOplog, SetCompatibilityVersion
from console.change.operations.members.operations import ForceReconfigure, Reconfigure, StepDown
from console.change.operations.nodes.operations import Resize
from console.change.planning.draft import Draft
from console.change.values.operation import Operation
from console.change.values.plan import Check, Plan
from console.cluster.findings.sync_progress import is_syncing
from console.cluster.snapshot import Member, Snapshot
from console.cluster.snapshot.services import list_service_nodes


def check_running_syncs(draft: Draft) -> Iterator[Check]:
    """Yield a failed check for each running initial sync that the plan would disturb.

    It is usually only a warning: the plan may be a repair, which is more urgent than a copy that can be repeated.
    """
    snapshot = draft.snapshot
    plan = draft.plan
    syncing_members = (member for member in snapshot.replica_set.members if member.configured and is_syncing(member))
    for member in syncing_members:
        if harm := _describe_harm(snapshot, plan, member):
            yield Check(
                name=f"initial sync of {member.name}",
                ok=False,
                actual=harm,
                expected="not disturbed",
                fix=f"if this can wait, run it when {member.name} is SECONDARY",
                is_warning_only=not _is_useless_restart(snapshot, plan, member),
                is_harm=True,
            )


def _is_useless_restart(snapshot: Snapshot, plan: Plan, member: Member) -> bool:
    """Whether the plan restarts the copying member itself, which loses the copy and repairs nothing.

    A plan that waits for a new copy is meant to begin it again.
    """
    stops_member = any(_is_stopped(step.op, member, snapshot) for step in plan.steps)
    return stops_member and plan.effect.is_temporary and not plan.waits_for_copy


def _describe_harm(snapshot: Snapshot, plan: Plan, member: Member) -> str | None:
    operations = [step.op for step in plan.steps]
    if any(_is_removed(op, member) for op in operations):
        return f"running, and its copy is given up when {member.name} is removed"
    if any(_is_stopped(op, member, snapshot) for op in operations):
        return f"running, and starts from the beginning after a stop of {member.name}"
    if any(isinstance(op, SetCompatibilityVersion) for op in operations):
        return "running, and starts from the beginning after a change of the feature compatibility version"
    if any(_is_resized(op, member) for op in operations):
        return f"running, and can slow down or fail if {member.name} gets less memory or CPU"
    source = snapshot.find_member(member.sync_source) if member.sync_source else None
    candidates = [source] if source else [other for other in snapshot.replica_set.members if other.up]
    for other in candidates:
        if not other.arbiter and any(_disturbs_source(op, other, snapshot) for op in operations):
            verb = "copies" if source else "may copy"
            return f"it {verb} from {other.name}, so it can pause or start from the beginning"
    return None


def _disturbs_source(op: Operation, source: Member, snapshot: Snapshot) -> bool:
    steps_down = isinstance(op, StepDown) and op.address == source.address
    changes_oplog = isinstance(op, ResizeOplog) and op.member == source.name and op.size_bytes is not None
    is_lost = _is_removed(op, source) or _is_stopped(op, source, snapshot)
    return steps_down or changes_oplog or is_lost or _is_resized(op, source)


def _is_removed(op: Operation, member: Member) -> bool:
    return isinstance(op, Reconfigure | ForceReconfigure) and all(kept.address != member.address for kept in op.after)


def _is_stopped(op: Operation, member: Member, snapshot: Snapshot) -> bool:
    return op.stopped_service is not None and member.name in list_service_nodes(snapshot.nodes, op.stopped_service)


def _is_resized(op: Operation, member: Member) -> bool:
    return isinstance(op, Resize) and op.node == member.name
