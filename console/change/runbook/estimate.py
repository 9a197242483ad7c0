"""Estimates the duration of a runbook from earlier runs in the journal."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import datetime
from statistics import median

from console.change.journal import Record
from console.change.model.action import Value
from console.change.runbook.format import Runbook, StageTable, filled
from console.change.runbook.progress import ENDED, REACHED, STARTED, TARGETS, progress
from console.change.runbook.selectors import SELECTORS, targets
from console.change.runbook.stage_keys import StagePosition, place, places, selector
from console.cluster.base.duration import span
from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import Snapshot

StageIdentity = tuple[str, str, str, str]
"""Identifies the same stage in earlier runs: selector of its group, name, kind, and value of that kind."""


class Duration(Immutable):
    """Earlier durations, in seconds."""

    lowest_s: float
    median_s: float
    highest_s: float
    samples: int

    @classmethod
    def of(cls, samples_s: Iterable[float]) -> "Duration | None":
        """None without samples."""
        found = sorted(samples_s)
        return cls(found[0], median(found), found[-1], len(found)) if found else None

    @property
    def says(self) -> str:
        """`14 s (12 s to 20 s, 6 times before)`."""
        spread = _spread(self.lowest_s, self.highest_s)
        times = "once before" if self.samples == 1 else f"{self.samples} times before"
        return f"{_span(self.median_s)} ({', '.join(filter(None, (spread, times)))})"


class StageEstimate(Immutable, kw_only=True):
    """One stage, for one target."""

    key: str
    """`2`, or `3.1` for the first one within an `each`."""
    stage: StageTable
    took: Duration | None
    """None: unknown."""
    elsewhere: bool
    """The duration is from other runs of its action."""
    times: int | None
    """Number of targets; None: unknown."""

    @property
    def says(self) -> str:
        """The estimate as text."""
        if self.took is None:
            return "unknown"
        where = f", from other runs of {self.stage.action}" if self.elsewhere else ""
        return f"{self.took.says}{where}"


class Estimate(Immutable):
    """Estimates for all stages, and their sum."""

    stages: tuple[StageEstimate, ...]

    @property
    def known(self) -> int:
        """Number of stages with an estimate."""
        return len(list(self._whole()))

    @property
    def lowest_s(self) -> float:
        """The sum of the shortest times."""
        return sum(took.lowest_s * times for took, times in self._whole())

    @property
    def median_s(self) -> float:
        """The sum of the medians."""
        return sum(took.median_s * times for took, times in self._whole())

    @property
    def highest_s(self) -> float:
        """The sum of the longest times."""
        return sum(took.highest_s * times for took, times in self._whole())

    @property
    def says(self) -> str:
        """The total as text, with the number of stages that it covers."""
        if not self.known:
            return "unknown: no earlier runs"
        spread = _spread(self.lowest_s, self.highest_s)
        rest = "" if self.known == len(self.stages) else "; the others are unknown"
        of = f"from earlier runs of {self.known} of {len(self.stages)} stages{rest}"
        return f"{_span(self.median_s)}{f' ({spread})' if spread else ''}, {of}"

    def _whole(self) -> Iterator[tuple[Duration, int]]:
        return ((one.took, one.times) for one in self.stages if one.took and one.times is not None)


def estimate(
    records: Iterable[Record],
    runbook: Runbook,
    snapshot: Snapshot | None = None,
    cluster: str = "",
    values: Mapping[str, Value] | None = None,
) -> Estimate:
    """Estimate from earlier runs on `cluster`, or on any; without a snapshot, targets are those of the newest run."""
    trusted = [r for r in records if not r.corrupt and (not cluster or r.body.get("cluster") == cluster)]
    earlier, counts = _earlier(trusted, runbook)
    if snapshot:
        counts = {name: len(choose(snapshot)) for name, choose in SELECTORS.items()}
        for stage in runbook.table.stages:
            if stage.only and values:
                counts[stage.each + stage.only] = len(targets(snapshot, stage.each, filled(stage.only, values)))
    actions = _actions(trusted)
    return Estimate(tuple(_estimated(at, earlier, actions, counts) for at in places(runbook)))


def _estimated(
    at: StagePosition,
    earlier: Mapping[StageIdentity, list[float]],
    actions: Mapping[str, list[float]],
    counts: Mapping[str, int],
) -> StageEstimate:
    stage, group = at.stage, at.group
    own, elsewhere = Duration.of(earlier.get(_identity(at), ())), Duration.of(actions.get(stage.action, ()))
    times = counts.get(group.each + group.only, counts.get(group.each)) if group else 1
    if own is None and stage.on in SELECTORS:
        # The duration of a stage covers all targets of its selector; that of a separate action covers one.
        named = counts.get(stage.on)
        times = None if times is None or named is None else times * named
    return StageEstimate(
        key=at.number,
        stage=stage,
        took=own or elsewhere,
        elsewhere=own is None and elsewhere is not None,
        times=times,
    )


def _identity(at: StagePosition) -> StageIdentity:
    stage = at.stage
    return (at.group.each if at.group else "", stage.name, stage.kind, str(getattr(stage, stage.kind)))


def _earlier(records: Sequence[Record], runbook: Runbook) -> tuple[dict[StageIdentity, list[float]], dict[str, int]]:
    """Earlier durations of each stage, and the number of targets of each selector in the newest run."""
    runs = {run.id: run.runbook for run in progress(records) if run.runbook.name == runbook.name}
    reached: dict[tuple[str, str], datetime] = {}
    took, counts = defaultdict[StageIdentity, list[float]](list), dict[str, int]()
    for record in records:
        id, key = str(record.detail.get("runbook_run", "")), str(record.detail.get("stage", ""))
        if id not in runs:
            continue
        if record.kind == REACHED:
            reached[id, key] = record.at
        elif record.kind == TARGETS:
            counts[selector(runs[id], key)] = len(record.detail.get("targets") or ())
        elif record.kind == ENDED:
            at, found = reached.pop((id, key), None), place(runs[id], key)
            if at and found and record.detail.get("outcome") == "done":
                took[_identity(found)].append((record.at - at).total_seconds())
        elif record.kind != STARTED:
            # A stage that was paused, stopped or resumed gives no useful duration.
            reached = {where: at for where, at in reached.items() if where[0] != id}
    return took, counts


def _actions(records: Iterable[Record]) -> dict[str, list[float]]:
    """Durations of each action in runs without an interruption."""
    began: dict[str, datetime] = {}
    took = defaultdict[str, list[float]](list)
    for record in records:
        if not record.run:
            continue
        if record.kind == "plan.confirmed":
            began[record.run] = record.at
        elif record.kind in ("plan.resumed", "plan.undoing"):
            began.pop(record.run, None)
        elif record.kind == "plan.finished" and record.outcome == "done" and record.run in began:
            took[record.action or ""].append((record.at - began.pop(record.run)).total_seconds())
    return took


def _spread(lowest_s: float, highest_s: float) -> str:
    """Empty if both are shown as the same text."""
    lowest, highest = _span(lowest_s), _span(highest_s)
    return "" if lowest == highest else f"{lowest} to {highest}"


def _span(seconds: float) -> str:
    return span(seconds) if seconds >= 1 else "under 1 s"
