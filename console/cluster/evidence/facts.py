"""Chooses the clues of hosts for a fault, by the same rule as its quotes: new, and not on healthy peers."""

from collections.abc import Iterable, Iterator, Mapping
from datetime import datetime, timedelta
from typing import NamedTuple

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


class _MergedClue(NamedTuple):
    """A clue that one or more nodes have, and the fact that names these nodes."""

    clue: Clue
    fact: HostFact
    is_on_all_peers: bool


class _Change(NamedTuple):
    """A run of an operator, or a change on a host."""

    fact: HostFact
    is_main: bool
    """Whether it is a run, or comes from a main clue (`Clue.is_main`)."""


def list_facts(fault: Fault, reports: Mapping[str, NodeReport]) -> list[HostFact]:
    """Ended processes, used-up resources and slow operations; causes before their effects.

    Servers that wait for the same thing run out of workers one after the other, so their peers are no comparison.
    """
    since = fault.noticed_at - SLOW_DETECTION_TIME
    merged = _merge_nodes(fault, reports, since, fault.now)
    found = [each for each in merged if not is_earlier_fault(each.clue, fault)]
    lacks_workers = any(each.clue.resource is Resource.WORKERS for each in found)
    causes = [each for each in found if _may_explain(each.clue) and (lacks_workers or not each.is_on_all_peers)]

    def rank(clue: Clue) -> tuple[bool, ...]:
        return not clue.is_main, clue.resource in EFFECT_RESOURCES, clue.resource is None

    return [each.fact for each in sorted(causes, key=lambda each: rank(each.clue))]


def list_changes(
    fault: Fault, reports: Mapping[str, NodeReport], runs: Iterable[HostFact], began_at: datetime | None
) -> list[HostFact]:
    """Return the changes on the hosts and the runs of operators before the fault: main ones first, then the newest.

    If something has happened right before it, changes from minutes earlier would only distract. A file that was
    changed then comes first: it says more than the reload after it, and the card may have room for only one.
    """
    since = began_at - CHANGE_TIME if began_at else fault.noticed_at - RECENT_TIME
    until = began_at or fault.noticed_at

    def is_within(period: timedelta, at: datetime | None) -> bool:
        return at is not None and until - at <= period

    found = list(_merge_nodes(fault, reports, since, until))
    changes = [_Change(run, is_main=True) for run in runs if run.at and since <= run.at <= until]
    changes += [_Change(each.fact, each.clue.is_main) for each in found if each.clue.kind is ClueKind.CHANGE]
    has_change_right_before = any(is_within(DETECTION_TIME, change.fact.at) for change in changes)
    if has_change_right_before:
        changes = [change for change in changes if is_within(SLOW_DETECTION_TIME, change.fact.at)]
    new_files = [each.fact for each in found if each.clue.change == "files" and is_within(DETECTION_TIME, each.clue.at)]

    def rank(change: _Change) -> tuple[bool, bool, timedelta]:
        age = until - (change.fact.at or since)
        return not change.is_main, change.fact not in new_files, age

    return [change.fact for change in sorted(changes, key=rank)]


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
) -> Iterator[_MergedClue]:
    """Yield the present states, and the events of a period, each once for all nodes that have it."""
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
            is_on_all_peers = bool(scope.peers) and all(peer in clues for peer in scope.peers)
            first = clues[nodes[0]]
            yield _MergedClue(first, make_fact(first, nodes), is_on_all_peers)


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
