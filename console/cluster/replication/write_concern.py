"""The default write concern: what it needs, and whether the members can meet it.

While no administrator has set one, MongoDB derives it from the configuration. Since 5.0 it refuses a configuration that
would change this implicit default (code 103), a forced one as well.
"""

from collections import Counter
from collections.abc import Iterable, Sequence

from msgspec.structs import replace

from console.base.values.immutable import Immutable
from console.base.values.text import format_count_with_verb, join_names, parse_digits, pluralize
from console.cluster.configuration import MemberConfigs
from console.cluster.replication.reachability import is_unreachable_by_all, list_members_receiving_writes
from console.cluster.snapshot import Health, Member, MemberState, ReplicaSet
from console.cluster.views import MemberConfig

SET_WRITE_CONCERN_COMMAND = 'db.adminCommand({setDefaultRWConcern: 1, defaultWriteConcern: {w: "majority"}})'
"""The command that makes the default explicit, so that it no longer depends on the configuration."""
LOWER_WRITE_CONCERN_COMMAND = (
    'db.adminCommand({setDefaultRWConcern: 1, defaultWriteConcern: {w: "majority"}, writeConcern: {w: 1}})'
)
"""The command that lowers the default to a majority.

Without a write concern of its own, the command would wait for the old default.
"""
SET_ONE_COPY_COMMAND = "db.adminCommand({setDefaultRWConcern: 1, defaultWriteConcern: {w: 1}})"
IMPLICIT_DEFAULT_MIN_VERSION = 5
"""The first major version that derives it from the configuration."""


class WriteConcernMargin(Immutable):
    """How far some members exceed the default write concern."""

    tolerated_losses: int
    """Members that may be lost in the worst case; negative if it is not met."""
    description: str


def measure_write_concern_margin(replica_set: ReplicaSet, copies: Sequence[Member]) -> WriteConcernMargin | None:
    """The margin if these members acknowledge; None for a custom mode whose definition is unknown."""
    concern = replica_set.write_concern
    if concern and concern.mode:
        margins = (_measure_tag(str(concern.w), tag, needed, copies) for tag, needed in concern.mode)
        return min(margins, key=lambda margin: margin.tolerated_losses)
    w = concern.w if concern else _derive_implicit_w(replica_set.members)
    if w == "majority":
        available = sum(member.voting for member in copies)
        needed = count_write_majority(replica_set)
    elif isinstance(w, str):
        return None
    else:
        available = len(copies)
        needed = max(1, int(w))
    return WriteConcernMargin(available - needed, _describe(w, pluralize(needed, "member"), available))


def count_write_majority(replica_set: ReplicaSet) -> int:
    """How many members must acknowledge a majority write."""
    return min(replica_set.majority, sum(member.voting and member.data_bearing for member in replica_set.members))


def describe_blocking_locks(replica_set: ReplicaSet) -> str | None:
    """The backup locks for which majority writes wait, such as those of the lease; None if there are none."""
    voters = [member for member in replica_set.members if member.configured and member.voting and member.data_bearing]
    locked = [member for member in voters if member.up and member.backup_lock]
    copies = sum(member.up and not (member.backup_lock or member.delay_s or member.too_stale) for member in voters)
    if any(member.writable or copies < min(replica_set.majority, len(voters)) for member in locked):
        return f"a backup has locked {join_names([member.name for member in locked])}"
    return None


def describe_blocking_losses(replica_set: ReplicaSet) -> str | None:
    """Return the lost members for which majority writes wait; None if there are none.

    The Primary still answers reads, so the lease seems available.
    """
    voters = [member for member in replica_set.members if member.configured and member.voting and member.data_bearing]
    lost = [member.name for member in voters if not _may_copy_at_once(member)]
    if replica_set.primary and lost and len(voters) - len(lost) < min(replica_set.majority, len(voters)):
        return f"no majority can store it without {join_names(lost)}"
    return None


def _may_copy_at_once(member: Member) -> bool:
    """Whether a member may copy new writes at once.

    One that is down cannot, also before its peers have noticed that.
    """
    assumed = _assume_working(member)
    if member.health is Health.DOWN or assumed.health is not Health.UP:
        return False
    return not (assumed.too_stale or assumed.delay_s or assumed.state is MemberState.STARTUP2)


def needs_forced_reconfiguration(replica_set: ReplicaSet) -> bool:
    """Whether the Primary accepts only a forced reconfiguration.

    It was elected with an arbiter, after the loss of a member.
    """
    return replica_set.facts.is_config_uncommitted and bool(describe_blocking_losses(replica_set))


def explain_unmet_concern(replica_set: ReplicaSet) -> str | None:
    """Why the Primary cannot get writes acknowledged, even if every unread member works; None if it may."""
    primary = replica_set.primary
    if primary is None or not replica_set.is_known:
        return None
    if primary.backup_lock:
        return f"{primary.name} is locked for a backup"
    return _explain_best_case(replica_set, primary)


def is_concern_unmet_for_unread_primary(replica_set: ReplicaSet) -> bool:
    """Whether the members report a Primary that this console cannot read, and too few can acknowledge writes."""
    unread = {member.address for member in replica_set.members if member.health is Health.UNKNOWN}
    is_reported = any(member.up and member.believes_primary in unread for member in replica_set.members)
    return is_reported and replica_set.primary is None and bool(_explain_best_case(replica_set, None))


def _explain_best_case(replica_set: ReplicaSet, primary: Member | None) -> str | None:
    best_case = replace(replica_set, members=tuple(map(_assume_working, replica_set.members)))
    copies = list_members_receiving_writes(best_case, primary)
    margin = measure_write_concern_margin(best_case, copies)
    if margin is None or margin.tolerated_losses >= 0:
        return None
    missing = [m for m in best_case.members if m.configured and m.data_bearing and m not in copies]
    causes = ", ".join(f"{member.name} is {_describe_obstacle(member)}" for member in missing)
    return f"{causes}; {margin.description}" if causes else margin.description


def derive_implicit_write_concern(members: Iterable[Member | MemberConfig]) -> str:
    """Return the default write concern that MongoDB derives from these members.

    It is `w: "majority"`, or `w: 1` where arbiters could elect a Primary that no majority of the data can follow.
    """
    return "w: 1" if _derive_implicit_w(members) == 1 else 'w: "majority"'


def find_write_concern_change(
    replica_set: ReplicaSet, after: MemberConfigs, *, forced: bool = False
) -> tuple[str, str] | None:
    """The implicit default now and in the new configuration; None where MongoDB would not mind the difference."""
    explicit = replica_set.write_concern is not None and replica_set.write_concern.explicit
    if explicit or _predates_implicit_default(replica_set):
        return None
    # A member whose vote does not count yet keeps that mark in a new configuration, unless it is forced.
    joining = {member.address for member in replica_set.members if member.newly_added and not forced}
    old = derive_implicit_write_concern(member for member in replica_set.members if member.configured)
    new = derive_implicit_write_concern(member for member in after if member.address not in joining)
    return None if old == new else (old, new)


def _predates_implicit_default(replica_set: ReplicaSet) -> bool:
    """Whether every member runs a version without the implicit default, by its feature compatibility."""
    versions = [m.compatibility or m.version for m in replica_set.members if m.compatibility or m.version]
    majors = [parse_digits(version.partition(".")[0]) for version in versions]
    return bool(majors) and all(major is not None and major < IMPLICIT_DEFAULT_MIN_VERSION for major in majors)


def _derive_implicit_w(members: Iterable[Member | MemberConfig]) -> int | str:
    voters = [member for member in members if member.votes and not member.newly_added]
    with_data = sum(not member.arbiter for member in voters)
    return 1 if with_data < len(voters) and with_data <= len(voters) // 2 + 1 else "majority"


def _measure_tag(mode: str, tag: str, needed: int, copies: Sequence[Member]) -> WriteConcernMargin:
    """Return the margin of a custom mode for one tag.

    The worst losses are those of the values with the fewest members.
    """
    sizes = sorted(Counter(value for member in copies for name, value in member.tags if name == tag).values())
    fatal_losses = sum(sizes[: max(0, len(sizes) - needed + 1)])
    requirement = f"{pluralize(needed, 'value')} of the tag {tag}"
    return WriteConcernMargin(fatal_losses - 1, _describe(mode, requirement, len(sizes)))


def _describe(w: int | str, requirement: str, available: int) -> str:
    return f"the default write concern (w: {w}) needs {requirement}, and {format_count_with_verb(available)} available"


def _assume_working(member: Member) -> Member:
    """A member whose state this console cannot read, as a secondary; unless it is known to be down."""
    unread = (
        member.state is MemberState.UNKNOWN
        if member.health is Health.UP
        else member.may_vote and not is_unreachable_by_all(member)
    )
    return replace(member, health=Health.UP, state=MemberState.SECONDARY) if unread else member


def _describe_obstacle(member: Member) -> str:
    obstacles = {
        "down": member.health is not Health.UP,
        "locked for a backup": member.backup_lock,
        "too stale": member.too_stale,
        "delayed": member.delay_s,
        str(member.state): member.state is not MemberState.SECONDARY,
    }
    return next((name for name, applies in obstacles.items() if applies), "cut off")
