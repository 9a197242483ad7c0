"""What changed from one snapshot to the next: the event stream."""

from collections.abc import Iterable, Iterator, Mapping

from msgspec.structs import replace

from console.cluster.base.immutable import Immutable
from console.cluster.base.times import format_time
from console.cluster.events.kinds import SERVING
from console.cluster.merging.elections import gap_words
from console.cluster.service.visibility import is_disturbed
from console.cluster.snapshot import (
    AppServer,
    Balancer,
    Finding,
    Health,
    Lease,
    Member,
    Node,
    PoolMember,
    ReplicaSet,
    Snapshot,
    Tolerates,
)
from console.cluster.snapshot.activity import Activity, read_old_activity
from console.cluster.text import count

GONE = ("down", "unknown", "DOWN", "UNKNOWN")
Thing = AppServer | Balancer | Member | Node


class Change(Immutable, kw_only=True):
    """One difference between two snapshots."""

    kind: str
    tier: str
    """`app`, `balancer`, `replica_set`, `node` or `cluster`."""
    subject: str
    before: str | None
    after: str | None
    says: str
    gap_s: float | None = None
    """Of a new Primary: seconds without one before, where that was seen."""
    by: str = ""
    """Of a planned stop: the action that stops the node, and who runs it."""
    target: str = ""
    """Of a run of another console: the node that it changes."""


class ChangeTracker:
    """Finds the changes in a series of snapshots."""

    def __init__(self, first: Snapshot | None = None) -> None:
        self._last = first

    def advance(self, snapshot: Snapshot) -> tuple[Change, ...]:
        """The changes since the last snapshot; while this console is disturbed, nodes keep their last state."""
        before, self._last = self._last, snapshot
        if before and not snapshot.service.failing and is_disturbed(snapshot):
            findings = {(finding.code, finding.subject): finding for finding in (*before.findings, *snapshot.findings)}
            self._last = replace(before, findings=tuple(findings.values()))
        return changes(before, self._last)


def changes(before: Snapshot | None, after: Snapshot) -> tuple[Change, ...]:
    """Every reported difference, tier by tier; none for the first snapshot."""
    if before is None:
        return ()
    found = _found(before, after)
    if (lease := after.lease) is None:
        return tuple(found)
    activity = lease.activity or read_old_activity(lease.says, lambda name: after.node(name) or after.app_server(name))
    return tuple(_planned(change, lease, activity) for change in found)


def _found(before: Snapshot, after: Snapshot) -> Iterable[Change]:
    return (
        *_healths("app", before.app_servers, after.app_servers),
        *_pools(before, after),
        *_healths("balancer", before.balancers, after.balancers),
        *_reloads(before, after),
        *_healths("replica_set", before.replica_set.members, after.replica_set.members),
        *_states(before, after),
        *_set(before.replica_set, after.replica_set),
        *_healths("node", before.nodes, after.nodes),
        *_lease(before.lease, after.lease),
        *_holds(before, after),
        *_tolerated(before.tolerates, after.tolerates),
        *_findings(before.findings, after.findings),
    )


def _stops(change: Change) -> bool:
    """A starting member passes through states that are no stop."""
    return change.after in GONE and (change.kind != "state" or change.before in SERVING)


def _planned(change: Change, lease: Lease, activity: Activity) -> Change:
    """A stop is planned if the change that is running stops this node: `db2: stopped by resize (ann@bastion1)`."""
    if change.kind == "lease" and change.subject == lease.run:
        return replace(change, target=activity.target)
    name = change.subject.rpartition("/")[2]
    if not activity.effect.stops_service or name != activity.target or not _stops(change):
        return change
    by = f"{activity.action} ({lease.owner})" if activity.effect.is_temporary else lease.owner
    return replace(change, by=by, says=f"{name}: stopped by {by}")


def _healths(tier: str, before: Iterable[Thing], after: Iterable[Thing]) -> Iterator[Change]:
    was, now = {thing.name: thing for thing in before}, {thing.name: thing for thing in after}
    for name in sorted(was.keys() - now.keys()):
        yield _change("removed", tier, name, was[name].health, None, f"{name} was removed")
    for name, thing in now.items():
        if name not in was:
            yield _change("added", tier, name, None, thing.health, f"{name} was added")
        elif thing.health is not was[name].health:
            because = f": {thing.reason}" if thing.reason and thing.health is not Health.UP else ""
            says = f"{name} is {thing.health}, was {was[name].health}{because}"
            yield _change("health", tier, name, was[name].health, thing.health, says)


def _pools(before: Snapshot, after: Snapshot) -> Iterator[Change]:
    was, now = _places(before, after), _places(after, before)
    for place in now:
        if place not in was:
            continue
        old, new = was[place], now[place]
        if old.admin is not new.admin:
            says = f"{new.server} is set to {new.admin} in {new.backend} on {new.balancer}, was {old.admin}"
            yield _change("admin", "app", place, old.admin, new.admin, says)
        if old.check is not new.check:
            because = f": {new.check_says}" if new.check_says and new.check is not Health.UP else ""
            says = f"{new.server} is {new.check} in {new.backend} on {new.balancer}, was {old.check}{because}"
            yield _change("check", "app", place, old.check, new.check, says)
        if old.weight != new.weight:
            says = f"{new.server} has weight {new.weight} in {new.backend} on {new.balancer}, was {old.weight}"
            yield _change("weight", "app", place, old.weight, new.weight, says)


def _reloads(before: Snapshot, after: Snapshot) -> Iterator[Change]:
    for balancer in after.balancers:
        was = before.balancer(balancer.name)
        if was and balancer.reloads > was.reloads:
            says = f"{balancer.name} was reloaded or restarted: states that were set at run time are lost"
            yield _change("reload", "balancer", balancer.name, was.reloads, balancer.reloads, says)


def _states(before: Snapshot, after: Snapshot) -> Iterator[Change]:
    before_by_name = {member.name: member for member in before.replica_set.members}
    for member in after.replica_set.members:
        was = before_by_name.get(member.name)
        if was and was.state is not member.state:
            says = f"{member.name} is {member.state}, was {was.state}"
            yield _change("state", "replica_set", member.name, was.state, member.state, says)


def _set(before: ReplicaSet, after: ReplicaSet) -> Iterator[Change]:
    name = after.name or before.name or "replica set"
    was, now = before.primary, after.primary
    if before.term is None and not before.known:
        return  # it was not read before, so there is nothing to compare
    if (was and was.name) != (now and now.name):
        none = "no Primary" if after.has_primary is False else "the Primary is unknown"
        says = _leads(now) + gap_words(after) if now else f"{none} (was {was.name if was else 'unknown'})"
        change = _change("primary", "replica_set", name, was and was.name, now and now.name, says)
        yield replace(change, gap_s=after.gap_s) if now else change
    for kind, what, old, new in (
        ("term", "term", before.term, after.term),
        ("config", "configuration version", before.config_version, after.config_version),
    ):
        if old not in (None, new):  # a value that was unknown has not changed
            says = f"{what} of {name} is {_shown(new)}, was {_shown(old)}"
            yield _change(kind, "replica_set", name, old, new, says)


def _leads(primary: Member) -> str:
    term = "" if primary.term is None else f" in term {primary.term}"
    if primary.election_at is None:
        return f"{primary.name} is Primary{term}"
    began = format_time(primary.election_at, "milliseconds")
    return f"{primary.name} is Primary{term} since {began}"


def _lease(before: Lease | None, after: Lease | None) -> Iterator[Change]:
    """What another console changes; changes of this console are events of their run."""
    if after and not after.ours and (before is None or (before.run, before.says) != (after.run, after.says)):
        was = before.says if before and before.run == after.run else None
        yield _change("lease", "cluster", after.run, was, after.says, f"{after.owner}: {after.says}")
    if before and not before.ours and (after is None or after.run != before.run):
        says = f"the change by {before.owner} has ended (run {before.run})"
        yield _change("lease", "cluster", before.run, before.says, None, says)


def _holds(before: Snapshot, after: Snapshot) -> Iterator[Change]:
    was, now = {hold.target: hold for hold in before.holds}, {hold.target: hold for hold in after.holds}
    for target, hold in now.items():
        if hold != was.get(target):
            says = f"{target}: {hold.describe(after.at)}"
            yield _change("hold", "app", target, was[target].admin if target in was else None, hold.admin, says)
    for target in was.keys() - now.keys():
        yield _change("hold", "app", target, was[target].admin, None, f"the hold on {target} was removed")


def _tolerated(before: Tolerates, after: Tolerates) -> Iterator[Change]:
    for subject, what, old, new in (
        ("app_servers", "application server", before.app_servers, after.app_servers),
        ("members", "member", before.members, after.members),
    ):
        if old != new:
            says = f"{count(new, what)} can be lost without an outage, was {old}"
            yield _change("tolerates", "cluster", subject, old, new, says)


def _findings(before: Iterable[Finding], after: Iterable[Finding]) -> Iterator[Change]:
    # By code and subject, because the texts contain ages and sizes, which change all the time.
    was, now = {(f.code, f.subject): f for f in before}, {(f.code, f.subject): f for f in after}
    for key, finding in now.items():
        if key not in was:
            yield _change("finding", "cluster", finding.subject, None, finding.code, finding.says)
    for key, finding in was.items():
        if key not in now:
            says = f"{finding.code} of {finding.subject} is resolved"
            yield _change("finding", "cluster", finding.subject, finding.code, None, says)


def _change(kind: str, tier: str, subject: str, before: object, after: object, says: str) -> Change:
    return Change(
        kind=kind,
        tier=tier,
        subject=subject,
        before=None if before is None else str(before),
        after=None if after is None else str(after),
        says=says,
    )


def _places(snapshot: Snapshot, other: Snapshot) -> Mapping[str, PoolMember]:
    """The entries by their places, without those of servers whose entries are the same in another snapshot."""
    others = {server.name: server.pools for server in other.app_servers}
    changed = (server.pools for server in snapshot.app_servers if server.pools is not others.get(server.name))
    return {f"{pool.balancer}/{pool.backend}/{pool.server}": pool for pools in changed for pool in pools}


def _shown(number: int | None) -> str:
    return "unknown" if number is None else str(number)
