"""The proofs of the maintenance operations, apart from those about data files."""

from collections.abc import Iterator
from math import ceil

from msgspec import field
from msgspec.structs import replace

from console.base.values.bytesize import format_bytes
from console.base.values.immutable import Immutable
from console.base.values.text import join_names
from console.base.values.times import format_time
from console.change.operations.maintenance.versions import (
    check_member_version,
    list_configured_members,
    to_release_series,
)
from console.change.operations.members.configuration_proofs import was_seen_within
from console.change.operations.members.member_state import check_backup_lock
from console.change.values.evaluation import InspectionProofMixin, evaluate_checks
from console.change.values.plan import Check
from console.change.values.proof import Proof, ProofResult, make_no_data_result
from console.cluster.sizing import MIB
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.inspection import Certificate, CertificateInfo, OplogInfo
from console.cluster.snapshot.questions import (
    BackupLock,
    BackupLockQuestion,
    CertificateQuestion,
    OperationQuestion,
    OperationSearch,
    OplogQuestion,
    Question,
)

SHOWN_FINGERPRINT_DIGITS = 16


class ServesCertificate(Immutable, InspectionProofMixin, Proof, tag="ServesCertificate"):
    """A new connection works, and gets this certificate; open connections work with any."""

    question_type = CertificateQuestion
    member: str
    fingerprint: str

    @property
    def description(self) -> str:
        fingerprint = self.fingerprint[:SHOWN_FINGERPRINT_DIGITS]
        return f"a new connection to {self.member} works, and gets certificate {fingerprint}"

    def compare(self, facts: CertificateInfo) -> ProofResult:
        message = f"a new connection to {self.member} gets certificate {describe_certificate(facts.in_use)}"
        return ProofResult(facts.in_use.fingerprint == self.fingerprint, message)


def describe_certificate(certificate: Certificate) -> str:
    expiry = format_time(certificate.expires_at, "minutes")
    return f"{certificate.fingerprint[:SHOWN_FINGERPRINT_DIGITS]}, valid until {expiry}"


class OperationEnded(Immutable, InspectionProofMixin, Proof, tag="OperationEnded"):
    """The member no longer lists the operation; its answer to the command proves nothing."""

    member: str
    operation_id: str = field(name="operation")

    @property
    def description(self) -> str:
        return f"operation {self.operation_id} no longer runs on {self.member}"

    @property
    def question(self) -> Question:
        return OperationQuestion(self.member, self.operation_id)

    def compare(self, search: OperationSearch) -> ProofResult:
        if search.operation:  # not `unchanged`: it may be marked, and end later
            return ProofResult(False, f"operation {self.operation_id} still runs on {self.member}")
        return ProofResult(True, self.description)


class HasOplogLimits(Immutable, InspectionProofMixin, Proof, tag="HasOplogLimits"):
    """A running member reports these limits; None: any."""

    question_type = OplogQuestion
    member: str
    size_bytes: int | None
    retention_hours: float | None = field(name="hours")

    @property
    def description(self) -> str:
        return f"{self.member} reports an oplog with {format_oplog_limits(self.size_bytes, self.retention_hours)}"

    def compare(self, oplog: OplogInfo) -> ProofResult:
        has_size = self.size_bytes in (None, round_up_to_mib(oplog.size_bytes))
        has_retention = self.retention_hours in (None, oplog.retention_hours)
        found = HasOplogLimits(self.member, oplog.size_bytes, oplog.retention_hours)
        return ProofResult(has_size and has_retention, found.description)


class OplogRetentionSaved(Immutable, InspectionProofMixin, Proof, tag="HasStoredRetention"):
    """The configuration file of a member has this retention; None: it has none."""

    question_type = OplogQuestion
    member: str
    hours: float | None

    @property
    def description(self) -> str:
        return f"the configuration file of {self.member} has {format_oplog_limits(None, self.hours or 0.0)}"

    def compare(self, oplog: OplogInfo) -> ProofResult:
        if oplog.config_problem:
            return ProofResult(False, oplog.config_problem, is_data_missing=True)
        found = OplogRetentionSaved(self.member, oplog.configured_retention_hours)
        return ProofResult(found == self, found.description)


def round_up_to_mib(size_bytes: int) -> int:
    return ceil(size_bytes / MIB) * MIB


def format_oplog_limits(size_bytes: int | None, hours: float | None) -> str:
    limits = [] if size_bytes is None else [f"a size of {format_bytes(size_bytes)}"]
    if hours is not None:
        limits.append(f"a retention of {hours:g} h" if hours else "no minimum retention")
    return " and ".join(limits)


class BackupLockReleased(Immutable, InspectionProofMixin, Proof, tag="BackupLockReleased"):
    """The member no longer has this lock."""

    question_type = BackupLockQuestion
    member: str
    lock_id: str = field(name="lock")

    @property
    def description(self) -> str:
        return f"the backup lock of {self.member} is released"

    def compare(self, lock: BackupLock) -> ProofResult:
        if lock.id == self.lock_id:
            return ProofResult(False, f"{self.member} is still locked")
        return ProofResult(True, self.description + ("; a newer lock stays" if lock.id else ""))


class AllMembersRunVersion(Immutable, Proof, tag="MembersRunSeries"):
    """Every member runs this series; MongoDB would accept the command anyway, and cut off the others."""

    release_series: str = field(name="series")

    @property
    def description(self) -> str:
        return f"every member runs {self.release_series}"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        return evaluate_checks(check_member_series(snapshot, self.release_series), self.description)


class HasCompatibilityVersion(Immutable, Proof, tag="HasCompatibility"):
    """Every member with data and without a delay reports this feature compatibility version."""

    release_series: str = field(name="series")

    @property
    def description(self) -> str:
        return f"every member with current data reports compatibility version {self.release_series}"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        copies = [member for member in list_configured_members(snapshot) if member.data_bearing and not member.delay_s]
        for member in copies:
            if not was_seen_within(member, since_s) or not member.compatibility:
                return make_no_data_result(f"from {member.name}")
            if member.compatibility != self.release_series:
                return ProofResult(False, f"{member.name} reports compatibility version {member.compatibility}")
        if not copies:
            return make_no_data_result("from any member")
        return ProofResult(True, f"compatibility version {self.release_series} on {join_names(m.name for m in copies)}")


def check_member_series(snapshot: Snapshot, series: str) -> Iterator[Check]:
    for member in list_configured_members(snapshot):
        fix = "it would be cut off: finish the runbook `upgrade-mongodb` first"
        is_older = to_release_series(member.version) not in ("", series)
        check = check_member_version(snapshot, member.name, series)
        yield replace(check, fix=fix) if is_older else check
        yield from check_backup_lock(member)
