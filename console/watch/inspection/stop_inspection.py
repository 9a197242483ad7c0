"""What is tested on the host of a node before an operation: its machine, its process and its configuration."""

from collections.abc import Callable, Sequence
from contextlib import suppress

from msgspec.structs import replace

from console.base.system.tasks import run_together
from console.base.values.address import split
from console.cluster.layout import NodeLine
from console.cluster.snapshot import Health, Node, Snapshot
from console.cluster.snapshot.inspection import ApplicationStart, StopFacts, Verification
from console.cluster.snapshot.machines import is_same_machine
from console.cluster.snapshot.questions import (
    ApplicationStartQuestion,
    HostTestResults,
    InspectionTopic,
    MachineQuestion,
    StartQuestion,
    StopQuestion,
)
from console.cluster.snapshot.services import list_service_peers
from console.ports.capabilities import supports
from console.ports.protocols import (
    DescribesProcess,
    NodeProcess,
    Refused,
    VerifiesProcess,
)
from console.watch.inspection.application import read_application_start, verify_application
from console.watch.inspection.configuration_checks import UNSUPPORTED, run_test, verify_node_configuration
from console.watch.inspection.machine_check import MachineCheck, find_shell_name
from console.watch.instances.plugin_instances import PluginInstances
from console.watch.instances.service_group import combine_verifications

START_TEST_TIMEOUT_S = 8.0
"""The time limit of the test before a start. A start is often a repair, which must not wait long."""


class StopInspector:
    """Tests that a service runs its node, and that the node would start again."""

    def __init__(
        self, plugins: PluginInstances, nodes: Sequence[NodeLine], get_snapshot: Callable[[], Snapshot]
    ) -> None:
        self._plugins = plugins
        self._nodes = nodes
        self._get_snapshot = get_snapshot

    async def inspect_machine(self, question: MachineQuestion) -> HostTestResults:
        result = await self._verify_machine(question.topic, question.node)
        return HostTestResults(verification=result)

    async def inspect_start(self, question: StartQuestion) -> HostTestResults:
        """Test the files that a node would load at its start. Raises Refused if the node has no service."""
        snapshot = self._get_snapshot()
        service = self._plugins.get_service(question.node)
        node = _require_node(snapshot, question.node)
        programs = _drop_running_programs(snapshot, node, self.list_programs(node))
        result = await verify_node_configuration(node.name, [*programs.values()], service, START_TEST_TIMEOUT_S)
        return HostTestResults(verification=result)

    async def inspect_application_start(self, question: ApplicationStartQuestion) -> ApplicationStart:
        """Read when the application of a server was started. Raises Refused if that cannot be read."""
        snapshot = self._get_snapshot()
        node = _require_node(snapshot, question.node)
        return await read_application_start(self._plugins, node, _list_server_ports(snapshot, node.name))

    async def inspect_stop(self, question: StopQuestion) -> StopFacts:
        """Test that the service runs this node, and would start again. Raises Refused if the node has no service."""
        name = question.node
        snapshot = self._get_snapshot()
        service = self._plugins.get_service(name)
        node = _require_node(snapshot, name)
        programs = self.list_programs(node)
        first_role = next(iter(programs), "")
        listener = self._describe_listener(snapshot, node)
        process, configuration, (application, sized) = await run_together(
            _verify_process(service, listener, programs.get(first_role)),
            verify_node_configuration(name, [*programs.values()], service),
            verify_application(self._plugins, node, _list_server_ports(snapshot, name)),
        )
        if programs and "app" in node.roles and process.is_passed is False:  # it may be the application's service
            del programs[first_role]
            process, configuration = await run_together(
                _verify_process(service, listener), verify_node_configuration(name, [*programs.values()], service)
            )
        if process.is_passed is None and application and application.is_passed:  # such as behind a web server
            process = replace(application, is_port_elsewhere=process.is_port_elsewhere or application.is_port_elsewhere)
        others = await run_together(*map(self._verify_configuration, list_service_peers(snapshot.nodes, name)))
        configuration = combine_verifications([configuration, *others])
        return StopFacts(process=process, configuration=configuration, application=application, sized_application=sized)

    async def _verify_configuration(self, node: Node) -> Verification | None:
        programs = list(self.list_programs(node).values())
        return await verify_node_configuration(node.name, programs, self._plugins.services.get(node.name))

    async def _verify_machine(self, test: InspectionTopic, name: str) -> Verification | None:
        node = next((node for node in self._nodes if node.name == name), None)
        if node is None or not find_shell_name(self._plugins, test, name):
            return None
        snapshot = self._get_snapshot()
        ips = [ip for balancer in snapshot.balancers if balancer.failover for ip in balancer.failover.addresses]
        tiers = (
            snapshot.app_servers,
            snapshot.spare_servers,
            snapshot.balancers,
            snapshot.replica_set.members,
            snapshot.spare_members,
        )
        is_up = any(part.name == name and part.health is Health.UP for tier in tiers for part in tier)
        return await MachineCheck(self._plugins, self._nodes, node, test, virtual_ips=ips, is_answering=is_up).verify()

    def list_programs(self, node: Node) -> dict[str, object]:
        """The plugins that know the programs of a node, by role."""
        replica_set = self._plugins.replica_set if "member" in node.roles else None
        plugins = {"member": replica_set, "balancer": self._plugins.balancers.get(node.name)}
        return {role: plugin for role, plugin in plugins.items() if plugin}

    def _describe_listener(self, snapshot: Snapshot, node: Node) -> NodeProcess:
        neighbours = (other for other in snapshot.nodes if other is not node and is_same_machine(node, other))
        others = {port: other.name for other in neighbours for port in _list_ports(snapshot, other.name)}
        return NodeProcess(node=node.name, ports=_list_ports(snapshot, node.name), neighbour_by_port=others)


def _require_node(snapshot: Snapshot, name: str) -> Node:
    if (node := snapshot.find_node(name)) is None:
        raise Refused(f"{name} is not in the cluster file")
    return node


def _drop_running_programs(snapshot: Snapshot, node: Node, programs: dict[str, object]) -> dict[str, object]:
    """Return the programs that a start would run.

    The service of a node with several roles may run only one of them; a start leaves a running program alone.
    """
    if len(node.roles) == 1:
        return programs
    parts = {"member": snapshot.find_member(node.name), "balancer": snapshot.find_balancer(node.name)}
    running = {role for role, part in parts.items() if part and part.health is Health.UP}
    return {role: program for role, program in programs.items() if role not in running}


def _list_ports(snapshot: Snapshot, name: str) -> frozenset[int]:
    """The ports at which a member or an application server is used."""
    addresses = [member.address for member in snapshot.replica_set.members if member.name == name]
    addresses += [spare.address for spare in snapshot.spare_members if spare.name == name]
    return _list_server_ports(snapshot, name) | _collect_ports(addresses)


def _list_server_ports(snapshot: Snapshot, name: str) -> frozenset[int]:
    servers = [server for server in (*snapshot.app_servers, *snapshot.spare_servers) if server.name == name]
    entries = [entry for server in servers for entry in server.entries]
    return _collect_ports([server.address for server in servers] + [entry.address for entry in entries])


def _collect_ports(addresses: Sequence[str]) -> frozenset[int]:
    return frozenset(port for address in addresses if (port := split(address)[1]))


async def _add_process_id(program: object, listener: NodeProcess) -> NodeProcess:
    if supports(program, DescribesProcess):
        with suppress(Refused):  # a node that is down or hung is recognised by its port
            process = await program.describe_process(listener.node)
            return replace(process, ports=listener.ports, neighbour_by_port=listener.neighbour_by_port)
    return listener


async def _verify_process(service: object, listener: NodeProcess, program: object = None) -> Verification:
    process = await _add_process_id(program, listener)
    result = await run_test(service.verify_process(process)) if supports(service, VerifiesProcess) else None
    return result or UNSUPPORTED
