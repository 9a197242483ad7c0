"""resize: change the memory, CPUs, cache, workers or disk of a node, and read the new size inside it."""

from collections.abc import Callable, Mapping

from msgspec.structs import replace

from console.base.values.abridged import Abridged
from console.base.values.bytesize import ByteSize, format_bytes, format_exact_bytes
from console.base.values.text import inflect, join_names
from console.change.actions.members.elections import plan_elections
from console.change.actions.nodes import service
from console.change.actions.nodes.checks import check_resume, check_stop
from console.change.actions.sizes.cache import (
    CacheChange,
    find_cache_bytes,
    needs_separate_cache_resize,
    plan_cache_resize,
)
from console.change.actions.sizes.checks import (
    check_cache_of_peer,
    check_memory_in_use,
    check_memory_of_machine,
    check_resize_allowed,
    measure_memory_of_others,
)
from console.change.actions.sizes.disk import plan_disk_resize, read_current_disk_size
from console.change.actions.sizes.workers import (
    check_memory_for_workers,
    list_worker_notes,
    list_worker_risks,
    warn_of_worker_reload,
)
from console.change.operations.members.member_state import check_backup_lock
from console.change.operations.nodes.host_checks import check_sized_application
from console.change.operations.nodes.operations import Resize
from console.change.operations.nodes.proofs import HasServiceState, NodeHasSize
from console.change.operations.sizes.proofs import CacheWithinLimit
from console.change.values.action import (
    Action,
    CurrentParameterValue,
    CurrentParameterValues,
    Parameter,
    ParameterValue,
    ReverseAction,
)
from console.change.values.plan import Check, Plan, PlanError, Step, make_wait_step
from console.cluster.fault_tolerance.impact import Risk, RiskKind
from console.cluster.sizing import MIB, compute_default_cache_bytes, compute_max_cache_bytes
from console.cluster.snapshot import Node, ServiceState, Size, Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.node import format_size
from console.cluster.snapshot.questions import CacheQuestion, DiskQuestion


def _has_cache(snapshot: Snapshot, target: str) -> bool:
    """Whether the target has a cache that can be resized; also true while its size is unknown."""
    node = snapshot.find_node(target)
    if node is None or node.size is None:
        return True
    return node.size.cache_bytes is not None or needs_separate_cache_resize(snapshot, node)


def _has_workers(snapshot: Snapshot, target: str) -> bool:
    node = snapshot.find_node(target)
    return node is None or node.size is None or node.size.workers is not None


SIZE_PARAMETERS = (
    Parameter(
        name="memory",
        value_type=ByteSize,
        default=0,
        description="Memory, such as 8GiB",
        default_description="unchanged",
    ),
    Parameter(
        name="cpus",
        value_type=float,
        default=0.0,
        description="Number of CPUs",
        default_description="unchanged",
        minimum=0,
        maximum=1024,
    ),
    Parameter(
        name="cache",
        value_type=ByteSize,
        default=0,
        description="WiredTiger cache",
        default_description="calculated from the memory",
        tier="replica_set",
        applies_to=_has_cache,
    ),
    Parameter(
        name="workers",
        value_type=int,
        default=0,
        description="Number of workers (concurrent requests)",
        default_description="unchanged",
        minimum=0,
        maximum=100_000,
        tier="app",
        applies_to=_has_workers,
    ),
    Parameter(
        name="disk",
        value_type=ByteSize,
        default=0,
        description="Disk or logical volume of the data directory, such as 200GiB; it can only grow",
        default_description="unchanged",
        applies_to=lambda snapshot, target: (node := snapshot.find_node(target)) is None or node.has_disk_config,
        omit_default_from_plan=True,
    ),
)
PARAMETERS = (*SIZE_PARAMETERS, *service.PARAMETERS)


def make_plan(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    """Plan the resize. The disk comes first: a restart may rename its devices, and needs free space."""
    roles = service.find_node_components(snapshot, target)
    disk_bytes = int(parameters["disk"])
    node = roles.node
    wanted = _compute_size_change(snapshot, roles, parameters)
    disk = plan_disk_resize(snapshot, node, disk_bytes)
    cache = None
    is_only_disk = wanted == Size() and (disk_bytes or (node.has_disk_config and not node.has_size_config))
    title_size = wanted
    if needs_separate_cache_resize(snapshot, node):
        cache = plan_cache_resize(snapshot, node, wanted)
        wanted = replace(wanted, cache_bytes=None)
        title_size = title_size if cache.checks else wanted
    needs_release = _needs_release(node, wanted, cache)
    is_live = node.can_resize_live and wanted.cache_bytes is None and not needs_release
    # Before a value is entered, the checks of a restart are shown only if every change would need one.
    restart = not is_live and (wanted != Size() or not (disk_bytes or node.has_disk_config or cache))
    title = _make_title(target, _format_title_size(title_size, parameters), disk_bytes)
    changes_memory_or_cpus = bool(wanted.memory_bytes or wanted.cpus)
    leftover = _describe_leftover(node, wanted)
    plan = Plan(
        title=title,
        checks=(
            *(() if is_only_disk else check_resize_allowed(node, wanted, cache)),
            *(check_sized_application(snapshot, target) if changes_memory_or_cpus else ()),
            *check_memory_for_workers(node, wanted, measure_memory_of_others(snapshot, node)),
            *check_memory_of_machine(snapshot, node, wanted),
            *check_cache_of_peer(snapshot, node, wanted),
            *disk.checks,
            *(check_stop(snapshot, roles, parameters) if restart else check_backup_lock(snapshot.find_member(target))),
        ),
        steps=(*disk.steps, *_make_steps(snapshot, roles, parameters, wanted, cache or CacheChange(), restart=restart)),
        risks=(
            *([Risk(RiskKind.IRREVERSIBLE, "the disk cannot be made smaller again")] if disk.steps else ()),
            *(service.list_stop_risks(snapshot, roles) if restart else ()),
            *list_worker_risks(snapshot, node, wanted),
        ),
        reassurance="" if restart else "nothing is stopped",
        state_fingerprint=service.make_state_fingerprint(snapshot, roles),
        notes=(
            *(service.list_plan_notes(snapshot, roles) if restart else ()),
            *list_worker_notes(snapshot, node, wanted),
            *_list_notes(wanted, needs_release),
            *(node.resize_notes if changes_memory_or_cpus else ()),
            *([f"After a rollback, {leftover}."] if leftover else ()),
        ),
    )
    return plan if restart else warn_of_worker_reload(snapshot, plan, node, wanted)


def _make_title(target: str, size: str, disk_bytes: int) -> str:
    sizes = [size] if size else []
    if disk_bytes:
        sizes.append(f"{format_exact_bytes(disk_bytes)} of disk")
    return f"Resize {target} to {', '.join(sizes)}" if sizes else f"Resize {target}"


def _needs_release(node: Node, wanted: Size, cache: CacheChange | None) -> bool:
    """Whether only a restart frees enough memory: a running mongod keeps most of it when its cache shrinks."""
    if not (node.can_resize_live and cache and cache.freed_bytes and wanted.memory_bytes):
        return False
    return (node.service_memory_bytes or 0) > wanted.memory_bytes


def _is_live(plan: Plan) -> bool:
    return bool(plan.steps) and not any(step.op.stopped_service or step.op.started_service for step in plan.steps)


def _check_resume(snapshot: Snapshot, plan: Plan) -> tuple[Check, ...]:
    """Return the checks before a resize is resumed.

    A service that keeps running may use more memory than before the interruption.
    """
    if not _is_live(plan):
        return check_resume(snapshot, plan)
    node = service.find_node(snapshot, plan.target)
    sizes = (s.op.size for s in plan.steps if isinstance(s.op, Resize))
    in_use = (check_memory_in_use(node, size.memory_bytes) for size in sizes if size.memory_bytes)
    return (*in_use, *check_backup_lock(snapshot.find_member(plan.target)))


def read_current_values(snapshot: Snapshot, target: str, given: Mapping[str, ParameterValue]) -> CurrentParameterValues:
    """The current size, and how far each value can be changed."""
    host = service.find_node_components(snapshot, target).node
    size = host.size
    limit = host.max_size
    settings = {}
    disk = {"disk": read_current_disk_size(snapshot, target)} if host.has_disk_config else {}
    if size is None:
        return disk
    if needs_separate_cache_resize(snapshot, host):
        size = replace(size, cache_bytes=find_cache_bytes(snapshot, target))
    if size.memory_bytes is not None:
        used = "" if host.service_memory_bytes is None else f"{format_bytes(host.service_memory_bytes)} in use; "
        hint = used + _describe_limit(limit.memory_bytes, host.memory_bytes, size.memory_bytes, format_bytes)
        text = format_bytes(size.memory_bytes)
        settings["memory"] = CurrentParameterValue(value=size.memory_bytes, range_hint=hint, display_text=text)
    if size.cpus is not None:
        hint = _describe_limit(limit.cpus, host.cpus, size.cpus)
        settings["cpus"] = CurrentParameterValue(value=size.cpus, range_hint=hint)
    if size.cache_bytes is not None:
        memory = int(given.get("memory", 0))
        derived = compute_default_cache_bytes(memory) if memory not in (0, size.memory_bytes) else None
        text = format_bytes(size.cache_bytes)
        settings["cache"] = CurrentParameterValue(
            value=size.cache_bytes, range_hint="follows the memory", display_text=text, implied_new_value=derived
        )
    if size.workers is not None:
        settings["workers"] = CurrentParameterValue(value=size.workers, range_hint="requests at the same time")
    return settings | disk


def _describe_limit(
    limit: float | None, total: int | None, size: float, unit: Callable[[int], str] | None = None
) -> str:
    if limit is not None:
        return f"at most {unit(int(limit)) if unit else f'{limit:g}'}"
    if total is not None and total > size:  # a virtual machine is its own host, which says nothing about the maximum
        return f"host has {unit(total) if unit else total}"
    return "maximum unknown"


def _format_title_size(wanted: Size, parameters: Mapping[str, ParameterValue]) -> str:
    """The new size for a title, without a cache that follows the memory."""
    cache = wanted.cache_bytes if parameters["cache"] or wanted.memory_bytes is None else None
    return format_size(replace(wanted, cache_bytes=cache), memory_suffix="")


def _compute_size_change(
    snapshot: Snapshot, roles: service.NodeComponents, parameters: Mapping[str, ParameterValue]
) -> Size:
    """The values that differ from the current ones."""
    size = roles.node.size
    memory = int(parameters["memory"])
    cache = int(parameters["cache"])
    if not cache and memory and size and size.cache_bytes is not None:
        cache = compute_default_cache_bytes(memory)
    if size is None or cache != size.cache_bytes:
        cache = cache // MIB * MIB or cache  # as mongod rounds it
    requested = Size(
        cpus=float(parameters["cpus"]) or None,
        memory_bytes=memory or None,
        cache_bytes=cache or None,
        workers=int(parameters["workers"]) or None,
    )
    if size is None:
        return requested
    if requested == Size() and not parameters["disk"]:
        names = (parameter.name for parameter in SIZE_PARAMETERS if parameter.applies_to(snapshot, roles.node.name))
        fix = f"enter a value for {join_names(names, 'or')}, such as `--memory 8GiB`"
        raise PlanError(f"No new size for {roles.node.name}: {fix}")
    changed = (name for name in Size.__struct_fields__ if getattr(requested, name) != getattr(size, name))
    return Size(**{name: getattr(requested, name) for name in changed})


def _make_steps(
    snapshot: Snapshot,
    roles: service.NodeComponents,
    parameters: Mapping[str, ParameterValue],
    wanted: Size,
    cache: CacheChange,
    *,
    restart: bool,
) -> tuple[Step, ...]:
    """Return the steps that change memory, CPUs, workers and cache.

    The cache changes while the node has the larger memory, so that it fits at every step, and in a rollback.
    """
    if wanted == Size():
        return cache.steps
    name = roles.node.name
    before = (roles.node.size or Size()).only(wanted)
    unit = roles.node.size_subject
    subject = f"{unit} on {name}" if unit else name
    resize = Step(
        description=Abridged(
            f"resize {subject} to {format_size(wanted)}",
            f"resize {unit or 'it'} to {format_size(wanted, memory_suffix='')}",
        ),
        op=Resize(name, wanted),
        precondition=HasServiceState(name, ServiceState.STOPPED) if restart else None,
        proof=NodeHasSize(name, wanted),
        undo=Resize(name, before),
        undo_note=f"resize {subject} back to {format_size(before)}",
        undo_leftover=_describe_leftover(roles.node, wanted),
        undo_proof=NodeHasSize(name, before),
        timeout_s=60.0,
    )
    verify = [
        make_wait_step(Abridged(f"read the new size inside {name}", "verify its size"), NodeHasSize(name, wanted), 60.0)
    ]
    shrinks = (wanted.memory_bytes or 0) < (before.memory_bytes or 0)
    if shrinks and cache.old_bytes:
        fits = CacheWithinLimit(name, compute_max_cache_bytes(wanted.memory_bytes or 0))
        verify.append(make_wait_step(f"read the cache of {name}", fits, 60.0))
    steps = service.make_restart_steps(snapshot, roles, parameters, (resize,), tuple(verify)) if restart else (resize,)
    return (*cache.steps, *steps) if shrinks else (*steps, *cache.steps)


def _describe_leftover(node: Node, wanted: Size) -> str:
    """Return what a rollback leaves changed; empty if it is exact.

    A rollback cannot remove the first limit of a container, and sets it to the size of the host instead.
    Nor can it remove a drop-in of systemd, which then overrules a limit that is later written into the unit.
    """
    before = (node.size or Size()).only(wanted).known
    if paths := [path for name, path in node.new_limit_files if name in before]:
        verb = inflect(len(paths), "overrules", "overrule")
        return f"{node.name} has its former size, but keeps {join_names(paths)}, which {verb} its unit file"
    limit = format_size(Size(**{name: before[name] for name in node.irremovable_limits if name in before}))
    if not limit:
        return ""
    return f"{node.name} keeps a limit of {limit}, the size of its host, until it is created again; it had none before"


def _list_notes(wanted: Size, needs_release: bool) -> tuple[str, ...]:
    if needs_release:
        return ("The member is restarted: it uses more than the new memory, and does not return it while it runs.",)
    if wanted.cache_bytes is None:
        return ()
    return (Abridged(f"The WiredTiger cache is set to {format_bytes(wanted.cache_bytes)} when the member starts."),)


def _find_reversal(plan: Plan, before: Snapshot) -> ReverseAction | None:
    node = before.find_node(plan.target)
    size = (node.size if node else None) or Size()
    previous = {"memory": size.memory_bytes, "cpus": size.cpus, "cache": size.cache_bytes, "workers": size.workers}
    cache = before.get_inspection(CacheQuestion(plan.target)).answer
    if size.cache_bytes is None and cache and not cache.resize_problem:
        previous["cache"] = cache.size_bytes
    given = {name for name in previous if plan.parameters.get(name)}
    if "memory" in given:  # the cache was resized with it
        given.add("cache")
    values = tuple((name, value) for name, value in previous.items() if value is not None and name in given)
    disk_bytes = int(plan.parameters.get("disk", 0))
    notes = (f"The disk stays at {format_bytes(disk_bytes)}: it cannot be made smaller.",) if disk_bytes else ()
    return ReverseAction(action=plan.action, target=plan.target, parameters=values, notes=notes) if values else None


ACTION = Action(
    name="resize",
    description="Change the memory, CPUs, cache, workers or disk of a node, taking it out of service if needed",
    tier="node",
    effect=Effect.RESIZE,
    keeps_target_in_service=_is_live,
    draft_plan=plan_elections(make_plan),
    changes_pools=True,
    find_reversal=_find_reversal,
    check_resume=_check_resume,
    question_types=(CacheQuestion, DiskQuestion),
    parameters=PARAMETERS,
    read_current_values=read_current_values,
    list_targets=lambda snapshot: tuple(
        n.name
        for n in snapshot.nodes
        if (n.has_size_config or n.has_disk_config) and service.can_redirect_traffic(snapshot, n)
    ),
)
