"""Facts about a node that only some actions need. They are read only while a plan or a proof asks for them."""

from datetime import datetime, timedelta
from enum import StrEnum

from msgspec import field
from msgspec.structs import force_setattr

from console.base.values.immutable import Immutable, Uncompared
from console.base.values.reason import ReasonCode, classify
from console.cluster.snapshot.commands import CommandHost, CommandState
from console.cluster.snapshot.database_access import AccessQuery, DatabaseAccess
from console.cluster.snapshot.disk import DiskFacts
from console.cluster.snapshot.file_comparison import FileComparison
from console.cluster.snapshot.member_clients import MemberClients
from console.cluster.snapshot.open_writes import OpenWrites
from console.cluster.snapshot.packages import PendingUpdate
from console.cluster.snapshot.preparation import Preparation


class RunningOperation(Immutable, kw_only=True):
    """One operation of a client, without any value of its query."""

    id: str
    """The server's number, `-`, and eight hex digits that differ if the number is used again."""
    command: str
    collection: str
    duration_s: Uncompared[float]
    client: str
    application: str = ""
    user: str = ""
    plan: str = ""
    query: str = ""
    """Its fields and operators, with `?` for each value; empty in a snapshot."""
    waits_for_lock: bool = False
    may_write: bool = False
    kill_refusal_reason: str = field(name="protection", default="")
    """Why it must not be ended; empty if it may."""


class MemberOperations(Immutable, kw_only=True):
    """The operations of one member, the longest first, without internal ones."""

    member: str
    operations: tuple[RunningOperation, ...] = ()
    is_truncated: bool = False
    """Whether shorter operations were left out."""
    backup_lock_id: str = ""
    """The ID of its backup lock; empty without one."""
    problem: str = ""
    """Why the operations cannot be read."""


class InspectionTopic(StrEnum):
    """What an inspection reads. Each question has a topic of its own, which is stored under this value."""

    RELOAD = "reload"
    """Only whether a load balancer can load its configuration."""
    DATA = "data directory"
    OPLOG = "oplog"
    CACHE = "cache"
    DISK = "disk"
    SIZE = "size"
    """Only in stored snapshots: both CACHE and DISK."""
    CERTIFICATE = "certificate"
    OPERATION = "operation"
    BACKUP_LOCK = "backup lock"
    COMPATIBILITY = "compatibility version"
    """Only whether it may be changed."""
    STOP = "stop"
    """Whether the service of a node is the right one, and would start again."""
    CONFIGURATION = "configuration"
    MACHINE = "machine"
    BALANCER_MACHINE = "balancer machine"
    INSTALLATION_MACHINE = "installation machine"
    DATABASE_ACCESS = "database access"
    NEW_SERVER = "new server"
    NEW_MEMBER = "new member"
    LONG_WRITES = "long writes"
    MEMBER_CLIENTS = "member clients"
    INSTALLATIONS = "installations"
    CLIENT_WRITES = "client writes"
    TLS_END = "TLS end"
    CERTIFICATE_FILES = "certificate files"
    SERVED_CERTIFICATE = "served certificate"
    KERNELS = "kernels"
    COMMAND_HOST = "command host"
    COMMAND_STATE = "command state"
    REBOOT_NEED = "reboot need"
    INSTALLED_VERSION = "installed version"
    PENDING_UPDATES = "pending updates"
    URL = "URL"
    COPY = "copied file"
    BACKUP = "former file"
    APPLICATION_START = "start of the application"


class HostTest(StrEnum):
    """The four topics that stored requests can name in `host_test`."""

    CONFIGURATION = "configuration"
    MACHINE = "machine"
    BALANCER_MACHINE = "balancer machine"
    INSTALLATION_MACHINE = "installation machine"


TOPIC_BY_STORED_NAME = {
    **{test.value: InspectionTopic(test.value) for test in HostTest},
    "app": InspectionTopic.NEW_SERVER,
    "member": InspectionTopic.NEW_MEMBER,
    "LongWritesQuestion": InspectionTopic.LONG_WRITES,
    "MemberClientsQuestion": InspectionTopic.MEMBER_CLIENTS,
    "InstallationsQuestion": InspectionTopic.INSTALLATIONS,
    "ClientWritesQuestion": InspectionTopic.CLIENT_WRITES,
    "TlsEndQuestion": InspectionTopic.TLS_END,
    "CertificateFilesQuestion": InspectionTopic.CERTIFICATE_FILES,
    "ServedCertificateQuestion": InspectionTopic.SERVED_CERTIFICATE,
    "KernelsQuestion": InspectionTopic.KERNELS,
}
"""Up to 0.7.0, these were stored with the topic STOP, and named in `host_test`, `joining_role` or `operation`."""


class InspectionRequest(Immutable):
    """What to read, and where: a question as plugins get it, and as it is stored."""

    topic: InspectionTopic
    member: str
    """The name of its node; empty for the whole set."""
    path: str = ""
    """A data directory that a plan has identified, to read it while the member is stopped."""
    operation: str = ""
    """The ID of a running operation."""
    includes_stop: bool = False
    """Only in stored requests: the topic STOP was read, too."""
    host_test: HostTest | None = None
    """Only in stored requests, where it names the topic."""
    access_query: AccessQuery | None = None
    """What the application servers are asked about their access to the database."""
    joining_role: str = ""
    """Only in stored requests, where it names the topic."""
    version: str = ""
    """The version of the database that the kernels must be able to run."""

    def __post_init__(self) -> None:
        """Give a stored request its present topic, so that it equals the request of its question."""
        if self.topic is not InspectionTopic.STOP:
            return
        if self.access_query is not None:
            force_setattr(self, "topic", InspectionTopic.DATABASE_ACCESS)
        elif topic := TOPIC_BY_STORED_NAME.get(self.host_test or self.joining_role or self.operation):
            present = InspectionRequest(topic, self.member, version=self.path)
            for name in self.__struct_fields__:
                force_setattr(self, name, getattr(present, name))

    @property
    def subject(self) -> str:
        """The topic and the node of the inspection, such as "oplog of db1"."""
        return f"{self.topic} of {self.member or 'the cluster'}"


class DataDirectory(Immutable):
    """The identity of one directory on one host."""

    path: str
    """The path, with symbolic links resolved."""
    directory_id: str = field(name="identity")
    """An ID that differs for the same path on another host or file system."""


class OldDataState(StrEnum):
    """The state of the files that a resync moves aside."""

    NONE = "none"
    PARTLY_MOVED = "partly moved"
    MOVED = "moved aside"
    PARTLY_DELETED = "partly deleted"


class DataDirectoryInfo(Immutable, kw_only=True):
    """The data directory of a member."""

    directory: DataDirectory
    old_data_state: OldDataState = field(default=OldDataState.NONE, name="old_data")
    old_data_path: str = field(name="old_path")
    old_data_bytes: int = field(name="old_bytes", default=0)
    old_data_moved_epoch_s: int = field(default=0, name="moved_at_s")
    """When the old data was moved, in seconds since 1970."""
    free_bytes: Uncompared[int]
    primary_data_bytes: Uncompared[int | None] = field(name="source_bytes", default=None)
    """The disk space that the Primary uses for data, indexes and oplog."""
    is_in_use: bool | None = None
    """Whether a database has started on the files that are now in it; None: unknown."""
    other_files: tuple[str, ...] = ()
    """The files and folders in it that are not the database's; they are never moved."""
    old_data_files: tuple[tuple[str, int], ...] = ()
    """(name, bytes) of each folder or group of files in the old data that is the database's."""
    old_other_files: tuple[str, ...] = ()
    """Other files among the old data; they are never deleted."""
    old_other_files_path: str = ""
    """Where they are after the old data has been deleted."""


class OplogInfo(Immutable, kw_only=True):
    """The limits of a member's oplog."""

    size_bytes: int
    used_bytes: Uncompared[int]
    retention_hours: float = 0.0
    configured_retention_hours: float | None = field(name="stored_hours", default=None)
    """The retention in its configuration file; None if that has none."""
    config_path: str = ""
    config_problem: str = ""
    """Why the retention cannot be stored."""


class CacheFacts(Immutable, kw_only=True):
    """The WiredTiger cache of a member."""

    size_bytes: int
    used_bytes: Uncompared[int] = 0
    is_size_explicit: bool = field(default=False, name="is_fixed")
    """Whether the member was started with a size, instead of choosing one."""
    config_path: str = ""
    """Empty if its configuration file was not read."""
    configured_bytes: int | None = field(default=None, name="stored_bytes")
    """The size in that file; None if it has none."""
    resize_problem: str = field(default="", name="problem")
    """Why it cannot be changed, or not permanently."""


class Certificate(Immutable, kw_only=True):
    """The public facts of a TLS certificate."""

    fingerprint: str
    """SHA-256, in hex digits."""
    issuer: str
    expires_at: datetime


class CertificateInfo(Immutable, kw_only=True):
    """The certificate that a new connection to a member gets, and the one in its file."""

    path: str
    in_use: Certificate = field(name="served")
    on_disk: Certificate = field(name="stored")
    defects: tuple[str, ...] = ()
    """Why clients or members would reject the certificate in the file."""
    unchecked_parts: tuple[str, ...] = ()
    """The parts of the file that could not be compared, such as an encrypted key."""


class Verification(Immutable):
    """The result of a test before an operation."""

    is_passed: bool | None
    """Whether the test has passed. It is False only if a mismatch is proved, and None if nothing could be tested."""
    detail: str
    """What was found, or why it could not be tested."""
    fix: str = ""
    """How to correct what was found.

    A test that has passed with a fix has found a harmless difference, which is shown as a warning.
    """
    is_port_elsewhere: bool = False
    """Whether another program has the port of the node, such as a web server that passes requests on to the service."""
    is_unanswered: bool = False
    """Whether the test timed out, lost its connection or crashed, so that an earlier mismatch stays.

    The console sets it.
    """
    is_assumed: bool = False
    """Whether it has passed only because nothing contradicts it."""
    program: str = ""
    """The name of the program whose configuration has failed the test, for the title of a finding."""


class StopFacts(Immutable, kw_only=True):
    """Whether the service of a node may be stopped."""

    process: Verification
    """The test that the service runs this node."""
    configuration: Verification | None
    """The test that the files on disk are valid, and do not move the data; None if no such test is known."""
    application: Verification | None = None
    """The test that the service of a server has the processes that answer its requests.

    None if there is nothing to report.
    """
    sized_application: Verification | None = None
    """The same test for the unit or container that gets the size of the server."""


class ApplicationStart(Immutable):
    """The oldest unit or container among those that answer the requests of a server."""

    name: str
    started_at: datetime
    """When it started, by the console's clock. Hosts report whole seconds, so it may have been up to a second later."""
    doubt: str | None = None
    """Why another process may answer the requests."""

    def is_before(self, moment: datetime) -> bool:
        return self.started_at + timedelta(seconds=1) < moment


class Inspection(Immutable, kw_only=True):
    """The facts of the requested topic, or the problem that prevents its action."""

    request: InspectionRequest
    problem: str = ""
    data_directory: DataDirectoryInfo | None = field(default=None, name="data")
    oplog: OplogInfo | None = None
    cache: CacheFacts | None = None
    disk: DiskFacts | None = None
    certificate: CertificateInfo | None = None
    operation: RunningOperation | None = None
    """None if it does not run."""
    long_writes: OpenWrites | None = None
    """None if the plugin cannot list them."""
    member_clients: MemberClients | None = None
    """None if the plugin cannot list them, or if the node is no member that can have clients."""
    backup_lock_id: str = field(default="", name="backup_lock")
    """Its ID; empty without a lock."""
    preparation: Preparation | None = None
    """Of a new node; None if there is nothing to compare."""
    units_to_enable: tuple[str, ...] = ()
    """Those that the operator can enable, so that a new node starts at boot."""
    ip_by_balancer: tuple[tuple[str, str], ...] = ()
    """The address of a new server as each load balancer resolves its name; empty where it does not."""
    balancers_without_answer: tuple[str, ...] = ()
    """The load balancers for which the lookup of that name got no answer."""
    stop: StopFacts | None = None
    verification: Verification | None = None
    """The result of a topic that is a single test; None if there is nothing to test."""
    site_certificate: Verification | None = None
    """Clients would accept what a load balancer or a server loads next; None if there is nothing to report."""
    fingerprints: tuple[str, ...] = ()
    """Of the certificates that `verification` is about."""
    certificate_paths: tuple[str, ...] = ()
    """The files with these certificates, and with their keys."""
    tls_role: str = ""
    """The role of the nodes on which the TLS of clients ends."""
    database_access: tuple[DatabaseAccess, ...] = ()
    command_host: CommandHost | None = None
    command_state: CommandState | None = None
    file_comparison: FileComparison | None = None
    application_start: ApplicationStart | None = None
    pending_updates: tuple[PendingUpdate, ...] | None = None
    installed_version: str = ""
    """Of the program that a member would run at its next start."""
    age_s: Uncompared[float | None] = None

    @property
    def is_pending(self) -> bool:
        """Whether its first read has not ended yet."""
        return classify(self.problem).code is ReasonCode.NOT_READ

    @property
    def has_failed(self) -> bool:
        """Whether it was read, and has a problem."""
        return bool(self.problem) and not self.is_pending

    @property
    def request_key(self) -> str:
        """A unique name for its request."""
        return repr(self.request)
