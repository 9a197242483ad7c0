"""What the hosts have answered about their next boot, and the risks that a site accepts."""

import json
import re
from collections.abc import Iterable, Sequence
from datetime import date, datetime

from console.base.values.immutable import Immutable, Uncompared
from console.cluster.snapshot.inspection import Verification

CHANGING_PARTS_PATTERN = re.compile(r" \([^()]*\)|(?<![\w.])(?<![a-z]-)\d+(?!\w|\.\d)")
"""The parts of a fault's text that change while it lasts.

These are remarks in parentheses, and numbers that are no part of a name, an IP address or a version.
"""


class RebootReport(Immutable, kw_only=True):
    """The results of the tests whether one node would return from a reboot.

    A result is None where the node has nothing to test.
    """

    node: str
    tested_at: Uncompared[datetime]
    problem: str = ""
    """Why nothing could be tested the last time. Earlier failures stay."""
    autostart: Verification | None = None
    configuration: Verification | None = None
    prerequisites: Verification | None = None
    certificate: Verification | None = None
    failover_configuration: Verification | None = None
    data_mount: Verification | None = None
    mounts: Verification | None = None
    updates: Verification | None = None
    """The test of the installed updates.

    It passes with a fix if a reboot or a restart is due, and fails if a member would not run on the next kernel.
    """

    @property
    def results(self) -> dict[str, Verification]:
        """The results that exist, by the name of their field."""
        values = ((name, getattr(self, name)) for name in self.__struct_fields__)
        return {name: value for name, value in values if isinstance(value, Verification)}

    @property
    def is_settled(self) -> bool:
        """Whether no test has failed or stayed without an answer."""
        is_open = any(result.is_passed is False or result.is_unanswered for result in self.results.values())
        return not (self.problem or is_open)


class AcceptedRisk(Immutable, kw_only=True):
    """A warning that the cluster file silences."""

    code: str
    subject: str
    reason: str
    until: date
    """Its last day, in UTC."""
    fault: str = ""
    """The one fault that it covers, where a code and a subject can have several."""

    def has_ended(self, at: datetime) -> bool:
        return at.date() > self.until

    def describe(self) -> str:
        return f"until {self.until}: {self.reason}"


def find_accepted_risk(
    risks: Iterable[AcceptedRisk], code: str, subject: str, at: datetime, faults: Sequence[str] = ()
) -> AcceptedRisk | None:
    """Return the accepted risk that covers a finding; None unless each of its faults is covered.

    Of several, it is the one that ends first. Without `faults`, the code and the subject alone decide.
    """
    valid = [risk for risk in risks if (risk.code, risk.subject) == (code, subject) and not risk.has_ended(at)]
    if faults:
        wanted = set(map(identify_fault, faults))
        valid = [risk for risk in valid if identify_fault(risk.fault) in wanted]
        if wanted - {identify_fault(risk.fault) for risk in valid}:
            return None
    return min(valid, key=lambda risk: risk.until, default=None)


def advise_on_acceptance(
    risks: Sequence[AcceptedRisk], code: str, subject: str, at: datetime, faults: Sequence[str]
) -> str:
    """How to accept the faults that the risks for this code and subject do not cover; empty without such a risk."""
    if not find_accepted_risk(risks, code, subject, at):
        return ""
    uncovered = (fault for fault in faults if not find_accepted_risk(risks, code, subject, at, [fault]))
    lines = [f"`fault = {json.dumps(fault, ensure_ascii=False)}`" for fault in dict.fromkeys(uncovered)]
    return (
        f"An accepted risk covers one fault, so each of these needs its own table: {', '.join(lines)}." if lines else ""
    )


def split_faults(detail: str) -> tuple[str, ...]:
    """Return the single faults in the text of a test, which has semicolons between them."""
    return tuple(detail.removesuffix(".").split("; "))


def identify_fault(fault: str) -> str:
    """Return the text of a fault without what changes while it lasts, such as a time or a process ID."""
    return CHANGING_PARTS_PATTERN.sub("", fault).strip()
