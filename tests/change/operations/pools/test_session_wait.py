"""How old workers and the grace period decide the wait for sessions."""

import asyncio
from collections.abc import Sequence

import pytest

from console.change.operations.pools import session_wait
from console.change.operations.pools.operations import BackendServer
from console.change.operations.pools.session_wait import NoSessions, SessionDrainMonitor
from console.cluster.snapshot import Admin
from console.ports.protocols import OldWorkers
from console.watch.instances.plugin_instances import PluginInstances
from tests.cluster.pictures import calm, with_pools
from tests.memory.balancer import MemoryBalancer

pytestmark = pytest.mark.virtual_time

PLACES = (BackendServer("lb1", "app", "app2"),)
DRAINED = with_pools(calm(), "app2", admin=Admin.DRAIN, sessions=0, queue=0)


class ScriptedBalancer(MemoryBalancer):
    def __init__(self, *results: OldWorkers) -> None:
        self._results = list(results)

    async def find_old_workers(self, addresses: Sequence[str]) -> OldWorkers:
        return self._results.pop(0)


def make_wait(*results: OldWorkers, counted: bool = True) -> SessionDrainMonitor:
    reach = PluginInstances(balancers={"lb1": ScriptedBalancer(*results)}, shell_name_by_node={})
    return SessionDrainMonitor(NoSessions(PLACES, () if counted else PLACES), reach, 60.0)


@pytest.mark.parametrize(
    ("workers", "since_s", "holds", "text"),
    [
        (OldWorkers(), 1, True, "no session left on lb1"),
        (OldWorkers(process_ids=(7,), connections=2), 999, False, "1 old worker (PID 7) with 2 connections to app2"),
        (OldWorkers(process_ids=(7,)), 999, False, "unknown number of connections"),
        (OldWorkers(process_ids=(7,), connections=0), 29, False, "waiting for a grace period of 30 s"),
        (OldWorkers(process_ids=(7,), connections=0, reload_age_s=31), 1, True, "without a connection to app2"),
        (OldWorkers(problem="no shell"), 29, False, "cannot be seen (no shell)"),
        (OldWorkers(problem="no shell"), 31, True, "cannot be seen (no shell)"),
    ],
)
async def test_the_result(workers: OldWorkers, since_s: float, holds: bool, text: str) -> None:
    result = await make_wait(workers).evaluate(DRAINED, since_s)
    assert result.is_satisfied is holds
    assert text in result.message
    assert ("no session left" in result.message) is (workers == OldWorkers())


async def test_a_failed_read_does_not_end_the_wait_for_a_known_worker() -> None:
    wait = make_wait(OldWorkers(process_ids=(7,), connections=1), OldWorkers(problem="timeout"), OldWorkers())
    for holds in (False, False, True):
        assert (await wait.evaluate(DRAINED, 50)).is_satisfied is holds
        await asyncio.sleep(session_wait.POLL_INTERVAL_S)


@pytest.mark.parametrize(("admin", "holds"), [(Admin.DRAIN, False), (Admin.MAINT, True)])
async def test_uncounted_sticky_clients_can_arrive_until_the_maintenance(admin: Admin, holds: bool) -> None:
    snapshot = with_pools(DRAINED, "app2", admin=admin, sessions=None, sticky=True)
    assert (await make_wait(OldWorkers(), counted=False).evaluate(snapshot, 1)).is_satisfied is holds
