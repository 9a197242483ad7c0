"""Adds what the servers remember to what was observed, so that nothing appears twice."""

from collections.abc import Iterable, Iterator, Mapping
from datetime import datetime, timedelta

from msgspec.structs import replace

from console.cluster.incidents.attribution import SIMULTANEOUS_FAILURE_WINDOW
from console.cluster.incidents.incident import Incident, Interruption, Problem
from console.cluster.incidents.naming import derive_cause_and_consequences
from console.cluster.incidents.remembered import reconstruct_incidents
from console.cluster.snapshot import Snapshot

RECONSTRUCTION_WINDOW = timedelta(minutes=1)
"""The time after the start, or after an unobserved period, within which all services have been read."""
RECONSTRUCTION_INTERVAL = timedelta(seconds=5)
ELECTION_HISTORY_TIMEOUT = timedelta(seconds=10)
"""How long the reconstruction waits for the past elections, which explain other failures."""


class IncidentReconstructor:
    """Adds incidents for the times that were not observed, from what the servers remember."""

    def __init__(self, observed_until: datetime | None) -> None:
        self._unobserved_from = observed_until
        self._history: object = None
        self._recalled_at: datetime | None = None

    def add_unobserved_period(self, started_at: datetime) -> None:
        if self._recalled_at and started_at - self._recalled_at > RECONSTRUCTION_INTERVAL:
            self._unobserved_from = started_at

    def list_new_or_completed_incidents(
        self, snapshot: Snapshot, since: datetime, *known: Mapping[str, Incident]
    ) -> list[Incident]:
        """Return the incidents that are new, or that the servers' memory has completed.

        The cluster has been observed without a gap from `since` on.
        """
        now = snapshot.at
        history = snapshot.replica_set.history
        if history is None and snapshot.replica_set.members and now - since < ELECTION_HISTORY_TIMEOUT:
            return []
        is_due = (
            now - since <= RECONSTRUCTION_WINDOW and abs(now - (self._recalled_at or since)) >= RECONSTRUCTION_INTERVAL
        )
        if self._recalled_at and history == self._history and not is_due:
            return []
        self._history = history
        self._recalled_at = now
        incidents = {key: incident for group in known for key, incident in group.items()}
        updates = {}
        for remembered in reconstruct_incidents(snapshot):
            if remembered.started_at < since:
                for incident in self._combine(remembered, list(incidents.values()), now):
                    incidents[incident.id] = incident
                    updates[incident.id] = incident
        return list(updates.values())

    def _combine(self, remembered: Incident, known: list[Incident], now: datetime) -> Iterator[Incident]:
        if same := _find_same(remembered, known, now):
            if remembered.problems and same.is_failure and (completed := _complete(same, remembered)) != same:
                yield derive_cause_and_consequences(completed)
            return
        if remembered.is_open and not remembered.elections:
            return  # it would have been observed, so it is planned
        if remembered.cause.code == "server-down":
            return  # nothing confirms its time: a `ready` today looks like the end of last week's failure
        end = remembered.ended_at or remembered.elections[0].at
        if remembered.elections or self._unobserved_from is None or remembered.started_at > self._unobserved_from:
            yield replace(remembered, ended_at=end)


def _find_same(remembered: Incident, known: Iterable[Incident], now: datetime) -> Incident | None:
    """The incident with the same election, or with the same node or interruption at the same time."""
    terms = {takeover.term for takeover in remembered.elections}
    subjects = set(remembered.cause.subjects)
    matches = []
    for incident in known:
        is_near = _overlaps(incident, remembered, now, SIMULTANEOUS_FAILURE_WINDOW)
        if incident.id == remembered.id or (is_near and terms & {takeover.term for takeover in incident.elections}):
            return incident
        if not is_near or (terms and incident.is_reconstructed and incident.elections):
            continue
        has_subject = subjects & {*incident.cause.subjects, *(problem.subject for problem in incident.problems)}
        pairs = ((a, b) for a in incident.interruptions for b in remembered.interruptions if a.service == b.service)
        if (has_subject and (incident.is_failure or not remembered.problems)) or any(_overlaps(*p, now) for p in pairs):
            matches.append(incident)
    return max(matches, key=lambda incident: (incident.is_failure, incident.started_at), default=None)


def _overlaps(
    first: Incident | Interruption, second: Incident | Interruption, now: datetime, margin: timedelta = timedelta()
) -> bool:
    return max(first.started_at, second.started_at) - margin <= min(first.ended_at or now, second.ended_at or now)


def _complete(incident: Incident, remembered: Incident) -> Incident:
    """Return the incident with what the servers remember of it. What was observed stays; they add only what was not."""
    if not incident.is_start_known:
        start = min(incident.started_at, remembered.started_at)
        incident = replace(incident, started_at=start, is_start_known=remembered.is_start_known, is_reconstructed=True)
    problems = [_date_end(problem, incident, remembered) for problem in incident.problems]
    if remembered.elections and remembered.elections[0].term not in {t.term for t in incident.elections}:
        keys = {problem.key for problem in problems}
        problems += (problem for problem in remembered.problems if problem.ended_at and problem.key not in keys)
        interruptions = _add_interruption(incident.interruptions, remembered.interruptions[0])
        takeovers = sorted((*incident.elections, *remembered.elections), key=lambda takeover: takeover.at)
        incident = replace(incident, interruptions=interruptions, elections=tuple(takeovers))
    ends = [problem.ended_at for problem in problems if problem.ended_at]
    is_redated = incident.ended_at and tuple(problems) != incident.problems
    return replace(incident, problems=tuple(problems), ended_at=max(ends) if is_redated else incident.ended_at)


def _date_end(problem: Problem, incident: Incident, remembered: Incident) -> Problem:
    """Return the problem with the end that the servers remember, if it ended during an unobserved period."""
    end = remembered.ended_at
    is_explained = problem.subject in remembered.cause.subjects or problem.subject not in incident.cause.subjects
    for gap in incident.unobserved_periods if is_explained else ():
        if end and problem.ended_at and gap.started_at <= end <= gap.ended_at <= problem.ended_at:
            was_over_at_once = problem.ended_at - gap.ended_at <= SIMULTANEOUS_FAILURE_WINDOW
            return replace(problem, ended_at=end) if was_over_at_once else problem
    return problem


def _add_interruption(parts: tuple[Interruption, ...], new: Interruption) -> tuple[Interruption, ...]:
    for index, part in enumerate(parts):
        if part.service == new.service and _overlaps(part, new, new.ended_at or new.started_at):
            better = new if part.is_duration_lower_bound and part.ended_at else part
            return (*parts[:index], better, *parts[index + 1 :])
    return (*parts, new)
