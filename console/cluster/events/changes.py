"""What changed from one snapshot to the next: the event stream."""

from collections.abc import Iterable, Iterator, Mapping
from datetime import datetime
from typing import NamedTuple

from msgspec.structs import replace

from console.base.values.text import pluralize
from console.base.values.times import format_time
from console.cluster.availability.visibility import is_console_impaired
from console.cluster.events.kinds import SERVING_STATES
from console.cluster.events.timeline_entry import TimelineEntry
from console.cluster.findings.sight import ClusterComponent, is_finding_source_unreadable
from console.cluster.findings.titles import make_title
from console.cluster.merging.elections import describe_time_without_primary
from console.cluster.snapshot import (
    FaultTolerance,
    Finding,
    Health,
    Lease,
    Member,
    PoolMember,
    ReplicaSet,
    Snapshot,
)
from console.cluster.snapshot.activity import Activity


class _Difference(NamedTuple):
    """An event without its time; its two values become texts."""

    kind: str
    tier: str
    subject: str
    before: object
    after: object
    message: str
    primary_gap_s: float | None = None


class ChangeTracker:
    """Finds the changes in a series of snapshots."""

    def __init__(self, first: Snapshot | None = None) -> None:
        self._last = first

    def detect_changes(self, snapshot: Snapshot) -> tuple[TimelineEntry, ...]:
        """The changes since the last snapshot; while this console is disturbed, nodes keep their last state."""
        before = self._last
        self._last = snapshot
        if before and not snapshot.availability.is_failing and is_console_impaired(snapshot):
            findings = {finding.key: finding for finding in (*before.findings, *snapshot.findings)}
            self._last = replace(before, at=snapshot.at, findings=tuple(findings.values()))
        elif before and (hidden := _list_hidden_findings(before, snapshot)):
            self._last = replace(snapshot, findings=(*snapshot.findings, *hidden))
        return diff_snapshots(before, self._last)


def _list_hidden_findings(before: Snapshot, after: Snapshot) -> list[Finding]:
    """Return the findings that have gone only because their node cannot be read.

    Losing sight of a node resolves none.
    """
    current = {finding.key for finding in after.findings}
    gone = (finding for finding in before.findings if finding.key not in current)
    return [finding for finding in gone if is_finding_source_unreadable(finding.code, finding.subject, after)]


def diff_snapshots(before: Snapshot | None, after: Snapshot) -> tuple[TimelineEntry, ...]:
    """Every reported difference, tier by tier; none for the first snapshot."""
    if before is None:
        return ()
    changes = (_make_entry(after.at, difference) for difference in _diff_all(before, after))
    lease = after.lease
    if lease is None or lease.activity is None:
        return tuple(changes)
    return tuple(_mark_planned(change, lease, lease.activity) for change in changes)


def _diff_all(before: Snapshot, after: Snapshot) -> Iterable[_Difference]:
    return (
        *_diff_health("app", before.app_servers, after.app_servers),
        *_diff_entries(before, after),
        *_diff_health("balancer", before.managed_balancers, after.managed_balancers),
        *_diff_reloads(before, after),
        *_diff_addresses(before, after),
        *_diff_health("replica_set", before.replica_set.members, after.replica_set.members),
        *_diff_member_states(before, after),
        *_diff_replica_set(before.replica_set, after.replica_set),
        *_diff_health("node", before.nodes, after.nodes),
        *_diff_lease(before.lease, after.lease),
        *_diff_holds(before, after),
        *_diff_tolerance(before.fault_tolerance, after.fault_tolerance),
        *_diff_findings(before.findings, after.findings),
    )


def _mark_planned(change: TimelineEntry, lease: Lease, activity: Activity) -> TimelineEntry:
    """Return the change marked as planned, if it is the loss of a node that the running change stops.

    Example: `db2: stopped by resize (ann@bastion1)`. A change of the lease itself gets the activity of its run.
    """
    if change.kind == "lease" and change.subject == lease.run:
        return replace(change, activity=activity)
    name = change.node_name
    if not activity.effect.stops_service or name != activity.target or not change.is_failure:
        return change
    actor = f"{activity.action} ({lease.owner})" if activity.effect.is_temporary else lease.owner
    starting = change.kind == "state" and change.before not in SERVING_STATES  # planned too, but no second stop
    return replace(change, stopped_by=actor, message=change.message if starting else f"{name}: stopped by {actor}")


def _diff_health(
    tier: str, before: Iterable[ClusterComponent], after: Iterable[ClusterComponent]
) -> Iterator[_Difference]:
    was = {part.name: part for part in before}
    now = {part.name: part for part in after}
    for name in sorted(was.keys() - now.keys()):
        yield _Difference("removed", tier, name, was[name].health, None, f"{name} was removed")
    for name, part in now.items():
        if name not in was:
            yield _Difference("added", tier, name, None, part.health, f"{name} was added")
        elif part.health is not was[name].health:
            reason = f": {part.reason}" if part.reason and part.health is not Health.UP else ""
            message = f"{name} is {part.health}, was {was[name].health}{reason}"
            yield _Difference("health", tier, name, was[name].health, part.health, message)


def _diff_entries(before: Snapshot, after: Snapshot) -> Iterator[_Difference]:
    was = _index_changed_entries(before, after)
    now = _index_changed_entries(after, before)
    for path in now:
        if path not in was:
            continue
        old = was[path]
        new = now[path]
        if old.admin is not new.admin:
            message = f"{new.server} is set to {new.admin} in {new.backend} on {new.balancer}, was {old.admin}"
            yield _Difference("admin", "app", path, old.admin, new.admin, message)
        if old.check is not new.check and not new.is_assumed:
            reason = f": {new.check_says}" if new.check_says and new.check is not Health.UP else ""
            message = f"{new.server} is {new.check} in {new.backend} on {new.balancer}, was {old.check}{reason}"
            yield _Difference("check", "app", path, old.check, new.check, message)
        if old.weight != new.weight:
            message = f"{new.server} has weight {new.weight} in {new.backend} on {new.balancer}, was {old.weight}"
            yield _Difference("weight", "app", path, old.weight, new.weight, message)


def _diff_reloads(before: Snapshot, after: Snapshot) -> Iterator[_Difference]:
    for balancer in after.balancers:
        was = before.find_balancer(balancer.name)
        if was and balancer.reloads > was.reloads:
            message = f"{balancer.name} was reloaded or restarted"
            entries = (e for server in after.app_servers for e in server.entries if e.balancer == balancer.name)
            if any(entry.lost for entry in entries):
                message += ": states that were set at run time are lost"
            yield _Difference("reload", "balancer", balancer.name, was.reloads, balancer.reloads, message)


def _diff_addresses(before: Snapshot, after: Snapshot) -> Iterator[_Difference]:
    for new in filter(None, (balancer.failover for balancer in after.balancers)):
        if (was := before.find_balancer(new.node)) and (old := was.failover) and old.is_known:
            for address in sorted({*new.held_addresses} - {*old.held_addresses}):
                yield _Difference("address", "balancer", new.node, None, address, f"{new.node} took over {address}")


def _diff_member_states(before: Snapshot, after: Snapshot) -> Iterator[_Difference]:
    before_by_name = {member.name: member for member in before.replica_set.members}
    for member in after.replica_set.members:
        was = before_by_name.get(member.name)
        if was and was.state is not member.state:
            message = f"{member.name} is {member.state}, was {was.state}"
            yield _Difference("state", "replica_set", member.name, was.state, member.state, message)


def _diff_replica_set(before: ReplicaSet, after: ReplicaSet) -> Iterator[_Difference]:
    name = after.name or before.name or "replica set"
    was = before.primary
    now = after.primary
    if before.term is None and not before.is_known:
        return  # it was not read before, so there is nothing to compare
    if (was and was.name) != (now and now.name):
        absence = "no Primary" if after.has_primary is False else "the Primary is unknown"
        former = was.name if was else "unknown"
        message = _describe_primary(now) + describe_time_without_primary(after) if now else f"{absence} (was {former})"
        gap_s = after.primary_gap_s if now else None
        yield _Difference("primary", "replica_set", name, was and was.name, now and now.name, message, gap_s)
    for kind, label, old, new in (
        ("term", "term", before.term, after.term),
        ("config", "configuration version", before.config_version, after.config_version),
    ):
        if old not in (None, new):  # a value that was unknown has not changed
            message = f"{label} of {name} is {'unknown' if new is None else new}, was {old}"
            yield _Difference(kind, "replica_set", name, old, new, message)


def _describe_primary(primary: Member) -> str:
    term = "" if primary.term is None else f" in term {primary.term}"
    if primary.election_at is None:
        return f"{primary.name} is Primary{term}"
    began = format_time(primary.election_at, "milliseconds")
    return f"{primary.name} is Primary{term} since {began}"


def _diff_lease(before: Lease | None, after: Lease | None) -> Iterator[_Difference]:
    """Yield the progress of another console's run. The changes of this console are events of their own run."""
    if after and not after.ours and (before is None or (before.run, before.says) != (after.run, after.says)):
        was = before.says if before and before.run == after.run else None
        yield _Difference("lease", "cluster", after.run, was, after.says, f"{after.owner}: {after.says}")
    if before and not before.ours and (after is None or after.run != before.run):
        message = f"the change by {before.owner} has ended (run {before.run})"
        yield _Difference("lease", "cluster", before.run, before.says, None, message)


def _diff_holds(before: Snapshot, after: Snapshot) -> Iterator[_Difference]:
    was = {hold.target: hold for hold in before.holds}
    now = {hold.target: hold for hold in after.holds}
    for target, hold in now.items():
        if hold != was.get(target):
            message = f"{target}: {hold.describe(after.at)}"
            yield _Difference("hold", "app", target, was[target].admin if target in was else None, hold.admin, message)
    for target in was.keys() - now.keys():
        yield _Difference("hold", "app", target, was[target].admin, None, f"the hold on {target} was removed")


def _diff_tolerance(before: FaultTolerance, after: FaultTolerance) -> Iterator[_Difference]:
    for subject, label, old, new in (
        ("app_servers", "application server", before.app_servers, after.app_servers),
        ("members", "member", before.members, after.members),
    ):
        if old != new:
            message = f"the cluster can lose {pluralize(new, label)}, was {old}"
            yield _Difference("tolerates", "cluster", subject, old, new, message)


def _diff_findings(before: Iterable[Finding], after: Iterable[Finding]) -> Iterator[_Difference]:
    # By code and subject, because the texts contain ages and sizes, which change all the time.
    was = {f.key: f for f in before}
    now = {f.key: f for f in after}
    for key, finding in now.items():
        if key not in was:
            yield _Difference("finding", "cluster", finding.subject, None, finding.code, finding.message)
    for key, finding in was.items():
        if key not in now:
            message = f"Resolved: {make_title(finding)}"
            yield _Difference("finding", "cluster", finding.subject, finding.code, None, message)


def _make_entry(at: datetime, difference: _Difference) -> TimelineEntry:
    before, after = (None if value is None else str(value) for value in (difference.before, difference.after))
    return TimelineEntry(at=at, **difference._replace(before=before, after=after)._asdict())


def _index_changed_entries(snapshot: Snapshot, other: Snapshot) -> Mapping[str, PoolMember]:
    """The entries by `balancer/backend/server`, except for servers that are unchanged in the other snapshot."""
    others = {server.name: server.entries for server in other.app_servers}
    changed = (server.entries for server in snapshot.app_servers if server.entries is not others.get(server.name))
    return {f"{entry.balancer}/{entry.backend}/{entry.server}": entry for entries in changed for entry in entries}
