"""Chooses the clues of hosts for a fault, by the same rule as its quotes: new, and not on healthy peers."""

from collections.abc import Iterable, Iterator, Mapping
from datetime import datetime, timedelta

from console.cluster.evidence.clues import Clue, ClueKind, Resource
from console.cluster.evidence.quotes import DETECTION_TIME, RECENT_TIME, SLOW_DETECTION_TIME, Fault
from console.cluster.evidence.reports import NodeReport
from console.cluster.snapshot import Balancer
from console.cluster.snapshot.evidence import HostFact

CHANGE_TIME = timedelta(minutes=10)
"""How long before a fault a change is "just before" it."""
CLOCK_TOLERANCE = timedelta(seconds=2)
EFFECT_RESOURCES = (Resource.WORKERS, Resource.CPU)
"""The resources that also run out as an effect of other faults."""


def list_facts(fault: Fault, reports: Mapping[str, NodeReport]) -> list[HostFact]:
    """Ended processes, used-up resources and slow operations; causes before their effects.

    Servers that wait for the same thing run out of workers one after the other, so their peers are no comparison.
    """
    since = fault.noticed_at - SLOW_DETECTION_TIME
    found = [item for item in _merge_nodes(fault, reports, since, fault.now) if not is_earlier_fault(item[0], fault)]
    lacks_workers = any(clue.resource is Resource.WORKERS for clue, _, _ in found)
    facts = [(clue, fact) for clue, fact, is_shared in found if _may_explain(clue) and (lacks_workers or not is_shared)]

    def rank(clue: Clue) -> tuple[bool, ...]:
        return not clue.is_main, clue.resource in EFFECT_RESOURCES, clue.resource is None

    return [fact for _, fact in sorted(facts, key=lambda pair: rank(pair[0]))]


def list_changes(
    fault: Fault, reports: Mapping[str, NodeReport], runs: Iterable[HostFact], began_at: datetime | None
) -> list[HostFact]:
    """What has happened on the hosts, and the runs of operators, just before the fault; the newest first.

    If something has happened right before it, changes from minutes earlier would only distract. A file that was
    changed then comes first: it says more than the reload after it, and the card may have room for only one.
    """
    since = began_at - CHANGE_TIME if began_at else fault.noticed_at - RECENT_TIME
    until = began_at or fault.noticed_at
    changes = [(False, run) for run in runs if run.at and since <= run.at <= until]
    found = [(clue, fact) for clue, fact, _ in _merge_nodes(fault, reports, since, until)]
    changes += ((not clue.is_main, fact) for clue, fact in found if clue.kind is ClueKind.CHANGE)
    files = [fact for clue, fact in found if clue.change == "files" and clue.at and until - clue.at <= DETECTION_TIME]
    if any(change.at and until - change.at <= DETECTION_TIME for _, change in changes):
        changes = [pair for pair in changes if pair[1].at and until - pair[1].at <= SLOW_DETECTION_TIME]
    changes.sort(key=lambda pair: (pair[0], pair[1] not in files, until - (pair[1].at or since)))
    return [change for _, change in changes]


def find_start_time(report: NodeReport) -> datetime | None:
    return max((clue.at for clue in report.clues if clue.at and clue.is_main and clue.change == "start"), default=None)


def has_newer_files(report: NodeReport, fault: Fault, balancer: Balancer | None) -> bool:
    """Whether a restart would load something that was changed just before the fault, or since.

    Only systemd reports the starts on a host. A load balancer also reports its own uptime.
    """
    clues = [clue for clue in report.clues if clue.is_main]
    starts = [clue.at for clue in clues if clue.at and (clue.change == "start" or clue.is_running_again)]
    if balancer and (started_at := balancer.find_start_time(fault.now)):
        starts.append(started_at)
    loads = [start + CLOCK_TOLERANCE for start in starts]
    since = max([fault.noticed_at - (CHANGE_TIME if fault.is_time_known else RECENT_TIME), *loads])
    return any(clue.change == "files" and clue.at and clue.at > since for clue in clues)


def is_earlier_fault(clue: Clue, fault: Fault) -> bool:
    """Whether a process ended before this fault began, and runs again. That neither explains nor dates the fault."""
    return clue.is_running_again and clue.at is not None and clue.at < fault.onset and fault.is_time_known


def _may_explain(clue: Clue) -> bool:
    """Whether a clue can be the cause of a fault.

    Another unit that has just failed may be needed by the node; a full /boot is not.
    """
    return clue.kind is not ClueKind.CHANGE and (clue.is_main or clue.at is not None)


def _merge_nodes(
    fault: Fault, reports: Mapping[str, NodeReport], since: datetime, until: datetime
) -> Iterator[tuple[Clue, HostFact, bool]]:
    """The present states, and the events of a period, each once for all nodes, and whether all peers have it too."""
    groups: dict[tuple[object, ...], dict[str, Clue]] = {}
    scope = fault.scope
    for node in (*scope.affected, *scope.below, *scope.peers):
        for clue in reports[node].clues:
            if clue.at is None or since <= clue.at <= until + CLOCK_TOLERANCE:
                event = (clue.text, clue.at.replace(second=0, microsecond=0)) if clue.at else None
                event = None if clue.is_hidden_crash_loop else event  # it lasts, and each node has its own times
                groups.setdefault((clue.kind, clue.subject, clue.resource, event), {})[node] = clue
    for clues in groups.values():
        if nodes := tuple(node for node in clues if node not in scope.peers):
            is_shared = bool(scope.peers) and all(peer in clues for peer in scope.peers)
            yield clues[nodes[0]], make_fact(clues[nodes[0]], nodes), is_shared


def make_fact(clue: Clue, nodes: tuple[str, ...]) -> HostFact:
    return HostFact(
        kind=clue.kind.value,
        source=clue.source,
        text=clue.text,
        nodes=nodes,
        at=clue.at,
        resource=clue.resource.value if clue.resource else "",
        is_own_failure=clue.is_own_failure and clue.is_main,
        is_hidden_crash_loop=clue.is_hidden_crash_loop,
        open_files_limit=clue.open_files_limit,
        unit_to_stop=clue.unit_to_stop,
    )
