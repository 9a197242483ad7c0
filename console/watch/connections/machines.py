"""Machines in the connection test: no SSH connection leads to the machine of another node."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from functools import partial

from console.base.system.tasks import run_together
from console.cluster.layout import NodeLine
from console.cluster.snapshot.questions import InspectionTopic
from console.ports.protocols import FailoverPort
from console.watch.connections.row import TEST_TIMEOUT_S, CheckFailed, CheckSkipped, CheckWarned, ConnectionTester
from console.watch.inspection.hosts import HostList
from console.watch.inspection.machine_check import MachineCheck, find_shell_name
from console.watch.instances.plugin_instances import PluginInstances

LABEL_BY_TEST = {InspectionTopic.MACHINE: "machine", InspectionTopic.BALANCER_MACHINE: "balancer host"}
ANSWER_TESTS = ("health", "status", "answers")


async def run_machine_tests(
    runner: ConnectionTester, plugins: PluginInstances, hosts: HostList, nodes: Sequence[NodeLine]
) -> None:
    """Test the machines after the other tests, which show what answers, and where no login may be tried again."""
    unreached = {host for host in hosts.connection_order if (hosts.get_label(host), "login") not in runner.passed}
    shells = plugins.shell_name_by_node
    failovers = [port for name, port in plugins.failover_plugins.items() if shells.get(name) not in unreached]
    virtual_ips = {ip for ips in await run_together(*map(_read_virtual_ips, failovers)) for ip in ips}
    tests = []
    for node in nodes:
        is_answering = any((node.name, test) in runner.passed for test in ANSWER_TESTS)
        omitted = {"", *unreached}
        for test, label in LABEL_BY_TEST.items():
            if (host := find_shell_name(plugins, test, node.name)) not in omitted:
                omitted.add(host)
                check = MachineCheck(plugins, nodes, node, test, virtual_ips=virtual_ips, is_answering=is_answering)
                tests.append(runner.run(node.name, label, partial(_check_machine, check), 3 * TEST_TIMEOUT_S))
    await run_together(*tests)


async def _read_virtual_ips(port: FailoverPort) -> tuple[str, ...]:
    with suppress(Exception):  # the row `failover` has the reason
        return (await asyncio.wait_for(port.look(), TEST_TIMEOUT_S)).addresses
    return ()


async def _check_machine(check: MachineCheck) -> str:
    result = await check.verify()
    assert result is not None
    if result.is_passed:
        return result.detail
    if not result.fix:
        raise CheckSkipped(f"not tested: {result.detail}")
    failure = CheckWarned if result.is_passed is None else CheckFailed
    raise failure(result.detail, result.fix[0].upper() + result.fix[1:])
