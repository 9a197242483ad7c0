"""Tests that the SSH connection of a node does not lead to the machine of another node.

A machine without the address of its node is normal behind NAT, so only evidence for another node fails the test.
"""

import asyncio
from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress

from console.base.secrets import hide_secrets
from console.base.system.tasks import run_together
from console.base.values.address import normalize_host
from console.base.values.reason import describe_timeout
from console.base.values.text import join_names
from console.cluster.identity.machines import (
    Evidence,
    Machine,
    find_evidence,
    has_hostname,
    have_common_address,
    have_same_role_and_port,
    list_host_names,
    list_node_ips,
)
from console.cluster.layout import NodeLine
from console.cluster.snapshot import ServiceState
from console.cluster.snapshot.inspection import Verification
from console.cluster.snapshot.questions import InspectionTopic
from console.ports.capabilities import supports
from console.ports.protocols import IdentifiesMachines, ShellError, UsesShell
from console.watch.inspection.dns import resolve_hosts
from console.watch.instances.plugin_instances import PluginInstances
from console.watch.instances.service_identity import identify_services

READ_TIMEOUT_S = 5.0
"""The time limit for each question to a machine. One that is down must not delay a repair for long."""
RESOLVE_TIMEOUT_S = 0.5
"""The time limit for resolving names.

A bastion may get no answer from any name server, and must not wait for one in every plan.
"""


def find_shell_name(plugins: PluginInstances, test: InspectionTopic, node: str) -> str:
    """The host that this test asks; empty if there is none, or if it cannot be asked."""
    if not supports(plugins.shells, IdentifiesMachines):
        return ""
    if test is InspectionTopic.INSTALLATION_MACHINE and node not in plugins.installation_readers:
        return ""
    if test is not InspectionTopic.BALANCER_MACHINE:
        return plugins.shell_name_by_node.get(node, "")
    balancer = plugins.balancers.get(node)
    return balancer.shell_name if supports(balancer, UsesShell) else ""


class MachineCheck:
    """One test of one connection. Nothing is kept between tests, because a name may lead elsewhere at any time."""

    def __init__(
        self,
        plugins: PluginInstances,
        nodes: Sequence[NodeLine],
        node: NodeLine,
        test: InspectionTopic,
        *,
        virtual_ips: Collection[str],
        is_answering: bool,
    ) -> None:
        """Prepare the test. `is_answering` says that the node works now, as a server, a member or a load balancer."""
        self._plugins = plugins
        self._others = [other for other in nodes if not have_common_address(node, other)]
        self._node = node
        self._test = test
        self._host = find_shell_name(plugins, test, node.name)
        self._virtual_ips = set(map(normalize_host, virtual_ips))
        self._is_answering = is_answering
        self._resolved: dict[str, frozenset[str]] = {}

    async def verify(self) -> Verification | None:
        """Test that the connection leads to the node's own machine; None if there is no connection to test."""
        try:
            return await self._verify() if self._host else None
        except ShellError as error:
            return Verification(None, hide_secrets(str(error)), is_unanswered=True)
        except TimeoutError:
            return Verification(None, str(describe_timeout(READ_TIMEOUT_S).add_context(self._host)), is_unanswered=True)

    async def _verify(self) -> Verification:
        """Ask the machine for its addresses, and judge them.

        In the usual case one command decides; other nodes are compared only if the own address is missing.
        """
        node = self._node
        machine = await self._read(self._host, [node])
        if self._find_evidence(node, machine) is not Evidence.ADDRESS:
            await self._resolve([node])
        if self._find_evidence(node, machine) is Evidence.ADDRESS:
            result = Verification(True, f"SSH leads to {machine.hostname}, which has its address")
        else:
            result = await self._compare_with_others(machine)
        if result.is_passed is False or machine.connected_ip not in self._virtual_ips:
            return result
        detail = f"SSH for {node.name} uses the virtual address {machine.connected_ip}, which moves to other machines"
        # The change of a pool leaves the address where it is; a stop moves it in the middle of the run.
        return Verification(False if self._test is InspectionTopic.MACHINE else None, detail, self._describe_fix())

    async def _compare_with_others(self, machine: Machine) -> Verification:
        node = self._node
        if any(map(list_host_names, self._others)):
            reading = self._read(self._host, [node, *self._others])
            machine, _ = await run_together(reading, self._resolve(self._others))
        found = await run_together(*(self._is_machine_of(other, machine) for other in self._others))
        owners = [other for other, is_owner in zip(self._others, found, strict=True) if is_owner]
        if not owners:
            detail = f"SSH leads to {machine.hostname}, which has no other node's address"
            return Verification(True, detail, is_assumed=self._find_evidence(node, machine) is Evidence.NONE)
        names = join_names(owner.name for owner in owners)
        detail = f"SSH for {node.name} leads to the machine of {names}"
        if not any(map(self._has_same_service, owners)):
            containers = (await self._read(self._host, [], with_containers=True)).container_ips
            if containers & list_node_ips(node, machine, self._resolved):
                return Verification(True, f"{detail}, where a container has its address")
            if await self._may_run_beside(owners):
                return Verification(None, f"{detail}, which may run it too", self._describe_fix())
        return Verification(False, detail, self._describe_fix())

    async def _is_machine_of(self, other: NodeLine, machine: Machine) -> bool:
        """Whether the machine that SSH has reached is that of another node.

        Networks behind NAT may use the same addresses, and clones the same name: the other node is asked too.
        """
        evidence = self._find_evidence(other, machine)
        own = self._find_evidence(self._node, machine)
        is_suspected = evidence > own and (own is Evidence.NONE or have_same_role_and_port(self._node, other))
        may_share_service = self._may_share_service(other, machine)
        if not is_suspected and not may_share_service:
            return False
        if host := self._plugins.shell_name_by_node.get(other.name):
            with suppress(ShellError, TimeoutError):
                theirs = machine if host == self._host else await self._read(host, [other])
                is_same = (theirs.instance_id, theirs.ips) == (machine.instance_id, machine.ips)
                return is_same or (is_suspected and self._find_evidence(other, theirs) < evidence)
        return evidence is Evidence.ADDRESS

    def _may_share_service(self, other: NodeLine, machine: Machine) -> bool:
        """Whether the service that SSH reaches for this node may be that of the other node.

        One service on one machine cannot be two nodes. Without an address, the names show whose it is.
        """
        node = self._node
        if not have_same_role_and_port(node, other) or has_hostname(machine, node.name):
            return False
        has_same_shell = self._plugins.shell_name_by_node.get(other.name) == self._host != node.name
        return (has_same_shell or has_hostname(machine, other.name)) and self._has_same_service(other)

    async def _may_run_beside(self, owners: Sequence[NodeLine]) -> bool:
        """Whether the machine has a service for the node, in a state that fits.

        A stopped container, a virtual machine and a program behind a forwarded port do not show their address.
        """
        service = self._plugins.services.get(self._node.name)
        is_port_free = not any(have_same_role_and_port(self._node, owner) for owner in owners)
        if service is None or self._host != self._plugins.shell_name_by_node.get(self._node.name):
            return is_port_free and self._is_answering and self._test is InspectionTopic.BALANCER_MACHINE
        state = (await asyncio.wait_for(service.look(), READ_TIMEOUT_S)).state
        if state is ServiceState.RUNNING:
            return is_port_free
        return state is not ServiceState.UNKNOWN and not self._is_answering

    def _has_same_service(self, other: NodeLine) -> bool:
        identities = list(identify_services(self._plugins.services, (self._node, other)).values())
        return len(identities) == 2 and identities[0].overlaps(identities[1])

    def _describe_fix(self) -> str:
        name = self._node.name
        if self._test is InspectionTopic.BALANCER_MACHINE and self._host != name:
            return f"correct the host {self._host} in the [[balancers]] table of {name}, or the SSH configuration"
        if self._host != name:
            return f'correct `ssh = "{self._host}"` in the [[nodes]] table of {name}, or the SSH configuration'
        return f"correct `Host {name}` in the SSH configuration, or `address` in the [[nodes]] table of {name}"

    def _find_evidence(self, node: NodeLine, machine: Machine) -> Evidence:
        return find_evidence(node, machine, self._resolved, self._virtual_ips)

    async def _read(self, host: str, nodes: Iterable[NodeLine], *, with_containers: bool = False) -> Machine:
        shells = self._plugins.shells
        assert supports(shells, IdentifiesMachines)
        async with asyncio.timeout(READ_TIMEOUT_S):
            return await shells.read_machine(host, _list_names(nodes), with_containers=with_containers)

    async def _resolve(self, nodes: Iterable[NodeLine]) -> None:
        with suppress(TimeoutError):
            view = await asyncio.wait_for(resolve_hosts(_list_names(nodes)), RESOLVE_TIMEOUT_S)
            self._resolved |= {name: frozenset(ips) for name, ips in view.addresses}


def _list_names(nodes: Iterable[NodeLine]) -> list[str]:
    return list(dict.fromkeys(name for node in nodes for name in list_host_names(node)))
