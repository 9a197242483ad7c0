"""The questions that are asked only while a plan or a proof needs them, each with the type of its answer.

For example, `OplogQuestion` is a `Question[OplogInfo]`, so `snapshot.get_inspection(OplogQuestion("db1")).answer` is an
`OplogInfo`, or None if it is unknown. An answer that can be "there is none" has a type that says so, like `BackupLock`.

Plugins and stored snapshots get a question as an `InspectionRequest`. A new question needs a new `InspectionTopic`.
"""

import hashlib
from enum import Flag, StrEnum, auto
from typing import Any, ClassVar

from msgspec.structs import force_setattr, replace

from console.base.values.immutable import Immutable, Uncompared
from console.base.values.reason import NO_REASON, Reason, ReasonCode, WithReasons
from console.cluster.snapshot.commands import CommandHost, CommandState
from console.cluster.snapshot.database_access import AccessQuery, DatabaseAccess
from console.cluster.snapshot.disk import DiskFacts
from console.cluster.snapshot.file_comparison import FileComparison
from console.cluster.snapshot.inspection import (
    ApplicationStart,
    CacheFacts,
    CertificateInfo,
    DataDirectoryInfo,
    OplogInfo,
    RunningOperation,
    StopFacts,
    Verification,
)
from console.cluster.snapshot.member_clients import MemberClients
from console.cluster.snapshot.open_writes import OpenWrites
from console.cluster.snapshot.packages import PendingUpdate
from console.cluster.snapshot.preparation import Preparation


class ExtraReads(Flag):
    """Polled sources that take several requests to a host. Only the actions that use them wait for them."""

    NONE = 0
    SIZE = auto()
    BALANCER_FILES = auto()
    OLD_DATA = auto()
    """Only for reports: a plan that depends on it inspects the data directory."""
    ALL = SIZE | BALANCER_FILES | OLD_DATA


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


class Inspection[AnswerT = Any](WithReasons, kw_only=True):
    """The answer to a question, or the problem that prevents its action."""

    request: InspectionRequest
    answer: AnswerT | None = None
    """None if it is unknown. Beside a problem, it has only the mismatches that an earlier read has proved."""
    problem: Reason = NO_REASON
    age_s: Uncompared[float | None] = None

    @property
    def is_pending(self) -> bool:
        """Whether its first read has not ended yet."""
        return self.problem.code is ReasonCode.NOT_READ

    @property
    def has_failed(self) -> bool:
        """Whether it was read, and has a problem."""
        return bool(self.problem) and not self.is_pending

    @property
    def request_key(self) -> str:
        """A unique name for its request."""
        return repr(self.request)


class Question[AnswerT = Any](Immutable):
    """Something that is read only while a plan or a proof needs it."""

    node: str = ""
    """Empty for the whole cluster."""

    max_age_s: ClassVar[float] = 5.0
    """A plan or a dry run asks again after this time. A run always asks again, once it has the lease."""
    topic: ClassVar[InspectionTopic]

    @property
    def request(self) -> InspectionRequest:
        return InspectionRequest(self.topic, self.node)

    def make_inspection(self, answer: AnswerT | None) -> Inspection[AnswerT]:
        return Inspection(request=self.request, answer=answer)


class StopQuestion(Question[StopFacts]):
    """Does the service run this node, and would it start again?"""

    topic = InspectionTopic.STOP


class HostTestResults(Immutable, kw_only=True):
    """The results of the tests on a host before an operation."""

    verification: Verification | None = None
    """The test that the question names; None if there is nothing to test."""
    site_certificate: Verification | None = None
    """The test that clients would accept the certificate that it loads next; None if there is nothing to report."""


class StartQuestion(Question[HostTestResults]):
    """Do the programs of the node accept the files that they are about to load?"""

    topic = InspectionTopic.CONFIGURATION


class MachineQuestion(Question[HostTestResults]):
    """Does the shell of the node lead to its own machine?"""

    topic = InspectionTopic.MACHINE
    max_age_s = 15.0


class BalancerMachineQuestion(MachineQuestion):
    """The same for the shell through which a load balancer gets its commands."""

    topic = InspectionTopic.BALANCER_MACHINE


class InstallationMachineQuestion(MachineQuestion):
    """The same, but only if the files of the application are read there."""

    topic = InspectionTopic.INSTALLATION_MACHINE


class AccessQuestion(Question[tuple[DatabaseAccess, ...]]):
    """How do the application servers reach the replica set?"""

    query: AccessQuery = AccessQuery()

    topic = InspectionTopic.DATABASE_ACCESS

    @property
    def request(self) -> InspectionRequest:
        return replace(super().request, access_query=self.query)


class NewHostFacts(Immutable, kw_only=True):
    """What the host of a new node lacks, compared with its peers."""

    preparation: Preparation | None = None
    """None if there is nothing to compare."""
    units_to_enable: tuple[str, ...] = ()
    """The units that the operator can enable, so that the node starts at boot."""


class NewServerFacts(NewHostFacts, kw_only=True):
    """What the host of a new server lacks, and how the load balancers resolve its name."""

    ip_by_balancer: tuple[tuple[str, str], ...] = ()
    """The address that each load balancer finds; empty where it finds none."""
    balancers_without_answer: tuple[str, ...] = ()
    """The load balancers for which the lookup got no answer."""


class NewServerQuestion(Question[NewServerFacts]):
    """Which address does each load balancer find for the name of a new server?"""

    topic = InspectionTopic.NEW_SERVER


class NewMemberFacts(NewHostFacts, kw_only=True):
    """What the host of a new member lacks, and whether the database runs on its kernel."""

    verification: Verification | None = None
    """The test that the kernel suits the version of the Primary; None if there is nothing to test."""


class NewMemberQuestion(Question[NewMemberFacts]):
    """What does a new member lack, compared with its peers?"""

    topic = InspectionTopic.NEW_MEMBER


class ReloadFacts(Immutable):
    """What is left to know about a load balancer that has not refused its configuration."""

    inconclusive_test: Verification | None = None
    """Why the configuration could not be tested; None if it has passed."""


class ReloadQuestion(Question[ReloadFacts]):
    """Can a load balancer load its configuration?"""

    topic = InspectionTopic.RELOAD


class DiskQuestion(Question[DiskFacts]):
    """Which layers are below the data of the node, and can they grow?"""

    topic = InspectionTopic.DISK


class DataQuestion(Question[DataDirectoryInfo]):
    """What is in the data directory of a member?"""

    path: str = ""
    """The directory that a plan has identified, to read it while the member is stopped."""

    topic = InspectionTopic.DATA

    @property
    def request(self) -> InspectionRequest:
        return replace(super().request, path=self.path)


class OplogQuestion(Question[OplogInfo]):
    """Which limits does the oplog of a member have?"""

    topic = InspectionTopic.OPLOG


class CacheQuestion(Question[CacheFacts]):
    """Which size does the cache of a member have, now and in its configuration file?"""

    topic = InspectionTopic.CACHE


class CertificateQuestion(Question[CertificateInfo]):
    """Which certificate does a member serve, and which one is in its file?"""

    topic = InspectionTopic.CERTIFICATE


class OperationSearch(Immutable):
    """The result of the search for one operation on a member."""

    operation: RunningOperation | None = None
    """None if it does not run."""


class OperationQuestion(Question[OperationSearch]):
    """Does this operation of a client still run?"""

    operation_id: str = ""

    topic = InspectionTopic.OPERATION

    @property
    def request(self) -> InspectionRequest:
        return replace(super().request, operation=self.operation_id)


class LongWritesQuestion(Question[OpenWrites]):
    """Which long writes would a step-down cut off? Its node is the address of the member; no plugin gets it."""

    topic = InspectionTopic.LONG_WRITES


class MemberClientsQuestion(Question[MemberClients]):
    """Which clients depend on this very member? Its node is a name or an address; no plugin gets it."""

    topic = InspectionTopic.MEMBER_CLIENTS


class BackupLock(Immutable):
    """The state of the lock that keeps a member's files unchanged for a backup."""

    id: str | None = None
    """None if the member is not locked."""


class BackupLockQuestion(Question[BackupLock]):
    """Is a member locked for a backup?"""

    topic = InspectionTopic.BACKUP_LOCK


class CompatibilityQuestion(Question[None]):
    """May the operator change the feature compatibility version? Yes, unless the inspection has a problem."""

    topic = InspectionTopic.COMPATIBILITY


class InstallationsQuestion(Question[None]):
    """Which files do the application servers have now? The answer is in `Snapshot.installations`."""

    topic = InspectionTopic.INSTALLATIONS


class ClientWritesQuestion(Question[Verification]):
    """Does anything still write to the database?"""

    topic = InspectionTopic.CLIENT_WRITES


class TlsEndQuestion(Question[str]):
    """Do clients get their certificate from the load balancers, or from the servers? `balancer` or `app`."""

    topic = InspectionTopic.TLS_END


class CertificateTest(Immutable, kw_only=True):
    """Whether clients accept the certificates of a node, and which ones were tested."""

    verification: Verification
    fingerprints: tuple[str, ...] = ()
    paths: tuple[str, ...] = ()
    """The files with these certificates and their keys; none for a certificate that was served."""


class CertificateFilesQuestion(Question[CertificateTest]):
    """Would clients accept the certificate in the files of a load balancer or a server?"""

    topic = InspectionTopic.CERTIFICATE_FILES


class ServedCertificateQuestion(Question[CertificateTest]):
    """Which certificate does a new connection to this node get, and do clients accept it?"""

    topic = InspectionTopic.SERVED_CERTIFICATE


class KernelsQuestion(Question[Verification]):
    """Would the members run this version on the kernels that their hosts have now?"""

    version: str = ""

    topic = InspectionTopic.KERNELS

    @property
    def request(self) -> InspectionRequest:
        return replace(super().request, version=self.version)


class CommandHostQuestion(Question[CommandHost]):
    """What may the operator run on the host of this node? Without a node: on the console's machine."""

    topic = InspectionTopic.COMMAND_HOST


class CommandStateQuestion(Question[CommandState]):
    """What became of a command that was started there?"""

    command_id: str = ""

    topic = InspectionTopic.COMMAND_STATE

    @property
    def request(self) -> InspectionRequest:
        return replace(super().request, operation=self.command_id)


class RebootNeedQuestion(Question[Verification]):
    """Does an installed update take effect only with a reboot?"""

    topic = InspectionTopic.REBOOT_NEED


class PendingUpdatesQuestion(Question[tuple[PendingUpdate, ...]]):
    """Which updates does its package manager know of, by the lists that it has now?"""

    max_age_s = 60.0
    topic = InspectionTopic.PENDING_UPDATES


class InstalledVersionQuestion(Question[str]):
    """Which version would a member run at its next start?"""

    topic = InspectionTopic.INSTALLED_VERSION


class UrlQuestion(Question[Verification]):
    """Does a URL answer with one of these statuses and this text? A path belongs to the node, or else to the site."""

    url: str = ""
    statuses: tuple[int | str, ...] = ()
    text: str = ""
    headers: tuple[tuple[str, str], ...] = ()
    secret_headers: tuple[tuple[str, str, str], ...] = ()
    """Name, kind of the secret, and its place: `("X-Key", "file", "~/key")`."""

    topic = InspectionTopic.URL

    @property
    def request(self) -> InspectionRequest:
        """The request, with a digest instead of the URL, because requests are recorded and a URL may have a token."""
        asked = self.url, self.statuses, self.text, *self.headers, *self.secret_headers
        return replace(super().request, path=hashlib.sha256(repr(asked).encode()).hexdigest()[:16])


class CopyQuestion(Question[FileComparison]):
    """How does a file on the host differ from this one of the console's machine?"""

    source: str = ""
    path: str = ""
    owner: str = ""
    mode: str = ""

    topic = InspectionTopic.COPY

    @property
    def request(self) -> InspectionRequest:
        return replace(super().request, path=self.path, operation=f"{self.owner} {self.mode} {self.source}")


class BackupQuestion(Question[Verification]):
    """Does the host keep what was at this path before a copy?"""

    path: str = ""
    backup_number: int = 0

    topic = InspectionTopic.BACKUP

    @property
    def request(self) -> InspectionRequest:
        return replace(super().request, path=self.path, operation=str(self.backup_number))


class ApplicationStartQuestion(Question[ApplicationStart]):
    """Since when do the processes run that answer the requests of this server?"""

    topic = InspectionTopic.APPLICATION_START


def get_verification(inspection: Inspection) -> Verification | None:
    """Return the result of the one test that a question of any type asks for; None if it has no such result."""
    match inspection.answer:
        case Verification() as result:
            return result
        case HostTestResults() | NewMemberFacts() | CertificateTest() as facts:
            return facts.verification
    return None
