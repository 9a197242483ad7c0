"""Compares errors, latency, lag and elections after a change with the minutes before it."""

from collections.abc import Callable, Iterable
from enum import StrEnum
from statistics import fmean, median

from console.base.values.duration import format_rounded_duration
from console.base.values.immutable import Immutable
from console.base.values.text import join_names
from console.change.planning.planner import find_reversal
from console.change.planning.registry import find_action
from console.change.values.action import ReverseAction
from console.change.values.plan import Plan
from console.cluster.availability.meter import RATE_WINDOW_S
from console.cluster.availability.regression import list_worse_outcomes
from console.cluster.findings.finding import affects_verdict
from console.cluster.findings.slow_requests import SLOWDOWN_CODE
from console.cluster.history.samples import SAMPLE_INTERVAL_S, Sample
from console.cluster.replication.successors import MAX_CAUGHT_UP_LAG_S
from console.cluster.snapshot import Snapshot, Symptom, Traffic
from console.cluster.verdict.verdict import Condition, assess_cluster

COMPARISON_WINDOW_S = 180.0
"""Length of each of the two periods that are compared."""
MIN_COMPARISON_WINDOW_S = 3 * SAMPLE_INTERVAL_S
"""Shortest period that can be compared."""
LATENCY_MARGIN_MS = 20.0
"""The rise of the latency below which it is ignored."""


class ChangeVerdict(StrEnum):
    """Result of the comparison."""

    WORSE = "worse"
    SAME = "same"
    UNKNOWN = "unknown"


class Baseline(Immutable, kw_only=True):
    """State and history at the start of a change."""

    snapshot: Snapshot
    samples: tuple[Sample, ...]


class MetricChange(Immutable, kw_only=True):
    """One number before and after; None if unknown."""

    name: str
    before: float | None
    after: float | None
    unit: str
    is_worse: bool | None
    detail: str = ""

    def __str__(self) -> str:
        old, new = ("unknown" if v is None else f"{round(v, 1):g}{self.unit}" for v in (self.before, self.after))
        return f"{self.name} {new} (before: {old}) {self.detail}".rstrip()


class PostChangeReport(Immutable, kw_only=True):
    """Result of the comparison, and the action that reverses the change."""

    title: str
    verdict: ChangeVerdict
    summary: str
    observed_duration_s: float
    metrics: tuple[MetricChange, ...]
    reversal: ReverseAction | None


def compare_with_baseline(
    plan: Plan, baseline: Baseline, history: Iterable[Sample], ended_s: float
) -> PostChangeReport:
    """Compare the minutes after a change, which ended at `ended_s` (monotonic), with those before it."""
    # Rates cover some seconds: the first samples still include the change itself.
    after = [sample for sample in history if ended_s + RATE_WINDOW_S < sample.at_s <= ended_s + COMPARISON_WINDOW_S]
    newest_s = max((sample.at_s for sample in baseline.samples), default=0.0)
    before = [sample for sample in baseline.samples if sample.at_s > newest_s - COMPARISON_WINDOW_S]
    metrics = _compare_metrics(before, after, _count_announced_elections(plan, baseline.snapshot))
    watched_s = max((sample.at_s for sample in after), default=ended_s) - ended_s
    verdict, summary = _judge(metrics, len(before) * SAMPLE_INTERVAL_S, watched_s)
    return PostChangeReport(
        title=plan.title,
        verdict=verdict,
        summary=f"{plan.title}: {summary}",
        observed_duration_s=watched_s,
        metrics=metrics,
        reversal=find_reversal(plan, baseline.snapshot),
    )


def is_change_to_blame(report: PostChangeReport, snapshot: Snapshot) -> bool:
    """Whether numbers are worse, and neither a fault nor a return to service explains that.

    Slow answers explain nothing: they are the worse numbers themselves.
    """
    if report.verdict is not ChangeVerdict.WORSE or _has_member_returned(report, snapshot):
        return False
    is_repair = report.reversal is not None and find_action(report.reversal.action).effect.takes_out_of_service
    causes = {finding.code for finding in snapshot.findings if affects_verdict(finding) and not finding.cause}
    return not is_repair and (causes == {SLOWDOWN_CODE} or assess_cluster(snapshot).condition is Condition.HEALTHY)


def _has_member_returned(report: PostChangeReport, snapshot: Snapshot) -> bool:
    """Whether the member that the reversal would return is up again.

    A reboot can end the stop of a member, and then there is nothing left to roll back.
    """
    if report.reversal is None or not find_action(report.reversal.action).effect.returns_to_service:
        return False
    member = snapshot.find_member(report.reversal.target)
    return member is not None and member.up


def _count_announced_elections(plan: Plan, before: Snapshot) -> int:
    """Return how many later elections the plan has announced: 1 or 0.

    The member with the highest priority becomes Primary again when it returns, as its plan says.
    """
    member = before.find_member(plan.target)
    moves_primary = any(step.op.moves_primary for step in plan.steps)
    if member is None or not (moves_primary or plan.effect.stops_service or plan.effect.returns_to_service):
        return 0
    others = (other for other in before.replica_set.members if other is not member)
    return 1 if all(member.priority > other.priority for other in others) else 0


def _judge(metrics: tuple[MetricChange, ...], before_s: float, after_s: float) -> tuple[ChangeVerdict, str]:
    if before_s < MIN_COMPARISON_WINDOW_S or after_s < MIN_COMPARISON_WINDOW_S:
        data = f"{format_rounded_duration(before_s)} before the change and {format_rounded_duration(after_s)} after it"
        return ChangeVerdict.UNKNOWN, f"effect unknown, because there is too little data: {data}"
    period = f"in the {format_rounded_duration(after_s)} after the change"
    if worse := [metric for metric in metrics if metric.is_worse]:
        return ChangeVerdict.WORSE, f"worse {period}: {', '.join(map(str, worse))}"
    if missing := [metric.name for metric in metrics if metric.before is not None and metric.after is None]:
        names = join_names(missing)
        return ChangeVerdict.UNKNOWN, f"effect unknown, because there is no data after the change on {names}"
    if all(metric.is_worse is None for metric in metrics):
        return ChangeVerdict.UNKNOWN, "effect unknown, because nothing was measured"
    compared = ", ".join(str(metric) for metric in metrics if metric.is_worse is not None)
    return ChangeVerdict.SAME, f"nothing got worse {period}: {compared}"


def _compare_metrics(before: list[Sample], after: list[Sample], announced_elections: int) -> tuple[MetricChange, ...]:
    def compare(
        name: str,
        unit: str,
        read: Callable[[Sample], float | None],
        aggregate: Callable[[list[float]], float],
        is_worse: Callable[[float, float], bool],
        detail: str = "",
    ) -> MetricChange:
        series = ([value for value in map(read, samples) if value is not None] for samples in (before, after))
        old, new = (aggregate(values) if values else None for values in series)
        worse = None if old is None or new is None else is_worse(old, new)
        return MetricChange(name=name, before=old, after=new, unit=unit, is_worse=worse, detail=detail)

    def is_slower(old_ms: float, new_ms: float) -> bool:
        return symptom is Symptom.WAITING or new_ms > 1.5 * old_ms + LATENCY_MARGIN_MS

    usual, traffic = (
        part[-1].request_totals - part[0].request_totals if part else Traffic() for part in (before, after)
    )
    symptom = next(list_worse_outcomes(usual, traffic), None)
    detail = f"with {traffic.count(symptom)} {symptom}" if symptom in (Symptom.RETRIES, Symptom.REFUSALS) else ""
    latency = compare("latency", " ms", lambda s: s.response_ms, median, is_slower, "for clients")
    if latency.is_worse is None:
        latency = compare("latency", " ms", lambda s: s.latency_ms, median, is_slower, "for the health check")
    return (
        compare(
            "errors", "/s", lambda s: s.errors_per_s, fmean, lambda *_: symptom not in (None, Symptom.WAITING), detail
        ),
        latency,
        compare("lag", " s", lambda s: s.lag_s, max, lambda old, new: new > old + MAX_CAUGHT_UP_LAG_S),
        compare("elections", "", lambda s: s.term, _count_elections, lambda _, new: new > announced_elections),
    )


def _count_elections(terms: list[float]) -> float:
    """Elections within these samples, which exclude that of the change itself."""
    return float(max(terms) - terms[0])
