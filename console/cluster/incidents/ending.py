"""What ended an incident for clients, as far as its actions, elections and problems show it."""

from datetime import datetime, timedelta
from typing import Literal, NamedTuple

from console.base.values.outcome import Outcome
from console.cluster.findings.recurrence import GRACE_PERIOD_AFTER_CHANGE
from console.cluster.incidents.incident import CauseLayer, Incident
from console.cluster.incidents.naming import describe_election, join_node_names
from console.cluster.snapshot import Health

MAX_READ_DELAY = timedelta(seconds=5)
"""How much later than clients the console may see a repair."""


class Ending(NamedTuple):
    """The last events before the end that can explain it."""

    kind: Literal["action", "election", "recovery", "removal", "unknown"] = "unknown"
    text: str = "unknown"


def find_ending(incident: Incident) -> Ending | None:
    """What ended its last interruption, or without one the incident; None while that lasts, and for other rows."""
    ends = [part.ended_at for part in incident.interruptions] or [incident.ended_at]
    if not incident.is_failure or None in ends:
        return None
    end = max(filter(None, ends))
    start = max(
        (part.started_at for part in incident.interruptions if part.ended_at == end), default=incident.started_at
    )
    if any(
        gap.started_at - MAX_READ_DELAY <= end <= gap.ended_at + MAX_READ_DELAY for gap in incident.unobserved_periods
    ):
        return Ending(text="unknown: its end was not observed")
    earliest = max(start, end - GRACE_PERIOD_AFTER_CHANGE)
    ending, names = _find_event(incident, earliest, end + MAX_READ_DELAY)
    for action in reversed(incident.actions):
        if incident.started_at < action.at <= end and action.outcome not in (Outcome.FAILED, Outcome.REFUSED):
            is_only_event = ending.kind == "unknown" and action.at >= earliest
            if is_only_event or names.intersection(action.title.split()):
                effect = "" if is_only_event else f"; then {ending.text}"
                return Ending("action", f"{action.title} by {action.operator}{effect}")
    return ending


def _find_event(incident: Incident, earliest: datetime, latest: datetime) -> tuple[Ending, set[str]]:
    """Return the election, recovery or removal that has ended an incident in this period.

    Also return some words, of which the title of an action that has caused that event has one.
    """
    # Servers that failed with the database recover with it, and one that "fails requests" also stops that in a drain.
    recovered = {
        problem.subject
        for problem in incident.problems
        if problem.ended_at and earliest < problem.ended_at <= latest and problem.code != "server-failing"
        if problem.cause_layer is CauseLayer.NODE
        or (problem.cause_layer is CauseLayer.APPLICATION and problem.subject in incident.cause.subjects)
    }
    recovery = Ending("recovery", f"{join_node_names(recovered)} recovered")
    elections = [election for election in incident.elections if earliest < election.at <= latest]
    if elections and incident.interruptions:
        elected = describe_election(elections[-1])
        if recovered and any(problem.code == "quorum-lost" for problem in incident.problems):
            return Ending("recovery", f"{recovery.text}, and {elected}"), recovered
        return Ending("election", f"an election: {elected}"), {"step-down", elections[-1].member}
    if recovered:
        return recovery, recovered
    failed = {
        e.node_name
        for e in incident.entries
        if (e.kind, e.after) == ("check", Health.DOWN) and earliest < e.at <= latest
    }
    if incident.interruptions and (removed := failed.intersection(incident.cause.subjects)):
        return Ending("removal", f"a load balancer took {join_node_names(removed)} out of service"), set()
    return Ending(), set()
