"""Lets the WiredTiger cache of a member follow its memory, where the size plugin does not set the cache itself."""

from collections.abc import Iterator

from console.base.values.bytesize import format_exact_bytes
from console.base.values.immutable import Immutable
from console.change.operations.sizes.operations import SaveCacheSize, SetCacheSize
from console.change.operations.sizes.proofs import HasCacheSize, HasStoredCacheSize
from console.change.values.plan import Check, Step
from console.cluster.sizing import compute_default_cache_bytes, compute_max_cache_bytes
from console.cluster.snapshot import Health, Member, Node, Size, Snapshot
from console.cluster.snapshot.inspection import CacheFacts
from console.cluster.snapshot.questions import CacheQuestion

STEP_TIMEOUT_S = 60.0
MIN_VISIBLE_MEMORY_FRACTION = 0.9
"""A virtual machine sees a little less memory than it was given."""
CACHE_OVERHEAD_FACTOR = 1.25
"""An estimate of the memory that each byte in the cache occupies."""


class CacheChange(Immutable, kw_only=True):
    """What a resize does with the cache."""

    old_bytes: int | None = None
    new_bytes: int | None = None
    """The new size of the cache; None if it stays as it is."""
    freed_bytes: int = 0
    """The memory that the member needs less with the new cache."""
    checks: tuple[Check, ...] = ()
    steps: tuple[Step, ...] = ()


def needs_separate_cache_resize(snapshot: Snapshot, node: Node) -> bool:
    """Whether the node is a member with data whose size plugin does not set its cache."""
    member = snapshot.find_member(node.name)
    return member is not None and not member.arbiter and node.size is not None and node.size.cache_bytes is None


def find_cache_bytes(snapshot: Snapshot, name: str) -> int | None:
    """The cache of a running member."""
    if facts := snapshot.get_inspection(CacheQuestion(name)).answer:
        return facts.size_bytes
    member = snapshot.find_member(name)
    return member.cache_bytes if member else None


def plan_cache_resize(snapshot: Snapshot, node: Node, wanted: Size) -> CacheChange:
    """The change for the requested cache, or else for the new memory."""
    member = snapshot.find_member(node.name)
    new_bytes = wanted.cache_bytes or (wanted.memory_bytes and compute_default_cache_bytes(wanted.memory_bytes))
    if member is None or not new_bytes:
        return CacheChange()
    inspection = snapshot.get_inspection(CacheQuestion(node.name))
    facts = inspection.answer
    old_bytes = find_cache_bytes(snapshot, node.name)
    is_stored = (
        facts is None or facts.configured_bytes == new_bytes or not (facts.configured_bytes or wanted.memory_bytes)
    )
    if new_bytes == old_bytes and is_stored:
        return CacheChange(old_bytes=old_bytes)
    if facts is None or facts.resize_problem:
        problem = facts.resize_problem if facts else inspection.problem
        return _plan_without_access(node, member, wanted, old_bytes, facts, problem)
    found = f"{format_exact_bytes(facts.size_bytes)}; {facts.config_path} is writable"
    return CacheChange(
        old_bytes=old_bytes,
        new_bytes=new_bytes,
        freed_bytes=max(0, min(facts.size_bytes, int(facts.used_bytes * CACHE_OVERHEAD_FACTOR)) - new_bytes),
        checks=(Check(name=f"cache of {node.name}", ok=True, actual=found, expected="changeable"),),
        steps=tuple(_make_steps(node.name, facts, new_bytes)),
    )


def _plan_without_access(
    node: Node, member: Member, wanted: Size, old_bytes: int | None, facts: CacheFacts | None, problem: str
) -> CacheChange:
    """Return the change for a cache that cannot be changed: a refusal, unless it fits or mongod adapts it.

    Such a resize needs no further permissions.
    """
    old_memory = (node.size and node.size.memory_bytes) or 0
    memory = wanted.memory_bytes or old_memory
    is_left_to_mongod = not wanted.cache_bytes and not node.can_resize_live
    if old_bytes and is_left_to_mongod and _is_automatic(old_bytes, old_memory, facts):
        new_bytes = compute_default_cache_bytes(memory)
        value = f"left to mongod, which chooses it at its start, because it cannot be changed: {problem}"
        check = Check(name=f"cache of {node.name}", ok=False, actual=value, expected="changeable", is_warning_only=True)
        freed_bytes = max(0, old_bytes - new_bytes)
        return CacheChange(old_bytes=old_bytes, new_bytes=new_bytes, freed_bytes=freed_bytes, checks=(check,))
    largest_bytes = max(old_bytes or 0, (facts and facts.configured_bytes) or 0)
    fits = memory >= old_memory or (member.health is Health.UP and largest_bytes <= compute_max_cache_bytes(memory))
    is_harmless = fits and wanted.cache_bytes in (None, old_bytes)
    check = Check(
        name=f"cache of {node.name}",
        ok=False,
        actual=f"cannot be changed{f' from {format_exact_bytes(old_bytes)}' if old_bytes else ''}: {problem}",
        expected="changeable",
        fix="" if is_harmless else "correct this, or choose memory that fits the present cache and leave out --cache",
        is_warning_only=is_harmless,
    )
    return CacheChange(old_bytes=old_bytes, checks=(check,))


def _is_automatic(cache_bytes: int, memory_bytes: int, facts: CacheFacts | None) -> bool:
    """Whether mongod seems to derive its cache from this memory; a step proves it after the start."""
    # It does if the cache is about the default for that memory: with 8 GiB, from 3.1 to 3.5 GiB.
    lowest = compute_default_cache_bytes(int(memory_bytes * MIN_VISIBLE_MEMORY_FRACTION))
    return not (facts and facts.is_size_explicit) and lowest <= cache_bytes <= compute_default_cache_bytes(memory_bytes)


def _make_steps(name: str, facts: CacheFacts, size_bytes: int) -> Iterator[Step]:
    """Yield the steps that set the cache of the running member, and write it to the configuration.

    The running member comes first, so that a rollback ends with it, also after a restart.
    """
    size = format_exact_bytes(size_bytes)
    if size_bytes != facts.size_bytes:
        yield Step(
            description=f"set the cache of {name} to {size}",
            op=SetCacheSize(name, size_bytes),
            proof=HasCacheSize(name, size_bytes),
            undo=SetCacheSize(name, facts.size_bytes),
            undo_note=f"set the cache of {name} back to {format_exact_bytes(facts.size_bytes)}",
            undo_proof=HasCacheSize(name, facts.size_bytes),
            undo_failure_stops_rollback=True,
            timeout_s=STEP_TIMEOUT_S,
        )
    if size_bytes != facts.configured_bytes:
        yield Step(
            description=f"write a cache of {size} to {facts.config_path} on {name}",
            op=SaveCacheSize(name, size_bytes),
            proof=HasStoredCacheSize(name, size_bytes),
            undo=SaveCacheSize(name, facts.configured_bytes),
            undo_note=f"restore the previous cache setting in {facts.config_path}",
            undo_proof=HasStoredCacheSize(name, facts.configured_bytes),
            undo_failure_stops_rollback=True,
            timeout_s=STEP_TIMEOUT_S,
        )
