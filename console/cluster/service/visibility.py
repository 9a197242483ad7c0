"""Whether missing answers are a problem of this console, and not of the cluster."""

from console.cluster.analysis.primary import find_login_refusal
from console.cluster.snapshot import AppServer, Balancer, Health, Member, ProbeFailure, Snapshot


def is_console_impaired(snapshot: Snapshot) -> bool:
    """It has just been suspended, or it misses answers while it gets too little CPU time."""
    if not snapshot.console_state.is_cpu_starved:
        return snapshot.console_state.suspended_s > 0
    parts = (part for tier in _list_tiers(snapshot) for part in tier)
    return any(map(is_unresponsive, parts)) or any(probe.failure is ProbeFailure.UNREACHED for probe in snapshot.probes)


def is_console_offline(snapshot: Snapshot) -> bool:
    """Nothing answers in several tiers, not even with a refusal."""
    tiers = _list_tiers(snapshot)
    if len(tiers) < 2 or not all(is_unresponsive(part) for tier in tiers for part in tier):
        return False
    return not find_login_refusal(snapshot.replica_set)


def is_unresponsive(part: AppServer | Balancer | Member) -> bool:
    """It was asked, and its state is unknown."""
    return part.health is Health.UNKNOWN and part.age_s is not None


def _list_tiers(snapshot: Snapshot) -> list[tuple[AppServer | Balancer | Member, ...]]:
    return [tier for tier in (snapshot.balancers, snapshot.replica_set.members, snapshot.app_servers) if tier]
