"""How long past takeovers have paused requests and writes."""

from collections.abc import Iterable, Iterator

from console.cluster.incidents.incident import Incident, Interruption
from console.cluster.readiness.report import Pause
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.machines import find_machine

ROLE_BY_PAUSED_SERVICE = {"requests": "balancer", "writes": "member"}


def list_measured_pauses(snapshot: Snapshot, incidents: Iterable[Incident]) -> list[Pause]:
    """Return the pauses that have followed the failure of a single machine, the newest first."""
    failures = sorted((each for each in incidents if each.is_failure), key=lambda each: each.started_at, reverse=True)
    return [pause for incident in failures for pause in _list_pauses(snapshot, incident)]


def _list_pauses(snapshot: Snapshot, incident: Incident) -> Iterator[Pause]:
    machines = {find_machine(snapshot.nodes, subject) for subject in incident.cause.subjects}
    machine = machines.pop() if len(machines) == 1 else None
    for each in incident.interruptions:
        is_exact = each.is_duration_measured and not each.is_duration_lower_bound and not each.is_partial
        has_role = machine and ROLE_BY_PAUSED_SERVICE[each.service] in machine.roles
        if is_exact and has_role and _was_ended_by_takeover(each, incident):
            yield Pause(each.service, each.duration_s or 0.0, bool(incident.elections), each.started_at)


def _was_ended_by_takeover(interruption: Interruption, incident: Incident) -> bool:
    """Whether an interruption ended before any operator acted, and before the machine had returned."""
    repairs = [*(action.at for action in incident.actions), *filter(None, [incident.ended_at])]
    end = interruption.ended_at
    return end is not None and all(end < at for at in repairs)
