"""Keeps the finding of a fault that returns again and again, also between its outages.

A fault is recurring when it reaches clients twice within a minute, or occurs three times with pauses of at most five
minutes. Between its outages it is a warning, which refuses no change. An outage does not count if it has its cause
elsewhere, begins during a change, or begins with a finding that the earlier outages did not have.
Members have findings of their own: `member-restarting`, `elections-repeated`.
"""

from collections.abc import Sequence
from datetime import datetime, timedelta

from msgspec.structs import replace

from console.base.values.text import clean
from console.base.values.times import format_time
from console.cluster.availability.visibility import is_console_impaired
from console.cluster.findings.balancers import UNREAD_BALANCER_CODES
from console.cluster.findings.finding import Layer, affects_verdict, get_layer, sort_findings
from console.cluster.findings.sight import is_finding_source_unreadable
from console.cluster.findings.titles import MAX_TITLE_LENGTH
from console.cluster.snapshot import Admin, Finding, Severity, Snapshot

MAX_FINDING_PAUSE = timedelta(seconds=5)
"""The time within which a finding that returns has not begun again. Its incident stays open this long."""
MAX_SHORT_PAUSE = timedelta(minutes=1)
MAX_PAUSE = timedelta(minutes=5)
GRACE_PERIOD_AFTER_CHANGE = timedelta(seconds=15)
"""How long after the end of a change its effects are still seen."""
LOST_NODE_CODES = ("server-down", "balancer-down")
"""The findings that are outages even if no client notices them."""
NO_OUTAGE_CODES = ("last-serving-server", *UNREAD_BALANCER_CODES, "all-servers-unknown")
"""The findings that are no outages.

They name the one server without a fault, or something that only this console cannot read.
"""


class _Fault:
    """The outages of one subject."""

    def __init__(self, finding: Finding, now: datetime) -> None:
        self.finding = finding
        """The finding of its latest outage."""
        self.first_at = now
        self.seen_at = now
        self.return_count = 0
        self.is_recurring = False
        self.is_planned = False
        self._time_as_cause = timedelta()
        self._time_as_consequence = timedelta()
        self._is_in_outage = True
        self._absent_since: datetime | None = None
        self._longest_pause = timedelta()
        self._kinds: set[tuple[str, bool]] = set()
        """The kinds of its findings: the code, and whether requests only waited."""

    @property
    def is_excused(self) -> bool:
        """Whether its latest outage was planned, or had its cause elsewhere for most of the time.

        Sources are read one after the other, so cause and consequence can change places at both ends of an outage.
        """
        return self.is_planned or self._time_as_consequence > self._time_as_cause

    def record_outage(self, finding: Finding, now: datetime, *, reaches_clients: bool, is_waiting: bool) -> None:
        kind = finding.code, is_waiting
        if self._is_in_outage and finding.cause:
            self._time_as_consequence += now - self.seen_at
        elif self._is_in_outage:
            self._time_as_cause += now - self.seen_at
        else:
            self._time_as_cause = timedelta()
            self._time_as_consequence = timedelta()
            if kind in self._kinds or self.is_recurring:
                self.return_count += 1
                self._longest_pause = max(self._longest_pause, now - self.seen_at)
        self._kinds.add(kind)
        is_quick_return = self.return_count > 0 and self._longest_pause <= MAX_SHORT_PAUSE
        if not finding.cause:
            self.is_recurring |= self.return_count > 1 or (is_quick_return and reaches_clients)
        self._is_in_outage = True
        self._absent_since = None
        self.finding = self.finding if finding.cause else finding
        self.seen_at = now

    def record_absence(self, now: datetime, *, is_observed: bool) -> None:
        """Note that the fault has no finding now. Time in which it could not have been seen is no pause."""
        self._absent_since = (self._absent_since or now) if is_observed else None
        if self._absent_since and now - self._absent_since >= MAX_FINDING_PAUSE:
            self._is_in_outage = False

    def is_over(self, now: datetime) -> bool:
        """Whether the fault can be forgotten.

        A recurring one is over when it has stayed away for twice its longest pause, and at least a minute.
        """
        if self.is_excused:
            return not self._is_in_outage
        limit = max(MAX_SHORT_PAUSE, 2 * self._longest_pause) if self.is_recurring else MAX_PAUSE
        return abs(now - self.seen_at) > min(limit, 2 * MAX_PAUSE)


class RecurrenceTracker:
    """Counts the outages of load balancers, servers, backends and addresses."""

    def __init__(self) -> None:
        self._faults: dict[str, _Fault] = {}
        self._changed_at: datetime | None = None
        self._out_of_service: set[str] | None = None
        """The servers that operators have taken out; None while there is no fault to remember."""

    def add_returns(self, findings: list[Finding], snapshot: Snapshot) -> list[Finding]:
        """The findings, with the count on those that have returned, and with those that are between two outages."""
        now = snapshot.at
        if snapshot.lease:
            self._changed_at = now
        current = {f.subject: f for f in reversed(sort_findings(filter(_can_recur, findings)))}
        if not current and not self._faults:
            self._out_of_service = None
            return findings
        is_impaired = is_console_impaired(snapshot)
        for subject, fault in self._faults.items():
            if subject not in current:
                places = fault.finding.nodes or (subject,)
                is_unread = all(is_finding_source_unreadable(fault.finding.code, place, snapshot) for place in places)
                fault.record_absence(now, is_observed=not (is_impaired or is_unread))
        self._faults = {subject: fault for subject, fault in self._faults.items() if not fault.is_over(now)}
        self._record_outages(current, findings, snapshot)
        recurring = {subject: f for subject, f in self._faults.items() if f.is_recurring and not f.is_excused}
        counted = {current[s].key: _add_count(current[s], fault) for s, fault in recurring.items() if s in current}
        keys = {finding.key for finding in findings}
        paused = (f for subject, f in recurring.items() if subject not in current and f.finding.key not in keys)
        return [*(counted.get(finding.key, finding) for finding in findings), *map(_make_reminder, paused)]

    def _record_outages(self, current: dict[str, Finding], findings: Sequence[Finding], snapshot: Snapshot) -> None:
        now = snapshot.at
        taken_out = self._note_nodes_taken_out(snapshot)
        is_changing = self._changed_at is not None and abs(now - self._changed_at) <= GRACE_PERIOD_AFTER_CHANGE
        critical = {finding.subject for finding in findings if finding.severity is Severity.CRITICAL}
        is_waiting = snapshot.availability.requests.is_waiting
        for subject, finding in current.items():
            if finding.cause or subject in critical or finding.code in LOST_NODE_CODES:
                fault = self._faults.setdefault(subject, _Fault(finding, now))
                fault.is_planned |= is_changing and not fault.is_recurring
                fault.record_outage(finding, now, reaches_clients=subject in critical, is_waiting=is_waiting)
        for name in taken_out:
            self._faults.pop(name, None)

    def _note_nodes_taken_out(self, snapshot: Snapshot) -> set[str]:
        """Return the nodes that operators have taken out, and note when they change.

        Without a lease, only the states of the servers show a change.
        """
        names = {server.name for server in snapshot.app_servers if server.admin_states - {Admin.READY}}
        names |= {balancer.name for balancer in snapshot.balancers if snapshot.find_hold(balancer.name)}
        if self._out_of_service not in (None, names):
            self._changed_at = snapshot.at
        self._out_of_service = names
        return names


def _can_recur(finding: Finding) -> bool:
    """Whether a finding is an outage between the clients and the database. Only these are counted here."""
    is_on_request_path = (get_layer(finding) or Layer.HOST) >= Layer.BALANCER or bool(finding.nodes)
    return is_on_request_path and affects_verdict(finding) and finding.code not in NO_OUTAGE_CODES


def _add_count(finding: Finding, fault: _Fault) -> Finding:
    message = f"{finding.message} This fault {_describe_returns(fault)}."
    return replace(finding, message=message, return_count=fault.return_count)


def _make_reminder(fault: _Fault) -> Finding:
    finding = fault.finding
    places = finding.nodes or (finding.subject,)
    place = places[0] if len(places) == 1 else "the servers"
    seen = format_time(fault.seen_at, now=fault.seen_at)
    title = f"A fault on {place} {_describe_returns(fault)}"
    return replace(
        finding,
        severity=Severity.WARNING,
        title=clean(title, MAX_TITLE_LENGTH),
        message=f"{title}. Last seen at {seen}: {finding.message}",
        fix_action="",
        return_count=fault.return_count,
        is_paused=True,
    )


def _describe_returns(fault: _Fault) -> str:
    times = "once" if fault.return_count == 1 else f"{fault.return_count} times"
    return f"has returned {times} since {format_time(fault.first_at, 'minutes', fault.seen_at)}"
