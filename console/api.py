"""Everything that a plugin imports; see docs/how-to/write-a-plugin.md. These names stay compatible."""

# isort: skip_file

from console.cluster.snapshot.cluster import PriorityHold as PriorityHold
from console.base.values.reason import (
    Reason as Reason,
    ReasonCode as ReasonCode,
    classify as classify,
    describe_timeout as describe_timeout,
)
from console.base.values.immutable import Immutable as Immutable
from console.cluster.configuration import difference as difference
from console.cluster.evidence.clues import Clue as Clue, ClueKind as ClueKind, Resource as Resource
from console.cluster.evidence.log_entries import LogEntry as LogEntry, LogExcerpt as LogExcerpt
from console.cluster.identity.machines import Machine as Machine
from console.cluster.layout import (
    BalancerLine as BalancerLine,
    Layout as Layout,
    NodeLine as NodeLine,
    ServiceIdentity as ServiceIdentity,
)
from console.cluster.observed import node_at as node_at
from console.base.values.address import split as split
from console.cluster.sizing import GB as GB, Need as Need, Sizing as Sizing, SizingRow as SizingRow
from console.cluster.snapshot import (
    Admin as Admin,
    Approval as Approval,
    Backend as Backend,
    BalancerFacts as BalancerFacts,
    Bar as Bar,
    Connections as Connections,
    AnswerCounters as AnswerCounters,
    Fault as Fault,
    Health as Health,
    Hold as Hold,
    Lease as Lease,
    Member as Member,
    MemberState as MemberState,
    MissingPrivilege as MissingPrivilege,
    OldData as OldData,
    PeerView as PeerView,
    PoolMember as PoolMember,
    ProbeFailure as ProbeFailure,
    Rollback as Rollback,
    Route as _Route,
    ServiceState as ServiceState,
    SetChange as SetChange,
    ReplicaSetFacts as ReplicaSetFacts,
    Size as Size,
    SpareMember as SpareMember,
    CopySize as CopySize,
    SyncPhase as SyncPhase,
    SyncProgress as SyncProgress,
    Traffic as Traffic,
    Symptom as Symptom,
    WriteConcern as WriteConcern,
    WriteProbe as WriteProbe,
    SavedState as SavedState,
    ServerModel as ServerModel,
    StateOverride as StateOverride,
    UneditableLine as UneditableLine,
    WrittenLine as WrittenLine,
)
from console.cluster.snapshot.activity import Activity as Activity, Effect as Effect, read_effect as read_effect
from console.cluster.snapshot.bypass import Bypass as Bypass
from console.cluster.snapshot.cluster import PlannedStop as PlannedStop
from console.cluster.snapshot.node import ServicePart as ServicePart, SizeDefinition as SizeDefinition
from console.cluster.snapshot.database_access import (
    AccessQuery as AccessQuery,
    ConnectionString as ConnectionString,
    DatabaseAccess as DatabaseAccess,
    DatabasePath as DatabasePath,
)
from console.cluster.snapshot.failover import FailoverStatus as FailoverStatus, VirtualRouter as VirtualRouter
from console.cluster.snapshot.failover import StandbyResult as StandbyResult
from console.cluster.snapshot.past import (
    AutomaticRestart as AutomaticRestart,
    MemberHistory as MemberHistory,
    PastElection as PastElection,
    ReplicaSetHistory as ReplicaSetHistory,
)
from console.cluster.snapshot.installation import (
    ComparedItem as ComparedItem,
    Installation as Installation,
    ComparedItemKind as ComparedItemKind,
)
from console.cluster.snapshot.disk import (
    DataDiskUsage as DataDiskUsage,
    DiskFacts as DiskFacts,
    Layer as Layer,
    LayerKind as LayerKind,
    LayerSize as LayerSize,
)
from console.cluster.snapshot.inspection import (
    CacheFacts as CacheFacts,
    Certificate as Certificate,
    CertificateInfo as CertificateInfo,
    ApplicationStart as ApplicationStart,
    DataDirectory as DataDirectory,
    DataDirectoryInfo as DataDirectoryInfo,
    OldDataState as OldDataState,
    OplogInfo as OplogInfo,
    StopFacts as StopFacts,
    Verification as Verification,
)
from console.cluster.snapshot.questions import (
    HostTest as HostTest,
    Inspection as Inspection,
    InspectionRequest as InspectionRequest,
    InspectionTopic as InspectionTopic,
)
from console.cluster.snapshot.member_clients import ConnectedClient as ConnectedClient
from console.cluster.snapshot.member_clients import MemberClients as MemberClients
from console.cluster.snapshot.member_clients import OpenRead as OpenRead
from console.cluster.snapshot.open_writes import OpenWrite as OpenWrite
from console.cluster.snapshot.open_writes import OpenWrites as OpenWrites
from console.cluster.snapshot.open_writes import WriteKind as WriteKind
from console.cluster.snapshot.commands import CommandHost as CommandHost
from console.cluster.snapshot.commands import CommandState as CommandState
from console.cluster.snapshot.file_comparison import FileComparison as FileComparison
from console.cluster.snapshot.file_comparison import FileRights as FileRights
from console.cluster.snapshot.packages import PendingUpdate as PendingUpdate
from console.cluster.snapshot.packages import UpdatedPart as UpdatedPart
from console.cluster.snapshot.packages import UpdateState as UpdateState
from console.cluster.snapshot.preparation import Corrections as Corrections
from console.cluster.snapshot.preparation import FileCopy as FileCopy
from console.cluster.snapshot.preparation import FileEdit as FileEdit
from console.cluster.snapshot.preparation import NeededFile as NeededFile
from console.cluster.snapshot.preparation import Instruction as Instruction
from console.cluster.snapshot.preparation import Preparation as Preparation
from console.base.values.address import is_ip as is_ip
from console.cluster.snapshot.inspection import MemberOperations as MemberOperations
from console.cluster.snapshot.inspection import RunningOperation as RunningOperation
from console.cluster.snapshot.traffic import Slowdown as Slowdown
from console.base.values.text import clean as clean, join_names as join_names, parse_digits as parse_digits
from console.cluster.views import (
    BalancerView as BalancerView,
    HealthView as HealthView,
    HostView as HostView,
    LogReading as LogReading,
    LeaseView as LeaseView,
    MemberConfig as MemberConfig,
    MemberView as MemberView,
    ServiceView as ServiceView,
    SizeView as SizeView,
    SpareView as SpareView,
)
from console.ports.compare import to_do as to_do
from console.ports.host_commands import (
    HasReader as HasReader,
    HostCommand as HostCommand,
    ReadingShell as ReadingShell,
    send_change as send_change,
    send_read as send_read,
)
from console.ports.plugins import Context as Context
from console.ports.protocols import *  # noqa: F403 - all protocols, their types and errors
from console.ports.protocols.written import Inventory as Inventory
from console.ports.protocols.written import (
    CONFIG_LIMIT_BYTES as CONFIG_LIMIT_BYTES,
    Files as Files,
    ReadsBalancer as ReadsBalancer,
    ReadsFiles as ReadsFiles,
    ReadsSet as ReadsSet,
    Unread as Unread,
    WrittenApplication as WrittenApplication,
    WrittenBalancer as WrittenBalancer,
    WrittenCheck as WrittenCheck,
    WrittenFrontend as WrittenFrontend,
    WrittenServer as WrittenServer,
    WrittenSet as WrittenSet,
    WrittenTls as WrittenTls,
)
from console.base.secrets import Secret as Secret, copy_safe_environment as copy_safe_environment
from console.base.secrets import describe_plugin_failure as describe_plugin_failure
from console.ports.sudo_passwords import SudoPasswords as SudoPasswords
from console.base.system.files import expand_home as expand_home
from console.base.system.files import read_limited as read_limited
from console.base.system.imports import import_without_warnings as import_without_warnings
from console.base.values.masking import find_query_secrets as find_query_secrets, mask_query as mask_query
lazy from console.cluster.evidence.masking import mask_log_text as mask_log_text
from console.base.system.resolver import open_connection as open_connection
from console.base.system.tls import fetch_certificate as fetch_certificate
from console.base.system.tls import format_fingerprint as format_fingerprint
from console.base.system.tls import make_client_context as make_client_context
from console.base.system.tasks import TaskOwner as TaskOwner, run_together as run_together
from console.base.system.waiting import wait_for_shared as wait_for_shared, wait_until as wait_until
from console.base.toml.textfile import decode_text as decode_text, suggest_replacement as suggest_replacement
from console.watch.polling.pace import AdaptiveInterval as AdaptiveInterval, strip_measurements as strip_measurements
from console.cluster.snapshot.questions import BackupLock as BackupLock, OperationSearch as OperationSearch
from console.base.values.reason import NO_REASON as NO_REASON

BalancerRoute = _Route
