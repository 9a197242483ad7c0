"""Whether missing answers are a problem of this console, and not of the cluster."""

from msgspec.structs import replace

from console.base.values.identity_cache import cache_by_identity
from console.base.values.reason import Reason, ReasonCode
from console.cluster.replication.primary import find_login_refusal
from console.cluster.snapshot import (
    AppServer,
    Balancer,
    Health,
    Member,
    Probe,
    ProbeFailure,
    ReplicaSetFacts,
    Snapshot,
    SuccessState,
)
from console.cluster.snapshot.machines import list_shared_machines

MIN_CERTAIN_SILENCE_S = 10.0
"""The time from which a silence is certain. A shorter one may be the first sign of this console's starvation."""


class SilenceTracker:
    """Remembers the load balancers and members whose silence this console has not caused.

    They did not answer while it had enough CPU time, or a load balancer was the only node that it could not read.
    """

    def __init__(self) -> None:
        self._silent_since_s: dict[str, float] = {}
        self._certain: set[str] = set()
        self._observed_s = 0.0

    def add_earlier_silence(self, snapshot: Snapshot, now_s: float) -> Snapshot:
        """Return the snapshot with the nodes whose silence is certain, if this console is starved.

        The timeouts of the probes that lead to these nodes then count as failures.
        """
        parts: tuple[Balancer | Member, ...] = (*snapshot.balancers, *snapshot.replica_set.members)
        silent = {part.name for part in parts if is_unresponsive(part)}
        self._certain &= silent
        is_starved = snapshot.console_state.is_cpu_starved
        has_gap = now_s - self._observed_s >= MIN_CERTAIN_SILENCE_S
        self._observed_s = now_s
        if snapshot.console_state.suspended_s or (
            is_starved and (has_gap or not _is_only_one_balancer_silent(snapshot))
        ):
            silent = set()
        self._silent_since_s = {name: self._silent_since_s.get(name, now_s) for name in silent}
        self._certain |= {name for name in silent if now_s - self._silent_since_s[name] >= MIN_CERTAIN_SILENCE_S}
        if not is_starved:
            return snapshot
        state = replace(snapshot.console_state, nodes_silent_before=tuple(sorted(self._certain)))
        probes = tuple(_confirm_timeout(p) if _leads_to(p, self._certain, snapshot) else p for p in snapshot.probes)
        return replace(snapshot, console_state=state, probes=probes)


def _leads_to(probe: Probe, nodes: set[str], snapshot: Snapshot) -> bool:
    holders = (b.name for b in snapshot.balancers if b.failover and b.failover.held_addresses)
    return probe.balancer in nodes if probe.balancer else not nodes.isdisjoint(holders)


def _confirm_timeout(probe: Probe) -> Probe:
    if not probe.has_local_timeout:
        return probe
    reason = Reason("no answer", ReasonCode.NO_ANSWER)
    return replace(
        probe, result=SuccessState.NO, failure=ProbeFailure.UNREACHED, reason=reason, has_local_timeout=False
    )


def _is_only_one_balancer_silent(snapshot: Snapshot) -> bool:
    """Whether one load balancer is the only silent node, while the same read of a peer succeeds.

    No other node can report on a load balancer.
    """
    silent = [part for tier in _list_tiers(snapshot) for part in tier if is_unresponsive(part)]
    has_working_peer = any(balancer.health is Health.UP for balancer in snapshot.managed_balancers)
    return has_working_peer and len(silent) == 1 and isinstance(silent[0], Balancer)


@cache_by_identity
def is_console_impaired(snapshot: Snapshot) -> bool:
    """Whether this console has just been suspended, or misses answers while it gets too little CPU time."""
    if snapshot.console_state.suspended_s or not snapshot.console_state.is_cpu_starved:
        return snapshot.console_state.suspended_s > 0
    lost = _find_lost_nodes(snapshot)
    misses_probe = any(_misses_answer(probe) for probe in snapshot.probes if not _leads_to(probe, lost, snapshot))
    if misses_probe and not any(entry.fault for server in snapshot.app_servers for entry in server.known_pool_entries):
        return True
    parts = (part for tier in _list_tiers(snapshot) for part in tier if part.name not in lost)
    return is_only_write_probe_late(snapshot.replica_set.facts) or any(map(is_unresponsive, parts))


def _misses_answer(probe: Probe) -> bool:
    return probe.has_local_timeout or (probe.failure is not None and not probe.has_definite_failure)


def _find_lost_nodes(snapshot: Snapshot) -> set[str]:
    """Return the nodes whose silence this console has not caused.

    It is older than the starvation, or other nodes miss them or their machine too.
    """
    lost = set(snapshot.console_state.nodes_silent_before)
    lost.update(server.name for server in snapshot.app_servers if _fails_for_balancer(server))
    lost.update(member.name for member in snapshot.replica_set.members if member.health is Health.DOWN)
    parts = [part for tier in _list_tiers(snapshot) for part in tier]
    for names in (machine.node_names for machine in list_shared_machines(snapshot.nodes)):
        if lost & names and not any(part.health is Health.UP for part in parts if part.name in names):
            lost |= names
    return lost


def _fails_for_balancer(server: AppServer) -> bool:
    return any(entry.check is Health.DOWN or entry.fault for entry in server.known_pool_entries)


def is_only_write_probe_late(facts: ReplicaSetFacts) -> bool:
    """Whether the write probe keeps timing out, but the Primary reports no write that waits."""
    probe = facts.write_probe
    is_late = probe is not None and probe.failed_twice and probe.has_timed_out
    return is_late and not (facts.commit_wait_s or facts.storage_wait_s)


def is_console_offline(snapshot: Snapshot) -> bool:
    """Whether nothing answers in several tiers, not even with a refusal."""
    tiers = _list_tiers(snapshot)
    if len(tiers) < 2 or not all(is_unresponsive(part) for tier in tiers for part in tier):
        return False
    return not find_login_refusal(snapshot.replica_set)


def list_neglected_nodes(snapshot: Snapshot) -> list[str]:
    """Return the nodes that this console no longer reads while its tasks fail.

    A node that is silent has another reason.
    """
    return list_outdated_nodes(snapshot) if snapshot.console_state.failures else []


@cache_by_identity
def list_outdated_nodes(snapshot: Snapshot) -> list[str]:
    """Return the nodes whose last read is too old, and for which no later one has ended, not even with a timeout."""
    parts = (part for tier in _list_tiers(snapshot) for part in tier if part.health is Health.UNKNOWN)
    return sorted({part.name for part in parts if part.reason.code is ReasonCode.OUTDATED})


def has_unread_voter(snapshot: Snapshot) -> bool:
    """Whether votes cannot be counted: this console has no recent read of a voter, and no other member misses it."""
    voters = (m for m in snapshot.replica_set.members if m.voting and m.health is Health.UNKNOWN)
    unread = (voter for voter in voters if voter.reason.code is ReasonCode.OUTDATED)
    return any(all(view.health is not Health.DOWN for _, view in voter.seen_by) for voter in unread)


def is_caused_by_console(subject: str, snapshot: Snapshot) -> bool:
    """Whether this console explains the missing answers that a finding on this node or tier rests on."""
    if neglected := list_neglected_nodes(snapshot):
        unresponsive = {part.name for tier in _list_tiers(snapshot) for part in tier if is_unresponsive(part)}
        return subject in neglected or unresponsive.issubset(neglected)
    return False


def is_unresponsive(part: AppServer | Balancer | Member) -> bool:
    """Whether a node was asked and its state is unknown, unless the reason is a health check that is set up wrongly."""
    is_unknown = part.health is Health.UNKNOWN and part.age_s is not None
    return is_unknown and part.reason.code is not ReasonCode.FAULTY_CHECK


def _list_tiers(snapshot: Snapshot) -> list[tuple[AppServer | Balancer | Member, ...]]:
    tiers = snapshot.managed_balancers, snapshot.replica_set.members, snapshot.app_servers
    return [tier for tier in tiers if tier]
