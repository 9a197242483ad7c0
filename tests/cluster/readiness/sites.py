"""Snapshots with the results of readiness."""

from datetime import timedelta
from typing import Any

from msgspec.structs import replace

from console.cluster.findings.readiness import add_readiness
from console.cluster.merging.observation_store import assess_snapshot
from console.cluster.snapshot import ServiceState, Snapshot
from console.cluster.snapshot.database_access import ConnectionString, DatabaseAccess, DatabasePath
from console.cluster.snapshot.failover import FailoverStatus, StandbyResult, VirtualRouter
from console.cluster.snapshot.inspection import Verification
from console.cluster.snapshot.questions import AccessQuestion, Inspection
from console.cluster.snapshot.readiness import AcceptedRisk, RebootReport
from tests.cluster.pictures import with_balancer

ADDRESS = "10.0.0.9"
ROUTER = VirtualRouter(name="web", addresses=(ADDRESS,), router_id=1, priority=100, check_weights=(0,))
BAD_FILE = Verification(
    False, "rejected by `haproxy -c`: No Private Key found in front.pem", "correct the file", program="HAProxy"
)
LOST_MOUNT = Verification(False, "/data is mounted now, but /etc/fstab does not mount it", "add it to /etc/fstab")


def with_address(snapshot: Snapshot, **standby_changes: Any) -> Snapshot:
    """lb1 holds it."""
    for name, changes in (("lb1", {"held_addresses": (ADDRESS,)}), ("lb2", standby_changes)):
        host = FailoverStatus(
            node=name,
            state=ServiceState.RUNNING,
            starts_at_boot=True,
            addresses=(ADDRESS,),
            routers=(ROUTER,),
            program="keepalived",
            standby_result=StandbyResult(node=name, age_s=9.0),
            age_s=1.0,
        )
        snapshot = with_balancer(snapshot, name, failover=replace(host, **changes))
    return snapshot


def with_access(snapshot: Snapshot, blocked: str = "", named: str = "db1 db2 db3", **changes: Any) -> Snapshot:
    """The arguments describe app2; the other servers reach and name all members."""

    def make_access(server: str, blocked: str = "", named: str = "db1 db2 db3") -> DatabaseAccess:
        members = snapshot.replica_set.members
        paths = (
            DatabasePath(address=m.address, ips=(m.name,), port_problem="no answer" if m.name in blocked else "")
            for m in members
        )
        string = ConnectionString(addresses=tuple(m.address for m in members if m.name in named))
        return DatabaseAccess(server=server, paths=tuple(paths), strings=(string,))

    answers = make_access("app1"), replace(make_access("app2", blocked, named), **changes), make_access("app3")
    inspection = Inspection(request=AccessQuestion().request, answer=answers, age_s=240.0)
    return assess_snapshot(replace(snapshot, inspections=(inspection,)))


def with_reports(snapshot: Snapshot, *risks: AcceptedRisk, **results_by_node: dict[str, Verification]) -> Snapshot:
    passed = RebootReport(
        node="",
        tested_at=snapshot.at - timedelta(minutes=4),
        autostart=Verification(True, "its unit starts at boot"),
        configuration=Verification(True, "accepted by its program"),
        mounts=Verification(True, "only the root file system is used"),
    )
    reports = (replace(passed, node=node.name, **results_by_node.get(node.name, {})) for node in snapshot.nodes)
    return add_readiness(snapshot, tuple(reports), risks)


def accept(snapshot: Snapshot, code: str, subject: str, days: int = 0) -> AcceptedRisk:
    return AcceptedRisk(
        code=code, subject=subject, reason="a new disk is ordered", until=snapshot.at.date() + timedelta(days)
    )
