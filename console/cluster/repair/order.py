"""Of several causes, the one whose step ends an outage comes first.

Example: the machine of lb1 is off, and then lb2 crashes. Nothing can be run on that machine, but `start lb2` ends the
outage.
"""

from msgspec.structs import replace

from console.cluster.snapshot import Finding, Snapshot
from console.cluster.snapshot.repair import Repair


def add_repairs(snapshot: Snapshot, repairs: tuple[Repair, ...]) -> Snapshot:
    snapshot = replace(snapshot, repairs=repairs)
    return replace(snapshot, findings=put_remedy_first(snapshot.findings, snapshot))


def put_remedy_first(findings: tuple[Finding, ...], snapshot: Snapshot) -> tuple[Finding, ...]:
    """Return the findings, beginning with the causes whose step may end an outage, and their consequences."""
    causes = {repair.finding for repair in snapshot.repairs if repair.is_remedy}
    return tuple(sorted(findings, key=lambda finding: (finding.cause or finding.key) not in causes))
