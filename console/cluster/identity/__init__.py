"""Decides which node of the cluster file an observation belongs to; nothing else compares names or addresses.

One machine has many names: FQDN, short name, IP address, other letter case, a trailing dot, split horizons. One name
can also mean two machines, in two backends. What could mean several nodes is not matched, and is reported.
"""

from console.cluster.identity.address import ResolvedHosts, is_ip, normalize_host, split
from console.cluster.identity.members import MemberDirectory, make_member_directory
from console.cluster.identity.nodes import NodeIndex
from console.cluster.identity.servers import (
    DUPLICATE_ADDRESS_MESSAGE,
    MatchedPoolMembers,
    find_servers_on_same_host,
    match_pool_members,
)

__all__ = [
    "DUPLICATE_ADDRESS_MESSAGE",
    "MatchedPoolMembers",
    "MemberDirectory",
    "NodeIndex",
    "ResolvedHosts",
    "find_servers_on_same_host",
    "is_ip",
    "make_member_directory",
    "match_pool_members",
    "normalize_host",
    "split",
]
