"""Decides which node of the cluster file an observation belongs to; nothing else compares names or addresses.

One machine has many names: FQDN, short name, IP address, other letter case, a trailing dot, split horizons. One name
can also mean two machines, in two backends. What could mean several nodes is not matched, and is reported.
"""

from console.cluster.identity.address import Resolved, canonical, is_ip, split
from console.cluster.identity.members import Roster, roster
from console.cluster.identity.nodes import Nodes
from console.cluster.identity.servers import TWIN, Pools, find_neighbours, pools

__all__ = [
    "TWIN",
    "Nodes",
    "Pools",
    "Resolved",
    "Roster",
    "canonical",
    "find_neighbours",
    "is_ip",
    "pools",
    "roster",
    "split",
]
