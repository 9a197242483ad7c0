"""Merges a warning that several nodes share, so that a person reads it only once."""

import re
from collections.abc import Hashable, Sequence

from msgspec.structs import replace

from console.base.values.text import clean, join_names
from console.cluster.findings.finding import FINDING_TYPES, DiagnosisScope
from console.cluster.findings.titles import MAX_TITLE_LENGTH, make_title
from console.cluster.snapshot import Finding, Severity


def merge_equal_warnings(findings: Sequence[Finding]) -> list[Finding]:
    """Merge the warnings about the set-up that differ only in their node, in the place of the first of them.

    Faults stay apart, because each has its own evidence and repair.
    """
    groups: dict[Hashable, list[Finding]] = {}
    for index, finding in enumerate(findings):
        groups.setdefault(_make_key(finding) if _concerns_setup(finding) else index, []).append(finding)
    return [_merge(*group) for group in groups.values()]


def _concerns_setup(finding: Finding) -> bool:
    declared = FINDING_TYPES.get(finding.code)
    is_requirement = declared is not None and declared.scope is DiagnosisScope.REQUIREMENT
    return is_requirement and finding.severity is not Severity.CRITICAL


def _make_key(finding: Finding) -> Hashable:
    """Return what equal warnings have in common: code, severity, and the message without the node's name.

    Only the first mention is left out: a later one may be the load balancer on the same machine.
    """
    return finding.code, finding.severity, re.sub(rf"\b{re.escape(finding.subject)}\b", "", finding.message, count=1)


def _merge(first: Finding, *others: Finding) -> Finding:
    if not others:
        return first
    count = f" (+{len(others)} more)"
    return replace(
        first,
        title=clean(make_title(first), MAX_TITLE_LENGTH - len(count)) + count,
        message=f"{first.message} The same applies to {join_names(other.subject for other in others)}.",
    )
