"""The events for faults that wait for the next failure or reboot.

1. Each fault is reported once, and once more when it is gone or accepted. So is a further fault of the same subject.
2. While a tier has a hold or a present fault, the loss of any further node of it would be reported. So its tests of
   "if it fails now" keep their last results, and those of the other tiers continue.
3. What cannot be tested now is not gone.

Example: app3 is drained, and two of three members are in one rack. The rack is reported, but not the last server.
"""

from collections.abc import Iterable, Iterator
from typing import Any
from urllib.parse import quote

from msgspec.structs import replace

from console.cluster.findings.finding import DATABASE_LAYERS, Layer, get_layer, is_present_fault
from console.cluster.findings.titles import make_title
from console.cluster.readiness.report import ReadinessRow, assess_readiness, make_takeover_test
from console.cluster.readiness.results import (
    AUTOSTART_CODE,
    MOUNT_CODE,
    START_CODE,
    TAKEOVER_CODE,
    ReadinessTest,
    Result,
)
from console.cluster.readiness.takeover_tests import FAILOVER_FIX_BY_CODE, STANDBY_CODE
from console.cluster.routing.virtual_addresses import find_failover_status
from console.cluster.snapshot import Finding, Health, Severity, Snapshot
from console.cluster.snapshot.machines import find_machine
from console.cluster.snapshot.readiness import identify_fault

BALANCER_CODES = (STANDBY_CODE, *FAILOVER_FIX_BY_CODE)
REPORTED_CODES = (TAKEOVER_CODE, START_CODE, MOUNT_CODE, AUTOSTART_CODE, *BALANCER_CODES)
ROLES = ("balancer", "app", "member")
ROLE_BY_LAYER = {
    **dict.fromkeys((*DATABASE_LAYERS, Layer.RECONNECTION), "member"),
    **dict.fromkeys((Layer.BALANCER, Layer.ADDRESS), "balancer"),
    **dict.fromkeys((Layer.SERVER, Layer.ANSWERS, Layer.POOL), "app"),
}
MIN_DURATION_S = 30.0
"""How long a change must last before it is reported.

Nothing is urgent here, and a standby that has just booted is faulty for a moment.
"""
Key = tuple[str, str]


class ReadinessChanges:
    """Compares each snapshot with what was reported."""

    def __init__(self) -> None:
        self._reported: dict[Key, Finding] = {}
        self._changed_s: dict[Key, float] = {}
        """Since when each finding differs from what was reported."""
        self._failed_tests_by_role: dict[str, list[Finding]] = {}
        self._predicted_s = 0.0

    def list_changes(self, snapshot: Snapshot) -> list[tuple[str, Finding]]:
        """Return the findings that have changed, each with its phase: `failed` or `cleared`.

        An outage can hide such faults, so it changes nothing.
        """
        if snapshot.lease or snapshot.availability.is_failing:
            return []
        now_s = snapshot.at.timestamp()
        if abs(now_s - self._predicted_s) >= MIN_DURATION_S:
            self._predict(snapshot)
            self._predicted_s = now_s
        present = _merge([finding for findings in self._failed_tests_by_role.values() for finding in findings])
        present |= {finding.key: finding for finding in snapshot.findings if _is_reported(finding, snapshot)}
        new = {key for key, finding in present.items() if _has_new_fault(finding, self._reported.get(key))}
        gone = {key for key in self._reported.keys() - present.keys() if _can_be_tested(key, snapshot)}
        self._changed_s = {key: self._changed_s.get(key, now_s) for key in new | gone}
        changes = []
        for key in sorted(key for key, since_s in self._changed_s.items() if now_s - since_s >= MIN_DURATION_S):
            del self._changed_s[key]
            if key in present:
                self._reported[key] = present[key]
                changes.append(("failed", present[key]))
            else:
                changes.append(("cleared", self._reported.pop(key)))
        return changes

    def _predict(self, snapshot: Snapshot) -> None:
        rows = assess_readiness(snapshot).rows if snapshot.reboot_reports else ()
        for role in set(ROLES) - _list_weakened_roles(snapshot):
            tests = (test for row in rows for test in _list_tests(snapshot, row, role))
            self._failed_tests_by_role[role] = _list_unknown_failures(snapshot, tests)


def list_failed_takeovers(snapshot: Snapshot) -> list[Finding]:
    """The failed tests of "if it fails now" that the snapshot lacks, because a console shows them as requirements."""
    rows = assess_readiness(snapshot).rows if snapshot.reboot_reports else ()
    return _list_unknown_failures(snapshot, (test for row in rows for test in row.failure_tests))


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


def _list_unknown_failures(snapshot: Snapshot, tests: Iterable[ReadinessTest]) -> list[Finding]:
    known = {finding.key for finding in snapshot.findings}
    return [
        Finding(
            code=test.code,
            severity=Severity.WARNING,
            subject=test.subject,
            message=f"{test.detail}. To do: {test.fix}.",
            faults=test.faults,
        )
        for test in tests
        if test.result is Result.FAILED and (test.code, test.subject) not in known
    ]


def _list_tests(snapshot: Snapshot, row: ReadinessRow, role: str) -> Iterator[ReadinessTest]:
    """Yield the tests of "if it fails now" that depend on one tier. The paths of the servers depend on the members."""
    takeovers = tuple(takeover for takeover in row.prediction.takeovers if takeover.role == role)
    yield make_takeover_test(snapshot, replace(row.prediction, takeovers=takeovers))
    for test in row.failure_tests[1:]:
        if role == ("balancer" if test.code in BALANCER_CODES else "member"):
            yield test


def _list_weakened_roles(snapshot: Snapshot) -> set[str]:
    """The roles whose tier has a hold or a present fault (rule 2).

    A hold counts until its end time, and the fault of a host for all roles of its machine.
    """
    names = {hold.target for hold in snapshot.holds if hold.until is None or hold.until > snapshot.at}
    roles = set()
    for finding in filter(is_present_fault, snapshot.findings):
        if (layer := get_layer(finding)) in ROLE_BY_LAYER:
            roles.add(ROLE_BY_LAYER[layer])
        elif machine := find_machine(snapshot.nodes, finding.subject):
            names.update(machine.node_names)
    for name in names:
        parts = (
            snapshot.find_balancer_of_service(name),
            snapshot.find_server_of_service(name),
            snapshot.find_member_of_service(name),
        )
        roles.update(role for role, part in zip(ROLES, parts, strict=True) if part)
    return roles


def _merge(findings: Iterable[Finding]) -> dict[Key, Finding]:
    """Join the findings with the same key. The loss of one machine can fail in several tiers."""
    merged: dict[Key, Finding] = {}
    for finding in sorted(findings, key=lambda finding: finding.message):
        if other := merged.get(finding.key):
            merged[finding.key] = replace(
                other, message=f"{other.message} {finding.message}", faults=other.faults + finding.faults
            )
        else:
            merged[finding.key] = finding
    return merged


def _has_new_fault(finding: Finding, reported: Finding | None) -> bool:
    return reported is None or not set(map(identify_fault, finding.faults)) <= set(map(identify_fault, reported.faults))


def _can_be_tested(key: Key, snapshot: Snapshot) -> bool:
    """Whether the fault can be tested now (rule 3).

    The findings on failover need the state of each host, and failed tests of a reboot stay by themselves.
    """
    code, subject = key
    if code not in BALANCER_CODES:
        return True
    return all(
        balancer.health is Health.UP and host.is_running and not host.reason
        for balancer in snapshot.balancers
        if (host := balancer.failover) and subject in (host.node, *host.addresses)
    )


def _is_reported(finding: Finding, snapshot: Snapshot) -> bool:
    """Whether a finding is reported as a fault of readiness.

    A planned stop explains only that the failover of its node is stopped.
    """
    if finding.code not in REPORTED_CODES or finding.severity is not Severity.WARNING:
        return False
    host = find_failover_status(snapshot, finding.subject)
    is_stopped = finding.code in FAILOVER_FIX_BY_CODE and host is not None and not host.is_running
    return not (is_stopped and snapshot.find_planned_stop(finding.subject))
