"""The checks before a node gets another size."""

from collections.abc import Iterator

from console.change.model.plan import Check
from console.change.nodes.proofs import size_words
from console.cluster.base.bytesize import amount
from console.cluster.sizing import GIB, LEAST_CACHE_BYTES
from console.cluster.snapshot import Node, Size

BESIDE_CACHE_BYTES = GIB
"""Memory that mongod needs in addition to its cache."""
READ_WITHIN_S = 90.0
"""The maximum age of the size; it does not change by itself."""


def size_checks(there: Node, wanted: Size) -> tuple[Check, ...]:
    """Its size is known and may be changed, and the new one is possible and large enough."""
    read = there.size_age_s is not None and there.size_age_s <= READ_WITHIN_S
    because = f": {there.size_reason}" if there.size_reason else ""
    known = Check(
        says=f"size of {there.name}",
        ok=there.has_size and there.size is not None and read,
        value=(size_words(there.size) if there.size else f"unknown{because}") if there.has_size else "not configured",
        limit=f"read within {READ_WITHIN_S:g} s" if there.has_size else "configured with `size` in its [[nodes]] table",
    )
    if there.size is None:
        return (known,)
    right = Check(says=f"permission to resize {there.name}", ok=False, value=there.size_forbidden, limit="yes")
    return (
        known,
        *((right,) if there.size_forbidden else ()),
        *_range_checks(there, there.size, wanted),
        *_room_checks(there, there.size, wanted),
    )


def _range_checks(there: Node, now: Size, wanted: Size) -> Iterator[Check]:
    """Each value applies to this node and is not above its maximum."""
    for name in Size.__struct_fields__:
        asked, most = getattr(wanted, name), getattr(there.size_most, name)
        option = f"--{name.removesuffix('_bytes')}"
        if asked is not None and getattr(now, name) is None:
            yield Check(says=f"{option} for {there.name}", ok=False, value="not supported", limit="supported")
        elif asked is not None and most is not None:
            yield Check(
                says=f"{option} for {there.name}",
                ok=asked <= most,
                value=size_words(Size(**{name: asked})),
                limit=f"at most {size_words(Size(**{name: most}))}",
            )


def _room_checks(there: Node, now: Size, wanted: Size) -> Iterator[Check]:
    """The new memory is enough for what is in use, and for the cache and the rest of mongod."""
    if wanted.memory_bytes is not None:
        used = there.in_use_bytes
        yield Check(
            says=f"memory in use on {there.name}",
            ok=used is not None and wanted.memory_bytes >= used,
            value="unknown" if used is None else amount(used),
            limit=f"at most {amount(wanted.memory_bytes)}, the new size",
        )
    cache, memory = wanted.cache_bytes or now.cache_bytes, wanted.memory_bytes or now.memory_bytes
    if cache and memory and (wanted.cache_bytes or wanted.memory_bytes):
        needed = cache + BESIDE_CACHE_BYTES
        yield Check(
            says="memory for mongod",
            ok=memory >= needed,
            value=amount(memory),
            limit=f"at least {amount(needed)}: {amount(cache)} of cache and {amount(BESIDE_CACHE_BYTES)} for the rest",
        )
    if wanted.cache_bytes is not None:
        yield Check(
            says="WiredTiger cache",
            ok=wanted.cache_bytes >= LEAST_CACHE_BYTES,
            value=amount(wanted.cache_bytes),
            limit=f"at least {amount(LEAST_CACHE_BYTES)}",
        )
