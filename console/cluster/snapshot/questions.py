"""What an inspection can ask: one type for each question, with the maximum age of its answer.

Plugins and stored snapshots get a question as an `InspectionRequest`. A new question needs a new `InspectionTopic`.
"""

import hashlib
from enum import Flag, auto
from typing import ClassVar

from msgspec.structs import replace

from console.base.values.immutable import Immutable
from console.cluster.snapshot.database_access import AccessQuery
from console.cluster.snapshot.inspection import InspectionRequest, InspectionTopic


class ExtraReads(Flag):
    """Polled sources that take several requests to a host. Only the actions that use them wait for them."""

    NONE = 0
    SIZE = auto()
    BALANCER_FILES = auto()
    OLD_DATA = auto()
    """Only for reports: a plan that depends on it inspects the data directory."""
    ALL = SIZE | BALANCER_FILES | OLD_DATA


class Question(Immutable):
    """Something that is read only while a plan or a proof needs it."""

    node: str = ""
    """Empty for the whole cluster."""

    max_age_s: ClassVar[float] = 5.0
    """A plan or a dry run asks again after this time. A run always asks again, once it has the lease."""
    topic: ClassVar[InspectionTopic]

    @property
    def request(self) -> InspectionRequest:
        return InspectionRequest(self.topic, self.node)


class StopQuestion(Question):
    """Does the service run this node, and would it start again?"""

    topic = InspectionTopic.STOP


class StartQuestion(Question):
    """Do the programs of the node accept the files that they are about to load?"""

    topic = InspectionTopic.CONFIGURATION


class MachineQuestion(Question):
    """Does the shell of the node lead to its own machine?"""

    topic = InspectionTopic.MACHINE
    max_age_s = 15.0


class BalancerMachineQuestion(MachineQuestion):
    """The same for the shell through which a load balancer gets its commands."""

    topic = InspectionTopic.BALANCER_MACHINE


class InstallationMachineQuestion(MachineQuestion):
    """The same, but only if the files of the application are read there."""

    topic = InspectionTopic.INSTALLATION_MACHINE


class AccessQuestion(Question):
    """How do the application servers reach the replica set?"""

    query: AccessQuery = AccessQuery()

    topic = InspectionTopic.DATABASE_ACCESS

    @property
    def request(self) -> InspectionRequest:
        return replace(super().request, access_query=self.query)


class NewServerQuestion(Question):
    """Which address does each load balancer find for the name of a new server?"""

    topic = InspectionTopic.NEW_SERVER


class NewMemberQuestion(Question):
    """What does a new member lack, compared with its peers?"""

    topic = InspectionTopic.NEW_MEMBER


class ReloadQuestion(Question):
    """Can a load balancer load its configuration?"""

    topic = InspectionTopic.RELOAD


class DiskQuestion(Question):
    """Which layers are below the data of the node, and can they grow?"""

    topic = InspectionTopic.DISK


class DataQuestion(Question):
    """What is in the data directory of a member?"""

    path: str = ""
    """The directory that a plan has identified, to read it while the member is stopped."""

    topic = InspectionTopic.DATA

    @property
    def request(self) -> InspectionRequest:
        return replace(super().request, path=self.path)


class OplogQuestion(Question):
    """Which limits does the oplog of a member have?"""

    topic = InspectionTopic.OPLOG


class CacheQuestion(Question):
    """Which size does the cache of a member have, now and in its configuration file?"""

    topic = InspectionTopic.CACHE


class CertificateQuestion(Question):
    """Which certificate does a member serve, and which one is in its file?"""

    topic = InspectionTopic.CERTIFICATE


class OperationQuestion(Question):
    """Does this operation of a client still run?"""

    operation_id: str = ""

    topic = InspectionTopic.OPERATION

    @property
    def request(self) -> InspectionRequest:
        return replace(super().request, operation=self.operation_id)


class LongWritesQuestion(Question):
    """Which long writes would a step-down cut off? Its node is the address of the member; no plugin gets it."""

    topic = InspectionTopic.LONG_WRITES


class MemberClientsQuestion(Question):
    """Which clients depend on this very member? Its node is a name or an address; no plugin gets it."""

    topic = InspectionTopic.MEMBER_CLIENTS


class BackupLockQuestion(Question):
    """Is a member locked for a backup?"""

    topic = InspectionTopic.BACKUP_LOCK


class CompatibilityQuestion(Question):
    """May the operator change the feature compatibility version?"""

    topic = InspectionTopic.COMPATIBILITY


class InstallationsQuestion(Question):
    """Which files do the application servers have now? The answer is in `Snapshot.installations`."""

    topic = InspectionTopic.INSTALLATIONS


class ClientWritesQuestion(Question):
    """Does anything still write to the database?"""

    topic = InspectionTopic.CLIENT_WRITES


class TlsEndQuestion(Question):
    """Do clients get their certificate from the load balancers, or from the servers?"""

    topic = InspectionTopic.TLS_END


class CertificateFilesQuestion(Question):
    """Would clients accept the certificate in the files of a load balancer or a server?"""

    topic = InspectionTopic.CERTIFICATE_FILES


class ServedCertificateQuestion(Question):
    """Which certificate does a new connection to this node get, and do clients accept it?"""

    topic = InspectionTopic.SERVED_CERTIFICATE


class KernelsQuestion(Question):
    """Would the members run this version on the kernels that their hosts have now?"""

    version: str = ""

    topic = InspectionTopic.KERNELS

    @property
    def request(self) -> InspectionRequest:
        return replace(super().request, version=self.version)


class CommandHostQuestion(Question):
    """What may the operator run on the host of this node? Without a node: on the console's machine."""

    topic = InspectionTopic.COMMAND_HOST


class CommandStateQuestion(Question):
    """What became of a command that was started there?"""

    command_id: str = ""

    topic = InspectionTopic.COMMAND_STATE

    @property
    def request(self) -> InspectionRequest:
        return replace(super().request, operation=self.command_id)


class RebootNeedQuestion(Question):
    """Does an installed update take effect only with a reboot?"""

    topic = InspectionTopic.REBOOT_NEED


class PendingUpdatesQuestion(Question):
    """Which updates does its package manager know of, by the lists that it has now?"""

    max_age_s = 60.0
    topic = InspectionTopic.PENDING_UPDATES


class InstalledVersionQuestion(Question):
    """Which version would a member run at its next start?"""

    topic = InspectionTopic.INSTALLED_VERSION


class UrlQuestion(Question):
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


class CopyQuestion(Question):
    """How does a file on the host differ from this one of the console's machine?"""

    source: str = ""
    path: str = ""
    owner: str = ""
    mode: str = ""

    topic = InspectionTopic.COPY

    @property
    def request(self) -> InspectionRequest:
        return replace(super().request, path=self.path, operation=f"{self.owner} {self.mode} {self.source}")


class BackupQuestion(Question):
    """Does the host keep what was at this path before a copy?"""

    path: str = ""
    backup_number: int = 0

    topic = InspectionTopic.BACKUP

    @property
    def request(self) -> InspectionRequest:
        return replace(super().request, path=self.path, operation=str(self.backup_number))


class ApplicationStartQuestion(Question):
    """Since when do the processes run that answer the requests of this server?"""

    topic = InspectionTopic.APPLICATION_START
