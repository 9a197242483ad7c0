"""Turns a series of snapshots into incidents, without I/O and without a clock of its own."""

from collections import deque
from collections.abc import Iterable, Sequence
from datetime import datetime, timedelta
from typing import Any

from msgspec.structs import replace

from console.cluster.events.changes import ChangeTracker
from console.cluster.events.grouping import MAX_EVENTS, repeats_probe_finding
from console.cluster.events.timeline_entry import TimelineEntry
from console.cluster.incidents import lifecycle
from console.cluster.incidents.attribution import MAX_CONSEQUENCE_DELAY, find_related_incident, is_remainder_of
from console.cluster.incidents.host_evidence import EvidenceKeeper, has_same_statements
from console.cluster.incidents.incident import CauseLayer, Incident, PrimaryElection, Problem, UnobservedPeriod
from console.cluster.incidents.naming import derive_cause_and_consequences, start_incident
from console.cluster.incidents.observation import ObservationTracker, make_monitoring_gap_incident
from console.cluster.incidents.planned import PlannedStopTracker, find_running_action, is_planned
from console.cluster.incidents.problems import is_problem_resolved, list_problems, make_problem, rank_problem
from console.cluster.incidents.recall import IncidentReconstructor
from console.cluster.incidents.regrouping import rename_after_shared_faults, reopen_recurring_incidents
from console.cluster.incidents.shown_causes import ConsequenceTracker
from console.cluster.incidents.timers import OutageTimer, RequestOutageTimer, WriteOutageTimer
from console.cluster.snapshot import Finding, Snapshot, SuccessState
from console.cluster.snapshot.activity import Activity
from console.cluster.snapshot.evidence import Evidence

MAX_INCIDENTS = 500
MAX_ITEMS_PER_INCIDENT = 200
"""The most items of each kind in one incident, such as events. A node may fail again and again for days."""
MIN_REPORTED_UNOBSERVED_TIME_S = 2.0


class IncidentTracker:
    """The incidents of one cluster. After the first complete read, feed it each new state, at least every 5 s."""

    def __init__(self, stored: Iterable[Incident] = (), observed_until: datetime | None = None) -> None:
        """Continue from stored incidents; `observed_until` is the time of the last snapshot that they come from."""
        self.events: deque[TimelineEntry] = deque(maxlen=MAX_EVENTS)
        """Events that belong to no incident."""
        self._reported = {incident.id: incident for incident in sorted(stored, key=lambda i: i.started_at)}
        self._open = {i.id: i for i in self._reported.values() if i.is_open and i.problems}
        """The open incidents, also those that are not certain enough to be reported yet."""
        known_until = (i.started_at + timedelta(seconds=i.duration_s) for i in self._open.values())
        self._observation = ObservationTracker(observed_until or max(known_until, default=None))
        self._recall = IncidentReconstructor(observed_until)
        self._last_usable: Snapshot | None = None
        self._planned = PlannedStopTracker()
        self._consequences = ConsequenceTracker()
        self._primary: tuple[str, int | None] | None = None
        self._timers: dict[str, OutageTimer] = {
            "writes-interrupted": WriteOutageTimer(),
            "requests-interrupted": RequestOutageTimer(SuccessState.PARTLY, SuccessState.NO),
            # A second fault may stop what a first one has left.
            "requests-stopped": RequestOutageTimer(SuccessState.NO),
        }
        self._slots: dict[str, tuple[str, int]] = {}
        """The incident and the position of each timer's latest interruption."""
        self._evidence: dict[str, EvidenceKeeper] = {}
        """The evidence of each open incident, with the newest counts, which the incident gets when it is closed."""
        for incident in self._open.values():
            self._resume_timers(incident)

    @property
    def incidents(self) -> tuple[Incident, ...]:
        """Failures, elections and unobserved periods, the newest first."""
        return tuple(sorted(self._reported.values(), key=lambda incident: incident.started_at, reverse=True))

    @property
    def monitoring_gap_reason(self) -> str | None:
        """Why the cluster is not observed at present; None if it is."""
        return self._observation.obstacle or None

    def update(
        self, snapshot: Snapshot, activity: Activity | None = None, events: Sequence[TimelineEntry] | None = None
    ) -> tuple[Incident, ...]:
        """Return the incidents that are new or have changed.

        `activity` is the change that this console runs, and `events` are those since the previous snapshot, if known.
        """
        follows_unusable = bool(self._observation.obstacle)
        if not self._observation.is_snapshot_usable(snapshot):
            return ()
        if events is None or follows_unusable:  # the events of unusable snapshots show only this console's trouble
            events = ChangeTracker(self._last_usable).detect_changes(snapshot)
        self._last_usable = snapshot
        gap = self._observation.record_snapshot(snapshot.at)
        since = self._observation.since or snapshot.at
        changed = self._report(self._skip(gap, snapshot) if gap else [])
        problems = list(list_problems(snapshot))
        planned = self._planned.update(snapshot, activity, problems)
        self._forget_planned(planned)
        lasting = {p.key for incident in self._open.values() for p in incident.problems if p.ended_at is None}
        problems = [problem for problem in problems if problem.key in lasting or not is_planned(problem, planned)]
        self._regroup(problems, snapshot)
        self._update_problems([*problems, *self._advance_timers(snapshot)], snapshot)
        self._open = {i.id: i for i in self._consequences.mark_consequences(self._open.values(), snapshot)}
        self._copy_interruptions()
        self._note_concurrent_outages()
        self._note_primary(snapshot, is_observed=gap is None)
        self._note_events(snapshot, events)
        for incident in self._recall.list_new_or_completed_incidents(snapshot, since, self._reported, self._open):
            if incident.id in self._open:
                self._open[incident.id] = incident
            else:
                changed |= self._report([incident])
        return tuple((changed | self._report(self._review(snapshot))).values())

    def _resume_timers(self, incident: Incident) -> None:
        for index, interruption in enumerate(incident.interruptions):
            active = (problem.code for problem in incident.problems if problem.ended_at is None)
            codes = (code for code in active if code in self._timers)
            own = [code for code in codes if self._timers[code].service == interruption.service]
            if own and interruption.ended_at is None:
                self._timers[own[0]].resume(interruption)
                self._slots[own[0]] = incident.id, index

    def _change(self, incident_id: str, **fields: Any) -> None:
        self._open[incident_id] = replace(self._open[incident_id], **fields)

    def _append(self, incident_id: str, field: str, part: object) -> None:
        """Add a part; beyond the limit it replaces the newest one."""
        self._change(
            incident_id, **{field: (*getattr(self._open[incident_id], field)[: MAX_ITEMS_PER_INCIDENT - 1], part)}
        )

    def _skip(self, gap: UnobservedPeriod, snapshot: Snapshot) -> list[Incident]:
        is_long = gap.duration_s >= MIN_REPORTED_UNOBSERVED_TIME_S
        self._recall.add_unobserved_period(gap.started_at)
        for timer in self._timers.values():
            timer.skip_unobserved_period(gap, snapshot)
        self._copy_interruptions()
        for incident in list(self._open.values()):
            if incident.id not in self._reported and lifecycle.is_based_only_on_timeouts(incident):
                del self._open[incident.id]  # the first signs of this console's own trouble
            elif is_long and any(problem.ended_at is None for problem in incident.problems):
                self._append(incident.id, "unobserved_periods", gap)
        return [
            *self._review(snapshot),
            *([make_monitoring_gap_incident(gap, self._primary, snapshot)] if is_long else []),
        ]

    def _forget_planned(self, planned: set[str]) -> None:
        """Remove the problems that have turned out to be planned from the unreported incidents.

        The lease of another console may be read a moment after the stop that it explains.
        """
        for incident in [i for i in self._open.values() if planned and i.id not in self._reported]:
            if problems := tuple(problem for problem in incident.problems if not is_planned(problem, planned)):
                self._change(incident.id, problems=problems)
            else:
                self.events += self._open.pop(incident.id).entries

    def _regroup(self, problems: Sequence[Problem], snapshot: Snapshot) -> None:
        for incident in reopen_recurring_incidents(self._reported.values(), snapshot):
            self._open[incident.id] = incident
        if returned := [finding for finding in snapshot.findings if finding.return_count and not finding.is_paused]:
            self._forget_first_signs(returned)
        for incident in rename_after_shared_faults(list(self._open.values()), problems, snapshot):
            self._open[incident.id] = incident

    def _forget_first_signs(self, returned: Sequence[Finding]) -> None:
        """Drop the unreported incidents that are only the first signs of a fault that has returned.

        A probe may fail a moment before the fault is known to be back. Its problem then joins that incident.
        """
        reported = [incident for incident in self._open.values() if incident.id in self._reported]
        subjects = {f.subject for f in returned if any(lifecycle.is_incident_of(f, incident) for incident in reported)}
        for incident in [i for i in self._open.values() if subjects and i.id not in self._reported]:
            if all(p.cause_layer is CauseLayer.REQUESTS or p.subject in subjects for p in incident.problems):
                self.events += self._open.pop(incident.id).entries

    def _advance_timers(self, snapshot: Snapshot) -> Iterable[Problem]:
        for code, timer in self._timers.items():
            count = timer.count
            timer.update(snapshot)
            if timer.count != count:
                self._slots.pop(code, None)
            if timer.is_running or timer.count != count:
                answer = snapshot.availability.by_name[timer.service]
                yield make_problem(code, snapshot.cluster, snapshot.at, answer.evidence if answer.is_failing else "")

    def _update_problems(self, problems: Sequence[Problem], snapshot: Snapshot) -> None:
        current = {problem.key: problem for problem in sorted(problems, key=rank_problem, reverse=True)}
        for incident in list(self._open.values()):
            kept = []
            has_other_cause = any(problem.cause_layer < CauseLayer.APPLICATION for problem in incident.problems)
            for known in incident.problems:
                now = current.get(known.key)
                if now is None or (known.ended_at and known.cause_layer is not CauseLayer.NODE):
                    has_ended = known.ended_at is None and is_problem_resolved(known, snapshot)
                    kept.append(replace(known, ended_at=snapshot.at) if has_ended else known)
                # Otherwise it was no consequence after all.
                elif now.cause_layer >= known.cause_layer or not has_other_cause:
                    kept.append(lifecycle.update_problem(known, current.pop(known.key)))
            self._change(incident.id, problems=tuple(kept))
        subjects = {problem.subject for incident in self._open.values() for problem in incident.problems}
        groups: dict[tuple[str, str], list[Problem]] = {}
        for problem in sorted(current.values(), key=rank_problem):
            known_subject = problem.subject if problem.subject in subjects else ""
            groups.setdefault((problem.code, known_subject), []).append(problem)
        for group in groups.values():
            self._add_problems(group, snapshot)

    def _add_problems(self, group: Sequence[Problem], snapshot: Snapshot) -> None:
        """Add the same new problem of one or many nodes to the incident that it belongs to, or to a new one."""
        problem = group[0]
        if any(is_remainder_of(problem, incident, snapshot.at) for incident in self._open.values()):
            return
        relapsed = (i for i in self._open.values() if lifecycle.is_recurrence(problem, i, snapshot))
        if incident := next(relapsed, None) or find_related_incident(problem, self._open.values(), snapshot):
            problems = {known.key: known for known in incident.problems}
            problems |= {new.key: lifecycle.update_problem(problems.get(new.key, new), new) for new in group}
            self._change(incident.id, problems=tuple(problems.values()))
            return
        incident = replace(start_incident(group), is_start_known=snapshot.at != self._observation.since)
        while incident.id in self._open or incident.id in self._reported:
            incident = replace(incident, id=f"{incident.id}-2")
        self._open[incident.id] = incident

    def _copy_interruptions(self) -> None:
        owners = {p.code: i.id for i in self._open.values() for p in i.problems if p.ended_at is None}
        if owners.get("requests-stopped") == owners.get("requests-interrupted"):
            owners.pop("requests-stopped", None)
        for code, timer in self._timers.items():
            if code in owners and self._slots.get(code, ("",))[0] not in self._open:
                self._append(owners[code], "interruptions", timer.latest)
                self._slots[code] = owners[code], len(self._open[owners[code]].interruptions) - 1
            owner, index = self._slots.get(code, ("", 0))
            if owner in self._open:
                parts = self._open[owner].interruptions
                self._change(owner, interruptions=(*parts[:index], timer.latest, *parts[index + 1 :]))

    def _note_concurrent_outages(self) -> None:
        """Note each running interruption in the other open incidents.

        It belongs to one incident, but no other one may claim that clients were served.
        """
        for code, (owner, _) in self._slots.items():
            timer = self._timers[code]
            if not timer.is_running or owner not in self._reported:
                continue
            for incident in list(self._open.values()):
                lasts = any(problem.ended_at is None for problem in incident.problems)
                if lasts and incident.id != owner and timer.service not in dict(incident.concurrent_outages):
                    self._append(incident.id, "concurrent_outages", (timer.service, owner))

    def _note_primary(self, snapshot: Snapshot, *, is_observed: bool) -> None:
        if (primary := snapshot.replica_set.primary) is None:
            return
        former = self._primary
        self._primary = (primary.name, primary.term)
        owner, _ = self._slots.get("writes-interrupted", ("", 0))
        if former != self._primary and owner in self._open and is_observed and snapshot.at != self._observation.since:
            is_same = former is not None and former[0] == primary.name
            takeover = PrimaryElection(at=snapshot.at, term=primary.term, member=primary.name, is_reelection=is_same)
            self._append(owner, "elections", takeover)

    def _note_events(self, snapshot: Snapshot, events: Sequence[TimelineEntry]) -> None:
        if action := self._open and find_running_action(snapshot):
            for incident in list(self._open.values()):
                if all(known.run_id != action.run_id for known in incident.actions):
                    self._append(incident.id, "actions", action)
        if not events:
            return
        owners = {problem.subject: i.id for i in self._open.values() for problem in i.problems}
        times = ((p.ended_at or p.started_at, i.id) for i in self._open.values() for p in i.problems)
        _, latest = max((pair for pair in times if snapshot.at - pair[0] <= MAX_CONSEQUENCE_DELAY), default=(None, ""))
        for entry in (replace(event, activity=None) for event in events):  # an incident has it in its actions
            owner = owners.get(entry.node_name) or owners.get(entry.subject.partition("/")[0])
            owner = owner or (latest if entry.is_side_effect else "")
            if not owner:
                self.events.append(entry)
            elif not repeats_probe_finding(entry, self._open[owner].entries):
                self._append(owner, "entries", entry)

    def _note_evidence(self, incident: Incident, snapshot: Snapshot) -> Evidence | None:
        if incident.id not in self._evidence:
            self._evidence[incident.id] = EvidenceKeeper(incident)
        evidence = self._evidence[incident.id].update(incident, snapshot)
        if not has_same_statements(evidence, incident.host_evidence):
            self._change(incident.id, host_evidence=evidence)
        return evidence

    def _review(self, snapshot: Snapshot) -> Iterable[Incident]:
        """Close the incidents that are over, and yield all that are to be reported."""
        self._evidence = {key: keeper for key, keeper in self._evidence.items() if key in self._open}
        for incident in list(self._open.values()):
            if incident != self._reported.get(incident.id):
                self._open[incident.id] = derive_cause_and_consequences(incident)
            evidence = self._note_evidence(self._open[incident.id], snapshot)
            is_failure = incident.id in self._reported or lifecycle.is_confirmed(incident, snapshot.at)
            if (end := lifecycle.find_end_time(incident, snapshot)) is None:
                yield from [self._open[incident.id]] if is_failure else []
                continue
            closed = replace(self._open.pop(incident.id), ended_at=end, host_evidence=evidence)
            if is_failure or closed.elections:
                yield closed if is_failure else lifecycle.to_step_down_event(closed)
            else:
                self.events += closed.entries

    def _report(self, incidents: Iterable[Incident]) -> dict[str, Incident]:
        changed = {incident.id: incident for incident in incidents if incident != self._reported.get(incident.id)}
        self._reported |= changed
        if (excess := len(self._reported) - MAX_INCIDENTS) > 0:
            closed = (incident for incident in self._reported.values() if not incident.is_open)
            for incident in sorted(closed, key=lambda incident: incident.started_at)[:excess]:
                del self._reported[incident.id]
        return changed
