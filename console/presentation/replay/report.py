"""The report of one incident: impact, cause, sequence and the actions of operators, limited to one page."""

import sys
from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime, timedelta
from operator import itemgetter

from console.base.values.duration import format_measured_duration
from console.base.values.immutable import Immutable
from console.base.values.text import clean, shorten_middle
from console.base.values.times import format_time
from console.cluster.evidence.omission import omit_quotes
from console.cluster.history.samples import Sample
from console.cluster.history.series import Series, make_cluster_series
from console.cluster.incidents.ending import find_ending
from console.cluster.incidents.incident import CauseLayer, Incident, describe_interruptions
from console.cluster.incidents.naming import join_node_names
from console.cluster.incidents.timeline import build_timeline
from console.cluster.snapshot.outcomes import join_periods
from console.presentation.evidence import present_evidence
from console.presentation.incidents import describe_duration, label_ending
from console.presentation.replay.archive import Archive, limit_corruption_notes
from console.presentation.rows import Row, Section
from console.watch.recording.database import RecordingError

MAX_EVENT_ROWS = 12
MAX_ACTION_ROWS = 5
MAX_TEXT_LENGTH = 300
MIN_CHART_MARGIN_S = 60.0
"""The least time that charts show before and after the incident."""


class IncidentReport(Immutable, kw_only=True):
    """The content of a report. Its texts are safe for a terminal; other formats must escape them."""

    incident: Incident
    cluster: str
    title: str
    subtitle: str
    sections: tuple[Section, ...]
    charts: tuple[Series, ...]
    """The series to draw; their times are in seconds since 1970."""
    chart_start: datetime
    chart_end: datetime
    notes: tuple[str, ...]
    """What the report lacks."""


def build_incident_report(
    archive: Archive, incident: Incident, now: datetime, *, with_quotes: bool = False
) -> IncidentReport:
    """The report of a row of the timeline; without a recording it has no charts. `now` ends an open incident."""
    last = max(incident.started_at, incident.ended_at or now)
    margin = timedelta(seconds=max(MIN_CHART_MARGIN_S, incident.get_seconds_since_start(last) / 5))
    start = incident.started_at - margin
    end = last + margin
    samples = []
    notes = []
    if incident.is_reconstructed:
        notes.append("The servers reported this afterwards: no console observed its start")
    try:
        entries, problems = archive.read_operator_actions(start)  # the timeline has only the newest ones
        if entries:
            incident = next((row for row in build_timeline([incident], entries) if row.id == incident.id), incident)
        notes += problems
        if archive.recording.exists():
            samples = archive.recording.read_samples(start, end)
            notes += limit_corruption_notes(archive.recording.list_corruption_notes(start, end))
    except RecordingError as error:
        notes.append(str(error))
    charts = tuple(chart for chart in make_cluster_series(samples, (end - start).total_seconds()) if chart.known_values)
    if not charts:
        notes.append("There are no charts, because this time is not in the recording")
    if not with_quotes:
        incident = omit_quotes(incident)
    actions = ((action.at, action.describe()) for action in incident.actions)
    rows_by_title = {
        "Impact": list(_describe_impact(incident, last, samples)),
        "Cause": [
            Row("cause", incident.cause.text),
            Row("evidence", incident.describe_evidence()),
            *present_evidence(incident.host_evidence),
            Row("consequences", "; ".join(dict.fromkeys(part.text for part in incident.consequences))),
        ],
        "Sequence": _make_rows(_list_sequence(incident), incident, MAX_EVENT_ROWS),
        "Actions of operators": _make_rows(actions, incident, MAX_ACTION_ROWS) or [Row("", "none is known")],
    }
    return IncidentReport(
        incident=incident,
        cluster=archive.cluster,
        title=clean(incident.summary, MAX_TEXT_LENGTH),
        subtitle=clean(f"Cluster {archive.cluster}, {format_time(incident.started_at)}, {incident.kind} {incident.id}"),
        sections=tuple(
            Section(title, [Row(row.label, _fit_text(row.value)) for row in rows if row.value])
            for title, rows in rows_by_title.items()
        ),
        charts=charts,
        chart_start=start,
        chart_end=end,
        notes=tuple(f"{clean(note, MAX_TEXT_LENGTH)}." for note in notes),
    )


def _fit_text(text: str) -> str:
    return shorten_middle(clean(text, sys.maxsize), MAX_TEXT_LENGTH)


def _describe_impact(incident: Incident, last: datetime, samples: Sequence[Sample]) -> Iterator[Row]:
    during = (sample for sample in samples if incident.started_at.timestamp() <= sample.at_s <= last.timestamp())
    errors_per_s = max((sample.errors_per_s or 0.0 for sample in during), default=0.0)
    was_observed = incident.is_start_known and not incident.is_reconstructed
    has_replica_set = (
        any(sample.members for sample in samples)
        or any(problem.tier == "replica_set" for problem in incident.problems)
        or any(part.service == "writes" for part in incident.interruptions)
    )
    for service in ("writes", "requests") if has_replica_set else ("requests",):
        parts = [part for part in incident.interruptions if part.service == service]
        unaffected = "no failure was observed" if was_observed else "unknown: not observed"
        if service == "requests" and was_observed and any(problem.tier == "balancer" for problem in incident.problems):
            unaffected += "; without [[probes]], the effect on clients that reached no load balancer is unknown"
        if service == "requests" and errors_per_s:
            unaffected = f"no outage was observed, but the load balancers counted up to {errors_per_s:.1f} errors/s"
        unaffected = incident.describe_concurrent_outage(service) or unaffected
        yield Row(service, describe_interruptions(*parts).removeprefix(f"{service} ") if parts else unaffected)
        if (traffic := join_periods([part.traffic for part in parts if part.traffic])).failed:
            share = f"{100 * traffic.failure_ratio:.3g} %"
            yield Row("failed", f"{traffic.failed} of the {traffic.answered} {service} counted in that time ({share})")
    length = (
        f"at least {format_measured_duration(incident.get_seconds_since_start(last))}"
        if incident.is_open
        else describe_duration(incident)
    )
    until = format_time(last, now=incident.started_at)
    yield Row("duration", f"{length}, {'not over at' if incident.is_open else 'until'} {until}")
    if ending := find_ending(incident):
        yield Row(label_ending(incident), ending.text)
    if unobserved_s := sum(period.duration_s for period in incident.unobserved_periods):
        yield Row("not observed", f"{format_measured_duration(unobserved_s)}; what clients got meanwhile is unknown")


def _list_sequence(incident: Incident) -> Iterator[tuple[datetime, str]]:
    yield incident.started_at, incident.cause.text + ("" if incident.is_start_known else " (then or earlier)")
    yield from ((consequence.at, consequence.text) for consequence in incident.consequences)
    for part in incident.interruptions:
        verb = "wait" if part.is_waiting else "fail"
        yield part.started_at, f"{'some ' if part.is_partial else ''}{part.service} began to {verb}"
        if part.ended_at:
            yield part.ended_at, f"{part.service} succeeded again"
    for period in incident.unobserved_periods:
        yield period.started_at, f"not observed for {format_measured_duration(period.duration_s)}: {period.reason}"
    recovered: dict[datetime, list[tuple[datetime, str]]] = {}
    for problem in incident.problems:
        if problem.ended_at and problem.cause_layer in (CauseLayer.NODE, CauseLayer.APPLICATION):
            recovered.setdefault(problem.ended_at.replace(microsecond=0), []).append(
                (problem.ended_at, problem.subject)
            )
    for group in recovered.values():
        yield max(group)[0], f"{join_node_names(subject for _, subject in group)} recovered"


def _make_rows(events: Iterable[tuple[datetime, str]], incident: Incident, limit: int) -> Sequence[Row]:
    """Return the events as rows in the order of time; if there are too many, only the first and the last ones."""
    ordered = sorted(events, key=itemgetter(0))
    rows = [Row(format_time(at, now=incident.started_at, zone=False), text) for at, text in ordered]
    if len(rows) > limit:
        kept_last = limit // 3
        rows[limit - kept_last - 1 : -kept_last] = [
            Row("…", f"{len(rows) - limit + 1} more: see `watchkeeper timeline`")
        ]
    return rows
