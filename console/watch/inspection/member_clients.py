"""Finds the long reads of a member, and the clients that are connected to no other member.

1. A driver that knows the replica set keeps a connection to every visible member.
2. A client is recognized by its host and its program: the application name, or else the driver. On the member's own
   machine, it has every address of that machine. A named client can have another address at each member, and so can an
   agent beside each member. For these the program is enough, unless the other member lacks only some of its hosts.
3. A client counts only if one of its connections outlasts two comparisons, so one that comes or goes does not.
4. Drivers find a restarted member only at their next check, so their absence from it proves nothing at first.
"""

import asyncio
from collections.abc import Collection, Sequence
from contextlib import suppress
from typing import NamedTuple, Protocol, runtime_checkable

from console.base.system.tasks import run_together
from console.base.values.address import is_loopback, split
from console.base.values.reason import describe_timeout
from console.base.values.text import sanitize
from console.cluster.snapshot import Health, Member, MemberState, Snapshot
from console.cluster.snapshot.machines import is_same_machine
from console.cluster.snapshot.member_clients import (
    MAX_CURSOR_PAUSE_S,
    MIN_LONG_READ_S,
    ConnectedClient,
    MemberClients,
    OpenRead,
)
from console.ports.bundled_replica_set import SetsShutdownWait
from console.ports.capabilities import supports
from console.ports.protocols import Refused

COMPARISON_PAUSES_S = (0.0, 0.25)
LIST_TIMEOUT_S = 3.0
"""The time limit for listing clients.

The answer causes only warnings, so a slow member must not hold up its own repair for long.
"""
MAX_RECONNECT_S = 60.0
"""The longest default time between two checks of a driver: that of PHP."""
COMMON_START_S = 10.0
"""The time within which members must have started, for their clients to have found them together."""


@runtime_checkable
class ListsClients(Protocol):
    """A plugin that can list the clients and the reads of a member. Only the bundled plugins offer this."""

    async def list_clients(self, member: str) -> Sequence[ConnectedClient]:
        """Return the applications that are connected to it. Raises Refused."""

    def get_uptime_s(self, member: str) -> float | None:
        """Return the age of its process, if that is known. Raises Refused."""

    async def list_open_reads(self, member: str) -> Sequence[OpenRead]:
        """Return the reads and cursors of its clients that would not resume elsewhere. Raises Refused."""


class _ClientList(NamedTuple):
    """The clients of one member, and the addresses of its machine."""

    clients: Sequence[ConnectedClient]
    machine_hosts: Collection[str]

    def is_beside_member(self, client: ConnectedClient) -> bool:
        host, _ = split(client.host)
        return host in self.machine_hosts or is_loopback(host)

    def may_differ_in_host(self, client: ConnectedClient) -> bool:
        return bool(client.application) or self.is_beside_member(client)

    def list_host_keys(self, client: ConnectedClient) -> set[tuple[str, str]]:
        """Each address by which the client can be recognized, with its program."""
        hosts = [split(client.host)[0], *(self.machine_hosts if self.is_beside_member(client) else ())]
        return {(host, _name_program(client)) for host in hosts}

    def count_hosts(self, program: str) -> int:
        return len({split(client.host)[0] for client in self.clients if _name_program(client) == program})


def can_have_clients(member: Member) -> bool:
    return member.health is Health.UP and member.state in (MemberState.PRIMARY, MemberState.SECONDARY)


async def read_member_clients(plugin: ListsClients, snapshot: Snapshot, member: Member) -> MemberClients:
    """Return the long reads of a member, and the clients that are connected to it alone. Raises Refused."""
    try:
        async with asyncio.timeout(LIST_TIMEOUT_S):
            (reads, clients), shutdown_wait_s = await run_together(
                run_together(plugin.list_open_reads(member.name), plugin.list_clients(member.name)),
                _read_shutdown_wait_s(plugin, member),
            )
    except TimeoutError:
        raise Refused(describe_timeout(LIST_TIMEOUT_S)) from None
    long_reads = sorted((read for read in reads if read.duration_s >= MIN_LONG_READ_S), key=lambda r: -r.duration_s)
    others = [other for other in snapshot.replica_set.members if other is not member and can_have_clients(other)]
    direct: Sequence[ConnectedClient] = ()
    problem = ""
    try:
        async with asyncio.timeout(LIST_TIMEOUT_S):
            direct = await _find_direct_clients(plugin, snapshot, member, [o for o in others if not o.hidden], clients)
    except TimeoutError:
        problem = describe_timeout(LIST_TIMEOUT_S)
    except Refused as refusal:
        problem = str(refusal)
    found = MemberClients(
        long_reads=tuple(read for read in long_reads if read.idle_s < MAX_CURSOR_PAUSE_S),
        forgotten_cursors=tuple(read for read in long_reads if read.idle_s >= MAX_CURSOR_PAUSE_S),
        direct_clients=tuple(direct),
        comparison_problem=problem,
        has_open_reads=any(read.idle_s < MAX_CURSOR_PAUSE_S for read in reads),
        shutdown_wait_s=shutdown_wait_s,
    )
    return sanitize(found)


async def _read_shutdown_wait_s(plugin: object, member: Member) -> float | None:
    if supports(plugin, SetsShutdownWait):
        with suppress(Refused):
            return await plugin.read_shutdown_wait_s(member.name)
    return None


async def _find_direct_clients(
    plugin: ListsClients,
    snapshot: Snapshot,
    member: Member,
    others: Sequence[Member],
    clients: Sequence[ConnectedClient],
) -> Sequence[ConnectedClient]:
    """Return the clients that are connected to no other member. Raises Refused.

    On an ordinary site, the first other member has all clients, and nothing more is read.
    """
    own = _ClientList(clients, _list_machine_hosts(snapshot, member))
    for pause_s in COMPARISON_PAUSES_S:
        if not clients:
            return ()
        await asyncio.sleep(pause_s)
        for other in others:
            listed = _ClientList(await plugin.list_clients(other.name), _list_machine_hosts(snapshot, other))
            unmatched = _list_unmatched(own, listed)
            clients = [client for client in clients if client in unmatched]
            if not clients:
                return ()
        lasting = {client.oldest_connection_id for client in await plugin.list_clients(member.name)}
        clients = [client for client in clients if client.oldest_connection_id in lasting]
    if clients and not others:
        raise Refused("there is no other visible member to compare with")
    if clients and all(_has_just_returned(plugin, other, member) for other in others):
        raise Refused("the other members have just started, and clients may not have found them yet")
    return clients


def _list_unmatched(own: _ClientList, other: _ClientList) -> set[ConnectedClient]:
    """Return the clients of one member that the other member does not have (rule 2)."""
    other_keys = {key for client in other.clients for key in other.list_host_keys(client)}
    unmatched = {client for client in own.clients if other_keys.isdisjoint(own.list_host_keys(client))}
    matched_programs = {_name_program(client) for client in own.clients if client not in unmatched}
    movable_programs = {_name_program(client) for client in other.clients if other.may_differ_in_host(client)}

    def has_other_address(client: ConnectedClient) -> bool:
        program = _name_program(client)
        lacks_host = program in matched_programs and other.count_hosts(program) < own.count_hosts(program)
        return own.may_differ_in_host(client) and program in movable_programs and not lacks_host

    return {client for client in unmatched if not has_other_address(client)}


def _name_program(client: ConnectedClient) -> str:
    return client.application or client.driver


def _list_machine_hosts(snapshot: Snapshot, member: Member) -> set[str]:
    """The known addresses of its machine. A load balancer knows the IP address of a server that has a name."""
    own = snapshot.find_node(member.name)
    nodes = [node for node in snapshot.nodes if own and is_same_machine(own, node)]
    servers = filter(None, (snapshot.find_app_server(node.name) for node in nodes))
    endpoints = [member.address, *(entry.address for server in servers for entry in server.entries)]
    return {*(node.address for node in nodes), *(split(endpoint)[0] for endpoint in endpoints)}


def _has_just_returned(plugin: ListsClients, other: Member, member: Member) -> bool:
    other_uptime_s = plugin.get_uptime_s(other.name)
    member_uptime_s = plugin.get_uptime_s(member.name)
    if other_uptime_s is None or member_uptime_s is None:
        return False
    return other_uptime_s < min(MAX_RECONNECT_S, member_uptime_s - COMMON_START_S)
