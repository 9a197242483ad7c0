"""Opens the inspections of a stored snapshot, whose answers have a type that depends on their topic.

Up to 0.8.0, an inspection had a field for the facts of each topic. These fields become its answer here.
"""

from collections.abc import Iterable, Iterator
from functools import cache
from typing import Any, Self, get_args

import msgspec
from msgspec.structs import asdict, force_setattr, replace

from console.base.values.immutable import Immutable
from console.base.values.reason import NO_REASON, Reason, decode_reason
from console.cluster.snapshot import Snapshot, questions
from console.cluster.snapshot.commands import CommandHost, CommandState
from console.cluster.snapshot.database_access import DatabaseAccess
from console.cluster.snapshot.disk import DiskFacts
from console.cluster.snapshot.inspection import (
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
from console.cluster.snapshot.preparation import Preparation
from console.cluster.snapshot.questions import Inspection, InspectionRequest, InspectionTopic, Question


class StoredInspection(Immutable, kw_only=True):
    """An inspection as any version has stored it. A new question needs no field here."""

    request: InspectionRequest
    answer: Any = msgspec.UNSET
    """Unset if it was stored by a version up to 0.8.0, which has the fields below `age_s` instead."""
    problem: Reason = NO_REASON
    age_s: float | None = None

    data: DataDirectoryInfo | None = None
    oplog: OplogInfo | None = None
    cache: CacheFacts | None = None
    disk: DiskFacts | None = None
    certificate: CertificateInfo | None = None
    operation: RunningOperation | None = None
    long_writes: OpenWrites | None = None
    member_clients: MemberClients | None = None
    backup_lock: str = ""
    preparation: Preparation | None = None
    units_to_enable: tuple[str, ...] = ()
    ip_by_balancer: tuple[tuple[str, str], ...] = ()
    balancers_without_answer: tuple[str, ...] = ()
    stop: StopFacts | None = None
    verification: Verification | None = None
    site_certificate: Verification | None = None
    fingerprints: tuple[str, ...] = ()
    certificate_paths: tuple[str, ...] = ()
    tls_role: str = ""
    database_access: tuple[DatabaseAccess, ...] = ()
    command_host: CommandHost | None = None
    command_state: CommandState | None = None
    installed_version: str = ""

    def __post_init__(self) -> None:
        """Give the answer the type of its question, so that a wrong one makes the document invalid."""
        if self.answer is not msgspec.UNSET and self.answer is not None:
            answer_type = collect_answer_types().get(self.request.topic)
            force_setattr(
                self, "answer", msgspec.convert(self.answer, answer_type, strict=False, dec_hook=decode_reason)
            )


class StoredSnapshot(Snapshot, kw_only=True):
    """The type as which a snapshot is decoded; `restore` then makes the snapshot."""

    inspections: tuple[StoredInspection, ...] = ()  # type: ignore[assignment]

    @classmethod
    def from_snapshot(cls, snapshot: Snapshot) -> Self:
        inspections = tuple(StoredInspection(**asdict(inspection)) for inspection in snapshot.inspections)
        fields = asdict(snapshot)
        fields["inspections"] = inspections
        return cls(**fields)

    def restore(self) -> Snapshot:
        fields = asdict(self)
        fields["inspections"] = tuple(restore_inspections(self.inspections))
        return Snapshot(**fields)


@cache
def collect_answer_types() -> dict[InspectionTopic, Any]:
    """Return the type of the answer for each topic that has a question."""
    answer_types = {}
    kinds: list[Any] = Question.__subclasses__()
    while kinds:
        kind = kinds.pop()
        [answer_types[kind.topic]] = get_args(kind.__orig_bases__[0])
        kinds += kind.__subclasses__()
    return answer_types


def restore_inspections(stored_inspections: Iterable[StoredInspection]) -> Iterator[Inspection]:
    """Yield one inspection for each question that the stored ones answer."""
    for stored in stored_inspections:
        for request in _split_request(stored.request):
            answer = _make_answer(request.topic, stored) if stored.answer is msgspec.UNSET else stored.answer
            yield Inspection(request=request, answer=answer, problem=stored.problem, age_s=stored.age_s)


def _split_request(request: InspectionRequest) -> Iterator[InspectionRequest]:
    """Yield a request for each topic that was read. Early versions read several topics with one request."""
    is_size = request.topic is InspectionTopic.SIZE
    for topic in (InspectionTopic.CACHE, InspectionTopic.DISK) if is_size else (request.topic,):
        yield replace(request, topic=topic, includes_stop=False)
    if request.includes_stop and request.topic is not InspectionTopic.STOP:
        yield InspectionRequest(InspectionTopic.STOP, request.member)


def _make_answer(topic: InspectionTopic, stored: StoredInspection) -> object:
    """Return the answer on a topic from the fields of a version up to 0.8.0; None if it is unknown."""
    match topic:
        case InspectionTopic.STOP:
            return stored.stop and replace(stored.stop, site_certificate=stored.site_certificate)
        case (
            InspectionTopic.CONFIGURATION
            | InspectionTopic.MACHINE
            | InspectionTopic.BALANCER_MACHINE
            | InspectionTopic.INSTALLATION_MACHINE
        ):
            if stored.problem and not (stored.verification or stored.site_certificate):
                return None
            return questions.HostTestResults(verification=stored.verification, site_certificate=stored.site_certificate)
    if stored.problem:
        return None
    certificate_test = stored.verification and questions.CertificateTest(
        verification=stored.verification, fingerprints=stored.fingerprints, paths=stored.certificate_paths
    )
    answer_by_topic = {
        InspectionTopic.RELOAD: questions.ReloadFacts(stored.stop.configuration if stored.stop else None),
        InspectionTopic.DATA: stored.data,
        InspectionTopic.OPLOG: stored.oplog,
        InspectionTopic.CACHE: stored.cache,
        InspectionTopic.DISK: stored.disk,
        InspectionTopic.CERTIFICATE: stored.certificate,
        InspectionTopic.OPERATION: questions.OperationSearch(stored.operation),
        InspectionTopic.BACKUP_LOCK: questions.BackupLock(stored.backup_lock or None),
        InspectionTopic.DATABASE_ACCESS: stored.database_access,
        InspectionTopic.NEW_SERVER: questions.NewServerFacts(
            preparation=stored.preparation,
            units_to_enable=stored.units_to_enable,
            ip_by_balancer=stored.ip_by_balancer,
            balancers_without_answer=stored.balancers_without_answer,
        ),
        InspectionTopic.NEW_MEMBER: questions.NewMemberFacts(
            preparation=stored.preparation, units_to_enable=stored.units_to_enable, verification=stored.verification
        ),
        InspectionTopic.LONG_WRITES: stored.long_writes,
        InspectionTopic.MEMBER_CLIENTS: stored.member_clients,
        InspectionTopic.CLIENT_WRITES: stored.verification,
        InspectionTopic.TLS_END: stored.tls_role or None,
        InspectionTopic.CERTIFICATE_FILES: certificate_test,
        InspectionTopic.SERVED_CERTIFICATE: certificate_test,
        InspectionTopic.KERNELS: stored.verification,
        InspectionTopic.COMMAND_HOST: stored.command_host,
        InspectionTopic.COMMAND_STATE: stored.command_state,
        InspectionTopic.REBOOT_NEED: stored.verification,
        InspectionTopic.INSTALLED_VERSION: stored.installed_version,
        InspectionTopic.URL: stored.verification,
    }
    return answer_by_topic.get(topic)
