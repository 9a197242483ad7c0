"""Decides whether the application has found a new Primary, so that a run need not wait for late errors.

MongoDB does not record which host has sent a write. So three observations stand for "every server has written to it":

1. Since a reading that showed this Primary, each server in service has served requests, and none has failed.
2. Each of these servers is logged in to it. A server is recognized by its address, or by an application of its name.
3. Clients have written to it since that reading.

Whatever cannot be read proves nothing. So a site without writes or access control, or behind NAT, waits the full time.
"""

import asyncio
import time

from console.change.engine.request_watch import RequestWatch
from console.cluster.identity.observed_names import make_node_finder
from console.cluster.snapshot import Snapshot
from console.ports.capabilities import supports
from console.ports.protocols import Refused
from console.watch.inspection.client_writes import ListsWrites
from console.watch.inspection.member_clients import ListsClients
from console.watch.polling.polling import Poller

READ_TIMEOUT_S = 0.5


async def have_servers_found_primary(poller: Poller, requests: RequestWatch) -> bool:
    """Return whether the rules of this module hold. `requests` are those since the last effect of the run."""
    snapshot = poller.observe()
    primary = snapshot.replica_set.primary
    is_served = requests.has_proved_service(snapshot)
    earlier = requests.first_snapshot.replica_set.primary if requests.first_snapshot else None
    if not (is_served and primary and earlier) or (earlier.name, earlier.term) != (primary.name, primary.term):
        return False
    try:
        async with asyncio.timeout(READ_TIMEOUT_S):
            is_written = await _has_client_writes(poller.plugins.replica_set, requests.counted_from_s)
            return is_written and await _are_servers_logged_in(poller.plugins.replica_set, snapshot, primary.name)
    except Refused, TimeoutError:
        return False


async def _has_client_writes(plugin: object, since_s: float) -> bool:
    """Raises Refused."""
    return supports(plugin, ListsWrites) and bool(await plugin.list_written_collections(time.monotonic() - since_s))


async def _are_servers_logged_in(plugin: object, snapshot: Snapshot, member: str) -> bool:
    """Raises Refused."""
    if not supports(plugin, ListsClients):
        return False
    servers = {server.name for server in snapshot.app_servers if any(entry.serving for entry in server.entries)}
    find_server = make_node_finder(snapshot, servers)
    clients = [client for client in await plugin.list_clients(member) if client.is_logged_in]
    return servers <= {find_server(client.host) or client.application for client in clients}
