"""Groups events of all tiers: one incident for each failure, and one group for each change of an operator."""

from collections.abc import Iterable
from datetime import datetime, timedelta

import msgspec
from msgspec.structs import replace

from console.cluster.base.duration import span
from console.cluster.base.immutable import Immutable
from console.cluster.events.grouping import summary
from console.cluster.events.kinds import SERVING, SYMPTOMS
from console.cluster.events.milestones import milestones, writes
from console.cluster.events.timeline_entry import GONE, Entry, seen
from console.cluster.snapshot.activity import Activity

__all__ = ["APART_S", "Entry", "Incident", "incidents", "seen"]

APART_S = 30.0
"""An event later than this after the previous one starts a new incident, unless it ends an earlier loss."""
SETTLES_S = 15.0
"""How long after the end of a change its effects are still seen."""
OPEN_S = 600.0
"""The same, for a change without an end in the journal."""


class Incident(Immutable, kw_only=True):
    """A failure with all its events, or a change of an operator with all its effects; the oldest event first."""

    entries: tuple[Entry, ...]
    recoveries: tuple[Entry, ...] = ()
    """Events of later changes that ended a loss of this incident, such as the start of a node by an operator."""

    @property
    def change(self) -> Entry | None:
        """The first record of the change; None for a failure and for other events."""
        return next((entry for entry in self.entries if entry.who), None)

    @property
    def run(self) -> str:
        """The run of the change; empty if there is none."""
        return self.change.run if self.change else ""

    @property
    def failure(self) -> bool:
        """Something was lost that no change of an operator has stopped."""
        return self.change is None and any(map(_loss, self.entries))

    @property
    def begin(self) -> datetime:
        """The time of the first event."""
        return self.entries[0].at

    @property
    def lasted_s(self) -> float:
        """Seconds from the first to the last event."""
        return self.after_s(self.entries[-1])

    def after_s(self, entry: Entry) -> float:
        """Seconds from the first event to this one."""
        return (entry.at - self.begin).total_seconds()

    @property
    def milestones(self) -> tuple[str, ...]:
        """The main events, each with its time: `t+2.1 s db2 is Primary`."""
        return tuple(f"t+{self.after_s(entry):.1f} s {says}" for entry, says in milestones(self.entries))

    @property
    def not_back(self) -> str:
        """What was lost or unknown and had not recovered at the end; empty when everything recovered."""
        gone = self._not_back
        stopped = ", ".join(dict.fromkeys(entry.about for entry in gone if entry.by))
        lost = ", ".join(dict.fromkeys(entry.about for entry in gone if not entry.by))
        parts = (f"not recovered: {lost}" if lost else "", f"still stopped: {stopped}" if stopped else "")
        return "; ".join(filter(None, parts))

    @property
    def recovered(self) -> str:
        """What a later change has recovered, and how long after its loss; empty if there is none."""
        ended = {entry.about: entry for entry in self.recoveries}  # the latest for each node
        lost = {entry.about: entry for entry in reversed(self.entries) if entry.gone}  # the first for each node
        return ", ".join(
            f"{name} recovered after {span((end.at - lost[name].at).total_seconds())}"
            for name, end in ended.items()
            if name not in {entry.about for entry in self._not_back}
        )

    @property
    def _not_back(self) -> list[Entry]:
        return [entry for entry in _open(self.entries) if not any(_same(entry, end) for end in self.recoveries)]

    @property
    def writes(self) -> str:
        """How long writes were stopped, and how that was measured; empty when they were not."""
        return writes(self.entries)

    @property
    def title(self) -> str:
        """What happened first, or who changed what, and why."""
        if change := self.change:
            why = f" ({change.why})" if change.why else ""
            return f"{change.title} by {change.who}: {change.outcome or 'running'}{why}"
        first = next((says for _, says in milestones(self.entries)), "")
        return first or summary(self.entries).says

    @property
    def kind(self) -> str:
        """`change`, `incident`, or `event` if nothing was lost."""
        return "change" if self.change else "incident" if self.failure else "event"

    @property
    def short(self) -> str:
        """The same as `says`, without times and results."""
        if change := self.change:
            what = f"{change.title} by {change.who}{f' ({change.why})' if change.why else ''}"
        else:
            what = ", ".join(says for _, says in milestones(self.entries)) or self.title
        return "; ".join(filter(None, (what, self.recovered, self.not_back)))

    @property
    def says(self) -> str:
        """The incident or the change in one sentence."""
        what = self.title if self.change else ", ".join(self.milestones) or self.title
        return "; ".join(filter(None, (what, self.recovered, self.not_back, self.writes)))


class _Work(msgspec.Struct):
    """A change of an operator: events of its target are its effects while it runs."""

    target: str
    activity: Activity | None
    begin: datetime
    end: datetime
    entries: list[Entry] = msgspec.field(default_factory=list)


def incidents(entries: Iterable[Entry]) -> tuple[Incident, ...]:
    """Failures and changes, the newest first."""
    ordered = sorted(entries, key=lambda entry: entry.at)
    works = _works(ordered)
    failures: list[list[Entry]] = []
    for entry in ordered:
        if entry.who:
            works[_run(entry)].entries.append(entry)
            continue
        there = _failure(failures, entry)
        work = _cause(works.values(), entry, there is not None)
        if work is not None:
            work.entries.append(_planned(entry, work))
        elif there is not None:
            there.append(entry)
        else:
            failures.append([entry])
    groups = [*failures, *(work.entries for work in works.values())]
    return tuple(
        Incident(entries=tuple(group), recoveries=_recoveries(group, ordered))
        for group in sorted(groups, key=lambda group: group[0].at, reverse=True)
    )


def _open(entries: Iterable[Entry]) -> list[Entry]:
    """The losses that no later event of the same incident has ended."""
    last = {(entry.kind, entry.subject): entry for entry in entries if entry.kind in GONE}
    return [entry for entry in last.values() if entry.gone]


def _recoveries(group: Iterable[Entry], ordered: Iterable[Entry]) -> tuple[Entry, ...]:
    """For each open loss of a group the first later event that ended it, in order of time."""
    ends = (
        next((entry for entry in ordered if entry.at > lost.at and _same(entry, lost) and _back(entry)), None)
        for lost in _open(group)
    )
    return tuple(sorted(filter(None, ends), key=lambda entry: entry.at))


def _back(entry: Entry) -> bool:
    """A starting member passes through states in which it does not serve."""
    return entry.after in SERVING if entry.kind == "state" else not entry.gone


def _run(entry: Entry) -> str:
    return entry.run or f"{entry.at.timestamp()} {entry.title}"


def _works(entries: Iterable[Entry]) -> dict[str, _Work]:
    works: dict[str, _Work] = {}
    for entry in entries:
        if entry.who:
            target = (entry.activity and entry.activity.target) or entry.subject
            work = works.setdefault(_run(entry), _Work(target, entry.activity, entry.at, entry.at))
            over = entry.outcome not in ("", "interrupted")
            work.end = entry.at + timedelta(seconds=SETTLES_S if over else OPEN_S)
    return works


def _cause(works: Iterable[_Work], entry: Entry, failing: bool) -> _Work | None:
    """The change that has caused an event: of its target, or of the whole cluster while nothing else fails."""
    running = [work for work in works if work.begin <= entry.at <= work.end]
    own = (work for work in running if work.target and work.target == entry.about)
    follows = entry.kind in (*SYMPTOMS, "primary", "hold", "lease") or {entry.before, entry.after} <= set(SERVING)
    return next(own, running[-1] if running and follows and not failing else None)


def _planned(entry: Entry, work: _Work) -> Entry:
    activity = work.activity
    if not (activity and activity.effect.stops_service) or not entry.gone or entry.about != work.target or entry.by:
        return entry
    return replace(entry, by=activity.action, says=f"{entry.about}: stopped by {activity.action}")


def _failure(failures: list[list[Entry]], entry: Entry) -> list[Entry] | None:
    """The failure that an event belongs to: the one that it ends, or the one with the latest event."""
    for group in reversed(failures):
        last = next((other for other in reversed(group) if _same(other, entry)), None)
        if last is not None and _loss(last) and not _loss(entry):
            return group
    latest = max(failures, key=lambda group: group[-1].at, default=None)
    if latest is None or (entry.at - latest[-1].at).total_seconds() > APART_S:
        return None
    begins = _loss(entry) and not any(map(_loss, latest)) and entry.at != latest[-1].at
    return None if begins else latest


def _same(one: Entry, other: Entry) -> bool:
    return (one.kind, one.subject) == (other.kind, other.subject)


def _loss(entry: Entry) -> bool:
    return (entry.gone and not entry.by) or (entry.kind == "primary" and entry.after is None)
