"""The snapshot: the immutable state of application servers, load balancers, replica set and nodes.

Ages and other values that change all the time are not compared, so equal snapshots cause no redraw.
"""

from console.cluster.snapshot.cluster import Approval, Bar, Finding, Hold, Lease, SetChange, Snapshot, Tolerates
from console.cluster.snapshot.entries import Entries, renewed, state_of
from console.cluster.snapshot.node import Node, Size
from console.cluster.snapshot.pools import AppServer, Backend, Balancer, PoolMember, WrittenLine, all_sessions
from console.cluster.snapshot.replica_set import (
    Connections,
    Member,
    MissingPrivilege,
    PeerView,
    ReplicaSet,
    Rollback,
    SetFacts,
    SpareMember,
    SyncProgress,
    WriteConcern,
    WriteProbe,
)
from console.cluster.snapshot.service import Answer, ConsoleState, Result, Service
from console.cluster.snapshot.states import Admin, Health, MemberState, ServiceState, Severity
from console.cluster.snapshot.traffic import BalancerFacts, Fault, Load, Probe, ProbeFailure, Route, ServerLoad, Traffic

__all__ = [
    "Admin",
    "Answer",
    "AppServer",
    "Approval",
    "Backend",
    "Balancer",
    "BalancerFacts",
    "Bar",
    "Connections",
    "ConsoleState",
    "Entries",
    "Fault",
    "Finding",
    "Health",
    "Hold",
    "Lease",
    "Load",
    "Member",
    "MemberState",
    "MissingPrivilege",
    "Node",
    "PeerView",
    "PoolMember",
    "Probe",
    "ProbeFailure",
    "ReplicaSet",
    "Result",
    "Rollback",
    "Route",
    "ServerLoad",
    "Service",
    "ServiceState",
    "SetChange",
    "SetFacts",
    "Severity",
    "Size",
    "Snapshot",
    "SpareMember",
    "SyncProgress",
    "Tolerates",
    "Traffic",
    "WriteConcern",
    "WriteProbe",
    "WrittenLine",
    "all_sessions",
    "renewed",
    "state_of",
]
