"""Whether a finding has gone only because its subject can no longer be read."""

from collections.abc import Mapping

from console.base.values.identity_cache import cache_by_identity
from console.cluster.snapshot import AppServer, Balancer, Health, Member, Node, Snapshot

ClusterComponent = AppServer | Balancer | Member | Node
TIERS = ("app", "balancer", "replica_set", "node")
HEALTH_CHECK_FINDING_CODES = ("server-down", "opinions-differ")
"""The findings that come from this console's health check.

Other findings on an application server come from the load balancers.
"""
HOST_FINDING_CODES = ("machine-silent", "host-down", "disk-nearly-full", "data-disk-full")


@cache_by_identity
def index_components(snapshot: Snapshot) -> Mapping[tuple[str, str], ClusterComponent]:
    """Return the servers, load balancers, members and nodes, by tier and name."""
    tiers: dict[str, tuple[ClusterComponent, ...]] = {
        "app": snapshot.app_servers,
        "balancer": snapshot.balancers,
        "replica_set": snapshot.replica_set.members,
        "node": snapshot.nodes,
    }
    return {(tier, part.name): part for tier, parts in tiers.items() for part in parts}


def is_finding_source_unreadable(code: str, subject: str, snapshot: Snapshot) -> bool:
    """Whether the source of a finding cannot be read."""
    replica_set = snapshot.replica_set
    parts = index_components(snapshot)
    if subject == replica_set.title and replica_set.members and replica_set.has_primary is None:
        return True
    name = subject.partition("/")[0]
    return any(_is_unreadable(parts.get((tier, name)), code) for tier in TIERS)


def _is_unreadable(part: ClusterComponent | None, code: str) -> bool:
    match part:
        case AppServer():
            is_unlisted = bool(part.entries) and not part.known_pool_entries
            return is_unlisted or (code in HEALTH_CHECK_FINDING_CODES and part.health is Health.UNKNOWN)
        case Balancer():
            return part.health is not Health.UP
        case Member():
            return part.configured and part.health is not Health.UP
        case Node():
            return (
                code in HOST_FINDING_CODES
                and part.has_shell
                and part.health is not Health.UP
                and not part.disk_usage_is_for_data_dir
            )
    return False
