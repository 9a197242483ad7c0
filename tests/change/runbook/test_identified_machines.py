"""Machines that only SSH can identify: the cluster file has another address for each of their nodes."""

from pathlib import Path

import pytest

from console.cluster.snapshot.machines import find_machine
from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.session import Session
from tests.change.runbook.operator import followed
from tests.change.runbook.shared_machines import NODES_BY_MACHINE, Rebooter, identify_machines, power_off, start_patch
from tests.change.sharing.colleagues import CLUSTER, open_console
from tests.memory import cluster_file, world

pytestmark = pytest.mark.virtual_time(step_s=0.5)


async def patch_until_reboot(folder: Path) -> Rebooter:
    async with open_console(folder, "ann", failover=True) as session:
        operator = Rebooter(lambda task: bool(task.stage.action))
        await followed(await start_patch(session, operator, only="app1"))
    assert "Install the patch" in operator.asked[-1]
    return operator


async def test_a_patch_stops_every_role_before_the_reboot(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    identify_machines(monkeypatch)
    operator = await patch_until_reboot(tmp_path)
    assert world(CLUSTER).primary != "db1"
    assert world(CLUSTER).stopped_nodes == NODES_BY_MACHINE["pw1"]
    assert not operator.warnings


async def test_the_prompt_names_a_node_that_may_be_there(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    identify_machines(monkeypatch, without="db1")
    [warning] = (await patch_until_reboot(tmp_path)).warnings
    assert warning.endswith("also runs db1. A reboot now can make clients fail.")


async def test_one_refresh_finds_a_machine_and_it_stays_known(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    asked = identify_machines(monkeypatch)
    text = cluster_file(CLUSTER, failover=True)
    file = ClusterFile.decode(text, tmp_path / "shop.toml", PluginLoader((find_bundled_dir("plugins"),)))
    async with Session.open(file, tmp_path, once=True) as session:
        assert find_machine((await session.refresh()).nodes, "app1").node_names == NODES_BY_MACHINE["pw1"]
        power_off("pw1")
        assert find_machine((await session.refresh()).nodes, "app1").node_names == NODES_BY_MACHINE["pw1"]
    assert asked.count("app2") == 1
