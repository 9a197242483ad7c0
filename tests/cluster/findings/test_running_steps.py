"""A step that has reached only some load balancers or backends is no warning while it runs."""

import asyncio
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation
from console.cluster.findings import diagnose
from console.cluster.snapshot import Admin, Lease, Snapshot
from console.cluster.snapshot.activity import Activity, Effect
from console.presentation.rows import StatusLevel
from console.presentation.tiers import Phrase, present_pool_state
from tests.change.memory_session import memory_session
from tests.cluster.pictures import calm, with_pools
from tests.memory.balancer import MemoryBalancer


def with_running_change(snapshot: Snapshot, target: str) -> Snapshot:
    activity = Activity("drain", target, Effect.DRAIN)
    lease = Lease(owner="ann", run="1a2b", says="step 1", activity=activity, reason="kernel", fence=1, left_s=30.0)
    return replace(snapshot, lease=lease)


@pytest.mark.parametrize(
    ("code", "change"), [("pool-split", {"admin": Admin.DRAIN}), ("weights-differ", {"weight": 7})]
)
def test_only_the_target_of_the_change_may_differ(code: str, change: dict[str, object]) -> None:
    snapshot = with_pools(with_pools(calm(), "app1", balancer="lb1", **change), "app2", balancer="lb1", **change)
    findings = diagnose(with_running_change(snapshot, "app1"))
    assert {finding.subject for finding in findings if finding.code == code} == {"app2"}


@pytest.mark.virtual_time
async def test_a_slow_drain_shows_no_warning(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    set_admin = MemoryBalancer.set_admin
    is_released = asyncio.Event()

    async def set_one_backend_first(balancer: MemoryBalancer, backend: str, server: str, admin: Admin) -> None:
        if (balancer.name, backend) != ("lb1", "app"):
            await is_released.wait()
        await set_admin(balancer, backend, server, admin)

    monkeypatch.setattr(MemoryBalancer, "set_admin", set_one_backend_first)
    async with memory_session(tmp_path) as (session, world):
        run = session.start(session.make_plan("drain", "app2"), Confirmation("a test"))
        while Admin.DRAIN not in world.get_admin_states("app2"):
            await session.refresh()
        snapshot = await session.refresh()
        is_released.set()
        assert await run.wait() is Outcome.DONE
    server = snapshot.find_app_server("app2")
    assert server is not None
    assert present_pool_state(snapshot, server, "lb1") == Phrase("changing", StatusLevel.CHANGING)
    assert [finding.code for finding in snapshot.findings if finding.severity != "info"] == []
    assert present_pool_state(replace(snapshot, lease=None), server, "lb1") == Phrase("differs", StatusLevel.WARNING)
