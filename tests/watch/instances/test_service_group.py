"""Several services of a node as one."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from console.cluster.snapshot import ServiceState
from console.cluster.snapshot.inspection import Verification
from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.ports.protocols import Completed, NodeProcess, Refused
from console.watch.inspection.logs import read_log
from console.watch.instances.plugin_instances import PluginFactory, PluginInstances
from console.watch.instances.service_group import ServiceGroup
from tests.change.memory_session import memory_session
from tests.memory import World

pytestmark = pytest.mark.virtual_time


async def test_services_stop_in_reverse_order_and_can_run_partly(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        group = ServiceGroup({name: session.plugins.services[name] for name in ("app1", "app2")})
        await group.turn("stop")
        assert world.command_log == ["app2: systemctl stop app2", "app1: systemctl stop app1"]
        assert (await group.look()).state is ServiceState.STOPPED
        world.unstartable_nodes.add("app2")
        with pytest.raises(Refused, match="job failed"):
            await group.turn("start")
        assert (await group.look()).state is ServiceState.PARTIAL


@pytest.mark.parametrize("program", ["docker", "podman"])
async def test_a_list_of_containers_has_one_command_and_one_log(program: str) -> None:
    logs = {
        "php": "2026-11-23T03:00:01Z old\n2026-11-23T03:00:03Z failure\n  trace\n",
        "web": "2026-11-23T03:00:02Z request\n2026-11-23T03:00:04Z answer\n",
    }

    async def run(argv: list[str], **_: object) -> Completed:
        return Completed(status=0, stdout=logs[argv[-1]], stderr="")

    text = 'name = "shop"\n[shell]\nplugin = "ssh"\n[[nodes]]\nname = "app1"\naddress = "app1"\n'
    file = ClusterFile.decode(text, Path("shop.toml"), PluginLoader((find_bundled_dir("plugins"),)))
    shells = SimpleNamespace(on=lambda _: SimpleNamespace(run=run))
    group = PluginFactory(file, shells).make("service", {"plugin": program, "container": ["php", "web"]}, "$", "app1")
    first, second = group.command("stop").split(" && ")
    assert (f"{program} stop -t 60 web" in first, f"{program} stop -t 60 php" in second) == (True, True)
    log = await read_log(PluginInstances(balancers={}, shell_name_by_node={}, services={"app1": group}), "app1", 4)
    assert [line.split()[-1] for line in log.lines] == ["request", "failure", "trace", "answer"]


async def test_one_service_must_run_the_node_and_all_must_be_able_to_start(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        group = ServiceGroup({name: session.plugins.services[name] for name in ("app1", "app2")})
        assert (await group.verify_process(NodeProcess(node="app2"))).is_passed is True
        assert (await group.verify_process(NodeProcess(node="app3"))).is_passed is False
        session.plugins.services["app2"].world = World(config_error_by_node={"app1": "unknown directive"})
        assert await group.verify_configuration("app1") == Verification(False, "unknown directive")
