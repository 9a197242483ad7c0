"""Finds the backends that a server joins: those of its peers, and not those of other services.

1. Backends that share most of their servers are one group. One with only a few servers of a group is a side backend.
2. A server belongs to the groups that have it already, also as a line of a configuration.
3. A new server fits the groups with its port, of these the ones whose servers are named like it, and of these the ones
   with several servers. A test that no group passes is left out.
4. If several groups fit, the operator must name a peer.

Example: `shop` and `shop-api` have app1 to app3, `admin` has app1, and `wiki` has wiki1. app4 joins the first two.
"""

import re
from collections.abc import Callable

from console.base.values.address import split
from console.base.values.immutable import Immutable
from console.base.values.text import join_names
from console.change.values.plan import PlanError
from console.cluster.snapshot import AppServer, Snapshot

NUMBER_PATTERN = re.compile(r"\d+")


class PeerGroup(Immutable):
    """The servers of one service."""

    servers: frozenset[str]
    backends: frozenset[str]


def list_peer_backends(snapshot: Snapshot, server: AppServer) -> set[str]:
    """The backends of its group, with those that have it already. Raises PlanError if several groups fit."""
    pools = (pool for balancer in snapshot.balancers for pool in balancer.pools)
    own = {entry.backend for entry in server.entries} | {pool.name for pool in pools if server.name in pool.missing}
    if own:
        return own.union(*(group.backends for group in _list_groups(snapshot) if group.backends & own))
    fitting = _list_fitting_groups(snapshot, server)
    if len(fitting) > 1:
        choices = "; ".join(f"{min(group.servers)} for {join_names(group.backends)}" for group in fitting)
        raise PlanError(
            f"{server.name} fits several groups of servers: name a peer, such as {choices}", parameter="like"
        )
    return {backend for group in fitting for backend in group.backends}


def _list_groups(snapshot: Snapshot) -> list[PeerGroup]:
    """Return the groups of backends that share their servers (rule 1).

    A backup server may stand in for several services, so it counts only in a backend without other servers.
    """
    nodes = {node.name for node in snapshot.nodes}
    regular: dict[str, set[str]] = {}
    backups: dict[str, set[str]] = {}
    for server in (server for server in snapshot.app_servers if server.name in nodes):
        for entry in server.entries:
            (backups if entry.backup else regular).setdefault(entry.backend, set()).add(server.name)
    groups: list[PeerGroup] = []
    for backend, servers in sorted((backups | regular).items(), key=lambda item: (-len(item[1]), item[0])):
        same = next((group for group in groups if 2 * len(group.servers & servers) > len(group.servers)), None)
        if same:
            groups[groups.index(same)] = PeerGroup(same.servers, same.backends | {backend})
        elif not any(servers <= group.servers for group in groups):
            groups.append(PeerGroup(frozenset(servers), frozenset({backend})))
    return groups


def _list_fitting_groups(snapshot: Snapshot, server: AppServer) -> list[PeerGroup]:
    _, port = split(server.address)
    entries = [entry for peer in snapshot.app_servers for entry in peer.entries]
    with_port = {entry.backend for entry in entries if port and split(entry.address)[1] == port}
    stem = NUMBER_PATTERN.sub("", server.name)
    tests: list[Callable[[PeerGroup], bool]] = [
        lambda group: bool(group.backends & with_port),
        lambda group: any(NUMBER_PATTERN.sub("", name) == stem for name in group.servers),
        lambda group: len(group.servers) > 1,
    ]
    groups = _list_groups(snapshot)
    for test in tests:
        groups = list(filter(test, groups)) or groups
    return groups
