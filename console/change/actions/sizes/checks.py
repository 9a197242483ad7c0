"""The checks before a node gets another size."""

from collections.abc import Collection, Iterator

from msgspec.structs import replace

from console.base.values.bytesize import format_bytes
from console.base.values.text import join_names
from console.change.actions.sizes.cache import CacheChange
from console.change.operations.members.fixes import UNREAD_FIX
from console.change.values.plan import Check
from console.change.values.proof import is_outdated
from console.cluster.sizing import GIB, MIN_CACHE_BYTES, MONGOD_OVERHEAD_BYTES
from console.cluster.snapshot import Node, Size, Snapshot
from console.cluster.snapshot.machines import find_shared_machine
from console.cluster.snapshot.node import format_size
from console.cluster.snapshot.services import list_service_nodes

MAX_SIZE_READING_AGE_S = 90.0
"""The age up to which a size is relied on. It can be long, because a size does not change by itself."""
MIN_MEMORY_FOR_OTHER_ROLES_BYTES = GIB
"""The memory kept for the system and the other roles of a machine, if they use less now or their use is unknown."""


def check_resize_allowed(node: Node, wanted: Size, cache: CacheChange | None = None) -> tuple[Check, ...]:
    """Check that the node's size is known and may be changed, and that the new one is possible and large enough.

    `cache` is given for a member whose size plugin does not set its cache.
    """
    checks = [_check_size_known(node)]
    if node.size is None:
        return tuple(checks)
    if denial := node.resize_denial_reason:
        checks.append(
            Check(
                name=f"permission to resize {node.name}",
                ok=False,
                actual=denial,
                expected="yes",
                fix="correct this, or change the size by hand",
            ).mark_if_unanswered(denial)
        )
    checks += _check_definition(node, wanted)
    return (*checks, *_check_limits(node, node.size, wanted), *_check_memory(node, node.size, wanted, cache))


def check_memory_in_use(node: Node, memory_bytes: int, freed_bytes: int = 0) -> Check:
    """Check that the memory in use fits into the new size, apart from the part of the cache that a restart frees."""
    used = node.service_memory_bytes
    value = "unknown" if used is None else format_bytes(used)
    if used and used > memory_bytes and freed_bytes:
        used = max(0, used - freed_bytes)
        value += f"; about {format_bytes(used)} with the smaller cache"
    if "member" in node.roles:
        fix = "choose more, or restart it first"
    else:
        fix = "choose more, or lower --workers first" if node.size and node.size.workers else "choose more"
    return Check(
        name=f"memory in use on {node.name}",
        ok=used is not None and memory_bytes >= used,
        actual=value,
        expected=f"at most {format_bytes(memory_bytes)}, the new size",
        fix=UNREAD_FIX if used is None else fix,
    )


def check_memory_of_machine(snapshot: Snapshot, node: Node, wanted: Size) -> Iterator[Check]:
    """Check that the new size leaves the other nodes of its machine what they need.

    A limit is no reservation, so this only warns.
    """
    sharing = list_service_nodes(snapshot.nodes, node.name) if wanted.memory_bytes else [node.name]
    others = _list_other_nodes(snapshot, node, sharing)
    total = node.memory_bytes
    if not others or not total:
        return
    if wanted.memory_bytes:
        claimed = wanted.memory_bytes
    elif wanted.cache_bytes:
        claimed = wanted.cache_bytes + MONGOD_OVERHEAD_BYTES
    else:
        return
    if wanted.memory_bytes and wanted.memory_bytes > total:
        return  # the machine itself grows, or the check of the largest size refuses
    needed = max(MIN_MEMORY_FOR_OTHER_ROLES_BYTES, measure_memory_of_others(snapshot, node))
    yield Check(
        name=f"memory left on {node.machine} for {join_names(other.name for other in others)}",
        ok=total - claimed >= needed,
        actual=f"{format_bytes(max(0, total - claimed))} of {format_bytes(total)}",
        expected=f"at least {format_bytes(needed)}",
        fix="choose less, or give the machine more memory",
        is_warning_only=True,
        is_harm=True,
    )


def check_cache_of_peer(snapshot: Snapshot, node: Node, wanted: Size) -> Iterator[Check]:
    """Yield a failed check if this would shrink the memory of a member in the same service.

    Less memory for such a service must be planned for that member, so that its cache fits.
    """
    member = snapshot.find_member_of_service(node.name)
    before_bytes = node.size.memory_bytes if node.size else None
    shrinks = wanted.memory_bytes and before_bytes and wanted.memory_bytes < before_bytes
    if member and member.name != node.name and shrinks:
        yield Check(
            name=f"cache of {member.name}, which shares this memory",
            ok=False,
            actual="not changed by this plan",
            expected="made to fit",
            fix=f"run `resize {member.name}` instead; it needs the same `size` in its [[nodes]] table",
        )


def measure_memory_of_others(snapshot: Snapshot, node: Node) -> int:
    """All that the machine uses besides this node; without its own use, what the other services report.

    It is at least what the other members there need with a full cache, because one that has just started uses little.
    """
    others = _list_other_nodes(snapshot, node, list_service_nodes(snapshot.nodes, node.name))
    members = filter(None, (snapshot.find_member(other.name) for other in others))
    full_bytes = sum(member.cache_bytes + MONGOD_OVERHEAD_BYTES for member in members if member.cache_bytes)
    if node.memory_used_bytes and node.service_memory_bytes is not None:
        return max(full_bytes, node.memory_used_bytes - node.service_memory_bytes)
    return max(full_bytes, sum(other.service_memory_bytes or 0 for other in others))


def _list_other_nodes(snapshot: Snapshot, node: Node, excluded: Collection[str]) -> list[Node]:
    """Return the nodes on the same machine, except the excluded ones."""
    machine = find_shared_machine(snapshot.nodes, node.name)
    return [other for other in machine.nodes if other.name not in excluded] if machine else []


def _check_size_known(node: Node) -> Check:
    name = f"size of {node.name}"
    if not node.has_size_config:
        expected = "configured with `size` in its [[nodes]] table"
        return Check(name=name, ok=False, actual="not configured", expected=expected, fix="add it to the cluster file")
    reason = f": {node.size_read_error}" if node.size_read_error else ""
    return Check(
        name=name,
        ok=node.size is not None and not is_outdated(node.size_reading_age_s, MAX_SIZE_READING_AGE_S),
        actual=format_size(node.size, is_rounded=True) if node.size else f"unknown{reason}",
        expected=f"read within {MAX_SIZE_READING_AGE_S:g} s",
        fix=f"check the host of {node.name}, and its `size` in the cluster file",
    ).mark_if_unanswered(node.size_read_error)


def _check_definition(node: Node, wanted: Size) -> Iterator[Check]:
    """Yield a failed check if the new size would not last, because a file has another one.

    A member would then have its old memory, but its larger cache.
    """
    definition = node.size_definition
    if definition is None or not (missing := definition.list_missing_settings(wanted)):
        return
    fix = f"set {join_names(missing)} for {definition.place}"
    if definition.problem:
        actual = f"unknown: {definition.problem}"
        fix = definition.problem_fix or f"correct this and {fix}, or set that and create {node.name} again by hand"
    else:
        actual = format_size(definition.size.only(wanted))
    yield Check(
        name=f"size of {node.name} {definition.occasion}",
        ok=False,
        actual=actual,
        expected="the new size",
        fix=fix,
    ).mark_if_unanswered(definition.problem)


def _check_limits(node: Node, current: Size, wanted: Size) -> Iterator[Check]:
    """Check that each value applies to this node, and is not above its maximum."""
    for name in Size.__struct_fields__:
        value = getattr(wanted, name)
        maximum = getattr(node.max_size, name)
        option = f"--{name.removesuffix('_bytes')}"
        if value is not None and getattr(current, name) is None:
            yield Check(
                name=f"{option} for {node.name}",
                ok=False,
                actual="not supported",
                expected="supported",
                fix=f"leave out {option}",
            )
        elif value is not None and maximum is not None:
            yield Check(
                name=f"{option} for {node.name}",
                ok=value <= maximum,
                actual=format_size(Size(**{name: value})),
                expected=f"at most {format_size(Size(**{name: maximum}))}",
                fix="choose less",
            )


def _check_memory(node: Node, current: Size, wanted: Size, own_cache: CacheChange | None) -> Iterator[Check]:
    """Check that the new memory is enough for what is in use, and for the cache and the rest of mongod."""
    if own_cache:
        yield from own_cache.checks
        current = replace(current, cache_bytes=own_cache.old_bytes)
        wanted = replace(wanted, cache_bytes=own_cache.new_bytes)
        freed_bytes = own_cache.freed_bytes
    else:
        freed_bytes = max(0, (current.cache_bytes or 0) - wanted.cache_bytes) if wanted.cache_bytes else 0
    if wanted.memory_bytes is not None:
        yield check_memory_in_use(node, wanted.memory_bytes, freed_bytes)
    cache = wanted.cache_bytes or current.cache_bytes
    limit = wanted.memory_bytes or current.memory_bytes
    memory = limit or node.memory_bytes
    if not memory and wanted.cache_bytes and wanted.cache_bytes > (current.cache_bytes or 0):
        yield Check(
            name="memory for mongod",
            ok=False,
            actual=f"not checked: the memory of {node.name} is unknown",
            expected=f"at least {format_bytes(wanted.cache_bytes + MONGOD_OVERHEAD_BYTES)}",
            fix="compare it on its host; a `read` command can report `memory_bytes`",
            is_warning_only=True,
        )
    if cache and memory and (wanted.cache_bytes or wanted.memory_bytes):
        needed = cache + MONGOD_OVERHEAD_BYTES
        is_improvement = cache <= (current.cache_bytes or 0) and memory >= (current.memory_bytes or 0)
        is_smallest = own_cache is not None and cache <= MIN_CACHE_BYTES <= memory // 2
        yield Check(
            name="memory for mongod",
            ok=memory >= needed,
            actual=format_bytes(memory),
            expected=f"at least {format_bytes(needed)}: "
            f"{format_bytes(cache)} of cache and {format_bytes(MONGOD_OVERHEAD_BYTES)} for the rest",
            fix="choose more --memory, or less --cache",
            is_warning_only=is_improvement or is_smallest or not limit,  # the host that was read may not be its own
            is_harm=not (is_improvement or is_smallest),
        )
    if wanted.cache_bytes is not None:
        yield Check(
            name="WiredTiger cache",
            ok=wanted.cache_bytes >= MIN_CACHE_BYTES,
            actual=format_bytes(wanted.cache_bytes),
            expected=f"at least {format_bytes(MIN_CACHE_BYTES)}",
            fix="choose a larger --cache",
        )
