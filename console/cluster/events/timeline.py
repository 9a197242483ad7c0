"""Groups events of all tiers: one incident for each failure, and one group for each change of an operator."""

from collections.abc import Iterable
from datetime import datetime, timedelta

import msgspec
from msgspec.structs import replace

from console.cluster.base.duration import format_span
from console.cluster.base.immutable import Immutable
from console.cluster.events.grouping import summarize
from console.cluster.events.kinds import LOSS_STATES_BY_KIND, SERVING_STATES, SYMPTOM_KINDS
from console.cluster.events.milestones import describe_write_outages, find_milestones
from console.cluster.events.timeline_entry import TimelineEntry, to_timeline_entry
from console.cluster.snapshot.activity import Activity

__all__ = ["INCIDENT_GAP_S", "Incident", "TimelineEntry", "group_incidents", "to_timeline_entry"]

INCIDENT_GAP_S = 30.0
"""An event later than this after the previous one starts a new incident, unless it ends an earlier loss."""
EFFECT_WINDOW_S = 15.0
"""How long after the end of a change its effects are still seen."""
UNFINISHED_WINDOW_S = 600.0
"""The same, for a change without an end in the journal."""


class Incident(Immutable, kw_only=True):
    """A failure with all its events, or a change of an operator with all its effects; the oldest event first."""

    entries: tuple[TimelineEntry, ...]
    recoveries: tuple[TimelineEntry, ...] = ()
    """Events of later changes that ended a loss of this incident, such as the start of a node by an operator."""

    @property
    def change(self) -> TimelineEntry | None:
        """The first record of the change; None for a failure and for other events."""
        return next((entry for entry in self.entries if entry.operator), None)

    @property
    def run(self) -> str:
        """The run of the change; empty if there is none."""
        return self.change.run if self.change else ""

    @property
    def is_failure(self) -> bool:
        """Something was lost that no change of an operator has stopped."""
        return self.change is None and any(map(_is_unplanned_loss, self.entries))

    @property
    def started_at(self) -> datetime:
        return self.entries[0].at

    @property
    def duration_s(self) -> float:
        """Seconds from the first to the last event."""
        return self.get_offset_s(self.entries[-1])

    def get_offset_s(self, entry: TimelineEntry) -> float:
        """Seconds from the first event to this one."""
        return (entry.at - self.started_at).total_seconds()

    @property
    def milestones(self) -> tuple[str, ...]:
        """The main events, each with its time: `t+2.1 s db2 is Primary`."""
        return tuple(f"t+{self.get_offset_s(entry):.1f} s {text}" for entry, text in find_milestones(self.entries))

    @property
    def unrecovered_text(self) -> str:
        """What was lost or unknown and had not recovered at the end; empty when everything recovered."""
        losses = self._open_losses
        stopped = ", ".join(dict.fromkeys(entry.node_name for entry in losses if entry.stopped_by))
        lost = ", ".join(dict.fromkeys(entry.node_name for entry in losses if not entry.stopped_by))
        parts = (f"not recovered: {lost}" if lost else "", f"still stopped: {stopped}" if stopped else "")
        return "; ".join(filter(None, parts))

    @property
    def recovery_text(self) -> str:
        """What a later change has recovered, and how long after its loss; empty if there is none."""
        ended = {entry.node_name: entry for entry in self.recoveries}  # the latest for each node
        lost = {entry.node_name: entry for entry in reversed(self.entries) if entry.is_loss}  # the first for each node
        return ", ".join(
            f"{name} recovered after {format_span((end.at - lost[name].at).total_seconds())}"
            for name, end in ended.items()
            if name not in {entry.node_name for entry in self._open_losses}
        )

    @property
    def _open_losses(self) -> list[TimelineEntry]:
        losses = _list_open_losses(self.entries)
        return [loss for loss in losses if not any(_has_same_subject(loss, end) for end in self.recoveries)]

    @property
    def write_outage_text(self) -> str:
        """How long writes were stopped, and how that was measured; empty when they were not."""
        return describe_write_outages(self.entries)

    @property
    def title(self) -> str:
        """What happened first, or who changed what, and why."""
        if change := self.change:
            reason = f" ({change.reason})" if change.reason else ""
            return f"{change.title} by {change.operator}: {change.outcome or 'running'}{reason}"
        first = next((text for _, text in find_milestones(self.entries)), "")
        return first or summarize(self.entries).message

    @property
    def kind(self) -> str:
        """`change`, `incident`, or `event` if nothing was lost."""
        return "change" if self.change else "incident" if self.is_failure else "event"

    @property
    def short_summary(self) -> str:
        """The same as `summary`, without times and results."""
        if change := self.change:
            headline = f"{change.title} by {change.operator}{f' ({change.reason})' if change.reason else ''}"
        else:
            headline = ", ".join(text for _, text in find_milestones(self.entries)) or self.title
        return "; ".join(filter(None, (headline, self.recovery_text, self.unrecovered_text)))

    @property
    def summary(self) -> str:
        """The incident or the change in one sentence."""
        headline = self.title if self.change else ", ".join(self.milestones) or self.title
        return "; ".join(filter(None, (headline, self.recovery_text, self.unrecovered_text, self.write_outage_text)))


class _OperatorRun(msgspec.Struct):
    """A change of an operator: events of its target are its effects while it runs."""

    target: str
    activity: Activity | None
    begin: datetime
    end: datetime
    entries: list[TimelineEntry] = msgspec.field(default_factory=list)


def group_incidents(entries: Iterable[TimelineEntry]) -> tuple[Incident, ...]:
    """Failures and changes, the newest first."""
    ordered = sorted(entries, key=lambda entry: entry.at)
    runs = _collect_runs(ordered)
    failures: list[list[TimelineEntry]] = []
    for entry in ordered:
        if entry.operator:
            runs[_get_run_key(entry)].entries.append(entry)
            continue
        failure = _find_failure(failures, entry)
        run = _find_cause(runs.values(), entry, failure is not None)
        if run is not None:
            run.entries.append(_mark_planned(entry, run))
        elif failure is not None:
            failure.append(entry)
        else:
            failures.append([entry])
    groups = [*failures, *(run.entries for run in runs.values())]
    return tuple(
        Incident(entries=tuple(group), recoveries=_find_recoveries(group, ordered))
        for group in sorted(groups, key=lambda group: group[0].at, reverse=True)
    )


def _list_open_losses(entries: Iterable[TimelineEntry]) -> list[TimelineEntry]:
    """The losses that no later event of the same incident has ended."""
    last = {(entry.kind, entry.subject): entry for entry in entries if entry.kind in LOSS_STATES_BY_KIND}
    return [entry for entry in last.values() if entry.is_loss]


def _find_recoveries(group: Iterable[TimelineEntry], ordered: Iterable[TimelineEntry]) -> tuple[TimelineEntry, ...]:
    """For each open loss of a group the first later event that ended it, in order of time."""
    ends = (next((entry for entry in ordered if _is_recovery(entry, loss)), None) for loss in _list_open_losses(group))
    return tuple(sorted(filter(None, ends), key=lambda entry: entry.at))


def _is_recovery(entry: TimelineEntry, loss: TimelineEntry) -> bool:
    """Whether an event ends a loss; a starting member passes through states in which it does not serve."""
    if entry.at <= loss.at or not _has_same_subject(entry, loss):
        return False
    return entry.after in SERVING_STATES if entry.kind == "state" else not entry.is_loss


def _get_run_key(entry: TimelineEntry) -> str:
    return entry.run or f"{entry.at.timestamp()} {entry.title}"


def _collect_runs(entries: Iterable[TimelineEntry]) -> dict[str, _OperatorRun]:
    runs: dict[str, _OperatorRun] = {}
    for entry in entries:
        if entry.operator:
            target = (entry.activity and entry.activity.target) or entry.subject
            run = runs.setdefault(_get_run_key(entry), _OperatorRun(target, entry.activity, entry.at, entry.at))
            ended = entry.outcome not in ("", "interrupted")
            run.end = entry.at + timedelta(seconds=EFFECT_WINDOW_S if ended else UNFINISHED_WINDOW_S)
    return runs


def _find_cause(runs: Iterable[_OperatorRun], entry: TimelineEntry, failing: bool) -> _OperatorRun | None:
    """The change that has caused an event: of its target, or of the whole cluster while nothing else fails."""
    running = [run for run in runs if run.begin <= entry.at <= run.end]
    own = (run for run in running if run.target and run.target == entry.node_name)
    is_role_change = entry.before in SERVING_STATES and entry.after in SERVING_STATES
    is_symptom = is_role_change or entry.kind in (*SYMPTOM_KINDS, "primary", "hold", "lease")
    return next(own, running[-1] if running and is_symptom and not failing else None)


def _mark_planned(entry: TimelineEntry, run: _OperatorRun) -> TimelineEntry:
    activity = run.activity
    target_lost = entry.is_loss and entry.node_name == run.target
    if entry.stopped_by or not (target_lost and activity and activity.effect.stops_service):
        return entry
    return replace(entry, stopped_by=activity.action, message=f"{entry.node_name}: stopped by {activity.action}")


def _find_failure(failures: list[list[TimelineEntry]], entry: TimelineEntry) -> list[TimelineEntry] | None:
    """The failure that an event belongs to: the one that it ends, or the one with the latest event."""
    for group in reversed(failures):
        last = next((other for other in reversed(group) if _has_same_subject(other, entry)), None)
        if last is not None and _is_unplanned_loss(last) and not _is_unplanned_loss(entry):
            return group
    latest = max(failures, key=lambda group: group[-1].at, default=None)
    if latest is None or (entry.at - latest[-1].at).total_seconds() > INCIDENT_GAP_S:
        return None
    begins = _is_unplanned_loss(entry) and not any(map(_is_unplanned_loss, latest)) and entry.at != latest[-1].at
    return None if begins else latest


def _has_same_subject(entry: TimelineEntry, other: TimelineEntry) -> bool:
    return (entry.kind, entry.subject) == (other.kind, other.subject)


def _is_unplanned_loss(entry: TimelineEntry) -> bool:
    return (entry.is_loss and not entry.stopped_by) or (entry.kind == "primary" and entry.after is None)
