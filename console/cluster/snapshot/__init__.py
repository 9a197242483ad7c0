"""The snapshot: the immutable state of application servers, load balancers, replica set and nodes.

Ages and other values that change all the time are not compared, so equal snapshots cause no redraw.
"""

# The values are imported from this package.
# ruff: noqa: F401
# mypy: implicit-reexport
from console.cluster.snapshot.cluster import Approval, Bar, FaultTolerance, Finding, Hold, Lease, SetChange, Snapshot
from console.cluster.snapshot.node import Node, Size
from console.cluster.snapshot.outcomes import AnswerCounters, Fault, Symptom, Traffic
from console.cluster.snapshot.pools import (
    AppServer,
    Backend,
    Balancer,
    PoolChanges,
    PoolMember,
    SavedState,
    ServerModel,
    ServerPoolEntries,
    StateOverride,
    UneditableLine,
    WrittenLine,
    get_pool_state_key,
    reuse_unchanged_entries,
    sum_sessions,
)
from console.cluster.snapshot.replica_set import (
    Connections,
    CopySize,
    Member,
    MissingPrivilege,
    OldData,
    PeerView,
    ReplicaSet,
    ReplicaSetFacts,
    Rollback,
    SpareMember,
    SyncPhase,
    SyncProgress,
    WriteConcern,
    WriteProbe,
)
from console.cluster.snapshot.service import Availability, ConsoleState, ServiceAvailability, SuccessState
from console.cluster.snapshot.states import Admin, Health, MemberState, ServiceState, Severity
from console.cluster.snapshot.traffic import BackendLoad, BalancerFacts, Load, Probe, ProbeFailure, Route, ServerLoad
