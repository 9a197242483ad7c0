"""Running operations, as rows and as JSON."""

from collections.abc import Iterator

from console.base.values.duration import format_short_duration
from console.cluster.snapshot.inspection import MemberOperations, RunningOperation
from console.presentation.rows import Row, Status, StatusLevel, make_labelled_rows


def present_operation(operation: RunningOperation) -> Row:
    """Return the ID and a summary of an operation, with the other facts as details."""
    client = (operation.client, operation.application, operation.user and f"user {operation.user}")
    facts = {
        "client": ", ".join(filter(None, client)),
        "plan": operation.plan,
        "query": operation.query,
        "cannot be ended": operation.kill_refusal_reason,
    }
    summary = f"{operation.command} on {operation.collection} for {format_short_duration(operation.duration_s)}"
    return Row(
        operation.id,
        summary + (", waits for a lock" if operation.waits_for_lock else ""),
        details=make_labelled_rows(facts),
    )


def present_operation_list_warnings(running: MemberOperations) -> Iterator[Row]:
    """What the list of a member lacks."""
    if running.problem:
        yield Row("", running.problem, Status("unknown", StatusLevel.UNKNOWN))
    if running.is_truncated:
        yield Row(
            "", f"only the {len(running.operations)} longest are listed", Status("incomplete", StatusLevel.WARNING)
        )


def present_backup_lock(member: str) -> Row:
    text = f"{member} writes nothing. If the backup has ended, run `release-backup-lock {member}`."
    return Row("", text, Status("backup lock", StatusLevel.WARNING))


def operations_to_json(running: MemberOperations) -> dict[str, object]:
    return {
        "member": running.member,
        "problem": running.problem,
        "backup_lock": None if running.problem else bool(running.backup_lock_id),
        "truncated": running.is_truncated,
        "operations": [
            {
                "id": operation.id,
                "command": operation.command,
                "collection": operation.collection,
                "duration_s": round(operation.duration_s, 3),
                "client": operation.client,
                "application": operation.application,
                "user": operation.user,
                "plan": operation.plan,
                "query": operation.query,
                "waits_for_lock": operation.waits_for_lock,
                "may_write": operation.may_write,
                "protection": operation.kill_refusal_reason,
            }
            for operation in running.operations
        ],
    }
