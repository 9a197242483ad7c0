"""A load balancer that does not answer has left the cluster only if others have its clients."""

import asyncio
from pathlib import Path

import pytest

from console.base.system.error import OperatorError
from console.cluster.routing.balancer_clients import has_clients
from tests.change.engine.runs import read_plan
from tests.change.memory_session import open_cluster_file
from tests.change.repair.site import Site
from tests.memory import cluster_file

pytestmark = pytest.mark.virtual_time(step_s=0.5)


@pytest.mark.parametrize("has_virtual_address", [True, False])
async def test_a_load_balancer_that_is_silent_only_for_the_console_stays_in_the_file(
    tmp_path: Path, has_virtual_address: bool
) -> None:
    site = Site("shop")
    async with open_cluster_file(tmp_path, site.file_text if has_virtual_address else cluster_file("shop")) as session:
        await session.refresh()
        site.world.silent_hosts.add("lb1")
        await asyncio.sleep(30)
        snapshot = await session.refresh("lb1")
        assert has_clients(snapshot, snapshot.find_balancer("lb1")) is None
        with pytest.raises(OperatorError, match="it does not answer, but may still serve clients"):
            session.draft_file_update("lb1")
        assert (await read_plan(session, "stop", "app2")).blocking_checks


async def test_a_load_balancer_whose_address_has_moved_can_leave_the_file(tmp_path: Path) -> None:
    site = Site("shop")
    async with open_cluster_file(tmp_path, site.file_text) as session:
        await session.refresh()
        site.cut_power("lb1")
        await asyncio.sleep(30)
        snapshot = await session.refresh("lb1")
        assert [has_clients(snapshot, balancer) for balancer in snapshot.balancers] == [False, True]
        assert session.draft_file_update("lb1").removed_nodes == ("lb1",)
