"""Finds probes that reach an application server on the machine of a load balancer directly.

Such a probe fails when that server is stopped, although clients are served, so the stop is rolled back.

Example: pw1 has the virtual address 10.0.0.100, and its server listens on port 8080 of all addresses.
The probe http://10.0.0.100:8080/ does not pass the load balancer.
"""

from functools import partial
from urllib.parse import urlsplit

from console.base.values.address import normalize_host
from console.cluster.layout import NodeLine
from console.config.clusterfile import ClusterFile, get_probe_name
from console.ports.capabilities import supports
from console.ports.protocols import ListsListeners, ProbesOtherAddress
from console.watch.connections.row import CheckWarned, ConnectionTester
from console.watch.inspection.hosts import HostList
from console.watch.instances.plugin_instances import PluginInstances


async def run_probe_route_tests(
    runner: ConnectionTester, file: ClusterFile, plugins: PluginInstances, hosts: HostList
) -> None:
    """Test that no probe bypasses its load balancer.

    Only a probe with the port of a server on the same machine gets a row. A failed login is not repeated.
    """
    for table, prober in zip(file.table.probes, plugins.probers, strict=True):
        if not supports(prober.port, ProbesOtherAddress):
            continue
        host = normalize_host(urlsplit(str(table.get("url", ""))).hostname or "")
        port = prober.port.get_port()
        if pair := _find_server_beside_balancer(file, host, port):
            balancer, server = pair
            label = hosts.get_label(plugins.shell_name_by_node.get(balancer.name, ""))
            failover = plugins.failover_plugins.get(balancer.name) if (label, "login") in runner.passed else None
            await runner.run(get_probe_name(table), "route", partial(_check_route, host, port, server, failover))


def _find_server_beside_balancer(file: ClusterFile, host: str, port: int) -> tuple[NodeLine, NodeLine] | None:
    """A load balancer with this address, and a server with this port on its machine."""
    virtual_addresses = {node.name: (node.failover or {}).get("addresses", ()) for node in file.table.nodes}
    for balancer in file.layout.role("balancer"):
        if host in map(normalize_host, (balancer.address, *balancer.also, *virtual_addresses[balancer.name])):
            for server in file.layout.role("app"):
                if (server.machine_name, server.port) == (balancer.machine_name, port):
                    return balancer, server
    return None


async def _check_route(host: str, port: int, server: NodeLine, failover: object) -> str:
    """Warn that a probe may reach the server directly, unless its address has a socket of its own.

    A load balancer can have the same port on an address of its own.
    """
    listening = await failover.list_listeners(port) if supports(failover, ListsListeners) else None
    if host in (listening or ()) and host != normalize_host(server.address):
        return f"this address has its own socket, apart from that of {server.name}"
    raise CheckWarned(
        f"it has the port of the server {server.name}, so it may bypass the load balancer on that machine",
        f"Remove this [[probes]] table unless clients use its URL: it would roll back a stop of {server.name}",
    )
