"""Of several causes of an outage, the one whose node can be brought back at once comes first.

Example: the machine of lb1 is off, and then lb2 crashes. Nothing can be run on that machine, but `start lb2` ends the
outage.
"""

from msgspec.structs import replace

from console.cluster.snapshot import Finding, ProbeFailure, Severity, Snapshot
from console.cluster.snapshot.repair import Repair

RETURNING_ACTIONS = ("start", "ready", "restart", "release-backup-lock")


def add_repairs(snapshot: Snapshot, repairs: tuple[Repair, ...]) -> Snapshot:
    snapshot = replace(snapshot, repairs=repairs)
    return replace(snapshot, findings=put_quickest_repair_first(snapshot.findings, snapshot))


def put_quickest_repair_first(findings: tuple[Finding, ...], snapshot: Snapshot) -> tuple[Finding, ...]:
    """A cause that only has to be waited for keeps its place."""
    repair_by_cause = {repair.finding: repair for repair in snapshot.repairs}
    critical = (finding.cause or finding.key for finding in findings if finding.severity is Severity.CRITICAL)
    steps = filter(None, map(repair_by_cause.get, critical))
    first = next((step for step in steps if not step.hosts), None)
    is_site_reached = any(
        not p.balancer and (p.is_answered_as_usual or p.failure is ProbeFailure.ERROR) for p in snapshot.probes
    )
    can_wait = first is None or (is_site_reached and first.finding[0] == "balancer-down")
    if can_wait and any(f.code == "balancer-unknown" and f.severity is Severity.CRITICAL for f in findings):
        # No backend shows whether clients need this server.
        first = next((step for step in snapshot.repairs if step.finding[0] == "server-down" and not step.hosts), first)
    if first and first.action in RETURNING_ACTIONS:
        return tuple(sorted(findings, key=lambda finding: (finding.cause or finding.key) != first.finding))
    return findings
