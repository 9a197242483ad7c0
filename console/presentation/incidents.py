"""What people and scripts read about a row of the timeline."""

from collections.abc import Iterable, Sequence
from datetime import datetime, timedelta

from console.base.values.duration import format_measured_duration
from console.base.values.times import format_time, format_time_of_day
from console.cluster.events.timeline_entry import TimelineEntry
from console.cluster.incidents.ending import find_ending
from console.cluster.incidents.incident import Incident, describe_interruptions
from console.cluster.snapshot import Snapshot
from console.presentation.evidence import evidence_to_json, present_evidence
from console.presentation.rows import Row

DATA_SOURCES_NOTE = "Sources: the recording, the journal, the runs of other operators, and what the servers remember."
EMPTY_TIMELINE_TEXT = "no incidents are known, and the journal has no changes"
RECENT_INCIDENT_WINDOW = timedelta(days=1)
RELATED_INCIDENT_WINDOW = timedelta(minutes=10)


def present_incident(incident: Incident, *, with_operators: bool = True) -> list[Row]:
    """Impact, cause, consequences, who did what, and what is not known."""

    def add_time(at: datetime, text: str) -> str:
        return f"{format_time(at, now=incident.started_at, zone=False)}  {text}"

    rows = [Row("impact", add_time(part.started_at, describe_interruptions(part))) for part in incident.interruptions]
    if incident.is_failure:
        is_observed = incident.is_start_known and not incident.is_reconstructed
        services = dict(incident.concurrent_outages)
        rows = rows or [Row("impact", f"{name} {incident.describe_concurrent_outage(name)}") for name in services]
        rows = rows or [Row("impact", "no failed requests or writes were seen" if is_observed else "unknown")]
        rows.append(Row("cause", incident.describe_evidence() or incident.cause.text))
        rows += present_evidence(incident.host_evidence, limit=1)
    rows += (Row("consequences", add_time(part.at, part.text)) for part in incident.consequences)
    if with_operators and incident.kind != "change":
        rows += (Row("operators", add_time(action.at, action.describe())) for action in incident.actions)
    for gap in incident.unobserved_periods:
        text = f"for {format_measured_duration(gap.duration_s)}: {gap.reason}"
        rows.append(Row("not observed", add_time(gap.started_at, text)))
    if incident.is_failure:
        end = incident.ended_at
        rows.append(Row("end", add_time(end, f"recovered after {describe_duration(incident)}") if end else "not yet"))
    if ending := find_ending(incident):
        rows.append(Row(label_ending(incident), ending.text))
    if incident.is_reconstructed:
        rows.append(Row("source", "not observed at its start; read from the servers afterwards"))
    if not incident.is_start_known:
        found = "it was found at this time, and began earlier"
        rows.append(Row("start", f"unknown: {'only its last exit is dated' if incident.is_reconstructed else found}"))
    return rows


def label_ending(incident: Incident) -> str:
    """Return the label for what ended an outage. It differs while the incident is open, but the service is back."""
    return "restored by" if incident.is_open else "ended by"


def describe_duration(incident: Incident) -> str:
    """The time from the fault to the recovery of a closed incident, as exact as it is known."""
    end = incident.ended_at
    ended_unseen = any(
        end and timedelta() <= end - gap.ended_at < timedelta(seconds=5) for gap in incident.unobserved_periods
    )
    if ended_unseen and not incident.is_start_known:
        return "an unknown time"
    bound = "about" if incident.is_start_known else "at least"
    if ended_unseen:
        bound = "at most"
    return f"{bound} {format_measured_duration(incident.duration_s)} (estimated)"


def present_events(incident: Incident, entries: Iterable[TimelineEntry]) -> list[Row]:
    return [Row(f"t+{incident.get_seconds_since_start(entry.at):.1f} s", entry.message) for entry in entries]


def describe_election_history_error(snapshot: Snapshot | None) -> str | None:
    history = snapshot.replica_set.history if snapshot else None
    reason = history.incomplete_reason if history else ""
    return f"Past elections may be missing: {reason}" if reason else None


def find_mentioned_incident(incidents: Iterable[Incident], now: datetime) -> Incident | None:
    """The recent incident that the dashboard mentions; the findings show what is still wrong."""
    return find_latest_incident([i for i in _list_recent_incidents(incidents, now) if i.ended_at or i.interruptions])


def find_latest_incident(candidates: Sequence[Incident]) -> Incident | None:
    """Return the newest incident, or an outage shortly before it.

    An outage is preferred to a later incident without one: after a lost Primary, its restart says less.
    """
    if not candidates:
        return None
    newest = max(incident.started_at for incident in candidates)
    return max(
        candidates,
        key=lambda i: (bool(i.interruptions) and newest - i.started_at <= RELATED_INCIDENT_WINDOW, i.started_at),
    )


def _list_recent_incidents(incidents: Iterable[Incident], now: datetime) -> list[Incident]:
    failures = (incident for incident in incidents if incident.is_failure and incident.started_at <= now)
    return [failure for failure in failures if now - (failure.ended_at or now) <= RECENT_INCIDENT_WINDOW]


def describe_recent_incident(incidents: Iterable[Incident], now: datetime, width: int) -> tuple[str, int]:
    """The line for the dashboard, and the number of other recent incidents."""
    recent = _list_recent_incidents(incidents, now)
    if (shown := find_mentioned_incident(recent, now)) is None:
        return "", 0
    formatter = format_time_of_day if now - shown.started_at < RECENT_INCIDENT_WINDOW else format_time
    state = "recovered" if (shown.ended_at or now) <= now else "not yet recovered"
    time = formatter(shown.started_at, "minutes", zone=False)
    impact = shown.impact or (state,)
    versions = (shown.title, *impact), (shown.title, impact[0]), (shown.cause.text, impact[0])
    texts = [f"{time} {', '.join(parts)}" for parts in versions]
    return next((text for text in texts if len(text) <= width), f"{texts[-1][: width - 1]}…"), len(recent) - 1


def incident_to_json(incident: Incident) -> dict[str, object]:
    """One line of `timeline --json`."""
    cause = incident.cause
    ending = find_ending(incident)
    return {
        "id": incident.id,
        "begin": incident.started_at.isoformat(),
        "end": incident.ended_at and incident.ended_at.isoformat(),
        "lasted_s": incident.duration_s,
        "kind": incident.kind,
        "title": incident.title,
        "says": incident.summary,
        "begin_known": incident.is_start_known,
        "from_servers": incident.is_reconstructed,
        "cause": {"code": cause.code, "subjects": list(cause.subjects), "evidence": cause.evidence},
        "evidence": evidence_to_json(incident.host_evidence),
        "ended_by": ending and {"kind": ending.kind, "says": ending.text},
        "consequences": [{"at": part.at.isoformat(), "says": part.text} for part in incident.consequences],
        "interruptions": [
            {
                "service": part.service,
                "begin": part.started_at.isoformat(),
                "end": part.ended_at and part.ended_at.isoformat(),
                "lasted_s": part.duration_s,
                "measured": part.is_duration_measured,
                "partial": part.is_partial,
                "all_failed_s": part.complete_s,
                "at_least": part.is_duration_lower_bound,
                "waiting": part.is_waiting,
                "counts": part.counts,
            }
            for part in incident.interruptions
        ],
        "actions": [
            {
                "at": action.at.isoformat(),
                "who": action.operator,
                "title": action.title,
                "run": action.run_id,
                "reason": action.reason,
                "outcome": action.outcome or None,
            }
            for action in incident.actions
        ],
        "unobserved": [
            {"begin": gap.started_at.isoformat(), "end": gap.ended_at.isoformat(), "reason": gap.reason}
            for gap in incident.unobserved_periods
        ],
        "entries": [
            {
                "at": entry.at.isoformat(),
                "after_s": incident.get_seconds_since_start(entry.at),
                "tier": entry.tier,
                "subject": entry.subject,
                "kind": entry.kind,
                "before": entry.before,
                "after": entry.after,
                "who": entry.operator or None,
                "run": entry.run_id or None,
                "says": entry.message,
            }
            for entry in incident.entries
        ],
    }
