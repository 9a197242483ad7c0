"""The events for faults that wait for the next failure or reboot."""

from typing import Any
from urllib.parse import quote

from msgspec.structs import replace

from console.cluster.findings.finding import affects_verdict, get_layer
from console.cluster.findings.titles import make_title
from console.cluster.readiness.report import assess_readiness
from console.cluster.readiness.results import AUTOSTART_CODE, MOUNT_CODE, START_CODE, TAKEOVER_CODE, Result
from console.cluster.readiness.takeover_tests import FAILOVER_FIX_BY_CODE, STANDBY_CODE
from console.cluster.snapshot import Finding, Severity, Snapshot

REPORTED_CODES = (TAKEOVER_CODE, START_CODE, MOUNT_CODE, AUTOSTART_CODE, STANDBY_CODE, *FAILOVER_FIX_BY_CODE)
MIN_DURATION_S = 30.0
"""Nothing is urgent here, and a standby that has just booted is faulty for a moment."""


class ReadinessChanges:
    """Reports each fault once, and once more when it is gone or accepted."""

    def __init__(self) -> None:
        self._reported: dict[tuple[str, str], Finding] = {}
        self._changed_s: dict[tuple[str, str], float] = {}
        """Since when each finding differs from what was reported."""
        self._failed_takeovers: list[Finding] = []
        self._predicted_s = 0.0

    def list_changes(self, snapshot: Snapshot) -> list[tuple[str, Finding]]:
        """Each with its phase: `failed` or `cleared`. An outage can hide such faults, so it changes nothing."""
        if snapshot.lease or snapshot.availability.is_failing:
            return []
        now_s = snapshot.at.timestamp()
        present = {finding.key: finding for finding in snapshot.findings if _is_reported(finding, snapshot)}
        # During an incident or planned work, the loss of any further node would be reported.
        if abs(now_s - self._predicted_s) >= MIN_DURATION_S and not (
            snapshot.holds or any(map(_is_present_fault, snapshot.findings))
        ):
            self._failed_takeovers = list_failed_takeovers(snapshot)
            self._predicted_s = now_s
        present = {finding.key: finding for finding in self._failed_takeovers} | present
        self._changed_s = {key: self._changed_s.get(key, now_s) for key in present.keys() ^ self._reported.keys()}
        changes = []
        for key in sorted(key for key, since_s in self._changed_s.items() if now_s - since_s >= MIN_DURATION_S):
            del self._changed_s[key]
            if key in present:
                self._reported[key] = present[key]
                changes.append(("failed", present[key]))
            else:
                changes.append(("cleared", self._reported.pop(key)))
        return changes


def list_failed_takeovers(snapshot: Snapshot) -> list[Finding]:
    """The failed tests of "if it fails now" that the snapshot lacks, because a console shows them as requirements."""
    known = {finding.key for finding in snapshot.findings}
    rows = assess_readiness(snapshot).rows if snapshot.reboot_reports else ()
    return [
        Finding(
            code=test.code,
            severity=Severity.WARNING,
            subject=test.subject,
            message=f"{test.detail}. To do: {test.fix}.",
        )
        for row in rows
        for test in row.failure_tests
        if test.result is Result.FAILED and (test.code, test.subject) not in known
    ]


def make_readiness_event(snapshot: Snapshot, phase: str, finding: Finding) -> dict[str, Any]:
    """A CloudEvent; its keys never change, and `version` is that of its data."""
    title = make_title(replace(finding, title=""))  # its own title may quote a host
    return {
        "specversion": "1.0",
        "id": f"{finding.code}:{finding.subject}:{phase}:{snapshot.at.timestamp():.0f}",
        "source": f"/watchkeeper/{quote(snapshot.cluster, errors='replace')}",
        "type": f"watchkeeper.readiness.{phase}",
        "subject": finding.subject,
        "time": snapshot.at,
        "datacontenttype": "application/json",
        "data": {"version": 1, "cluster": snapshot.cluster, "code": finding.code, "title": title},
    }


def _is_present_fault(finding: Finding) -> bool:
    return affects_verdict(finding) and get_layer(finding) is not None


def _is_reported(finding: Finding, snapshot: Snapshot) -> bool:
    is_warning = finding.code in REPORTED_CODES and finding.severity is Severity.WARNING
    is_planned = finding.code in FAILOVER_FIX_BY_CODE and snapshot.find_planned_stop(finding.subject)
    return is_warning and not is_planned
