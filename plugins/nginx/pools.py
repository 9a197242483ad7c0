"""Converts upstreams and their servers."""

import re
from collections import Counter
from collections.abc import Collection, Iterator, Mapping

from console.api import Backend, Bypass, Health, Layout, NodeLine, PoolMember, join_names, node_at

from .routing import Routing
from .upstreams import ServerLine, Upstream

MIN_VERSION_WITH_DRAIN = (1, 29, 6)
"""The first open-source version with `drain` and `route=`; NGINX Plus has had both for longer."""
VERSION_PATTERN = re.compile(r"(?<!\w)(?:nginx|openresty)/(\d+)\.(\d+)\.(\d+)")
"""The version of nginx or OpenResty. It does not match other forks, which have different version numbers."""
DRAIN_UNSUPPORTED_REASON = "nginx has no drain"
BACKEND_NOTES = ("nginx reports no sessions, requests or errors per server: only `access_log` counts its clients.",)
STICKY_ROUTE_NOTE = "A new server gets no `route=`: set a unique one before `sticky route` can send clients back to it."


def assign_server_names[ServerT](nodes: tuple[NodeLine, ...], by_address: Mapping[str, ServerT]) -> dict[str, ServerT]:
    """The servers of one upstream by name; the name is the address unless exactly one node matches."""
    layout = Layout(cluster="", nodes=nodes)
    names = {address: node.name if (node := node_at(layout, address, "app")) else address for address in by_address}
    counts = Counter(names.values())
    return {name if counts[name] == 1 else address: by_address[address] for address, name in names.items()}


def find_new_server_problem(
    nodes: tuple[NodeLine, ...], upstream: str, used: Collection[str], name: str, address: str
) -> str | None:
    """Why a server cannot be added to an upstream that has the addresses `used`; None: it can."""
    if address in used or name in assign_server_names(nodes, dict.fromkeys(used)):
        return f"{name} is already in upstream {upstream}"
    if name not in assign_server_names(nodes, dict.fromkeys([*used, address])):
        return f"the cluster file has another address for {name} than {address}"
    return None


def supports_drain(version: str) -> bool:
    match = VERSION_PATTERN.search(version)
    return "(nginx-plus" in version or (match is not None and tuple(map(int, match.groups())) >= MIN_VERSION_WITH_DRAIN)


def explain_drain_unsupported(upstream: Upstream, routing: Routing, version: str) -> str:
    """Why servers of this upstream cannot be drained; empty: they can."""
    if not supports_drain(version):
        return DRAIN_UNSUPPORTED_REASON
    if upstream.name in routing.stream_upstreams:
        return "nginx has no drain in `stream`"
    if upstream.hash_directive:
        return f"`{upstream.hash_directive}` moves the clients of a drained server immediately"
    return ""


def make_backend(upstream: Upstream, routing: Routing, version: str) -> Backend:
    """The backend; a new server gets the parameters of the first regular server, without its route."""
    template = next((line for line in upstream.servers if not line.is_backup), upstream.servers[0])
    options = remove_route_parameter(template.options)
    return Backend(
        name=upstream.name,
        refuses_drain=explain_drain_unsupported(upstream, routing, version),
        options=options,
        notes=BACKEND_NOTES if options == template.options else (*BACKEND_NOTES, STICKY_ROUTE_NOTE),
        backup_option="backup",
        checks=False,
        lasts=True,
        all_backups=True,
    )


def remove_route_parameter(options: str) -> str:
    """The parameters to copy to a new server; not the route, because two servers with one route would share clients."""
    return " ".join(word for word in options.split() if not word.startswith("route="))


def _find_retry_interval_s(upstream: Upstream, line: ServerLine) -> float | None:
    """Return the seconds after which nginx tries a failed server again, or None if it never skips it.

    A single server is never skipped. Others are, until more than `fail_timeout` whole seconds have passed.
    """
    timeout_s = line.fail_timeout_s
    return None if timeout_s is None or len(upstream.servers) == 1 else timeout_s + 1.0


def _name_long_connections(upstream: Upstream, routing: Routing) -> str:
    """Return the kind of connections that outlast a reload, or an empty text.

    Old workers close idle keep-alive and HTTP/2 connections at a reload, so those do not count.
    """
    if upstream.name in routing.stream_upstreams:
        return "TCP connections"
    return "WebSockets" if upstream.name in routing.websocket_upstreams else ""


def _list_side_effects(upstream: Upstream) -> Iterator[str]:
    """Yield how a hash moves clients when a server's state changes.

    A server that is marked `down` keeps its place in the hash, so the clients of the others stay.
    """
    if upstream.hash_directive:
        effect = f"`{upstream.hash_directive}` moves the clients of a server at once when it leaves or returns"
        yield effect if upstream.has_consistent_hash else f"{effect}. Deleting its line moves other clients too"
    if upstream.shares_lines_with:
        yield f"a change also applies to {join_names(upstream.shares_lines_with)}, which includes the same servers"


def make_pool_member(
    balancer: str, upstream: Upstream, name: str, line: ServerLine, *, routing: Routing, bypasses: tuple[Bypass, ...]
) -> PoolMember:
    return PoolMember(
        balancer=balancer,
        backend=upstream.name,
        server=name,
        admin=line.admin_state,
        check=Health.UNKNOWN,
        check_says="nginx has no active health check; it counts failed requests",
        weight=line.weight,
        sessions=None,
        queue=0,
        address=line.address,
        sticky=upstream.sticky,
        bypasses=bypasses,
        side_effects=tuple(_list_side_effects(upstream)),
        long_connections=_name_long_connections(upstream, routing),
        checked=False,
        can_be_checked=False,
        retry_interval_s=_find_retry_interval_s(upstream, line),
        limit=line.max_connections,
        errors=None,
        requests=None,
        dynamic=False,
        written_weight=line.weight,
        options=line.options,
        backup=line.is_backup,
    )
