"""What a change or a loss would leave in service, and which member would take over. Nothing is changed."""

from collections.abc import Iterator
from enum import StrEnum

from msgspec.structs import replace

from console.cluster.analysis import oplog
from console.cluster.analysis.assumptions import (
    member_removed,
    set_without,
    with_joined,
    with_member_added,
    with_new_server,
    with_priority,
    with_server,
    with_weight,
    without_left,
    without_member,
    without_server,
)
from console.cluster.analysis.candidates import Candidate, Predicate, electable_after_step_down, successor
from console.cluster.analysis.capacity import Burden
from console.cluster.analysis.reachability import describe_broken_links
from console.cluster.analysis.redundancy import Standing, pools_known, quorum, serves, serving, standing, tolerates
from console.cluster.base.duration import span, spelled
from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import AppServer, Balancer, Member, ReplicaSet, Snapshot
from console.cluster.text import are, count, form, join_names

__all__ = [
    "Candidate",
    "Grade",
    "Impact",
    "Predicate",
    "Standing",
    "electable_after_step_down",
    "impact",
    "member_removed",
    "oplog_covers",
    "oplog_lasts",
    "standing",
    "successor",
    "tolerates",
    "with_joined",
    "with_member_added",
    "with_new_server",
    "with_priority",
    "with_server",
    "with_weight",
    "without_left",
    "without_member",
    "without_server",
]

PEAK_S = 60.0
"""A peak seen over less time than this is marked with `only`."""

STOPS = {"app": "service", "replica_set": "writes"}
"""What an outage of each tier stops."""


class Grade(StrEnum):
    """How close a change comes to an outage."""

    SAFE = "safe"
    DEGRADED = "degraded"
    UNSAFE = "unsafe"


class Impact(Immutable, kw_only=True):
    """What a change would leave in service, and what one further loss would leave."""

    grade: Grade
    says: str
    before: Standing
    after: Standing
    after_one_more: Standing
    weighed: tuple[str, ...] = ()
    """What else was considered, one sentence each: the peak, failure domains, the oplog."""


def impact(before: Snapshot, after: Snapshot, tier: str = "", absence_s: float = 0.0) -> Impact:
    """The difference between two snapshots, graded for `app` or `replica_set`; without a tier, for what differs.

    `absence_s`: how long the members that go down are planned to be down; 0 if they do not come back.
    """
    tiers = (tier,) if tier else _differing(before, after)
    now, then, further = standing(before), standing(after), standing(_one_less(after, tiers))
    exposed = _newly_exposed(before, after, tiers)
    away = _away(before, after, absence_s)
    return Impact(
        grade=_grade(then, further, tiers, exposed=bool(exposed) or not all(covers.ok for covers in away.values())),
        says="; ".join(_app_says(then) if tier == "app" else _members_say(then) for tier in tiers),
        before=now,
        after=then,
        after_one_more=further,
        weighed=(
            *(_peak_says(after, then.burden, further.burden) if "app" in tiers else ()),
            *exposed,
            *(describe_broken_links(after.replica_set).values() if "replica_set" in tiers else ()),
            *(_oplog_says(name, covers, absence_s) for name, covers in away.items()),
        ),
    )


def oplog_covers(snapshot: Snapshot, name: str, absence_s: float) -> Predicate:
    """Whether the others' oplogs are long enough: for this absence of a member, and in general."""
    window_s = _others_window_s(snapshot, name)
    least_s = oplog.limit_s(window_s, absence_s)
    return Predicate(
        name="oplog window",
        ok=window_s is not None and window_s >= least_s,
        value="unknown" if window_s is None else _exactly(window_s),
        limit=f"at least {_exactly(least_s)}",
    )


def oplog_lasts(snapshot: Snapshot, name: str, absence_s: float) -> bool:
    """Whether a member can catch up from the others' oplogs after so many seconds, with margin."""
    return oplog.enough(_others_window_s(snapshot, name), absence_s)


def _others_window_s(snapshot: Snapshot, name: str) -> float | None:
    return oplog.longest_s(m for m in snapshot.replica_set.members if name not in (m.name, m.address))


def _exactly(seconds: float) -> str:
    """Exact enough that two similar times look different."""
    return spelled(round(seconds)) if seconds < 3600 else span(seconds)


def _differing(before: Snapshot, after: Snapshot) -> tuple[str, ...]:
    differs = {
        "app": before.app_servers != after.app_servers,
        "replica_set": before.replica_set != after.replica_set,
    }
    return tuple(tier for tier, moved in differs.items() if moved) or ("app",)


def _one_less(snapshot: Snapshot, tiers: tuple[str, ...]) -> Snapshot:
    """What the worst further loss in each of these tiers would leave."""
    if "app" in tiers:
        snapshot = without_server(snapshot, _heaviest(snapshot))
    if "replica_set" in tiers:
        whole = snapshot.replica_set
        losses = [set_without(whole, {member.name}) for member in whole.members if member.up]
        snapshot = replace(snapshot, replica_set=min(losses, key=_writes_left, default=whole))
    return snapshot


def _heaviest(snapshot: Snapshot) -> str:
    """The server whose loss has the largest impact: the one of most weight in the backend with fewest servers."""
    serving = [[entry for entry in pool if serves(*entry)] for pool in pools_known(snapshot).values()]
    scarcest = min(serving, key=len, default=[])
    return max(((pool.weight, server.name) for server, pool in scarcest), default=(0, ""))[1]


def _writes_left(replica_set: ReplicaSet) -> tuple[bool, int, int]:
    left = quorum(replica_set)
    return (left.writes_stand, left.members, left.electable)


def _grade(after: Standing, further: Standing, tiers: tuple[str, ...], *, exposed: bool) -> Grade:
    def works(left: Standing) -> bool:
        return ("app" not in tiers or left.serving > 0) and ("replica_set" not in tiers or left.writes_stand)

    if not works(after):
        return Grade.UNSAFE
    overloaded = "app" in tiers and (after.burden.too_much or further.burden.too_much)
    return Grade.SAFE if works(further) and not overloaded and not exposed else Grade.DEGRADED


def _newly_exposed(before: Snapshot, after: Snapshot, tiers: tuple[str, ...]) -> tuple[str, ...]:
    """What the loss of one failure domain would stop after the change, but not before."""
    things: tuple[AppServer | Balancer | Member, ...] = (
        *after.balancers,
        *after.app_servers,
        *after.replica_set.members,
    )
    stops: dict[str, list[str]] = {}
    for domain in sorted({thing.domain for thing in things if thing.domain}):
        for tier in tiers:
            if not _outlasts(after, tier, domain) and _outlasts(before, tier, domain):
                stops.setdefault(tier, []).append(domain)
    return tuple(
        f"the loss of {join_names(domains, 'or')} would then stop {STOPS[tier]}" for tier, domains in stops.items()
    )


def _outlasts(snapshot: Snapshot, tier: str, domain: str) -> bool:
    """Whether that tier continues when everything in the domain is lost."""
    if tier == "app":
        return serving(snapshot, without=domain) > 0
    members = {m.name for m in snapshot.replica_set.members if m.domain == domain}
    return quorum(set_without(snapshot.replica_set, members)).writes_stand


def _app_says(after: Standing) -> str:
    backups = "" if not after.backups else "a backup" if after.backups == 1 else f"{after.backups} backups"
    where = f" in {after.backend}" if after.backend else ""
    if not after.serving:
        left = f"only {backups} would be left" if backups else "service stops"
        none = form(after.app_servers, "no application server", f"none of {after.app_servers} application servers")
        return f"{none} stays in service{where}: {left}"
    left = f"{after.serving} of {after.app_servers} application servers" + (f" and {backups}" if backups else "")
    return (
        f"{left} {form(after.serving + after.backups, 'stays', 'stay')} in service{where}; {_more(after.serving - 1)}"
    )


def _members_say(after: Standing) -> str:
    if after.votes_up < after.majority:
        return f"{count(after.votes_up, 'vote')} would be up and {are(after.majority)} needed: writes stop"
    if not after.electable:
        return "no member can become Primary: writes stop"
    if after.copies_up < after.write_majority:
        return (
            f"{count(after.copies_up, 'member')} could acknowledge a majority write and "
            f"{are(after.write_majority)} needed: majority writes wait"
        )
    if not after.default_met:
        return f"{after.default_description}: writes wait"
    votes = f"{count(after.votes_up, 'vote')} {form(after.votes_up, 'stays', 'stay')} up"
    return f"{votes} and {are(after.majority)} needed; {_more(after.members)}"


def _peak_says(after: Snapshot, then: Burden, further: Burden) -> Iterator[str]:
    load = after.load
    if not then.server:
        return
    if then.requests_s is None:
        yield f"the peak is unknown: the load balancers were watched for {span(load.over_s)} only"
        return
    over = span(load.over_s) + (" only" if load.over_s < PEAK_S else "")
    more = "" if further.requests_s is None else f", {further.requests_s:.0f} after one more loss"
    seen = f"; highest load seen on one server: {load.peak_of_one_s:.0f}" if load.peak_of_one_s else ""
    peak = f"at the peak of {load.peak_requests_s:.0f} requests/s (watched for {over})"
    yield f"{peak} one server would get {then.requests_s:.0f}{more}{seen}"
    if then.of_limit is None:
        yield "the servers have no session limit: their capacity is unknown"
    else:
        later = "" if further.of_limit is None else f", {further.of_limit:.0%} after one more loss"
        sessions = count(load.peak_sessions or 0, "session")
        yield f"the peak of {sessions} would fill {then.of_limit:.0%} of one server's limit{later}"


def _away(before: Snapshot, after: Snapshot, absence_s: float) -> dict[str, Predicate]:
    """Whether each member that goes down can catch up afterwards; empty if they do not come back."""
    if not absence_s:
        return {}
    left = {member.name for member in after.replica_set.members if not member.up}
    gone = [m.name for m in before.replica_set.members if m.up and m.data_bearing and m.name in left]
    return {name: oplog_covers(after, name, absence_s) for name in gone}


def _oplog_says(name: str, covers: Predicate, absence_s: float) -> str:
    word = "covers" if covers.ok else "is too short: it covers"
    return f"the oplog {word} {covers.value} (expected: {covers.limit}); {name} will be down for {span(absence_s)}"


def _more(spare: int) -> str:
    words = {0: "no", 1: "one"}
    return f"{words.get(spare, spare)} more can be lost"
