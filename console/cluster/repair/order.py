"""Of several causes of an outage, the one whose node can be brought back at once comes first.

Example: the machine of lb1 is off, and then lb2 crashes. Nothing can be run on that machine, but `start lb2` ends the
outage.
"""

from msgspec.structs import replace

from console.cluster.snapshot import Finding, Severity, Snapshot
from console.cluster.snapshot.repair import Repair

RETURNING_ACTIONS = ("start", "ready", "restart")


def add_repairs(snapshot: Snapshot, repairs: tuple[Repair, ...]) -> Snapshot:
    return replace(snapshot, findings=put_quickest_repair_first(snapshot.findings, repairs), repairs=repairs)


def put_quickest_repair_first(findings: tuple[Finding, ...], repairs: tuple[Repair, ...]) -> tuple[Finding, ...]:
    """A cause that only has to be waited for keeps its place."""
    repair_by_cause = {repair.finding: repair for repair in repairs}
    critical = (finding.cause or finding.key for finding in findings if finding.severity is Severity.CRITICAL)
    steps = filter(None, map(repair_by_cause.get, critical))
    first = next((step for step in steps if not step.hosts), None)
    if first is None and any(f.code == "balancer-unknown" and f.severity is Severity.CRITICAL for f in findings):
        # No backend shows whether clients need this server.
        first = next((step for step in repairs if step.finding[0] == "server-down" and not step.hosts), None)
    if first and first.action in RETURNING_ACTIONS:
        return tuple(sorted(findings, key=lambda finding: (finding.cause or finding.key) != first.finding))
    return findings
