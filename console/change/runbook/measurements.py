"""Measures the effect of a runbook on clients: failed requests, and time without a Primary."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import groupby, pairwise, starmap
from typing import Any

import msgspec
from msgspec.structs import replace

from console.base.values.duration import format_short_duration
from console.base.values.text import clean, pluralize
from console.change.journal import Record, events
from console.change.values.client_impact import (
    ClientImpact,
    ServiceReading,
    add_probe_failures,
    compare_readings,
    find_primary_change,
)
from console.cluster.snapshot import Traffic

ServerCounters = dict[str, tuple[int | None, int | None]]
"""The (requests, errors) of each `backend/server`; each is None if it is not counted."""


class BalancerCounters(msgspec.Struct, kw_only=True):
    """Counters of one load balancer since its start."""

    process_id: int | None = msgspec.field(default=None, name="process")
    """The process of the load balancer, which changes when it is restarted."""
    server_counters: ServerCounters | None = msgspec.field(default=None, name="entries")
    """The counters of its servers; None if it has not answered."""
    refusals: dict[str, int] = msgspec.field(default_factory=dict)
    """The 4xx answers and redirects, by `backend/server`."""
    refusing_entries: tuple[str, ...] = msgspec.field(default=(), name="refusing")
    """The entries whose refusals count as failures at this moment."""


class ClusterState(ServiceReading, kw_only=True):
    """State of the cluster at one moment, as stored in the journal (cluster_state.py)."""

    servers: dict[str, str] = msgspec.field(default_factory=dict)
    members: dict[str, str] = msgspec.field(default_factory=dict)
    balancers: dict[str, str] = msgspec.field(default_factory=dict)
    pools: dict[str, dict[str, str]] = msgspec.field(default_factory=dict)
    lag_s: dict[str, float | None] = msgspec.field(default_factory=dict)
    counters: dict[str, BalancerCounters] | None = None
    """The counters of each load balancer.

    They serve between two consoles, whose `totals` cannot be compared, and for stored runs without `totals`.
    """
    is_after_resume: bool = False
    """Whether this is the first state after a resume or a takeover. It is never stored."""


def decode_cluster_state(stored: Mapping[str, Any] | None) -> ClusterState | None:
    """The state of the cluster in a record, safe to show; None if there is none."""
    try:
        return msgspec.convert(_clean(stored), ClusterState)
    except msgspec.ValidationError:
        return None


def describe_requests(states: Sequence[ClusterState | None], ended_sessions: Iterable[str] = ()) -> str:
    """The requests over successive states, and what the figures do not include."""
    figures = _describe_counts(states)
    ended = "; ".join(dict.fromkeys(ended_sessions))
    return f"{ended}; apart from that, {figures}" if ended else figures


def list_cluster_states(own_records: Iterable[Record]) -> Iterator[ClusterState]:
    """The states in the records of one run, in their order."""
    is_after_resume = False
    for record in own_records:
        event = record.event
        is_after_resume |= isinstance(event, events.RunbookResumed | events.RunbookTakenOver)
        if isinstance(event, events.RunbookJournalEvent) and (state := decode_cluster_state(event.cluster_state)):
            yield replace(state, is_after_resume=is_after_resume)
            is_after_resume = False


def count_requests(states: Sequence[ClusterState | None]) -> ClientImpact:
    """The requests and probes over successive states, and the requests that still wait at the last one."""
    impacts: list[ClientImpact] = []
    for is_continuous, group in groupby(pairwise(states), lambda pair: _have_same_totals(*pair)):
        pairs = list(group)
        parts = list(starmap(_compare_states, pairs))
        if is_continuous:  # the refusals of one part can become failures in the next
            whole = _compare_states(pairs[0][0], pairs[-1][1])
            parts = [replace(add_requests(parts), requests=whole.requests)]
        impacts += parts
    waiting_count = 0
    for state in filter(None, states):
        waiting_count = state.count_waiting(waiting_count)
    return add_requests(impacts).with_waiting(waiting_count)


def add_requests(impacts: Sequence[ClientImpact]) -> ClientImpact:
    """The requests and probes of successive periods, and what they do not include."""
    counts = [impact.requests for impact in impacts if impact.requests]
    total = sum(counts, Traffic())
    return ClientImpact(
        requests=replace(total, has_undecided_refusals=counts[-1].has_undecided_refusals) if counts else None,
        missing_data_notes=tuple(sorted({note for impact in impacts for note in impact.missing_data_notes})),
        probes=sum((impact.probes for impact in impacts), Traffic()),
    )


def _describe_counts(states: Sequence[ClusterState | None]) -> str:
    impact = count_requests(states)
    missing = f"not measured: {', '.join(impact.missing_data_notes)}" if impact.missing_data_notes else ""
    probes = impact.probes
    if impact.requests is None and not probes.failed:
        return missing or "not measured"
    total = impact.requests or Traffic()
    figures = f"{total.failed} of {total.answered} requests failed" if total.answered else "no requests"
    waiting = f"{total.waiting} still waiting" if total.waiting else None
    if possible_failures := list(filter(None, (total.describe_undecided(), waiting))):
        answered = figures if total.failed else f"{pluralize(total.answered, 'request')} got an answer"
        figures = ", ".join((answered, *possible_failures))
    figures = add_probe_failures(figures, total, probes)
    return "; ".join(filter(None, (figures, f"{total.delayed} waited" if total.delayed else "", missing)))


def _have_same_totals(before: ClusterState | None, after: ClusterState | None) -> bool:
    """Whether both states have the totals of the same console, so that these can be compared."""
    return bool(before and after and before.totals and after.totals and not after.is_after_resume)


def _compare_states(before: ClusterState | None, after: ClusterState | None) -> ClientImpact:
    if before and after and _have_same_totals(before, after):
        return compare_readings(before, after)
    parts = list(subtract_counters(before, after))
    counts = [part for part in parts if isinstance(part, Traffic)]
    notes = tuple(part for part in parts if isinstance(part, str))
    probes = compare_readings(before, after).probes if before and after and not after.is_after_resume else Traffic()
    return ClientImpact(requests=sum(counts, Traffic()) if counts else None, missing_data_notes=notes, probes=probes)


def subtract_counters(before: ClusterState | None, after: ClusterState | None) -> Iterator[Traffic | str]:
    """The new requests of each pool entry, or why they are unknown."""
    if before is None or after is None or before.counters is None or after.counters is None:
        yield "load balancer counters were not recorded"
        return
    for name in before.counters.keys() | after.counters.keys():
        old = before.counters.get(name)
        new = after.counters.get(name)
        if not old or not new or old.server_counters is None or new.server_counters is None:
            yield f"{name} did not answer"
        elif old.process_id != new.process_id:
            yield f"{name} was restarted"
        else:
            yield from _subtract_entries(name, old, new)


def _subtract_entries(name: str, old: BalancerCounters, new: BalancerCounters) -> Iterator[Traffic | str]:
    """Yield the new requests of each entry of one load balancer, or why they are unknown.

    No console has judged the refusals of this time. Those of an entry have failed if they did before or after it.
    """
    before = old.server_counters or {}
    after = new.server_counters or {}
    yield from (f"{entry} was removed from {name}" for entry in before.keys() - after.keys())
    for entry, (requests, errors) in after.items():
        old_requests, old_errors = before.get(entry, (0, 0))
        if requests is None or errors is None or old_requests is None or old_errors is None:
            yield f"{name} has no counters"
        elif requests < old_requests or errors < old_errors:
            yield f"{name} reset the counters of {entry}"
        else:
            failed = errors - old_errors
            is_refusing = entry in (*old.refusing_entries, *new.refusing_entries)
            refused = max(0, new.refusals.get(entry, 0) - old.refusals.get(entry, 0)) if is_refusing else 0
            counted = Traffic(succeeded=requests - old_requests - failed, failed=failed, refused=refused)
            yield counted.fail_refusals(refused, 0)


def describe_write_outages(states: Sequence[ClusterState]) -> str:
    """Interruptions of writes over successive states, as far as measured."""
    gaps_s = [change.time_without_primary_s for change in starmap(find_primary_change, pairwise(states)) if change]
    if not gaps_s:
        return "no pause: no change of the Primary"
    changes = f"{pluralize(len(gaps_s), 'change')} of the Primary"
    if None in gaps_s:
        return f"{changes}; time without a Primary not measured for each"
    longest = format_short_duration(max(gap_s or 0.0 for gap_s in gaps_s))
    return f"{changes}; no Primary for {'up to ' if len(gaps_s) > 1 else ''}{longest}"


def _clean(value: Any) -> Any:
    if isinstance(value, str):
        return clean(value)
    if isinstance(value, Mapping):
        return {_clean(name): _clean(item) for name, item in value.items()}
    return list(map(_clean, value)) if isinstance(value, list | tuple) else value
