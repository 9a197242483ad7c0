"""An incident and its parts. These values are stored: new fields need defaults. Times are by this machine's clock."""

from datetime import datetime
from enum import IntEnum
from typing import Literal

from msgspec import field

from console.base.values.duration import format_measured_duration
from console.base.values.immutable import Immutable
from console.base.values.outcome import Outcome
from console.base.values.times import format_time
from console.cluster.events.timeline_entry import TimelineEntry
from console.cluster.snapshot.evidence import Evidence
from console.cluster.snapshot.outcomes import Traffic, join_periods

ServiceName = Literal["requests", "writes"]
IncidentKind = Literal["incident", "change", "event"]
MIN_SHOWN_DURATION_S = 0.05
"""The shortest duration that is shown as a number. A shorter one would be shown as 0.0 s."""


class Interruption(Immutable, kw_only=True):
    """A period in which requests or writes failed: from the last success to the next."""

    service: ServiceName
    started_at: datetime
    ended_at: datetime | None = None
    """None while it lasts."""
    is_duration_measured: bool = field(default=False, name="is_measured")
    """Whether both ends come from real requests or writes; otherwise they are estimated from states."""
    is_partial: bool = False
    """Whether some of them succeeded for most of the time."""
    complete_s: float | None = None
    """How long all of them failed, if only some did for the rest of the time."""
    is_duration_lower_bound: bool = field(name="is_minimum", default=False)
    """Whether it began or ended while the cluster was not observed, so that it may have been longer."""
    is_waiting: bool = False
    """Whether they only waited: none is known to have failed."""
    traffic: Traffic | None = None
    """What was counted meanwhile; None if the counters show nothing of it."""

    @property
    def duration_s(self) -> float | None:
        return max(0.0, (self.ended_at - self.started_at).total_seconds()) if self.ended_at else None

    @property
    def counts(self) -> dict[str, float] | None:
        """The counted outcomes as in JSON documents, whose keys never change."""
        names = ("succeeded", "failed", "delayed", "abandoned", "longest_wait_s")
        return {name: round(getattr(self.traffic, name), 3) for name in names} if self.traffic else None


class UnobservedPeriod(Immutable, kw_only=True):
    """A time of which this console knows neither an outage nor health."""

    started_at: datetime
    ended_at: datetime
    reason: str

    @property
    def duration_s(self) -> float:
        return max(0.0, (self.ended_at - self.started_at).total_seconds())


class OperatorAction(Immutable, kw_only=True):
    """A change that ran during an incident, or just before it."""

    at: datetime
    operator: str
    title: str
    """Its action and target, such as `start db2`."""
    run_id: str = field(default="", name="run")
    reason: str = ""
    outcome: str = ""
    """Its result; empty while it runs, or if it is not in the local journal."""

    def describe(self) -> str:
        """Return a text such as `start db2 by ann: done (repair)`."""
        label = {Outcome.INTERRUPTED.value: "unfinished", Outcome.RECORDED.value: ""}.get(self.outcome, self.outcome)
        outcome = f": {label}" if label else ""
        reason = f" ({self.reason})" if self.reason else ""
        return f"{self.title} by {self.operator}{outcome}{reason}"


class CauseLayer(IntEnum):
    """How far a problem is from a cause: it may follow from one of a lower level."""

    NODE = 0
    """A node has failed by itself."""
    REPLICA_SET = 1
    APPLICATION = 2
    """An application server runs but does not work, perhaps because of the database."""
    REQUESTS = 3


class Problem(Immutable, kw_only=True):
    """One thing that was wrong during an incident."""

    code: str
    """The kind of problem; usually the code of a finding."""
    cause_layer: CauseLayer = field(name="level")
    tier: str
    subject: str
    message_template: str = field(name="wording")
    """Its words, with `{}` for one or more subjects: `{} failed`."""
    evidence: str = ""
    domain: str = ""
    is_consequence: bool = False
    """Whether the findings explained it with another problem of its incident for most of its time."""
    started_at: datetime
    ended_at: datetime | None = None

    @property
    def key(self) -> tuple[str, str]:
        """The identity of the problem. The findings on one node are one problem, which becomes clearer with time."""
        return self.tier if self.cause_layer in (CauseLayer.NODE, CauseLayer.APPLICATION) else self.code, self.subject


class Cause(Immutable, kw_only=True):
    """What an incident is named after; it can become more precise while the incident is open."""

    code: str
    text: str
    """The cause in words, such as `db1 failed`."""
    subjects: tuple[str, ...] = ()
    evidence: str = ""


class Consequence(Immutable, kw_only=True):
    """Something that followed from the cause."""

    at: datetime
    text: str
    is_major: bool = False
    """Whether it is a part of the incident's title."""


class PrimaryElection(Immutable, kw_only=True):
    """An election in which a member became Primary."""

    at: datetime
    term: int | None
    member: str
    """The member that was elected; empty if unknown."""
    is_reelection: bool = False


class Incident(Immutable, kw_only=True):
    """One row of the timeline: a failure, a change of an operator, or another event."""

    id: str
    """An ID that never changes, and is safe in a file name."""
    kind: IncidentKind = "incident"
    cause: Cause
    started_at: datetime
    ended_at: datetime | None = None
    """None while it is open."""
    is_start_known: bool = True
    """Whether `started_at` is its real start; otherwise it began at some time before."""
    is_reconstructed: bool = field(name="is_remembered", default=False)
    """Whether its start was not observed, but read from the servers afterwards."""
    consequences: tuple[Consequence, ...] = ()
    interruptions: tuple[Interruption, ...] = ()
    concurrent_outages: tuple[tuple[ServiceName, str], ...] = ()
    """What failed meanwhile in another incident, with the ID of that one."""
    actions: tuple[OperatorAction, ...] = ()
    unobserved_periods: tuple[UnobservedPeriod, ...] = field(default=(), name="unobserved")
    problems: tuple[Problem, ...] = ()
    """All that was wrong. Cause and consequences are derived from these and from `elections`."""
    elections: tuple[PrimaryElection, ...] = field(name="takeovers", default=())
    entries: tuple[TimelineEntry, ...] = ()
    """Its single events, the oldest first."""
    host_evidence: Evidence | None = None
    """What the hosts reported about its cause; None if they were not asked."""
    reopen_count: int = 0
    """How often it was closed, and opened again because its fault had returned."""

    @property
    def is_failure(self) -> bool:
        return self.kind == "incident"

    @property
    def is_open(self) -> bool:
        return self.ended_at is None

    @property
    def noticed_at(self) -> datetime:
        """The start of its first problem; an interruption may have begun earlier."""
        return min(problem.started_at for problem in self.problems)

    @property
    def duration_s(self) -> float:
        """Seconds until its end; while it is open, until its latest event."""
        latest_at = self.entries[-1].at if self.entries else self.started_at
        return max(0.0, self.get_seconds_since_start(self.ended_at or latest_at))

    def get_seconds_since_start(self, at: datetime) -> float:
        return (at - self.started_at).total_seconds()

    def describe_evidence(self) -> str:
        """Return the evidence on the cause. Findings are in the present tense, so they are quoted with their time."""
        evidence = self.cause.evidence
        starts = (problem.started_at for problem in self.problems if problem.evidence and problem.evidence in evidence)
        time = format_time(min(starts, default=self.started_at), now=self.started_at, zone=False)
        return f'reported at {time}: "{evidence}"' if evidence and not self.is_reconstructed else evidence

    def describe_concurrent_outage(self, service: str) -> str:
        """Return which other incident has interrupted this service meanwhile; empty if none has.

        Example: `failed meanwhile, see incident 20261123-031004-db1`.
        """
        others = [other for name, other in self.concurrent_outages if name == service]
        return f"failed meanwhile, see incident {others[0]}" if others else ""

    @property
    def title(self) -> str:
        """The cause and the major consequences, such as `db1 failed, db2 took over`."""
        major = dict.fromkeys(consequence.text for consequence in self.consequences if consequence.is_major)
        return ", ".join((self.cause.text, *major))

    @property
    def impact(self) -> tuple[str, ...]:
        """A text for writes and one for requests, if they failed: `writes stopped for 11.2 s (measured)`."""
        groups = ([part for part in self.interruptions if part.service == name] for name in ("writes", "requests"))
        return tuple(describe_interruptions(*group) for group in groups if group)

    @property
    def summary(self) -> str:
        """Title and impact in one sentence."""
        return ", ".join((self.title, *self.impact))


def describe_interruptions(*parts: Interruption, is_brief: bool = False) -> str:
    """Return the total of one or more interruptions of one service in words; with its evidence, unless it is brief."""
    service = parts[0].service
    complete_s = sum(part.complete_s or (0.0 if part.is_partial else part.duration_s or 0.0) for part in parts)
    is_partial = any(part.is_partial or part.complete_s for part in parts)
    if running := [part for part in parts if part.ended_at is None]:
        is_partial = all(part.is_partial for part in running)
    is_waiting = all(part.is_waiting for part in running or parts)
    traffic = join_periods([part.traffic for part in parts if part.traffic])
    counts = _describe_counts(traffic, is_partial=is_partial)
    amount = "all " if counts and not is_waiting else ""
    subject = f"some {service}" if is_partial else f"{amount}{service}"
    if running:
        return f"{subject} are {'waiting' if is_waiting else 'failing'}"
    verb = "stopped" if subject == "writes" else "failed"
    if is_waiting:
        verb = "waited"
    elif 0 < traffic.failed < traffic.delayed:
        verb = "waited or failed"
    is_measured = all(part.is_duration_measured for part in parts)
    is_lower_bound = any(part.is_duration_lower_bound for part in parts)
    bound = "" if is_measured else "about "
    if is_lower_bound:
        bound = "at least "
    total_s = sum(part.duration_s or 0.0 for part in parts)
    length = f"{bound}{format_measured_duration(total_s, is_exact=is_measured)}"
    if total_s < MIN_SHOWN_DURATION_S:
        length = "an unknown time" if is_lower_bound else "a moment"
    periods = f" in {len(parts)} periods" if len(parts) > 1 else ""
    evidence = "" if is_brief else f" ({'measured' if is_measured else 'estimated'}{counts})"
    if is_partial and complete_s >= MIN_SHOWN_DURATION_S:
        complete = format_measured_duration(min(complete_s, total_s))
        return f"{service} {verb} for {length}{periods}, all of them for about {complete}{evidence}"
    return f"{subject} {verb} for {length}{periods}{evidence}"


def _describe_counts(traffic: Traffic, *, is_partial: bool) -> str:
    """Return the counts as the end of a text: `; 40 of 240 failed`, or `; 114 waited up to 11 s, 3 gave up`."""
    total = f" of {traffic.answered}" if is_partial else ""
    waited = f"{traffic.delayed}{total} waited up to {format_measured_duration(traffic.longest_wait_s)}"
    if traffic.failed:
        return f"; {traffic.failed}{total} failed" + (f", {waited}" if traffic.delayed else "")
    if traffic.delayed:
        return f"; {waited}, " + (f"{traffic.abandoned} gave up" if traffic.abandoned else "no error was counted")
    if traffic.abandoned:
        return f"; {traffic.abandoned} gave up"
    return f"; {traffic.answered - traffic.served}{total} were refused or redirected" if traffic.answered else ""
