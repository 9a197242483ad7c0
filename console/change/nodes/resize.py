"""resize: change the memory, CPUs, cache or workers of a node, and read the new size inside it."""

from collections.abc import Callable, Mapping

from msgspec.structs import replace

from console.change.members.configuration import check_backup_lock
from console.change.model.action import Action, Parameter, Reversal, Setting, Settings, Value
from console.change.model.plan import Plan, PlanError, Step, make_wait_step
from console.change.nodes import checks as node_checks
from console.change.nodes import service as node
from console.change.nodes.operations import Resize
from console.change.nodes.proofs import ServiceIs, SizeIs, size_words
from console.change.nodes.size_checks import size_checks
from console.change.pools.down_balancers import skip_down_balancers
from console.cluster.base.bytesize import ByteSize, amount
from console.cluster.sizing import MIB, cache_for
from console.cluster.snapshot import ServiceState, Size, Snapshot
from console.cluster.snapshot.activity import Effect


def _has(field: str) -> Callable[[Snapshot, str], bool]:
    """Whether a node has this value; also true while its size is unknown."""

    def has(snapshot: Snapshot, target: str) -> bool:
        there = snapshot.node(target)
        return there is None or there.size is None or getattr(there.size, field) is not None

    return has


PARAMETERS = (
    Parameter(name="memory", kind=ByteSize, default=0, says="Memory, such as 8GiB", default_means="unchanged"),
    Parameter(
        name="cpus", kind=float, default=0.0, says="Number of CPUs", default_means="unchanged", least=0, most=1024
    ),
    Parameter(
        name="cache",
        kind=ByteSize,
        default=0,
        says="WiredTiger cache",
        default_means="calculated from the memory",
        tier="replica_set",
        applies=_has("cache_bytes"),
    ),
    Parameter(
        name="workers",
        kind=int,
        default=0,
        says="Number of workers (concurrent requests)",
        default_means="unchanged",
        least=0,
        most=100_000,
        tier="app",
        applies=_has("workers"),
    ),
    *node.PARAMETERS,
)


def plan(snapshot: Snapshot, target: str, parameters: Mapping[str, Value]) -> Plan:
    """Take it out of service, resize it, start it, read its size, and put it back into service."""
    parts = node.find(snapshot, target)
    wanted = _wanted(parts, parameters)
    turn = not parts.node.size_live or wanted.cache_bytes is not None
    checks = node_checks.checks(snapshot, parts, parameters) if turn else check_backup_lock(snapshot.member(target))
    return Plan(
        title=f"Resize {target}" + (f" to {_short(wanted, parameters)}" if wanted != Size() else ""),
        checks=(*size_checks(parts.node, wanted), *checks),
        steps=_steps(snapshot, parts, parameters, wanted, turn) if wanted != Size() else (),
        impact=node.impact_of(snapshot, parts, parameters),
        fingerprint=node.fingerprint(snapshot, parts),
        notes=(*(node.notes(snapshot, parts) if turn else ()), *_notes(wanted)),
    )


def settings(snapshot: Snapshot, target: str, given: Mapping[str, Value]) -> Settings:
    """The current size, and how far each value can be changed."""
    there = node.find(snapshot, target).node
    now, most, found = there.size, there.size_most, {}
    if now is None:
        return {}
    if now.memory_bytes is not None:
        used = "" if there.in_use_bytes is None else f"{amount(there.in_use_bytes)} in use; "
        possible = used + _at_most(most.memory_bytes, there.memory_bytes, now.memory_bytes, amount)
        found["memory"] = Setting(now=now.memory_bytes, possible=possible, shown=amount(now.memory_bytes))
    if now.cpus is not None:
        found["cpus"] = Setting(now=now.cpus, possible=_at_most(most.cpus, there.cpus, now.cpus))
    if now.cache_bytes is not None:
        memory = int(given.get("memory", 0))
        follows = cache_for(memory) if memory not in (0, now.memory_bytes) else None
        shown = amount(now.cache_bytes)
        found["cache"] = Setting(now=now.cache_bytes, possible="follows the memory", shown=shown, follows=follows)
    if now.workers is not None:
        found["workers"] = Setting(now=now.workers, possible="requests at the same time")
    return found


def _at_most(most: float | None, host: int | None, now: float, unit: Callable[[int], str] | None = None) -> str:
    if most is not None:
        return f"at most {unit(int(most)) if unit else f'{most:g}'}"
    if host is not None and host > now:  # a virtual machine is its own host, which says nothing about the maximum
        return f"the host has {unit(host) if unit else host}"
    return "maximum unknown"


def _short(wanted: Size, parameters: Mapping[str, Value]) -> str:
    """The new size for a title, without a cache that follows the memory."""
    cache = wanted.cache_bytes if parameters["cache"] or wanted.memory_bytes is None else None
    return size_words(replace(wanted, cache_bytes=cache), memory_suffix="")


def _wanted(parts: node.NodeParts, parameters: Mapping[str, Value]) -> Size:
    """The values that differ from the current ones."""
    now = parts.node.size
    memory, cache = int(parameters["memory"]), int(parameters["cache"])
    if not cache and memory and now and now.cache_bytes is not None:
        cache = cache_for(memory)
    if now is None or cache != now.cache_bytes:
        cache = cache // MIB * MIB  # as mongod rounds it
    asked = Size(
        cpus=float(parameters["cpus"]) or None,
        memory_bytes=memory or None,
        cache_bytes=cache or None,
        workers=int(parameters["workers"]) or None,
    )
    if now is None:
        return asked
    if asked == Size():
        raise PlanError(
            f"No new size for {parts.node.name}: enter a value for memory, cpus, cache or workers (--memory 8GiB)"
        )
    differs = (name for name in Size.__struct_fields__ if getattr(asked, name) != getattr(now, name))
    return Size(**{name: getattr(asked, name) for name in differs})


def _steps(
    snapshot: Snapshot, parts: node.NodeParts, parameters: Mapping[str, Value], wanted: Size, turn: bool
) -> tuple[Step, ...]:
    name = parts.node.name
    before = (parts.node.size or Size()).only(wanted)
    resized = Step(
        does=f"resize {name} to {size_words(wanted)}",
        op=Resize(name, wanted),
        expects=ServiceIs(name, ServiceState.STOPPED) if turn else None,
        proof=SizeIs(name, wanted),
        undo=Resize(name, before),
        undone=SizeIs(name, before),
        patience_s=60.0,
    )
    read = make_wait_step(f"read the new size inside {name}", SizeIs(name, wanted), 60.0)
    return node.steps(snapshot, parts, parameters, (resized,), (read,)) if turn else (resized,)


def _notes(wanted: Size) -> tuple[str, ...]:
    if wanted.cache_bytes is None:
        return ()
    return (f"The WiredTiger cache is set to {amount(wanted.cache_bytes)} when the member starts.",)


def _reverse(plan: Plan, before: Snapshot) -> Reversal | None:
    node = before.node(plan.target)
    size = (node.size if node else None) or Size()
    was = {"memory": size.memory_bytes, "cpus": size.cpus, "cache": size.cache_bytes, "workers": size.workers}
    given = {name for name in was if plan.parameters.get(name)}
    if "memory" in given:  # the cache was resized with it
        given.add("cache")
    values = tuple((name, value) for name, value in was.items() if value is not None and name in given)
    return Reversal(action=plan.action, target=plan.target, parameters=values) if values else None


ACTION = Action(
    name="resize",
    does="Change the memory, CPUs, cache or workers of a node, taking it out of service if needed",
    tier="node",
    effect=Effect.RESIZE,
    draft=skip_down_balancers(plan),
    reverse=_reverse,
    resume_checks=node_checks.resume_checks,
    parameters=PARAMETERS,
    settings=settings,
    targets=lambda snapshot: tuple(n.name for n in snapshot.nodes if n.has_size and "balancer" not in n.roles),
)
