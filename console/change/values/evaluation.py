"""The ways to evaluate a proof that several actions share."""

from abc import abstractmethod
from collections.abc import Iterable
from typing import Any, ClassVar

from console.change.values.plan import Check, describe_blocking_checks
from console.change.values.proof import ProofResult, is_outdated, make_no_data_result
from console.cluster.snapshot import AppServer, Balancer, Health, Member, Snapshot, SpareMember
from console.cluster.snapshot.questions import (
    Inspection,
    Question,
)


class InspectionProofMixin:
    """The base of a proof that compares the facts of one inspection, by default that of its `member`."""

    __slots__ = ()
    question_type: ClassVar[type[Question]]
    member: str

    @property
    def question(self) -> Question:
        return self.question_type(self.member)

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        inspection = snapshot.get_inspection(self.question)
        if inspection.answer is None or is_outdated(inspection.age_s, since_s):
            return make_failed_inspection_result(inspection)
        return self.compare(inspection.answer)

    @abstractmethod
    def compare(self, facts: Any) -> ProofResult:
        """The result for facts that are recent enough."""


def evaluate_health(
    name: str, part: AppServer | Balancer | Member | SpareMember | None, since_s: float, success: str
) -> ProofResult:
    """Return a result that holds if this console has seen the node up within the last `since_s` seconds."""
    if part is None or is_outdated(part.age_s, since_s):
        return make_no_data_result(f"from {name}")
    if part.health is not Health.UP:
        return ProofResult(False, f"{name} is {part.health}: {part.reason or 'no reason given'}")
    return ProofResult(True, success)


def evaluate_checks(checks: Iterable[Check], success: str) -> ProofResult:
    """The result of a precondition that repeats checks of the plan."""
    failed = [check for check in checks if check.is_blocking]
    return ProofResult(not failed, describe_blocking_checks(failed) or success)


def make_failed_inspection_result(inspection: Inspection) -> ProofResult:
    """The result of a proof whose inspection has failed or is too old."""
    subject = f"the {inspection.request.subject}"
    if inspection.problem and inspection.age_s is not None:
        return ProofResult(False, f"cannot read {subject}: {inspection.problem}", is_data_missing=True)
    return make_no_data_result(f"on {subject}")
