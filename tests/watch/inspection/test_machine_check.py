"""Only evidence for another node refuses: wrong connections, and unusual sites that are correct."""

import asyncio
from collections.abc import Collection
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest
from msgspec.structs import replace

from console.api import Machine, NodeLine, ServiceState, ServiceView, Verification
from console.cluster.snapshot.questions import InspectionTopic
from console.cluster.views import ResolvedHostsView
from console.watch.inspection.machine_check import MachineCheck
from console.watch.instances.plugin_instances import PluginInstances

pytestmark = pytest.mark.virtual_time

VIRTUAL_IP = "10.0.0.100"
ROLES = {"app": "app", "db": "member", "lb": "balancer"}
IPS = {name: f"10.0.0.{number}" for number, name in enumerate(("app1", "app2", "db1", "db2", "lb1", "lb2"), 1)}


class Site:
    """Six nodes on their own machines; it is also their shell plugin."""

    def __init__(self) -> None:
        self.nodes = {name: NodeLine(name=name, address=ip, roles=(ROLES[name[:-1]],)) for name, ip in IPS.items()}
        self.machines = {
            name: Machine(hostname=name, instance_id=name, ips=frozenset({ip, "127.0.0.1"})) for name, ip in IPS.items()
        }
        self.ssh = {name: name for name in IPS}
        self.units = {name: name[:-1] for name in IPS}
        self.asked: list[str] = []

    async def read_machine(self, host: str, names: Collection[str], *, with_containers: bool = False) -> Machine:
        self.asked.append(host)
        if host not in self.machines:
            await asyncio.Event().wait()
        machine = self.machines[host]
        return replace(machine, ips_by_name={name: ips for name, ips in machine.ips_by_name.items() if name in names})

    def change_machine(self, name: str, **fields: object) -> None:
        self.machines[name] = replace(self.machines[name], **fields)

    def set_addresses(self, pattern: str) -> None:
        for number, (name, node) in enumerate(self.nodes.items(), 1):
            self.nodes[name] = replace(node, address=pattern.format(name=name, number=number))

    async def verify(
        self, name: str, state: ServiceState = ServiceState.RUNNING, *, is_up: bool = True
    ) -> Verification:
        look = AsyncMock(return_value=ServiceView(node=name, state=state))
        services = {node: SimpleNamespace(command=unit.format, look=look) for node, unit in self.units.items()}
        plugins = PluginInstances(balancers={}, shells=self, shell_name_by_node=self.ssh, services=services)
        nodes = list(self.nodes.values())
        check = MachineCheck(
            plugins, nodes, self.nodes[name], InspectionTopic.MACHINE, virtual_ips=[VIRTUAL_IP], is_answering=is_up
        )
        return await check.verify()

    async def list_problems(self) -> dict[str, tuple[bool | None, str]]:
        results = {name: await self.verify(name) for name in self.nodes}
        return {name: (result.is_passed, result.detail) for name, result in results.items() if not result.is_passed}


@pytest.fixture
def site(monkeypatch: pytest.MonkeyPatch) -> Site:
    """The console resolves no name, like a bastion behind a proxy."""
    monkeypatch.setattr(
        "console.watch.inspection.machine_check.resolve_hosts", AsyncMock(return_value=ResolvedHostsView(addresses=()))
    )
    return Site()


def expect_refusals(**owners: str) -> dict[str, tuple[bool, str]]:
    return {node: (False, f"SSH for {node} leads to the machine of {owner}") for node, owner in owners.items()}


def use_debian_names(site: Site) -> None:
    site.set_addresses("{name}.test")
    for name in IPS:
        known = {f"{other}.test": frozenset({"127.0.1.1" if other == name else ip}) for other, ip in IPS.items()}
        site.change_machine(name, ips_by_name=known)


async def test_one_question_confirms_an_ordinary_machine(site: Site) -> None:
    assert await site.list_problems() == {}
    assert site.asked == list(IPS)


@pytest.mark.parametrize("has_names", [False, True])
@pytest.mark.parametrize("is_alias", [False, True])
@pytest.mark.parametrize("owners", [{"app2": "app1"}, {"db2": "db1"}, {"lb1": "lb2", "lb2": "lb1"}])
async def test_a_wrong_host_is_refused(site: Site, owners: dict[str, str], is_alias: bool, has_names: bool) -> None:
    if has_names:
        use_debian_names(site)
    if is_alias:
        site.machines |= {node: site.machines[owner] for node, owner in owners.items()}
    else:
        site.ssh |= owners
    assert await site.list_problems() == expect_refusals(**owners)
    for node, owner in owners.items():
        result = await site.verify(node, ServiceState.STOPPED, is_up=False)
        assert result.is_passed is False
        assert (f"`Host {node}`" if is_alias else f'`ssh = "{owner}"`') in result.fix


@pytest.mark.parametrize("pattern", ["192.0.2.{number}", "192.0.2.1", "127.0.0.{number}", "localhost", "{name}.test"])
@pytest.mark.parametrize("are_clones", [False, True])
async def test_nat_and_forwarded_ports_pass(site: Site, pattern: str, are_clones: bool) -> None:
    site.set_addresses(pattern)
    for name in IPS if are_clones else ():
        site.change_machine(name, hostname="app1", ips=frozenset({"10.0.2.15"}))
    assert await site.list_problems() == {}


async def test_behind_nat_two_nodes_cannot_be_one_service(site: Site) -> None:
    site.set_addresses("192.0.2.{number}")
    site.change_machine("app1", hostname="vm17")
    site.ssh["app2"] = "app1"
    site.machines["db2"] = site.machines["db1"]
    assert await site.list_problems() == expect_refusals(app2="app1", db2="db1")


async def test_another_network_may_use_the_address_of_a_node(site: Site) -> None:
    site.change_machine("db2", ips=frozenset({IPS["db1"]}))
    assert await site.list_problems() == {}


@pytest.mark.parametrize("pattern", ["10.0.0.1", "10.0.0.{number}", "127.0.0.{number}"])
async def test_all_nodes_may_share_one_host(site: Site, pattern: str) -> None:
    site.set_addresses(pattern)
    site.change_machine("app1", ips=frozenset(IPS.values()))
    site.ssh = dict.fromkeys(IPS, "app1")
    site.units = {name: name for name in IPS}
    assert await site.list_problems() == {}


async def test_a_container_on_the_machine_of_another_node_can_be_stopped_and_started(site: Site) -> None:
    site.ssh["app2"] = "app1"
    site.units["app2"] = "container"
    assert (await site.verify("app2", ServiceState.STOPPED, is_up=False)).is_passed is None
    assert await site.list_problems() == expect_refusals(app2="app1")
    site.change_machine("app1", container_ips=frozenset({IPS["app2"]}))
    assert await site.list_problems() == {}


async def test_the_machine_of_another_role_is_refused_unless_the_service_runs_there(site: Site) -> None:
    site.ssh["db1"] = "app1"
    for state, is_up in ((ServiceState.UNKNOWN, True), (ServiceState.UNKNOWN, False), (ServiceState.STOPPED, True)):
        result = await site.verify("db1", state, is_up=is_up)
        assert {"db1": (result.is_passed, result.detail)} == expect_refusals(db1="app1")
    assert (await site.verify("db1")).is_passed is None
    site.nodes["db1"] = replace(site.nodes["db1"], also=(IPS["app1"],))
    assert await site.list_problems() == {}


async def test_a_virtual_address_is_refused_also_for_its_holder(site: Site) -> None:
    site.change_machine("lb1", connected_ip=VIRTUAL_IP)
    result = await site.verify("lb1")
    assert (result.is_passed, f"uses the virtual address {VIRTUAL_IP}" in result.detail) == (False, True)


async def test_a_silent_host_is_not_checked_and_hides_no_mismatch(site: Site) -> None:
    site.machines["app2"] = site.machines.pop("app1")
    assert await site.list_problems() == {"app1": (None, "app1: no answer within 5 s")} | expect_refusals(app2="app1")
