"""Compares errors, latency, lag and elections after a change with the minutes before it."""

from collections.abc import Callable, Iterable
from enum import StrEnum
from statistics import median

from console.change.model.action import Reversal
from console.change.model.plan import Plan
from console.change.planning.planner import way_back
from console.cluster.analysis.candidates import LAG_LIMIT_S
from console.cluster.base.duration import span
from console.cluster.base.immutable import Immutable
from console.cluster.history.samples import EVERY_S, Sample
from console.cluster.service.meter import WINDOW_S
from console.cluster.snapshot import Snapshot
from console.cluster.text import join_names

COMPARED_S = 180.0
"""Length of each of the two periods that are compared."""
LEAST_S = 3 * EVERY_S
"""Shortest period that can be compared."""
ERRORS_S = 0.2
"""A smaller rise of errors per second is ignored."""
LATENCY_MS = 20.0
"""A smaller rise is ignored."""


class AftercareResult(StrEnum):
    """Result of the comparison."""

    WORSE = "worse"
    SAME = "same"
    UNKNOWN = "unknown"


class Before(Immutable, kw_only=True):
    """State and history at the start of a change."""

    snapshot: Snapshot
    samples: tuple[Sample, ...]


class Measure(Immutable, kw_only=True):
    """One number before and after; None if unknown."""

    what: str
    before: float | None
    since: float | None
    unit: str
    worse: bool | None

    def __str__(self) -> str:
        was, now = ("unknown" if v is None else f"{round(v, 1):g}{self.unit}" for v in (self.before, self.since))
        return f"{self.what} {now} (before: {was})"


class Aftercare(Immutable, kw_only=True):
    """Result of the comparison, and the action that reverses the change."""

    title: str
    verdict: AftercareResult
    says: str
    watched_s: float
    measures: tuple[Measure, ...]
    way_back: Reversal | None


def aftercare(plan: Plan, was: Before, history: Iterable[Sample], ended_s: float) -> Aftercare:
    """Compare the minutes after a change, which ended at `ended_s` (monotonic), with those before it."""
    # Rates cover some seconds: the first samples still include the change itself.
    since = [sample for sample in history if ended_s + WINDOW_S < sample.at_s <= ended_s + COMPARED_S]
    newest_s = max((sample.at_s for sample in was.samples), default=0.0)
    before = [sample for sample in was.samples if sample.at_s > newest_s - COMPARED_S]
    measures = _measures(before, since)
    watched_s = max((sample.at_s for sample in since), default=ended_s) - ended_s
    verdict, says = _judged(measures, len(before) * EVERY_S, watched_s)
    return Aftercare(
        title=plan.title,
        verdict=verdict,
        says=f"{plan.title}: {says}",
        watched_s=watched_s,
        measures=measures,
        way_back=way_back(plan, was.snapshot),
    )


def _judged(measures: tuple[Measure, ...], before_s: float, since_s: float) -> tuple[AftercareResult, str]:
    if before_s < LEAST_S or since_s < LEAST_S:
        data = f"{span(before_s)} before the change and {span(since_s)} after it"
        return AftercareResult.UNKNOWN, f"effect unknown, because there is too little data: {data}"
    if worse := [measure for measure in measures if measure.worse]:
        return AftercareResult.WORSE, f"worse in the {span(since_s)} after the change: {', '.join(map(str, worse))}"
    if lost := [measure.what for measure in measures if measure.before is not None and measure.since is None]:
        return (
            AftercareResult.UNKNOWN,
            f"effect unknown, because there is no data after the change on {join_names(lost)}",
        )
    if all(measure.worse is None for measure in measures):
        return AftercareResult.UNKNOWN, "effect unknown, because nothing was measured"
    compared = ", ".join(str(measure) for measure in measures if measure.worse is not None)
    return AftercareResult.SAME, f"nothing got worse in the {span(since_s)} after the change: {compared}"


def _measures(before: list[Sample], since: list[Sample]) -> tuple[Measure, ...]:
    return (
        _measure("errors", "/s", lambda s: s.errors_s, before, since, _mean, lambda was: 2 * was + ERRORS_S),
        _measure("latency", " ms", lambda s: s.latency_ms, before, since, median, lambda was: was * 1.5 + LATENCY_MS),
        _measure("lag", " s", lambda s: s.lag_s, before, since, max, lambda was: was + LAG_LIMIT_S),
        _measure("elections", "", _term, before, since, _rises, lambda _: 0.0),
    )


def _measure(
    what: str,
    unit: str,
    value: Callable[[Sample], float | None],
    before: list[Sample],
    since: list[Sample],
    over: Callable[[list[float]], float],
    limit: Callable[[float], float],
) -> Measure:
    was, now = ([v for sample in samples if (v := value(sample)) is not None] for samples in (before, since))
    return Measure(
        what=what,
        before=over(was) if was else None,
        since=over(now) if now else None,
        unit=unit,
        worse=over(now) > limit(over(was)) if was and now else None,
    )


def _term(sample: Sample) -> float | None:
    return None if sample.term is None else float(sample.term)


def _rises(terms: list[float]) -> float:
    """Elections within these samples, which exclude that of the change itself."""
    return max(terms) - terms[0]


def _mean(values: list[float]) -> float:
    return sum(values) / len(values)
