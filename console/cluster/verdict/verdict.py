"""Sums up the state of the whole cluster in one word, with its reason.

Invariant: HEALTHY needs evidence, and missing data never hides a known outage. The first rule that applies decides:

1. During an orderly handover, the verdict is NO PRIMARY with the label SWITCHING PRIMARY.
2. If clients are known to fail, it is NO PRIMARY, NO MAJORITY, NOT SERVING or CRITICAL, in this order.
3. If this console is starved, suspended or broken, it is UNKNOWN.
4. If there is no finding, and the first read of a tier has not ended, it is READING.
5. If no server is known to be in service, it is NOT SERVING, CRITICAL or UNKNOWN (`_judge_without_servers`).
6. If it is unknown whether there is a Primary, it is UNKNOWN.
7. A critical finding gives CRITICAL, and a warning gives DEGRADED. Warnings about the future do not count.
8. It is HEALTHY if all nodes have been read and are up, apart from servers that an operator has taken out.
   A secondary counts only when the Primary reaches it too, because its lag is unknown until then.

Example: no member answers this console, while requests succeed. The verdict is UNKNOWN by rule 6, because the fault
may be in the console's network. If the load balancers count errors for all requests, it is NOT SERVING by rule 2.
"""

from datetime import timedelta
from enum import StrEnum

from console.base.values.freshness import is_not_read_yet
from console.base.values.immutable import Immutable
from console.base.values.text import pluralize
from console.cluster.availability.meter import RATE_WINDOW_S
from console.cluster.availability.visibility import is_console_impaired
from console.cluster.findings.finding import DIAGNOSIS_FAILED_CODE, affects_verdict
from console.cluster.replication.elections import describe_switch, is_switching_primary
from console.cluster.snapshot import (
    Admin,
    AppServer,
    Balancer,
    Finding,
    Health,
    Member,
    MemberState,
    Severity,
    Snapshot,
    SuccessState,
)

CONSOLE_ERROR_CODES = (DIAGNOSIS_FAILED_CODE, "console-not-reading")


class Condition(StrEnum):
    """The state of the whole cluster, as the screens name it."""

    READING = "READING"
    """Nothing has been read yet."""
    HEALTHY = "HEALTHY"
    DEGRADED = "DEGRADED"
    """The cluster works, with a warning."""
    CRITICAL = "CRITICAL"
    NOT_SERVING = "NOT SERVING"
    """No request succeeds."""
    NO_PRIMARY = "NO PRIMARY"
    """Writes fail."""
    NO_MAJORITY = "NO MAJORITY"
    """Writes fail or are about to, unless a member that does not answer is Primary."""
    UNKNOWN = "UNKNOWN"
    """Whether it works cannot be seen from here."""


class Verdict(Immutable):
    """The state of the whole cluster, and why."""

    condition: Condition
    message: str
    has_informative_message: bool = True
    """Whether the message says more than that all nodes are up."""
    switch_label: str = ""
    """What people read instead of NO PRIMARY during an orderly handover: `SWITCHING PRIMARY (ann, step-down)`."""

    @property
    def label(self) -> str:
        return self.switch_label or str(self.condition)

    @property
    def is_reading(self) -> bool:
        """Whether the first read has not ended yet."""
        return self.condition is Condition.READING

    def outlasts(self, newer: Verdict, age: timedelta) -> bool:
        """Whether a screen keeps this verdict instead of a newer one.

        At the end of an outage, the rates mix its errors with the first successes.
        """
        is_ending = self.condition is Condition.NOT_SERVING and newer.condition is Condition.CRITICAL
        return is_ending and 0 < age.total_seconds() < RATE_WINDOW_S


def assess_cluster(snapshot: Snapshot) -> Verdict:
    """Apply the rules of this module in their order."""
    if not snapshot.has_been_read:
        return Verdict(Condition.READING, "reading the state of every node for the first time")
    servers = snapshot.app_servers
    replica_set = snapshot.replica_set
    if not (servers or replica_set.members or snapshot.balancers or snapshot.nodes):
        return Verdict(Condition.UNKNOWN, "the cluster file defines nothing to watch")
    worst = next(filter(affects_verdict, snapshot.findings), None)
    failures = (answer.evidence for answer in snapshot.availability.by_name.values() if answer.is_failing)
    message = worst.message if worst else next(failures, "")
    if is_switching_primary(snapshot):
        origin = describe_switch(snapshot)
        label = f"SWITCHING PRIMARY ({origin})" if origin else "SWITCHING PRIMARY"
        return Verdict(
            Condition.NO_PRIMARY, worst.message if worst else "the Primary is handing over", switch_label=label
        )
    if outage := _find_outage(snapshot):
        return Verdict(outage, message)
    if is_console_impaired(snapshot) or (worst and worst.code in CONSOLE_ERROR_CODES):
        return Verdict(Condition.UNKNOWN, message)
    if not worst and (tier := _find_unread_tier(snapshot)):
        return Verdict(Condition.READING, f"reading {tier} for the first time")
    if _has_no_server_in_service(snapshot, worst):
        return Verdict(_judge_without_servers(snapshot), message)
    if replica_set.members and replica_set.has_primary is None:
        return Verdict(Condition.UNKNOWN, message or "the replica set has not been read yet")
    if worst:
        is_critical = any(f.severity is Severity.CRITICAL and affects_verdict(f) for f in snapshot.findings)
        return Verdict(Condition.CRITICAL if is_critical else Condition.DEGRADED, message)
    return _judge_without_findings(snapshot)


def _find_outage(snapshot: Snapshot) -> Condition | None:
    """The condition if clients are known to fail."""
    if snapshot.replica_set.members and snapshot.replica_set.has_primary is False:
        return Condition.NO_PRIMARY
    if any((f.code, f.severity) == ("quorum-lost", Severity.CRITICAL) for f in snapshot.findings):
        return Condition.NO_MAJORITY
    if snapshot.availability.requests.result is SuccessState.NO:
        return Condition.NOT_SERVING
    return Condition.CRITICAL if snapshot.availability.is_failing else None


def _find_unread_tier(snapshot: Snapshot) -> str | None:
    """A tier whose first read must end before anything can be said; None if there is none."""
    servers = snapshot.app_servers
    replica_set = snapshot.replica_set
    if servers and not any(server.is_serving for server in servers):
        if any(balancer.age_s is None for balancer in snapshot.managed_balancers):
            return "the load balancers"
        # Servers without a health check are never read, so this applies only until the first sample of the load.
        if any(map(is_not_read_yet, servers)) and not snapshot.load.window_s:
            return "the application servers"
    return None if replica_set.is_known or replica_set.has_primary else "the replica set"


def _has_no_server_in_service(snapshot: Snapshot, worst: Finding | None) -> bool:
    """Whether the lack of a server in service decides the verdict (rule 5).

    It leaves the verdict to the worst finding if that names its nodes, or if faulty servers still serve.
    """
    servers = snapshot.app_servers
    if not servers or any(server.is_serving for server in servers):
        return False
    serves_with_fault = any(entry.fault and entry.serving for server in servers for entry in server.entries)
    return not (worst and (serves_with_fault or worst.nodes))


def _judge_without_servers(snapshot: Snapshot) -> Condition:
    """The condition if no server is known to be in service, and no request is known to fail."""
    parts: tuple[AppServer | Balancer, ...] = (*snapshot.app_servers, *snapshot.balancers)
    if any(finding.code == "only-backup-serving" for finding in snapshot.findings):
        return Condition.CRITICAL
    if any(part.health is Health.UNKNOWN for part in parts):
        return Condition.UNKNOWN
    return Condition.CRITICAL if snapshot.availability.requests.result is SuccessState.YES else Condition.NOT_SERVING


def _judge_without_findings(snapshot: Snapshot) -> Verdict:
    """Return the verdict without a finding: healthy only if everything that must serve has been read, and serves."""
    servers = snapshot.app_servers
    replica_set = snapshot.replica_set
    out = [server for server in servers if server.admin_states - {Admin.READY}]
    ready = [server for server in servers if server not in out]
    needed: list[Balancer | Member | AppServer] = [*snapshot.balancers, *replica_set.members, *ready]
    unread = [part for part in needed if part.age_s is None and part.health is Health.UNKNOWN]
    if unread or not replica_set.is_known:
        subject = "the replica set" if not replica_set.is_known else pluralize(len(unread), "node")
        return Verdict(Condition.READING, f"reading {subject} for the first time")
    if missing := next((part for part in needed if part.health is not Health.UP), None):
        return Verdict(Condition.DEGRADED, f"{missing.name} is {missing.health}")
    if returned := _find_unreached_secondary(snapshot):
        return Verdict(Condition.DEGRADED, f"the Primary does not reach {returned.name} yet")
    message = "all nodes are up"
    if out:
        message = f"{len(out)} of {pluralize(len(servers), 'application server')} taken out of service"
    warnings = sum(finding.severity is not Severity.INFO for finding in snapshot.findings)
    message = f"{message}, {pluralize(warnings, 'warning')}" if warnings else message
    return Verdict(Condition.HEALTHY, message, has_informative_message=bool(out or warnings))


def _find_unreached_secondary(snapshot: Snapshot) -> Member | None:
    primary = snapshot.replica_set.primary
    for member in snapshot.replica_set.members:
        view = dict(member.seen_by).get(primary.name) if primary else None
        if member.state is MemberState.SECONDARY and view and view.health is Health.DOWN:
            return member
    return None
