"""The cache follows the memory where the size plugin does not set it."""

import re
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.base.values.outcome import Outcome
from console.change.values.plan import Plan
from console.cluster.sizing import GIB, MIB
from console.cluster.snapshot import Size
from console.session import Session
from tests.change.action_cases import complete, read_all, start_confirmed
from tests.change.actions.maintenance.planning import make_plan, read_refusals
from tests.change.memory_session import memory_session
from tests.memory import World
from tests.memory.member_files import DEFAULT_CACHE

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time(step_s=0.5)]

LARGE_CACHE = replace(DEFAULT_CACHE, size_bytes=8 * GIB, configured_bytes=8 * GIB, used_bytes=7 * GIB)
Cluster = tuple[Session, World]


@pytest.fixture
async def cluster(tmp_path: Path) -> AsyncIterator[Cluster]:
    async with memory_session(tmp_path) as (session, world):
        world.sizes["db2"], world.supports_live_resize = Size(cpus=2.0, memory_bytes=17 * GIB), True
        world.files["db2"].cache, world.used_memory_bytes = LARGE_CACHE, 300 * MIB
        yield session, world


def list_operations(plan: Plan) -> str:
    return " ".join(type(step.op).__name__ for step in plan.steps)


@pytest.mark.parametrize(
    ("parameters", "operations", "cache_bytes"),
    [
        ({"memory": "1GiB"}, "SetCacheSize SaveCacheSize Resize", 256 * MIB),
        ({"memory": "33GiB"}, "Resize SetCacheSize SaveCacheSize", 16 * GIB),
        ({"cache": "2GiB"}, "SetCacheSize SaveCacheSize", 2 * GIB),
        ({"cpus": 4}, "Resize", 8 * GIB),
    ],
)
async def test_a_live_resize_has_no_downtime(
    cluster: Cluster, parameters: dict, operations: str, cache_bytes: int
) -> None:
    session, world = cluster
    plan = await make_plan(session, "resize", "db2", **parameters)
    assert list_operations(plan) == operations
    assert (plan.impact.after, plan.impact.considerations, plan.text_to_type) == (plan.impact.before, (), None)
    await complete(session, plan)
    assert world.files["db2"].cache == replace(LARGE_CACHE, size_bytes=cache_bytes, configured_bytes=cache_bytes)


async def test_a_plan_that_only_warns_without_the_cache_waits_for_it(cluster: Cluster) -> None:
    session, _ = cluster
    await session.refresh("db2")
    plan = await session.wait_for_plan("resize", "db2", {"memory": "33GiB"})
    assert list_operations(plan) == "Resize SetCacheSize SaveCacheSize"


async def test_a_warm_member_is_restarted_to_free_its_memory(cluster: Cluster) -> None:
    session, world = cluster
    world.used_memory_bytes = 9 * GIB
    plan = await make_plan(session, "resize", "db2", memory="4GiB")
    assert list_operations(plan) == "SetCacheSize SaveCacheSize StartOrStopService Resize StartOrStopService Wait Wait"
    assert (plan.blocking_checks, plan.impact.is_routine) == ((), True)
    world.files["db2"].cache = replace(LARGE_CACHE, used_bytes=GIB)
    assert "memory in use on db2: 9 GiB" in await read_refusals(session, "resize", "db2", memory="4GiB")


@pytest.mark.parametrize(
    ("parameters", "is_refused"),
    [
        ({"memory": "9GiB"}, False),
        ({"memory": "32GiB"}, False),
        ({"memory": "8.9GiB"}, True),
        ({"cache": "1GiB"}, True),
    ],
)
async def test_without_permissions_only_a_cache_that_fits_may_stay(
    cluster: Cluster, parameters: dict, is_refused: bool
) -> None:
    session, world = cluster
    world.files["db2"].cache = replace(LARGE_CACHE, resize_problem="no privilege")
    plan = await make_plan(session, "resize", "db2", **parameters)
    check = next(check for check in plan.checks if "no privilege" in check.actual)
    assert (check.result, bool(plan.blocking_checks)) == ("failed" if is_refused else "warning", is_refused)


@pytest.mark.parametrize(("chosen_bytes", "outcome"), [(GIB, Outcome.DONE), (8 * GIB, Outcome.FAILED)])
async def test_a_cache_that_mongod_chooses_is_proved(cluster: Cluster, chosen_bytes: int, outcome: Outcome) -> None:
    session, world = cluster
    world.files["db2"].cache = replace(
        LARGE_CACHE, resize_problem="no privilege", is_size_explicit=False, configured_bytes=chosen_bytes
    )
    world.supports_live_resize = False
    assert await start_confirmed(session, await make_plan(session, "resize", "db2", memory="3GiB")).wait() is outcome
    assert world.sizes["db2"].memory_bytes == (3 if outcome is Outcome.DONE else 17) * GIB


@pytest.mark.parametrize("live", [True, False])
async def test_a_failed_resize_restores_the_cache(cluster: Cluster, live: bool) -> None:
    session, world = cluster
    world.nodes_ignoring_resize, world.supports_live_resize = {"db2"}, live
    run = start_confirmed(session, await make_plan(session, "resize", "db2", memory="2GiB"))
    assert (await run.wait(), world.files["db2"].cache) == (Outcome.FAILED, LARGE_CACHE)


@pytest.mark.parametrize("cache", ["1KiB", "255MiB", "16.5GiB"])
async def test_an_impossible_cache_is_refused(cluster: Cluster, cache: str) -> None:
    assert "at least" in await read_refusals(cluster[0], "resize", "db2", cache=cache)


async def test_the_command_of_the_finding_ends_it(cluster: Cluster) -> None:
    session, world = cluster
    world.sizes["db2"] = Size(cpus=2.0, memory_bytes=GIB)
    [finding] = [finding for finding in (await read_all(session)).findings if finding.code == "cache-too-large"]
    [cache] = re.findall(r"`resize db2 --cache (\w+)`", finding.message)
    after = await complete(session, await make_plan(session, "resize", "db2", cache=cache))
    assert finding.code not in {other.code for other in after.findings}
