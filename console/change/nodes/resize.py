"""resize: change the memory, CPUs, cache or workers of a node, and read the new size inside it."""

from collections.abc import Callable, Mapping

from msgspec.structs import replace

from console.change.members.configuration import check_backup_lock
from console.change.model.action import Action, CurrentSetting, CurrentSettings, Parameter, Reversal, Value
from console.change.model.plan import Plan, PlanError, Step, make_wait_step
from console.change.nodes import service
from console.change.nodes.checks import check_resume, check_stop
from console.change.nodes.operations import Resize
from console.change.nodes.proofs import HasServiceState, HasSize, format_size
from console.change.nodes.size_checks import check_size
from console.change.pools.down_balancers import skip_down_balancers
from console.cluster.base.bytesize import ByteSize, format_bytes
from console.cluster.sizing import MIB, compute_default_cache
from console.cluster.snapshot import ServiceState, Size, Snapshot
from console.cluster.snapshot.activity import Effect


def _make_field_test(field: str) -> Callable[[Snapshot, str], bool]:
    """Whether a node has this value; also true while its size is unknown."""

    def has_field(snapshot: Snapshot, target: str) -> bool:
        host = snapshot.node(target)
        return host is None or host.size is None or getattr(host.size, field) is not None

    return has_field


PARAMETERS = (
    Parameter(
        name="memory", value_type=ByteSize, default=0, description="Memory, such as 8GiB", default_meaning="unchanged"
    ),
    Parameter(
        name="cpus",
        value_type=float,
        default=0.0,
        description="Number of CPUs",
        default_meaning="unchanged",
        minimum=0,
        maximum=1024,
    ),
    Parameter(
        name="cache",
        value_type=ByteSize,
        default=0,
        description="WiredTiger cache",
        default_meaning="calculated from the memory",
        tier="replica_set",
        applies_to=_make_field_test("cache_bytes"),
    ),
    Parameter(
        name="workers",
        value_type=int,
        default=0,
        description="Number of workers (concurrent requests)",
        default_meaning="unchanged",
        minimum=0,
        maximum=100_000,
        tier="app",
        applies_to=_make_field_test("workers"),
    ),
    *service.PARAMETERS,
)


def make_plan(snapshot: Snapshot, target: str, parameters: Mapping[str, Value]) -> Plan:
    """Take it out of service, resize it, start it, read its size, and put it back into service."""
    roles = service.find_roles(snapshot, target)
    wanted = _compute_size_change(roles, parameters)
    restart = not roles.node.can_resize_live or wanted.cache_bytes is not None
    checks = check_stop(snapshot, roles, parameters) if restart else check_backup_lock(snapshot.member(target))
    return Plan(
        title=f"Resize {target}" + (f" to {_format_title_size(wanted, parameters)}" if wanted != Size() else ""),
        checks=(*check_size(roles.node, wanted), *checks),
        steps=_make_steps(snapshot, roles, parameters, wanted, restart) if wanted != Size() else (),
        impact=service.assess_downtime(snapshot, roles, parameters),
        fingerprint=service.make_fingerprint(snapshot, roles),
        notes=(*(service.list_notes(snapshot, roles) if restart else ()), *_list_notes(wanted)),
    )


def read_settings(snapshot: Snapshot, target: str, given: Mapping[str, Value]) -> CurrentSettings:
    """The current size, and how far each value can be changed."""
    host = service.find_roles(snapshot, target).node
    size, limit, settings = host.size, host.max_size, {}
    if size is None:
        return {}
    if size.memory_bytes is not None:
        used = "" if host.service_memory_bytes is None else f"{format_bytes(host.service_memory_bytes)} in use; "
        hint = used + _describe_limit(limit.memory_bytes, host.memory_bytes, size.memory_bytes, format_bytes)
        text = format_bytes(size.memory_bytes)
        settings["memory"] = CurrentSetting(value=size.memory_bytes, range_hint=hint, display_text=text)
    if size.cpus is not None:
        settings["cpus"] = CurrentSetting(value=size.cpus, range_hint=_describe_limit(limit.cpus, host.cpus, size.cpus))
    if size.cache_bytes is not None:
        memory = int(given.get("memory", 0))
        derived = compute_default_cache(memory) if memory not in (0, size.memory_bytes) else None
        text = format_bytes(size.cache_bytes)
        settings["cache"] = CurrentSetting(
            value=size.cache_bytes, range_hint="follows the memory", display_text=text, derived_value=derived
        )
    if size.workers is not None:
        settings["workers"] = CurrentSetting(value=size.workers, range_hint="requests at the same time")
    return settings


def _describe_limit(
    limit: float | None, total: int | None, size: float, unit: Callable[[int], str] | None = None
) -> str:
    if limit is not None:
        return f"at most {unit(int(limit)) if unit else f'{limit:g}'}"
    if total is not None and total > size:  # a virtual machine is its own host, which says nothing about the maximum
        return f"the host has {unit(total) if unit else total}"
    return "maximum unknown"


def _format_title_size(wanted: Size, parameters: Mapping[str, Value]) -> str:
    """The new size for a title, without a cache that follows the memory."""
    cache = wanted.cache_bytes if parameters["cache"] or wanted.memory_bytes is None else None
    return format_size(replace(wanted, cache_bytes=cache), memory_suffix="")


def _compute_size_change(roles: service.NodeRoles, parameters: Mapping[str, Value]) -> Size:
    """The values that differ from the current ones."""
    size = roles.node.size
    memory, cache = int(parameters["memory"]), int(parameters["cache"])
    if not cache and memory and size and size.cache_bytes is not None:
        cache = compute_default_cache(memory)
    if size is None or cache != size.cache_bytes:
        cache = cache // MIB * MIB  # as mongod rounds it
    requested = Size(
        cpus=float(parameters["cpus"]) or None,
        memory_bytes=memory or None,
        cache_bytes=cache or None,
        workers=int(parameters["workers"]) or None,
    )
    if size is None:
        return requested
    if requested == Size():
        fix = "enter a value for memory, cpus, cache or workers (--memory 8GiB)"
        raise PlanError(f"No new size for {roles.node.name}: {fix}")
    changed = (name for name in Size.__struct_fields__ if getattr(requested, name) != getattr(size, name))
    return Size(**{name: getattr(requested, name) for name in changed})


def _make_steps(
    snapshot: Snapshot, roles: service.NodeRoles, parameters: Mapping[str, Value], wanted: Size, restart: bool
) -> tuple[Step, ...]:
    name = roles.node.name
    before = (roles.node.size or Size()).only(wanted)
    resize = Step(
        description=f"resize {name} to {format_size(wanted)}",
        op=Resize(name, wanted),
        precondition=HasServiceState(name, ServiceState.STOPPED) if restart else None,
        proof=HasSize(name, wanted),
        undo=Resize(name, before),
        undo_proof=HasSize(name, before),
        timeout_s=60.0,
    )
    verify = make_wait_step(f"read the new size inside {name}", HasSize(name, wanted), 60.0)
    return service.make_restart_steps(snapshot, roles, parameters, (resize,), (verify,)) if restart else (resize,)


def _list_notes(wanted: Size) -> tuple[str, ...]:
    if wanted.cache_bytes is None:
        return ()
    return (f"The WiredTiger cache is set to {format_bytes(wanted.cache_bytes)} when the member starts.",)


def _find_reversal(plan: Plan, before: Snapshot) -> Reversal | None:
    node = before.node(plan.target)
    size = (node.size if node else None) or Size()
    previous = {"memory": size.memory_bytes, "cpus": size.cpus, "cache": size.cache_bytes, "workers": size.workers}
    given = {name for name in previous if plan.parameters.get(name)}
    if "memory" in given:  # the cache was resized with it
        given.add("cache")
    values = tuple((name, value) for name, value in previous.items() if value is not None and name in given)
    return Reversal(action=plan.action, target=plan.target, parameters=values) if values else None


ACTION = Action(
    name="resize",
    description="Change the memory, CPUs, cache or workers of a node, taking it out of service if needed",
    tier="node",
    effect=Effect.RESIZE,
    draft_plan=skip_down_balancers(make_plan),
    find_reversal=_find_reversal,
    check_resume=check_resume,
    parameters=PARAMETERS,
    read_settings=read_settings,
    list_targets=lambda snapshot: tuple(
        n.name for n in snapshot.nodes if n.has_size and service.can_move_clients(snapshot, n)
    ),
)
