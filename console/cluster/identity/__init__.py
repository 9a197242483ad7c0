"""Decides which node of the cluster file an observation belongs to; nothing else compares names or addresses.

One machine has many names: FQDN, short name, IP address, other letter case, a trailing dot, split horizons. One name
can also mean two machines, in two backends. What could mean several nodes is not matched, and is reported.
"""

from console.cluster.identity.address import ResolvedHosts, is_ip, normalize_host, split
from console.cluster.identity.members import Roster, make_roster
from console.cluster.identity.nodes import NodeIndex
from console.cluster.identity.servers import DUPLICATE_ADDRESS_MESSAGE, MatchedEntries, find_neighbours, match_entries

__all__ = [
    "DUPLICATE_ADDRESS_MESSAGE",
    "MatchedEntries",
    "NodeIndex",
    "ResolvedHosts",
    "Roster",
    "find_neighbours",
    "is_ip",
    "make_roster",
    "match_entries",
    "normalize_host",
    "split",
]
