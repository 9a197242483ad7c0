"""Asks the application servers, all at once, how they reach the replica set."""

import asyncio
from collections.abc import Mapping
from itertools import chain, zip_longest

from console.base.secrets import describe_plugin_failure, hide_secrets
from console.base.system.tasks import run_together
from console.base.values.reason import Reason, ReasonCode
from console.cluster.replication.database_access import list_servers_with_clients
from console.cluster.snapshot import AppServer, Health, Snapshot
from console.cluster.snapshot.database_access import AccessQuery, DatabaseAccess
from console.ports.capabilities import supports
from console.ports.protocols import ReadsDatabaseAccess, ShellError
from console.watch.instances.plugin_instances import PluginInstances
from console.watch.instances.service_group import ServiceGroup

MAX_ASKED_SERVERS = 24
MAX_COMPARED_SERVERS = 2
READ_TIMEOUT_S = 10.0


async def read_database_access(
    plugins: PluginInstances, snapshot: Snapshot, query: AccessQuery
) -> tuple[DatabaseAccess, ...]:
    """Return what the servers report about their access to the replica set. Never raises.

    The result is empty if there is nothing to ask, or no way to.
    """
    reader = plugins.host_facts
    is_needed = (
        snapshot.find_member_of_service(query.stopped_node) if query.stopped_node else snapshot.replica_set.members
    )
    if not is_needed or not supports(reader, ReadsDatabaseAccess):
        return ()
    members = snapshot.replica_set.members
    addresses = {member.address for member in members if member.configured} | set(query.new_addresses)
    # The closed port of a member that is down says nothing about the path, and waiting for it would delay its repair.
    running = {part.address for tier in (members, snapshot.spare_members) for part in tier if part.health is Health.UP}
    is_running_by_address = {address: address in running for address in sorted(addresses)}

    async def ask(server: AppServer) -> DatabaseAccess:
        name = server.name
        if _is_host_silent(snapshot, server):
            return DatabaseAccess(server=name, paths_problem=Reason("the host does not answer", ReasonCode.NO_ANSWER))
        try:
            async with asyncio.timeout(READ_TIMEOUT_S):
                return await reader.read_database_access(name, is_running_by_address, _list_node_plugins(plugins, name))
        except ShellError as error:
            return DatabaseAccess(server=name, paths_problem=hide_secrets(str(error)))
        except Exception as error:  # noqa: BLE001 - a plugin may raise anything
            return DatabaseAccess(server=name, paths_problem=describe_plugin_failure(error, READ_TIMEOUT_S))

    async def ask_again_if_slow(server: AppServer) -> DatabaseAccess:
        """Ask a server, and once more after a timeout.

        A broken path refuses plans, and one timeout on a busy server does not prove it.
        """
        access = await ask(server)
        is_slow = any(path.port_problem.code is ReasonCode.NO_ANSWER for path in access.paths)
        repeated = await ask(server) if is_slow else access
        return repeated if repeated.paths else access

    servers = choose_servers(snapshot, plugins.shell_name_by_node)
    if query.new_server:
        known = (*snapshot.app_servers, *snapshot.spare_servers)
        new = [
            server for server in known if server.name == query.new_server and server.name in plugins.shell_name_by_node
        ]
        peers = [server for server in servers if server.is_serving and server not in new]
        return await run_together(*map(ask, (*new, *peers[:MAX_COMPARED_SERVERS])))
    return await run_together(*map(ask_again_if_slow, servers))


def choose_servers(snapshot: Snapshot, shell_name_by_node: Mapping[str, str]) -> list[AppServer]:
    """Return the servers to ask.

    Those with clients come first, from each failure domain in turn, because a domain often has its own firewall.
    """
    serving = list_servers_with_clients(snapshot)
    servers_by_domain: dict[str, list[AppServer]] = {}
    for server in snapshot.app_servers:
        if server.name in shell_name_by_node:
            servers_by_domain.setdefault(server.domain, []).append(server)
    in_turn = filter(None, chain.from_iterable(zip_longest(*servers_by_domain.values())))
    return sorted(in_turn, key=lambda server: server.name not in serving)[:MAX_ASKED_SERVERS]


def _is_host_silent(snapshot: Snapshot, server: AppServer) -> bool:
    node = snapshot.find_node(server.name)
    return node is not None and node.age_s is not None and Health.UP not in (node.health, server.health)


def _list_node_plugins(plugins: PluginInstances, node: str) -> list[object]:
    service = plugins.services.get(node)
    services = service.members if isinstance(service, ServiceGroup) else [service]
    return [plugin for plugin in (plugins.installation_readers.get(node), *services) if plugin]
