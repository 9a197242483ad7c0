"""rotate-certificates: let a running member load the new certificate in its file."""

from collections.abc import Iterator, Mapping

from msgspec.structs import replace

from console.base.values.times import format_time
from console.change.actions.maintenance import checks
from console.change.operations.maintenance.operations import RotateCertificates
from console.change.operations.maintenance.proofs import ServesCertificate, describe_certificate
from console.change.operations.members.member_state import check_member_state
from console.change.values.action import Action, ParameterValue
from console.change.values.plan import Check, Plan, Step
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.inspection import CertificateInfo
from console.cluster.snapshot.questions import CertificateQuestion
from console.ports.protocols import RotatesCertificates

STEP_TIMEOUT_S = 60.0


def make_plan(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    """Check the file, because MongoDB also loads one that every client rejects; then send one command."""
    member = checks.find_data_member(snapshot, target)
    inspection = snapshot.get_inspection(CertificateQuestion(target))
    facts = inspection.answer
    state = check_member_state(member, checks.SERVING_STATES)
    fix = "no login is possible with an expired certificate: replace the file, and restart mongod on its host"
    plan = Plan(
        title=f"Rotate the certificates of {target}",
        checks=(
            replace(state, fix=fix) if member.certificate_expired else state,
            checks.check_inspection_succeeded(inspection, describe_certificate(facts.in_use) if facts else ""),
        ),
    )
    if facts is None:
        return plan
    if facts.on_disk == facts.in_use:
        warnings = (replace(check, is_warning_only=True) for check in _check_file(facts) if not check.ok)
        note = f"{target} already uses the certificate in {facts.path}. Replace that file first."
        return replace(plan, checks=(*plan.checks, *warnings), notes=(note,))
    step = Step(
        description=f"let {target} load {facts.path}",
        op=RotateCertificates(target, facts.on_disk.fingerprint),
        proof=ServesCertificate(target, facts.on_disk.fingerprint),
        undo_note="none; put the old file back by hand, then rotate again or restart mongod",
        timeout_s=STEP_TIMEOUT_S,
    )
    risk = "" if facts.on_disk.issuer == facts.in_use.issuer else "clients that do not trust the new issuer will fail"
    return replace(
        plan,
        checks=(*plan.checks, *_check_file(facts)),
        steps=(step,),
        risks=checks.list_irreversible_risks(risk),
        reassurance=checks.NO_STOP_REASSURANCE,
        state_fingerprint=(
            (f"{target} certificate", facts.in_use.fingerprint),
            (facts.path, facts.on_disk.fingerprint),
        ),
        notes=("Open connections continue. Keep the old file until your applications have connected again.",),
    )


def _check_file(facts: CertificateInfo) -> Iterator[Check]:
    stored = facts.on_disk
    served = facts.in_use
    check = Check(
        name=f"new certificate in {facts.path}",
        ok=not facts.defects,
        actual="; ".join(facts.defects) or describe_certificate(stored),
        expected="valid, trusted, for this host, with its key",
        fix="replace the file now: a restart would load it too",
    )
    if check.ok and facts.unchecked_parts:
        actual = f"not checked: {'; '.join(facts.unchecked_parts)}; {check.actual}"
        check = replace(check, ok=False, actual=actual, fix="", is_warning_only=True)
    yield check
    if stored.issuer != served.issuer:
        fix = "all members and clients must trust the new one; CAFile is loaded too, and must keep the old one"
        yield Check(
            name="its issuer",
            ok=False,
            actual=stored.issuer,
            expected=served.issuer,
            fix=fix,
            is_warning_only=True,
        )
    if stored.expires_at < served.expires_at:
        value = format_time(stored.expires_at, "minutes")
        yield Check(
            name="its expiry", ok=False, actual=value, expected="later than the current one", is_warning_only=True
        )


ACTION = Action(
    name="rotate-certificates",
    description="Check the new certificate file of a member, and load it",
    tier="replica_set",
    effect=Effect.OTHER,
    draft_plan=make_plan,
    find_reversal=None,
    capabilities=(RotatesCertificates,),
    question_types=(CertificateQuestion,),
    list_targets=checks.list_data_members,
)
