"""What a new number of workers means for the memory of an application server, and for its sessions."""

from collections.abc import Iterator
from math import ceil

from msgspec.structs import replace

from console.base.values.bytesize import format_bytes
from console.base.values.text import pluralize
from console.change.values.plan import Check, Plan
from console.cluster.fault_tolerance.capacity import estimate_server_sessions
from console.cluster.fault_tolerance.impact import Risk, RiskKind
from console.cluster.remaining_traffic import is_out_of_service
from console.cluster.snapshot import Admin, Node, Size, Snapshot

MAX_MEMORY_USAGE = 0.9
"""The share of the memory that workers may use. The rest is a reserve: a request can need more than the mean."""


def check_memory_for_workers(node: Node, wanted: Size, reserved_bytes: int) -> Iterator[Check]:
    """Check that the workers fit, if there are to be more of them or less memory.

    Each worker is assumed to need what one needs now. That is an estimate, so it only warns.

    `reserved_bytes` is what the rest of its machine needs.
    """
    before = node.size.workers if node.size else None
    if not before or not (_has_more_workers(node, wanted) or _has_less_memory(node, wanted)):
        return
    workers = wanted.workers or before
    name = f"memory for {pluralize(workers, 'worker')} on {node.name}"
    available = _find_available_bytes(node, wanted, reserved_bytes)
    if not node.service_memory_bytes or available is None:
        unknown = "its memory" if node.service_memory_bytes else "the memory that its workers use now"
        actual = f"not checked: {unknown} is unknown"
        fix = "compare them on its host; a `read` command can report `memory_bytes` and `in_use_bytes`"
        yield Check(name=name, ok=False, actual=actual, expected="enough", fix=fix, is_warning_only=True)
        return
    each = node.service_memory_bytes / before
    usable = MAX_MEMORY_USAGE * available
    fitting = int(usable / each)
    yield Check(
        name=name,
        ok=workers <= fitting,
        actual=f"about {format_bytes(int(each * workers))}, at the {format_bytes(int(each))} that one uses now",
        expected=f"at most {MAX_MEMORY_USAGE:.0%} of the {format_bytes(available)} available",
        fix=f"choose at most --workers {fitting}, or more memory" if fitting else "give it more memory first",
        is_warning_only=True,
        is_harm=True,
    )


def list_worker_notes(snapshot: Snapshot, node: Node, wanted: Size) -> Iterator[str]:
    """Yield notes on what the plan could only estimate, or not compare at all."""
    if node.size is None or "app" not in node.roles:
        return
    if _has_less_memory(node, wanted) and not node.size.workers:
        yield f"Not checked: whether all workers of {node.name} fit into the new memory. Their number is unknown."
    elif node.service_memory_bytes and (_has_more_workers(node, wanted) or _has_less_memory(node, wanted)):
        yield "The memory for the workers is estimated from their use now. If they are idle, they will need more."
    server = snapshot.find_app_server(node.name)
    is_uncounted = server and server.is_serving and estimate_server_sessions(snapshot, node.name) is None
    if _has_fewer_workers(node, wanted) and is_uncounted:
        yield f"Not checked: whether the workers that are left are enough. The sessions of {node.name} are not counted."


def warn_of_worker_reload(snapshot: Snapshot, plan: Plan, node: Node, wanted: Size) -> Plan:
    """Return the plan with a warning if it changes the workers of a running server that can get requests.

    Most programs reload for that, and the console cannot see whether that is graceful. So the plan is not safe.
    """
    server = snapshot.find_app_server(node.name)
    if server is None or not wanted.workers:
        return plan
    entries = server.entries
    if all(entry.known and entry.admin is not Admin.READY for entry in entries) and is_out_of_service(server):
        return plan
    risk = "can fail if the new number of workers needs a reload, as in PHP-FPM without `process_control_timeout`"
    fix = f"run `maint {server.name}` first and `ready {server.name}` afterwards, or set `live = false` for its size"
    name = f"requests in flight on {server.name}"
    check = Check(
        name=name, ok=False, actual=f"they {risk}", expected="none", fix=fix, is_warning_only=True, is_harm=True
    )
    return replace(plan, checks=(*plan.checks, check))


def list_worker_risks(snapshot: Snapshot, node: Node, wanted: Size) -> tuple[Risk, ...]:
    """The risk that its part of the peak would wait for a worker, at once or after the loss of another server."""
    if not (wanted.workers and _has_fewer_workers(node, wanted)):
        return ()
    for after_loss, condition in ((False, ""), (True, " if another server is lost")):
        sessions = estimate_server_sessions(snapshot, node.name, after_loss=after_loss) or 0.0
        if sessions > wanted.workers:
            demand = f"{node.name} gets {pluralize(ceil(sessions), 'session')} at the peak{condition}"
            shortage = f"afterwards {demand}, too many for {pluralize(wanted.workers, 'worker')}"
            return (Risk(RiskKind.WEAKNESS, shortage),)
    return ()


def _find_available_bytes(node: Node, wanted: Size, reserved_bytes: int) -> int | None:
    """Return the node's own limit, or what its machine has left if that is less.

    A virtual machine grows with its limit.
    """
    limit = wanted.memory_bytes or (node.size.memory_bytes if node.size else None)
    if not node.memory_bytes or (wanted.memory_bytes or 0) > node.memory_bytes:
        return limit
    left = max(0, node.memory_bytes - reserved_bytes)
    return min(limit, left) if limit else left


def _has_more_workers(node: Node, wanted: Size) -> bool:
    return bool(node.size and node.size.workers and wanted.workers and wanted.workers > node.size.workers)


def _has_fewer_workers(node: Node, wanted: Size) -> bool:
    return bool(node.size and node.size.workers and wanted.workers and wanted.workers < node.size.workers)


def _has_less_memory(node: Node, wanted: Size) -> bool:
    before = node.size.memory_bytes if node.size else None
    return bool(before and wanted.memory_bytes and wanted.memory_bytes < before)
