"""Estimates the duration of a runbook from earlier runs in the journal."""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime
from statistics import median

from console.base.values.duration import format_rounded_duration
from console.base.values.immutable import Immutable
from console.base.values.outcome import Outcome
from console.change.journal import Journal, Record, events
from console.change.journal.past_changes import read_newest_changes
from console.change.journal.run_state import list_begun_runs
from console.change.runbook.format import Runbook
from console.change.runbook.progress import list_runbook_runs
from console.change.runbook.selectors import LOOP_SELECTORS, SELECTORS, select_nodes
from console.change.runbook.stage_keys import (
    StagePosition,
    find_stage_position,
    get_selector,
    list_stage_positions,
    list_stages,
)
from console.change.runbook.tables import WORK_KINDS, StageTable
from console.change.values.action import ParameterValue
from console.cluster.snapshot import Snapshot

StageIdentity = tuple[str, str, str, str]
"""Identifies the same stage in earlier runs: selector of its group, name, kind, and value of that kind."""


class DurationStats(Immutable):
    """Earlier durations, in seconds."""

    min_s: float
    median_s: float
    max_s: float
    sample_count: int

    @classmethod
    def from_samples(cls, samples_s: Iterable[float]) -> DurationStats | None:
        """Summarize the samples; None if there are none."""
        ordered = sorted(samples_s)
        return cls(ordered[0], median(ordered), ordered[-1], len(ordered)) if ordered else None

    @property
    def summary(self) -> str:
        """The durations as a text such as `14 s (12 s to 20 s, 6 times before)`."""
        spread = _format_range(self.min_s, self.max_s)
        times = "once before" if self.sample_count == 1 else f"{self.sample_count} times before"
        return f"{_format_seconds(self.median_s)} ({', '.join(filter(None, (spread, times)))})"


class StageEstimate(Immutable, kw_only=True):
    """The estimated duration of one stage, for one target."""

    key: str
    """The number of the stage: `2`, or `3.1` for the first stage within an `each`."""
    stage: StageTable
    duration: DurationStats | None
    """Duration for one target; None if unknown."""
    is_based_on_action_history: bool
    """Whether the duration is from other runs of its action."""
    target_count: int | None
    """The number of its targets; None if that is unknown."""

    @property
    def summary(self) -> str:
        if self.duration is None:
            return "unknown"
        source = f", from other runs of {self.stage.action}" if self.is_based_on_action_history else ""
        return f"{self.duration.summary}{source}"


class Estimate(Immutable):
    """Estimates for all stages, and their sum."""

    stages: tuple[StageEstimate, ...]

    @property
    def estimated_stage_count(self) -> int:
        return len(self._list_known())

    @property
    def has_total(self) -> bool:
        """Whether all changes and manual steps were measured. They take most of the time, so none may be missing."""
        certain = (estimate for estimate in self.stages if estimate.target_count != 0 and not estimate.stage.unless)
        work = (estimate for estimate in certain if estimate.stage.kind in WORK_KINDS)
        return self.estimated_stage_count > 0 and all(estimate.duration and estimate.target_count for estimate in work)

    @property
    def median_s(self) -> float:
        return sum(duration.median_s * count for duration, count in self._list_known())

    @property
    def summary(self) -> str:
        """The total as text. It does not count the stages, because the screens list only those that apply."""
        if not self.estimated_stage_count:
            return "unknown: no earlier runs"
        if not self.has_total:
            return "unknown: some stages have no earlier run"
        min_s = sum(duration.min_s * count for duration, count in self._list_known())
        max_s = sum(duration.max_s * count for duration, count in self._list_known())
        spread = _format_range(min_s, max_s)
        is_complete = self.estimated_stage_count == len(self.stages)
        basis = "from earlier runs" if is_complete else "without the stages that have no earlier run"
        return f"{_format_seconds(self.median_s)}{f' ({spread})' if spread else ''}, {basis}"

    def _list_known(self) -> list[tuple[DurationStats, int]]:
        return [(s.duration, s.target_count) for s in self.stages if s.duration and s.target_count is not None]


def read_earlier_runs(journal: Journal | None, cluster: str) -> list[Record]:
    """The records on which estimates are based. Raises JournalError."""
    return read_newest_changes(journal, journal.path.parent, cluster).records if journal else []


def estimate_duration(
    records: Iterable[Record],
    runbook: Runbook,
    snapshot: Snapshot | None = None,
    cluster: str = "",
    values: Mapping[str, ParameterValue] | None = None,
) -> Estimate:
    """Estimate from earlier runs on `cluster`, or on any; without a snapshot, targets are those of the newest run."""
    trusted = [r for r in records if not r.corruption_reason and (not cluster or r.cluster == cluster)]
    earlier, counts = _read_stage_durations(trusted, runbook)
    if snapshot:
        counts = {name: len(select_nodes(snapshot, name, "")) for name in LOOP_SELECTORS}
        for stage in runbook.table.stages:
            if stage.only and values:
                only, also = stage.fill_target_lists(values)
                counts[stage.each + stage.only] = len(select_nodes(snapshot, stage.each, only, also))
    actions = _read_action_durations(trusted)
    defaults = {parameter.name: parameter.default or "" for parameter in runbook.table.parameters}
    runbook = runbook.choose_stage_kinds({**defaults, **(values or {})})
    stages = [stage for _, stage in list_stages(runbook, {**defaults, **(values or {})})]
    positions = (
        position for position in list_stage_positions(runbook) if (position.parent_stage or position.stage) in stages
    )
    return Estimate(tuple(_estimate_stage(position, earlier, actions, counts) for position in positions))


def _estimate_stage(
    position: StagePosition,
    earlier: Mapping[StageIdentity, list[float]],
    actions: Mapping[str, list[float]],
    counts: Mapping[str, int],
) -> StageEstimate:
    stage = position.stage
    group = position.parent_stage
    own = DurationStats.from_samples(earlier.get(_identify_stage(position), ()))
    fallback = DurationStats.from_samples(actions.get(stage.action, ()))
    count = counts.get(group.each + group.only, counts.get(group.each)) if group else 1
    if own is None and stage.on in SELECTORS:
        # The duration of a stage covers all targets of its selector; that of a separate action covers one.
        selected = counts.get(stage.on)
        count = None if count is None or selected is None else count * selected
    return StageEstimate(
        key=position.number,
        stage=stage,
        duration=own or fallback,
        is_based_on_action_history=own is None and fallback is not None,
        target_count=count,
    )


def _identify_stage(position: StagePosition) -> StageIdentity:
    stage = position.stage
    selector = position.parent_stage.each if position.parent_stage else ""
    return selector, stage.name, stage.kind, str(getattr(stage, stage.kind))


def _read_stage_durations(
    records: Sequence[Record], runbook: Runbook
) -> tuple[dict[StageIdentity, list[float]], dict[str, int]]:
    """Earlier durations of each stage, and the number of targets of each selector in the newest run."""
    runs = {run.id: run.runbook for run in list_runbook_runs(records) if run.runbook.name == runbook.name}
    reached: dict[tuple[str, str], datetime] = {}
    durations = defaultdict[StageIdentity, list[float]](list)
    counts = dict[str, int]()
    for record in records:
        event = record.event
        id = record.run_or_runbook_id
        if id not in runs:
            continue
        if isinstance(event, events.StageReached):
            reached[id, event.stage] = record.at
        elif isinstance(event, events.TargetsChosen):
            counts[get_selector(runs[id], event.stage)] = len(event.targets)
        elif isinstance(event, events.StageEnded):
            at = reached.pop((id, event.stage), None)
            position = find_stage_position(runs[id], event.stage)
            if at and position and event.outcome == "done":
                durations[_identify_stage(position)].append((record.at - at).total_seconds())
        elif not isinstance(event, events.ChangeStarted | events.DownloadStarted | events.MachineEvent):
            # A stage that was paused, stopped or resumed gives no useful duration.
            reached = {stage: at for stage, at in reached.items() if stage[0] != id}
    return durations, counts


def _read_action_durations(records: Iterable[Record]) -> dict[str, list[float]]:
    """Durations of each action in runs without an interruption."""
    durations = defaultdict[str, list[float]](list)
    for run in list_begun_runs(records):
        first, *later = [record for record in run.records if isinstance(record.event, events.Work | events.RunEnd)]
        was_resumed = any(isinstance(record.event, events.RunBegin) for record in later)
        if run.outcome is Outcome.DONE and isinstance(first.event, events.PlanConfirmed) and not was_resumed:
            durations[run.action].append((later[-1].at - first.at).total_seconds())
    return durations


def _format_range(min_s: float, max_s: float) -> str:
    """Return a range such as `12 s to 20 s`; empty if both ends are shown as the same text."""
    lowest = _format_seconds(min_s)
    highest = _format_seconds(max_s)
    return "" if lowest == highest else f"{lowest} to {highest}"


def _format_seconds(seconds: float) -> str:
    return format_rounded_duration(seconds) if seconds >= 1 else "under 1 s"
