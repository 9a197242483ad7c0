"""The nodes that present the site's certificate, and whether each has a new one.

A certificate is new if it is not the one that its node presented when the run chose its targets. That fingerprint is
stored, so a resumed run or a colleague judges in the same way. What could not be compared is a warning.
"""

from msgspec.structs import replace

from console.change.values.plan import Check
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.questions import (
    CertificateFilesQuestion,
    CertificateTest,
    Question,
    ServedCertificateQuestion,
    TlsEndQuestion,
)

TLS_BALANCERS_SELECTOR = "each balancer that ends TLS"
TLS_SERVERS_SELECTOR = "each app server that ends TLS"
TLS_SELECTORS = (TLS_BALANCERS_SELECTOR, TLS_SERVERS_SELECTOR)
PLACE_BY_ROLE = {"balancer": "on the load balancers", "app": "on the servers"}


def get_tls_role(snapshot: Snapshot) -> str | None:
    """Return the role on which the TLS of clients ends, `balancer` or `app`; None if it is unknown."""
    return snapshot.get_inspection(TlsEndQuestion()).answer


def get_served_fingerprint(snapshot: Snapshot, name: str) -> str:
    """Return the fingerprint of the certificate that a node serves; empty if it is unknown."""
    test = snapshot.get_inspection(ServedCertificateQuestion(name)).answer
    return next(iter(test.fingerprints), "") if test else ""


def check_tls_end(snapshot: Snapshot) -> Check:
    inspection = snapshot.get_inspection(TlsEndQuestion())
    return Check(
        name="where the TLS of clients ends",
        ok=inspection.answer is not None,
        actual=PLACE_BY_ROLE[inspection.answer] if inspection.answer else f"unknown: {inspection.problem}",
        expected="known",
        fix="correct this, or renew the certificate by hand",
    )


def check_new_files(snapshot: Snapshot, name: str, old_fingerprint: str) -> Check:
    return _check_new(snapshot, CertificateFilesQuestion(name), old_fingerprint, f"certificate files of {name}")


def check_served_certificate(snapshot: Snapshot, name: str, old_fingerprint: str) -> Check:
    return _check_new(snapshot, ServedCertificateQuestion(name), old_fingerprint, f"certificate that {name} serves")


def _check_new(snapshot: Snapshot, question: Question[CertificateTest], old_fingerprint: str, title: str) -> Check:
    inspection = snapshot.get_inspection(question)
    fix = "correct the files on its host"
    if isinstance(question, ServedCertificateQuestion):
        fix += ", and load them"
    failure = Check(name=title, ok=False, actual="", expected="new, and accepted by clients", fix=fix)
    if inspection.answer is None:
        return replace(
            failure, actual=f"unknown: {inspection.problem}", fix="test it yourself, and then skip this stage"
        )
    result = inspection.answer.verification
    if result.is_passed is False:
        return replace(failure, actual=result.detail)
    if old_fingerprint in inspection.answer.fingerprints:
        fix += "; skip this stage if it was renewed before this run"
        return replace(failure, actual=f"unchanged: {result.detail}", fix=fix)
    warning = replace(failure, fix=result.fix, is_warning_only=True)
    if result.is_passed is None:
        return replace(warning, actual=f"not checked: {result.detail}")
    if result.fix:
        return replace(warning, actual=result.detail)
    if not old_fingerprint:
        return replace(warning, actual=f"not checked: whether it is new, as the old one is unknown; {result.detail}")
    return replace(failure, ok=True, actual=result.detail)
