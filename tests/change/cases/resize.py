"""Examples of `resize`."""

from functools import partial
from random import Random

from console.cluster.snapshot import Admin, Snapshot
from tests.change.action_cases import ActionCase, Example
from tests.faults.killed_actions import Asked, Case, any_of, lasting, runs, servers
from tests.faults.state import State
from tests.memory import World
from tests.memory.member_files import DEFAULT_CACHE

MIB = 2**20


def choose_size(snapshot: Snapshot, chance: Random, names: list[str]) -> Asked | None:
    """A size that differs from the current one: workers of a server, the cache of a member."""
    found = any_of(names, chance)
    node = snapshot.find_node(found[0]) if found else None
    if node is None or node.size is None:
        return None
    if node.size.workers:
        return node.name, {"workers": "6" if node.size.workers == 8 else "8"}
    return node.name, {"cache": f"{288 if node.size.cache_bytes == 256 * MIB else 256}MiB"}


def is_sized(now: State, asked: Asked) -> bool:
    """The size is the requested one, and the service runs."""
    target, wanted = asked
    cache, _, workers = next(iter(now.of(f"size {target}")), "").partition(" ")
    if "workers" in wanted:
        return workers == wanted["workers"] and runs(now, asked)
    return cache == str(int(wanted["cache"].removesuffix("MiB")) * MIB) and runs(now, asked)


def give_own_cache(world: World, *, live: bool = True) -> None:
    """db2 has 4 GiB, and a cache of 1 GiB that its size plugin does not set."""
    world.files["db2"].cache, world.supports_live_resize = DEFAULT_CACHE, live


CACHE_REVERSAL = f"resize db2 --memory {4096 * MIB} --cache {1024 * MIB}"
INSPECTED_EXAMPLES = (
    Example("db2", {"disk": "200GiB"}),
    *(
        Example("db2", {"memory": memory}, CACHE_REVERSAL, arrange=partial(give_own_cache, live=live))
        for memory in ("2GiB", "8GiB")
        for live in (True, False)
    ),
)
CASE = ActionCase(
    examples=(
        Example("db2", {"memory": 8192 * MIB}, f"resize db2 --memory {4096 * MIB} --cache {1024 * MIB}"),
        Example("app1", {"memory": 8192 * MIB, "cpus": 4.0}, f"resize app1 --memory {4096 * MIB} --cpus 2.0"),
        *INSPECTED_EXAMPLES,
    ),
    kills=(
        Case(
            "resize a server",
            "resize",
            lambda snapshot, chance: choose_size(snapshot, chance, servers(snapshot, Admin.READY)),
            is_sized,
        ),
        Case(
            "resize a secondary",
            "resize",
            lambda snapshot, chance: choose_size(snapshot, chance, lasting(snapshot)),
            is_sized,
        ),
    ),
)
