"""Two services of the cluster in memory as one."""

from pathlib import Path

import pytest

from console.cluster.snapshot import ServiceState
from console.ports.protocols import Refused
from console.ports.service_group import ServiceGroup
from tests.change.memory_session import memory_session


async def test_services_stop_in_reverse_order_and_can_run_partly(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        group = ServiceGroup({name: session.plugins.services[name] for name in ("app1", "app2")})
        await group.turn("stop")
        assert world.commands == ["app2: systemctl stop app2", "app1: systemctl stop app1"]
        assert (await group.look()).state is ServiceState.STOPPED
        world.unstartable_nodes.add("app2")
        with pytest.raises(Refused, match="job failed"):
            await group.turn("start")
        assert (await group.look()).state is ServiceState.PARTIAL
