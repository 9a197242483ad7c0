"""Which running members can connect to each other. Replication can pass through other members; votes cannot."""

from collections import Counter

from console.base.values.freshness import is_fresh
from console.base.values.identity_cache import cache_by_identity
from console.base.values.text import join_names
from console.cluster.snapshot import AppServer, Balancer, Health, Member, MemberState, PeerView, ReplicaSet

STARTUP_GRACE_HEARTBEATS = 5
"""The number of heartbeats after its start for which a member may still be reported as down."""


@cache_by_identity
def find_broken_links(replica_set: ReplicaSet) -> frozenset[tuple[str, str]]:
    """Return the pairs of a member and a member that it cannot connect to, by name. Both answer this console."""
    running = {member.name: member for member in replica_set.members if member.up}
    return frozenset(
        (peer, name)
        for name, member in running.items()
        for peer, view in member.seen_by
        if view.state is MemberState.DOWN
        and peer in running
        and _is_confirmed(view, dict(running[peer].seen_by).get(name), replica_set.heartbeat_interval_s)
    )


def find_members_with_wrong_key(replica_set: ReplicaSet) -> dict[str, list[str]]:
    """The members that fail to authenticate, each with the peers that refuse it.

    A failure is outdated once the other side succeeds. The member with more failures is at fault; of two, the one that
    is not Primary, and then the one with fewer working links: a new member may have met only one other so far.
    """
    working = {(peer, m.name) for m in replica_set.members for peer, view in m.seen_by if view.health is Health.UP}
    peers: dict[str, set[str]] = {member.name: set() for member in replica_set.members}
    for member in replica_set.members:
        for name, view in member.seen_by:
            if view.is_authentication_failing and name in peers and (member.name, name) not in working:
                peers[member.name].add(name)
                peers[name].add(member.name)
    link_counts = Counter(name for link in working for name in link)
    ranks = {m.name: (len(peers[m.name]), not m.writable, -link_counts[m.name]) for m in replica_set.members}
    return {name: sorted(others) for name, others in peers.items() if any(ranks[name] >= ranks[o] for o in others)}


def list_unreachable_peers(replica_set: ReplicaSet, member: Member) -> list[str]:
    """The members with which this one has a broken link, in either direction."""
    links = [link for link in find_broken_links(replica_set) if member.name in link]
    return sorted({name for link in links for name in link} - {member.name})


def is_seen_up(part: AppServer | Balancer | Member) -> bool:
    """Whether a node has answered this console recently."""
    return part.health is Health.UP and is_fresh(part.age_s)


def is_unreachable_by_all(member: Member) -> bool:
    """Whether a member answers neither this console nor any member that answers. It cannot be Primary for them."""
    views = [view for _, view in member.seen_by]
    return member.health is not Health.UP and bool(views) and all(view.health is Health.DOWN for view in views)


def describe_broken_links(replica_set: ReplicaSet) -> dict[tuple[str, str], str]:
    """One phrase for each pair of members with a broken link."""
    broken = find_broken_links(replica_set)
    phrases = {}
    for source, target in sorted(broken):
        if (target, source) not in broken:
            phrases[source, target] = f"{source} cannot reach {target}"
        elif source < target:
            phrases[source, target] = f"{join_names((source, target))} cannot reach each other"
    return phrases


def describe_network_partition(replica_set: ReplicaSet) -> str | None:
    """The broken links, if no member can be elected with them; otherwise None."""
    if any(member.electable and can_reach_voters(replica_set, member) for member in replica_set.members):
        return None
    return "; ".join(describe_broken_links(replica_set).values()) or None


def can_reach_voters(replica_set: ReplicaSet, candidate: Member) -> bool:
    """Whether no broken link keeps this member from getting a majority of the votes."""
    broken = find_broken_links(replica_set)
    if not broken:
        return True
    # A locked member cannot store its vote.
    voters = [member.name for member in replica_set.members if member.voting and member.up and not member.backup_lock]
    return sum((candidate.name, voter) not in broken for voter in voters) >= min(replica_set.majority, len(voters))


def list_members_receiving_writes(replica_set: ReplicaSet, primary: Member | None) -> list[Member]:
    """The members that get a write of this Primary at once, itself included; without one, all that apply writes."""
    if primary and primary.backup_lock:
        return []
    members = [m for m in replica_set.members if is_applying_writes(m)]
    broken = find_broken_links(replica_set)
    if primary is None or not broken:
        return members
    copies = {primary.name: primary}
    sources = [primary]
    while sources:
        source = sources.pop()
        for member in members:
            # MongoDB does not let a voting member copy from one without a vote.
            allowed = source.voting or not member.voting
            if allowed and member.name not in copies and (member.name, source.name) not in broken:
                copies[member.name] = member
                if replica_set.facts.is_chaining_allowed is not False:
                    sources.append(member)
    return list(copies.values())


def is_applying_writes(member: Member) -> bool:
    """Whether a member applies new writes without a delay, whether it has a vote or not."""
    return (
        member.health is Health.UP
        and member.state in (MemberState.PRIMARY, MemberState.SECONDARY)
        and member.configured
        and member.data_bearing
        and not (member.too_stale or member.delay_s or member.backup_lock)
    )


def _is_confirmed(failure: PeerView, reverse: PeerView | None, heartbeat_s: float) -> bool:
    """Whether the target of a failed heartbeat confirms that the link is broken.

    A failed heartbeat may be older than the start or the return of its target, so the target's view decides. Either its
    own heartbeats fail too, or they have succeeded for some time and still arrive.
    """
    if reverse is None:
        return False
    if reverse.state is MemberState.DOWN:
        return True
    settled = reverse.health is Health.UP and (reverse.uptime_s or 0) >= STARTUP_GRACE_HEARTBEATS * heartbeat_s
    return settled and failure.heartbeat_age_s is not None and failure.heartbeat_age_s <= 2 * heartbeat_s
