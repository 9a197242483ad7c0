"""Finds the one node of the cluster file that a name or an address means."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from functools import lru_cache

from console.base.values.address import HOST_CACHE_SIZE, ResolvedHosts, get_ips, is_ip, normalize_host, split
from console.cluster.layout import NodeLine

_Endpoint = tuple[NodeLine, int | None]
"""A node, and the port that the cluster file gives with one of its names."""


class NodeIndex:
    """Some nodes of the cluster file, found by every known way to write them."""

    find_by_address: Callable[[str], NodeLine | None]
    """The node at `host` or `host:port`; None where it is none of them, or could be several."""
    get_canonical_host: Callable[[str], str]
    """A key that is the same for all known names of an address's host."""

    def __init__(self, nodes: Iterable[NodeLine], resolved: ResolvedHosts | None = None) -> None:
        self._nodes = tuple(nodes)
        self._resolved = resolved or {}
        self._by_host: defaultdict[str, list[_Endpoint]] = defaultdict(list)
        self._by_ip: defaultdict[str, list[_Endpoint]] = defaultdict(list)
        self._by_short_name: defaultdict[str, list[_Endpoint]] = defaultdict(list)
        self._by_name: defaultdict[str, dict[str, NodeLine]] = defaultdict(dict)
        for node in self._nodes:
            for name in (node.address, node.name, *node.also):
                self._add(node, name)
            for name in (node.name, *node.also):
                self._by_name[normalize_host(name)][node.name] = node
        # Each snapshot asks for the same addresses: one for each server on each load balancer.
        self.find_by_address = lru_cache(HOST_CACHE_SIZE)(self._find)
        self.get_canonical_host = lru_cache(HOST_CACHE_SIZE)(self._identify_host)

    def __iter__(self) -> Iterator[NodeLine]:
        return iter(self._nodes)

    def _find(self, address: str) -> NodeLine | None:
        name, port = split(address)
        host = normalize_host(name)
        by_ip = (endpoint for ip in sorted(get_ips(host, self._resolved)) for endpoint in self._by_ip.get(ip, ()))
        return _pick_unique(self._by_host.get(host, ()), port) or _pick_unique(by_ip, port)

    def find_by_host(self, address: str) -> NodeLine | None:
        """The only node on the host of an address, whatever its port is."""
        return self.find_by_address(split(address)[0])

    def find_by_short_name(self, address: str) -> NodeLine | None:
        """The node whose name is `db1` where the address says `db1.corp.example`, or the other way round."""
        name, port = split(address)
        short, dot, _ = normalize_host(name).partition(".")
        index = self._by_host if dot else self._by_short_name
        return None if is_ip(normalize_host(name)) else _pick_unique(index.get(short, ()), port)

    def find_by_name(self, name: str) -> NodeLine | None:
        """The node that has this name in the cluster file, whatever its address is."""
        matches = self._by_name.get(normalize_host(name), {})
        return next(iter(matches.values())) if len(matches) == 1 else None

    def has_known_ip(self, address: str) -> bool:
        """Whether the host is an IP address, or a name that has been resolved."""
        return bool(get_ips(normalize_host(split(address)[0]), self._resolved))

    def _identify_host(self, address: str) -> str:
        host = normalize_host(split(address)[0])
        return min(get_ips(host, self._resolved), default=host)

    def _add(self, node: NodeLine, name: str) -> None:
        raw_host, own_port = split(name)
        host = normalize_host(raw_host)
        endpoint = (node, own_port or node.port)
        self._by_host[host].append(endpoint)
        for ip in get_ips(host, self._resolved):
            self._by_ip[ip].append(endpoint)
        if not is_ip(host):
            self._by_short_name[host.partition(".")[0]].append(endpoint)


def _pick_unique(endpoints: Iterable[_Endpoint], port: int | None) -> NodeLine | None:
    """Return the only node with this port, or else the only one where either port is unknown; otherwise None."""
    candidates = list(endpoints)
    exact = {node.name: node for node, own_port in candidates if port is not None and own_port == port}
    fitting = exact or {node.name: node for node, own_port in candidates if port is None or own_port is None}
    return next(iter(fitting.values())) if len(fitting) == 1 else None
