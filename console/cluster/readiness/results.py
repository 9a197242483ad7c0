"""The result of one test of readiness."""

from enum import StrEnum

from console.base.values.immutable import Immutable
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.inspection import Verification
from console.cluster.snapshot.readiness import AcceptedRisk, advise_on_acceptance, find_accepted_risk, split_faults

TAKEOVER_CODE = "takeover-fails"
START_CODE = "next-start-fails"
MOUNT_CODE = "mount-lost-at-boot"
AUTOSTART_CODE = "no-start-at-boot"
NOT_TESTED_YET = "not tested yet"


class Result(StrEnum):
    """The result of a test; the worst comes first."""

    FAILED = "failed"
    ACCEPTED = "accepted"
    NOT_CHECKED = "not checked"
    PASSED = "passed"


RESULT_BY_OUTCOME = {True: Result.PASSED, False: Result.FAILED, None: Result.NOT_CHECKED}


class ReadinessTest(Immutable, kw_only=True):
    """One test with its result. Its code and subject are those with which a site can accept its failure."""

    name: str
    code: str
    subject: str
    result: Result
    detail: str
    fix: str
    program: str
    """The program whose configuration has failed the test, if any."""
    age_s: float | None
    faults: tuple[str, ...]
    """The single faults that it has found, as its finding has them."""
    accepted_risk: AcceptedRisk | None
    acceptance_advice: str
    """How to accept this fault too, if the site has accepted another one with this code and subject."""

    @property
    def is_fault(self) -> bool:
        return self.result in (Result.FAILED, Result.ACCEPTED)


def make_test(
    snapshot: Snapshot,
    name: str,
    code: str,
    subject: str,
    found: Verification,
    age_s: float | None = None,
    *,
    faults: tuple[str, ...] | None = None,
) -> ReadinessTest:
    """Return a test with this result, which counts as accepted if the site accepts its faults.

    `faults` is needed if its finding has other ones than the parts of the detail.
    """
    if found.is_passed is False:
        faults = split_faults(found.detail) if faults is None else faults
        risk = find_accepted_risk(snapshot.accepted_risks, code, subject, snapshot.at, faults)
    else:
        faults = ()
        risk = None
    return ReadinessTest(
        name=name,
        code=code,
        subject=subject,
        result=Result.ACCEPTED if risk else RESULT_BY_OUTCOME[found.is_passed],
        detail=found.detail,
        fix=found.fix,
        program=found.program,
        age_s=age_s,
        faults=faults,
        accepted_risk=risk,
        acceptance_advice=advise_on_acceptance(snapshot.accepted_risks, code, subject, snapshot.at, faults),
    )
