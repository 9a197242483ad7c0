"""The checks of a spare member before it is added to the replica set."""

from collections.abc import Iterator

from console.change.model.plan import Check
from console.cluster.analysis import oplog
from console.cluster.base.duration import span
from console.cluster.base.freshness import seen
from console.cluster.diagnoses.progress import bytes_words
from console.cluster.observed import split
from console.cluster.snapshot import Health, Member, ReplicaSet, SpareMember
from console.cluster.text import join_names, parse_digits

COPY_BYTES_S = 20 * 2**20
"""Estimated speed of an initial sync, in bytes per second; a fast disk is many times faster."""
LEAST_SYNC_S = 10.0
"""The shortest estimate for an initial sync: it takes time to start and to finish."""
SPARE_READ_S = 15.0
"""The maximum age of its state: a read includes logins to other hosts, and everything is read again before a start."""
CLOCK_LIMIT_S = 5.0
MOST_VOTERS = 7
MOST_MEMBERS = 50


def sync_s(replica_set: ReplicaSet) -> float | None:
    """Estimated seconds for an initial sync; None while the size of the data is unknown."""
    sizes = [m.data_bytes for m in replica_set.members if m.data_bytes is not None]
    return max(LEAST_SYNC_S, max(sizes) / COPY_BYTES_S) if sizes else None


def candidate_checks(replica_set: ReplicaSet, spare: SpareMember, votes: int) -> Iterator[Check]:
    """All checks, in the order in which failures should be fixed."""
    members = [member for member in replica_set.members if member.configured]
    yield _active_votes(members)
    yield _health(spare)
    yield _set_name(spare)
    yield _data(spare)
    yield _identity(members, spare)
    yield _connections(members, spare)
    yield _loopback(members, spare)
    yield _version(replica_set.primary, spare)
    yield _compatibility(replica_set.primary, spare)
    yield _clock(spare)
    yield _oplog(replica_set)
    yield _set_size(members, replica_set, votes)


def _active_votes(members: list[Member]) -> Check:
    joining = [m.name for m in members if m.newly_added]
    return Check(
        says="votes of the current members",
        ok=not joining,
        value=f"not active yet: {join_names(joining)}" if joining else "all active",
        limit="all active, as MongoDB adds one voting member at a time",
    )


def _health(spare: SpareMember) -> Check:
    why = f": {spare.reason}" if spare.reason else ""
    return Check(
        says=f"health of {spare.name}",
        ok=spare.health is Health.UP and spare.age_s is not None and spare.age_s <= SPARE_READ_S,
        value=f"{spare.health}, {seen(spare.age_s)}{why}",
        limit=f"up, seen within {SPARE_READ_S:g} s",
    )


def _set_name(spare: SpareMember) -> Check:
    without = {True: "none", False: "started without --replSet", None: "unknown"}
    return Check(
        says=f"current replica set of {spare.name}",
        ok=spare.awaits_config is True and not spare.set_name,
        value=spare.set_name or without[spare.awaits_config],
        limit="none, and started with --replSet",
    )


def _data(spare: SpareMember) -> Check:
    if spare.empty:
        found = "none"
    elif spare.former:
        found = "this one, its data is used again"
    else:
        found = "unknown" if spare.empty is None else "another, or one that cannot be identified"
    return Check(
        says=f"previous replica set of {spare.name}",
        ok=spare.empty is True or spare.former is True,
        value=found,
        limit="none or this one",
        fix="otherwise empty its data directory and restart it",
    )


def _identity(members: list[Member], spare: SpareMember) -> Check:
    same = [m for m in members if spare.address == m.address or (spare.process_id and spare.process_id == m.process_id)]
    blind = [m.name for m in members if not m.process_id]
    if same:
        found = f"already member {same[0].name}, at {same[0].address}"
    elif not spare.process_id:
        found = f"unknown, {spare.name} does not report it"
    else:
        found = f"unknown for {join_names(blind)}" if blind else "not a member yet"
    return Check(
        says=f"identity of {spare.address}",
        ok=not same and not blind and bool(spare.process_id),
        value=found,
        limit="not a member yet, under any hostname",
    )


def _connections(members: list[Member], spare: SpareMember) -> Check:
    reached = dict(spare.reached_by)
    words = {True: "can connect", False: "cannot connect", None: "unknown, no answer from the shell of its host"}
    found = {m.name: reached.get(m.name) for m in members}
    wrong = [f"{name} {words[reaches]}" for name, reaches in found.items() if not reaches]
    return Check(
        says=f"connections from the members' hosts to {spare.address}",
        ok=bool(found) and not wrong,
        value="; ".join(wrong) or f"{join_names(found)} can connect",
        limit="all can connect, tested through their [shell]",
    )


def _loopback(members: list[Member], spare: SpareMember) -> Check:
    local = [m.name for m in members if _is_local(m.address)]
    ours = _is_local(spare.address)
    alike = len(local) if ours else len(members) - len(local)
    return Check(
        says="members with a loopback address",
        ok=alike == len(members),
        value=f"{len(local)} of {len(members)}; {spare.address} is {'one' if ours else 'not one'}",
        limit="all or none, as MongoDB refuses a mixture",
    )


def _version(primary: Member | None, spare: SpareMember) -> Check:
    wanted = _series(primary.version) if primary else ""
    return Check(
        says=f"version of {spare.name}",
        ok=bool(wanted) and _series(spare.version) == wanted,
        value=spare.version or "unknown",
        limit=f"{wanted}, like the Primary" if wanted else "unknown, there is no Primary",
    )


def _compatibility(primary: Member | None, spare: SpareMember) -> Check:
    wanted = primary.compatibility if primary else ""
    return Check(
        says=f"feature compatibility version of {spare.name}",
        ok=bool(wanted and spare.compatibility) and _numbers(wanted) <= _numbers(spare.compatibility),
        value=spare.compatibility or "unknown",
        limit=f"{wanted} or later" if wanted else "unknown for the Primary",
    )


def _clock(spare: SpareMember) -> Check:
    skew_s = spare.clock_skew_s
    return Check(
        says=f"clock of {spare.name}, compared with the Primary",
        ok=skew_s is not None and abs(skew_s) <= CLOCK_LIMIT_S,
        value="unknown" if skew_s is None else f"{abs(skew_s):.1f} s {'ahead' if skew_s > 0 else 'behind'}",
        limit=f"at most {CLOCK_LIMIT_S:g} s",
    )


def _oplog(replica_set: ReplicaSet) -> Check:
    """Checks the shortest window, because the member itself chooses from which member it copies."""
    says, estimate_s = "oplog window for the initial sync", sync_s(replica_set)
    least_s = oplog.shortest_s(m for m in replica_set.members if m.configured)
    if estimate_s is None:
        return Check(says=says, ok=False, value="the size of the data is unknown", limit="known")
    size = bytes_words(max(m.data_bytes or 0 for m in replica_set.members))
    return Check(
        says=says,
        ok=oplog.enough(least_s, estimate_s),
        value="unknown for a member" if least_s is None else f"{span(least_s)} with a full oplog",
        limit=f"at least {span(oplog.MARGIN * estimate_s)}, twice the time for {size} at {COPY_BYTES_S // 2**20} MiB/s",
    )


def _set_size(members: list[Member], replica_set: ReplicaSet, votes: int) -> Check:
    voters = replica_set.votes + votes
    return Check(
        says="size of the replica set afterwards",
        ok=len(members) < MOST_MEMBERS and voters <= MOST_VOTERS,
        value=f"{len(members) + 1} members, {voters} with a vote",
        limit=f"at most {MOST_MEMBERS} members, {MOST_VOTERS} with a vote",
        fix="use --votes 0 for more",
    )


def _series(version: str) -> str:
    return ".".join(version.split(".")[:2])


def _numbers(version: str) -> tuple[int, ...]:
    return tuple(number for part in version.split(".") if (number := parse_digits(part)) is not None)


def _is_local(address: str) -> bool:
    host, _ = split(address)
    return host in ("localhost", "::1") or host.startswith("127.")
