"""Servers that get another share of the traffic than the others."""

from collections import Counter, defaultdict

from console.cluster.analysis.serving import BackendKey, group_by_state
from console.cluster.snapshot import AppServer, Snapshot


def find_unusual_weights(snapshot: Snapshot) -> set[str]:
    """The regular servers whose weight is not the most frequent one of a backend; empty if all are equal."""
    groups = group_by_state(snapshot.app_servers)
    entries = [(group, entry) for group in groups for entry in group[0].known_pool_entries if not entry.backup]
    counts: defaultdict[BackendKey, Counter[int]] = defaultdict(Counter)
    for group, entry in entries:
        counts[entry.balancer, entry.backend][entry.weight] += len(group)
    usual = {key: weights.most_common(1)[0][0] for key, weights in counts.items()}
    unusual = (group for group, entry in entries if entry.weight != usual[entry.balancer, entry.backend])
    return {server.name for group in unusual for server in group}


def format_weight(server: AppServer) -> str:
    """`100`; `50-100` if it differs between backends."""
    weights = {entry.weight for entry in server.known_pool_entries}
    return "-".join(map(str, sorted({min(weights), max(weights)}))) if weights else "-"
