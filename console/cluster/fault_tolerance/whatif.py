"""Grades a change or a loss by what it would leave in service. It only compares snapshots, and changes nothing.

Invariant: `assess_impact` gives safe only if its tier would also survive the worst further loss of one node. The
servers work while one serves in every backend, and the replica set works while it can acknowledge writes.

1. The change is unsafe if the tier would not work after it.
2. It is degraded if the tier would not work after the worst further loss.
3. It is also degraded if the peak would overload a server; if it adds load, and one more loss would overload a server;
   if the loss of one failure domain or machine would newly stop the tier; or if the oplog is too short for a member's
   absence.
4. Otherwise it is safe. An action may adjust the grade: because it deletes data, or because it makes nothing worse
   (worsening.py).

Example: three members vote. Stopping one leaves two, and the next loss would stop writes, so it is degraded by
rule 2. Stopping a second one is unsafe by rule 1. With five voting members, the first stop is safe.
"""

from collections.abc import Iterator, Sequence
from enum import StrEnum
from functools import reduce

from msgspec import field
from msgspec.structs import replace

from console.cluster.fault_tolerance.capacity import PeakLoad, risks_overload
from console.cluster.fault_tolerance.machine_loss import does_service_survive
from console.cluster.fault_tolerance.redundancy import (
    Redundancy,
    count_serving_servers,
    measure_quorum,
    measure_redundancy,
)
from console.cluster.fault_tolerance.simulation import simulate_member_absence, simulate_server_in_maint
from console.cluster.replication import oplog
from console.cluster.replication.reachability import describe_broken_links
from console.cluster.replication.successors import Criterion
from console.cluster.routing.serving import count_serving_by_backend, group_by_backend, is_serving
from console.cluster.snapshot import AppServer, Balancer, Fault, Member, ReplicaSet, Snapshot
from console.cluster.snapshot.machines import MachineNodes, list_shared_machines
from console.cluster.snapshot.traffic import MIN_PEAK_WINDOW_S
from console.cluster.text import format_count_with_verb, inflect, join_names, pluralize
from console.values.duration import format_duration, format_rounded_duration
from console.values.immutable import Immutable

OUTAGE_SUBJECT_BY_TIER = {"app": "service", "replica_set": "writes"}


class SafetyGrade(StrEnum):
    """How close a change comes to an outage."""

    SAFE = "safe"
    DEGRADED = "degraded"
    UNSAFE = "unsafe"


class Impact(Immutable, kw_only=True):
    """What a change would leave in service, and what one further loss would leave."""

    grade: SafetyGrade
    summary: str = field(name="says")
    before: Redundancy
    after: Redundancy
    after_next_loss: Redundancy = field(name="after_one_more")
    considerations: tuple[str, ...] = field(name="weighed", default=())
    """What else was considered, one sentence each: the peak, failure domains, the oplog."""
    is_irreversible: bool = field(name="is_final", default=False)
    """It cannot be reversed, which may be the only reason for its grade."""
    is_temporary: bool = field(name="is_brief", default=False)
    """It ends with the plan, although the target is not restarted."""
    deleted: tuple[str, ...] = ()
    """The names of the databases or files that it deletes."""
    is_harmless: bool = False
    """It takes nothing away that works now."""

    def is_worse_than(self, other: "Impact") -> bool:
        """Whether it deletes more than another impact, or has a worse grade or a further reason for it."""
        if self.deletes_more_than(other):
            return True
        if self.grade is not other.grade:
            return self.grade is SafetyGrade.UNSAFE or other.grade is SafetyGrade.SAFE
        if self.grade is SafetyGrade.SAFE or self.summary == other.summary:
            return False
        if self.grade is SafetyGrade.UNSAFE:
            stops_writes = other.after.can_write and not self.after.can_write
            return stops_writes or self.after.servers_up == 0 < other.after.servers_up
        # A resync, for example, is always degraded, also while one more member can be lost.
        has_last_server = self.after.servers_up <= 1 < other.after.servers_up
        has_no_spare_member = self.after.tolerated_losses == 0 < other.after.tolerated_losses
        return has_last_server or has_no_spare_member or (self.is_irreversible and not other.is_irreversible)

    def deletes_more_than(self, other: "Impact") -> bool:
        return not set(self.deleted) <= set(other.deleted)

    def degrade(self, summary: str) -> "Impact":
        """The same impact with this summary, and at least DEGRADED."""
        grade = SafetyGrade.DEGRADED if self.grade is SafetyGrade.SAFE else self.grade
        return replace(self, grade=grade, summary=summary)


def find_worst_impact(impacts: Sequence[Impact]) -> Impact:
    """The first of these impacts than which no later one is worse; it is harmless only if all are."""
    worst = reduce(lambda worst, impact: impact if impact.is_worse_than(worst) else worst, impacts)
    return replace(worst, is_harmless=all(impact.is_harmless for impact in impacts))


def assess_impact(before: Snapshot, after: Snapshot, tier: str = "app", absence_s: float = 0.0) -> Impact:
    """The difference between two snapshots, graded for `app` or `replica_set`.

    `absence_s`: how long the members that go down are planned to be down; 0 if they do not come back.
    """
    then = measure_redundancy(after)
    further = measure_redundancy(_with_worst_loss(after, tier))
    exposed = describe_domain_risks(before, after, tier)
    oplog_checks = _check_absent_members(before, after, absence_s)
    oplog_too_short = not all(check.ok for check in oplog_checks.values())
    is_overloaded = tier == "app" and (then.peak_load.is_overloaded or risks_overload(before, after))
    if tier == "app":
        summary = describe_servers(then)
        # If the next loss empties a backend, the load of the other backends would suggest that service continues.
        further_peak = further.peak_load if further.servers_up or further.backup_server_count else PeakLoad()
        considerations = (*_describe_peak(after, then.peak_load, further_peak), *exposed)
    else:
        summary = describe_members(then)
        considerations = (*exposed, *describe_broken_links(after.replica_set).values())
    impact = Impact(
        grade=_grade(then, further, tier, exposed=bool(exposed) or oplog_too_short or is_overloaded),
        summary=summary,
        before=measure_redundancy(before),
        after=then,
        after_next_loss=further,
        considerations=(*considerations, *(_describe_oplog(*pair, absence_s) for pair in oplog_checks.items())),
    )
    if tier == "app" and then.servers_up > 1 and (untested := _find_untested_servers(before, after)):
        return impact.degrade(f"requests fail, and no answer of {join_names(untested)} has been counted yet")
    return impact


def _find_untested_servers(before: Snapshot, after: Snapshot) -> set[str]:
    """Those that have just returned to a failing backend, and would get more clients. Any of them may be the cause."""
    names = set()
    for key, pool in group_by_backend(after).items():
        balancer = before.find_balancer(key[0])
        route = balancer.facts.find_backend(key[1]) if balancer else None
        is_failing = route and route.fault is Fault.ERRORS and route.traffic and not route.traffic.is_recovering
        if is_failing and count_serving_by_backend(after)[key] < count_serving_by_backend(before).get(key, 0):
            for server, entry in pool:
                traffic = entry.traffic
                if is_serving(server, entry) and traffic and traffic.needs_more_readings and not traffic.attempts:
                    names.add(server.name)
    return names


def check_oplog_window(snapshot: Snapshot, name: str, absence_s: float) -> Criterion:
    """Whether the others' oplogs are long enough: for this absence of a member, and in general."""
    window_s = _find_others_window_s(snapshot, name)
    required_s = oplog.compute_required_window_s(window_s, absence_s)
    return Criterion(
        name="oplog window",
        ok=window_s is not None and window_s >= required_s,
        value="unknown" if window_s is None else _format_window(window_s),
        limit=f"at least {_format_window(required_s)}",
    )


def can_catch_up(snapshot: Snapshot, name: str, absence_s: float) -> bool:
    """Whether a member can catch up from the others' oplogs after so many seconds, with margin."""
    return oplog.is_window_long_enough(_find_others_window_s(snapshot, name), absence_s)


def _find_others_window_s(snapshot: Snapshot, name: str) -> float | None:
    return oplog.find_max_window_s(m for m in snapshot.replica_set.members if name not in (m.name, m.address))


def _format_window(seconds: float) -> str:
    """Exact enough that two similar times look different."""
    return format_duration(round(seconds)) if seconds < 3600 else format_rounded_duration(seconds)


def _with_worst_loss(snapshot: Snapshot, tier: str) -> Snapshot:
    """What the worst further loss in this tier would leave."""
    if tier == "app":
        return simulate_server_in_maint(snapshot, _find_heaviest_server(snapshot))
    replica_set = snapshot.replica_set
    losses = [simulate_member_absence(replica_set, {member.name}) for member in replica_set.members if member.up]
    return replace(snapshot, replica_set=min(losses, key=_rank_by_quorum, default=replica_set))


def _find_heaviest_server(snapshot: Snapshot) -> str:
    """The server whose loss has the largest impact: the one of most weight in the backend with fewest servers."""
    serving = [[entry for entry in pool if is_serving(*entry)] for pool in group_by_backend(snapshot).values()]
    scarcest = min(serving, key=len, default=[])
    return max(((entry.weight, server.name) for server, entry in scarcest), default=(0, ""))[1]


def _rank_by_quorum(replica_set: ReplicaSet) -> tuple[bool, int, int]:
    quorum = measure_quorum(replica_set)
    return (quorum.can_write, quorum.tolerated_losses, quorum.electable_count)


def _grade(after: Redundancy, further: Redundancy, tier: str, *, exposed: bool) -> SafetyGrade:
    """The rules of this module. `exposed`: the load, a failure domain or the oplog is a risk."""

    def works(left: Redundancy) -> bool:
        return left.servers_up > 0 if tier == "app" else left.can_write

    if not works(after):
        return SafetyGrade.UNSAFE
    return SafetyGrade.SAFE if works(further) and not exposed else SafetyGrade.DEGRADED


def describe_domain_risks(before: Snapshot, after: Snapshot, tier: str) -> tuple[str, ...]:
    """What the loss of one failure domain or machine would stop after the change, but not before."""
    parts: list[AppServer | Balancer | Member] = [*after.balancers, *after.app_servers, *after.replica_set.members]
    domains = {part.domain for part in parts if part.domain}
    fatal = [d for d in domains if not _survives_domain_loss(after, tier, d) and _survives_domain_loss(before, tier, d)]
    for machine in list_shared_machines(after.nodes):
        if not _survives_machine_loss(after, tier, machine) and _survives_machine_loss(before, tier, machine):
            # A domain that is already named includes its machines.
            fatal += [] if machine.main_node.domain in fatal else [machine.name]
    return (f"the loss of {join_names(fatal, 'or')} would then stop {OUTAGE_SUBJECT_BY_TIER[tier]}",) if fatal else ()


def _survives_domain_loss(snapshot: Snapshot, tier: str, domain: str) -> bool:
    """Whether that tier continues when everything in the domain is lost."""
    if tier == "app":
        return count_serving_servers(snapshot, without=domain) > 0
    members = {m.name for m in snapshot.replica_set.members if m.domain == domain}
    return measure_quorum(simulate_member_absence(snapshot.replica_set, members)).can_write


def _survives_machine_loss(snapshot: Snapshot, tier: str, machine: MachineNodes) -> bool:
    if tier == "app":
        return does_service_survive(snapshot, machine.node_names)
    return measure_quorum(simulate_member_absence(snapshot.replica_set, machine.node_names)).can_write


def describe_servers(after: Redundancy) -> str:
    backup_count = after.backup_server_count
    backups = inflect(backup_count, "a backup", f"{backup_count} backups")
    total = f"{after.non_backup_server_count} application servers"
    where = f" in {after.weakest_backend}" if after.weakest_backend else ""
    if not after.servers_up:
        left = f"only {backups} would be left" if backup_count else "service stops"
        none = inflect(after.non_backup_server_count, "no application server", f"none of {total}")
        return f"{none} stays in service{where}: {left}"
    left = f"{after.servers_up} of {total}" + (f" and {backups}" if backup_count else "")
    verb = inflect(after.servers_up + backup_count, "stays", "stay")
    reserve = describe_overload(after.peak_load) or _describe_tolerance(after.spare_server_count)
    return f"{left} {verb} in service{where}; {reserve}"


def describe_overload(peak: PeakLoad) -> str:
    """Empty if the peak fits."""
    if not peak.is_overloaded:
        return ""
    return f"the peak of {pluralize(peak.sessions or 0, 'session')} does not fit, so requests would wait or fail"


def describe_members(after: Redundancy) -> str:
    votes = pluralize(after.votes_up, "vote")
    needed = f"{format_count_with_verb(after.majority)} needed"
    if after.votes_up < after.majority:
        return f"{votes} would be up and {needed}: writes stop"
    if not after.electable_count:
        return "no member can become Primary: writes stop"
    if after.data_voters_up < after.write_majority:
        return (
            f"{pluralize(after.data_voters_up, 'member')} could acknowledge a majority write and "
            f"{format_count_with_verb(after.write_majority)} needed: majority writes wait"
        )
    if not after.is_write_concern_met:
        return f"{after.write_concern_description}: writes wait"
    verb = inflect(after.votes_up, "stays", "stay")
    return f"{votes} {verb} up and {needed}; {_describe_tolerance(after.tolerated_losses)}"


def _describe_peak(after: Snapshot, then: PeakLoad, further: PeakLoad) -> Iterator[str]:
    load = after.load
    if not then.server:
        return
    window = format_rounded_duration(load.window_s) + (" only" if load.window_s < MIN_PEAK_WINDOW_S else "")
    if then.requests_per_s is not None:
        more = "" if further.requests_per_s is None else f", {further.requests_per_s:.0f} after one more loss"
        highest = load.max_server_requests_per_s
        seen = f"; highest load seen on one server: {highest:.0f}" if highest else ""
        peak = f"at the peak of {load.peak_requests_per_s:.0f} requests/s (watched for {window})"
        yield f"{peak} one server would get {then.requests_per_s:.0f}{more}{seen}"
    if then.session_limit_usage is not None:
        usage = further.session_limit_usage
        later = "" if usage is None else f", {usage:.0%} after one more loss"
        sessions = pluralize(then.sessions or 0, "session")
        yield f"the peak of {sessions} would fill {then.session_limit_usage:.0%} of one server's limit{later}"
    elif then.requests_per_s is None:
        yield f"the peak is unknown: the load balancers were watched for {format_rounded_duration(load.window_s)} only"
    else:
        yield "the servers have no session limit: their capacity is unknown"


def _check_absent_members(before: Snapshot, after: Snapshot, absence_s: float) -> dict[str, Criterion]:
    """Whether each member that goes down can catch up afterwards; empty if they do not come back."""
    if not absence_s:
        return {}
    down = {member.name for member in after.replica_set.members if not member.up}
    absent = [m.name for m in before.replica_set.members if m.up and m.data_bearing and m.name in down]
    return {name: check_oplog_window(after, name, absence_s) for name in absent}


def _describe_oplog(name: str, check: Criterion, absence_s: float) -> str:
    verb = "covers" if check.ok else "is too short: it covers"
    return (
        f"the oplog {verb} {check.value} (expected: {check.limit}); "
        f"{name} will be down for {format_rounded_duration(absence_s)}"
    )


def _describe_tolerance(spare: int) -> str:
    numerals = {0: "no", 1: "one"}
    return f"{numerals.get(spare, spare)} more can be lost"
