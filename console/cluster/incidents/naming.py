"""Names the cause and the consequences of an incident."""

import re
from collections.abc import Iterable, Iterator, Sequence
from datetime import UTC, datetime, timedelta

from msgspec.structs import replace

from console.base.values.text import MAX_LISTED_NAMES, join_names
from console.cluster.findings.causes import MAX_CAUSE_DETECTION_DELAY
from console.cluster.findings.history import ELECTION_CODE
from console.cluster.incidents.incident import Cause, CauseLayer, Consequence, Incident, PrimaryElection, Problem
from console.cluster.incidents.problems import INTERRUPTION_PROBLEM_CODES, UNCERTAIN_PROBLEM_CODES, rank_problem

MAJOR_PROBLEM_CODES = ("quorum-lost", "all-balancers-down", ELECTION_CODE)
MAX_INTERRUPTED_CONNECTION_TIME = timedelta(seconds=2)
MAX_BRIEF_PROBLEM_DURATION_S = 5.0


def make_incident_id(at: datetime, subject: str) -> str:
    """Return an ID from the time in UTC and the subject, such as `20261123-031004-db1`."""
    return f"{at.astimezone(UTC):%Y%m%d-%H%M%S}-{re.sub(r'[^A-Za-z0-9_.]+', '-', subject)[:60]}"


def start_incident(problems: Sequence[Problem]) -> Incident:
    at = problems[0].started_at
    subject = problems[0].subject
    return Incident(
        id=make_incident_id(at, subject), cause=_name_cause(problems), started_at=at, problems=tuple(problems)
    )


def derive_cause_and_consequences(incident: Incident) -> Incident:
    """The incident with the cause, consequences and start that follow from its problems."""
    causes = _select_causes([p for p in incident.problems if incident.elections or not _is_outlived(p, incident)])
    keys = {problem.key for problem in causes}
    effects = (p for p in incident.problems if p.key not in keys and _is_worth_listing(p))
    consequences = [
        Consequence(at=min(p.started_at for p in group), text=text, is_major=group[0].code in MAJOR_PROBLEM_CODES)
        for text, group in _group_by_wording(effects)
    ]
    consequences += [
        Consequence(at=takeover.at, text=describe_election(takeover), is_major=not (index or takeover.is_reelection))
        for index, takeover in enumerate(incident.elections)
    ]
    starts = (incident.started_at, *(interruption.started_at for interruption in incident.interruptions))
    ordered = tuple(sorted(consequences, key=lambda consequence: consequence.at))
    return replace(incident, cause=_name_cause(causes), consequences=ordered, started_at=min(starts))


def describe_election(takeover: PrimaryElection) -> str:
    if not takeover.member:
        return "a Primary was elected"
    return f"{takeover.member} {'was elected again' if takeover.is_reelection else 'took over'}"


def _is_worth_listing(problem: Problem) -> bool:
    """Whether a problem is listed as a consequence.

    A member that starts lacks heartbeats for a moment; interruptions are shown as the impact.
    """
    is_brief = (
        problem.ended_at is not None
        and (problem.ended_at - problem.started_at).total_seconds() < MAX_BRIEF_PROBLEM_DURATION_S
    )
    return problem.code not in INTERRUPTION_PROBLEM_CODES and not (is_brief and problem.code == "members-cut-off")


def _is_outlived(problem: Problem, incident: Incident) -> bool:
    """Whether a problem was brief, and another one ended long after it.

    Members that close their connections for a second do not explain requests that wait for a minute.
    """
    if problem.ended_at is None or problem.ended_at - problem.started_at > MAX_INTERRUPTED_CONNECTION_TIME:
        return False
    ends = (other.ended_at for other in incident.problems if other.code not in INTERRUPTION_PROBLEM_CODES)
    return any(end and end - problem.ended_at > MAX_CAUSE_DETECTION_DELAY for end in ends)


def _select_causes(problems: Iterable[Problem]) -> list[Problem]:
    """The best explanation among the causes, with the other nodes that have failed together with it."""
    ranked = sorted(problems, key=rank_problem)
    ranked = [problem for problem in ranked if not problem.is_consequence] or ranked
    best = ranked[0]
    if best.cause_layer not in (CauseLayer.NODE, CauseLayer.APPLICATION):
        return [problem for problem in ranked if problem.code == best.code]
    # Servers that fail while there is no Primary may only share the failure domain of the member by chance.
    has_spread = any(problem.cause_layer is CauseLayer.REPLICA_SET for problem in ranked)
    peers = [p for p in ranked if p.cause_layer is best.cause_layer or (_is_neighbour(p, best) and not has_spread)]
    certain = [problem for problem in peers if problem.code not in UNCERTAIN_PROBLEM_CODES] or peers
    return sorted({problem.subject: problem for problem in reversed(certain)}.values(), key=rank_problem)


def _is_neighbour(problem: Problem, cause: Problem) -> bool:
    """Whether the problem is that of a running server in the same tier or failure domain as the cause."""
    is_near = problem.tier == cause.tier or (bool(problem.domain) and problem.domain == cause.domain)
    return problem.cause_layer is CauseLayer.APPLICATION and is_near


def _name_cause(problems: Sequence[Problem]) -> Cause:
    return Cause(
        code=problems[0].code,
        text=", ".join(text for text, _ in _group_by_wording(problems)),
        subjects=tuple(sorted(problem.subject for problem in problems)),
        evidence=" ".join(sorted({problem.evidence for problem in problems})[:MAX_LISTED_NAMES]).strip(),
    )


def _group_by_wording(problems: Iterable[Problem]) -> Iterator[tuple[str, list[Problem]]]:
    groups: dict[str, list[Problem]] = {}
    for problem in problems:
        groups.setdefault(problem.message_template, []).append(problem)
    for wording, group in groups.items():
        yield wording.replace("{}", join_node_names(problem.subject for problem in group)), group


def join_node_names(subjects: Iterable[str]) -> str:
    """Return the names as a text, such as `db1 and db2`, or `app1, app2, app3 and 40 more`."""
    names = sorted(set(subjects))
    if len(names) <= MAX_LISTED_NAMES:
        return join_names(names)
    return f"{', '.join(names[: MAX_LISTED_NAMES - 1])} and {len(names) - MAX_LISTED_NAMES + 1} more"
