"""Changes as events for people: one event for each cause, however many changes it has."""

from collections import deque
from collections.abc import Iterable, Iterator
from datetime import datetime
from typing import TYPE_CHECKING, TypeVar

from msgspec.structs import replace

from console.cluster.events.kinds import (
    KINDS_BY_PRIORITY,
    KINDS_GROUPED_AT_ANY_AGE,
    SERVING_STATES,
    SIDE_EFFECT_EVENT_KINDS,
)

if TYPE_CHECKING:  # the first frame of the console does not wait for these modules
    from console.cluster.events.changes import Change
    from console.cluster.events.timeline_entry import TimelineEntry

ChangeT = TypeVar("ChangeT", "Change", "TimelineEntry")

GROUPING_WINDOW_S = 10.0
"""Changes to one subject in the same direction belong together for this long: sources are read at different times."""
SIDE_EFFECT_WINDOW_S = 30.0
"""The same, for what follows from a change: an election may take that long."""
OUT_OF_SERVICE_STATES = ("down", "unknown", "drain", "maint")
POOL_CHANGE_VERBS = {"admin": "is set to", "check": "is", "weight": "has weight"}
"""Kinds that have a change for each entry of a server in a pool."""


class EventLog:
    """The newest events; each change becomes a part of the event with the same cause, or a new event."""

    def __init__(self, capacity: int = 500) -> None:
        self.changes: deque[tuple[datetime, Change]] = deque(maxlen=capacity)
        """Every single change, newest first."""
        self._events: deque[tuple[datetime, datetime, tuple[Change, ...]]] = deque(maxlen=capacity)
        """Times of the first and of the last change of each event, and its changes."""

    def __iter__(self) -> "Iterator[tuple[datetime, Change]]":
        """The events, newest first."""
        return ((at, summarize_changes(parts)) for at, _, parts in self._events)

    def __len__(self) -> int:
        return len(self._events)

    def list_for_node(self, name: str) -> "list[tuple[datetime, Change]]":
        """The events in which a node or load balancer has changed, newest first."""
        own = ((at, parts) for at, _, parts in self._events if any(name in part.subject.split("/") for part in parts))
        return [(at, summarize_changes(parts)) for at, parts in own]

    def appendleft(self, new: "tuple[datetime, Change]") -> None:
        """Add the newest change."""
        at, change = new
        self.changes.appendleft(new)
        index = self._find_event(at, change)
        if index is None:
            self._events.appendleft((at, at, (change,)))
        else:
            began, _, parts = self._events[index]
            self._events[index] = (began, at, (*parts, change))

    def _find_event(self, at: datetime, change: "Change") -> int | None:
        """The index of the event that the change belongs to."""
        symptom, simultaneous = _is_symptom(change), None
        for index, (began, last, parts) in enumerate(self._events):
            age_s = (at - began).total_seconds()
            if age_s > SIDE_EFFECT_WINDOW_S and change.kind not in KINDS_GROUPED_AT_ANY_AGE:
                break
            if _resolves_finding(parts, change):
                first = summarize_changes(parts)
                own = (first.kind, first.subject, first.after) == ("finding", change.subject, change.before)
                return None if own and age_s > GROUPING_WINDOW_S else index
            if change.kind == "lease" and any(part.subject == change.subject for part in parts):
                return index
            only_symptoms, fits = all(map(_is_symptom, parts)), _has_same_direction(parts, change)
            if simultaneous is None and last == at and fits and (symptom or only_symptoms):
                simultaneous = index
            if _get_node_name(change) in map(_get_node_name, parts):
                near = age_s <= (SIDE_EFFECT_WINDOW_S if symptom else GROUPING_WINDOW_S) or change.kind == "hold"
                if near and fits and (symptom or not only_symptoms):
                    return index
                if not symptom:
                    break
        return simultaneous


def group_changes(at: datetime, changes: "Iterable[Change]") -> "tuple[Change, ...]":
    """The changes of one snapshot as events."""
    log = EventLog()
    for change in changes:
        log.appendleft((at, change))
    return tuple(event for _, event in reversed(list(log)))


def _get_node_name(change: "Change") -> str:
    return change.action_target or change.subject.rpartition("/")[2]


def _has_same_direction(parts: "tuple[Change, ...]", change: "Change") -> bool:
    direction, first = _get_direction(change), next(filter(None, map(_get_direction, parts)), "")
    if direction:
        return direction == first or (not first and (parts[0].kind == "lease" or all(map(_is_symptom, parts))))
    return _is_symptom(change) or any(part.kind == change.kind for part in parts)


def _resolves_finding(parts: "tuple[Change, ...]", change: "Change") -> bool:
    """A finding is resolved that began with this event."""
    found = ((part.subject, part.after) for part in parts if part.kind == "finding")
    return change.kind == "finding" and change.after is None and (change.subject, change.before) in found


def _is_symptom(change: "Change") -> bool:
    """It follows from another change: a new Primary changes the states of members, and so does a start."""
    return change.kind in SIDE_EFFECT_EVENT_KINDS or (change.kind == "state" and not _get_direction(change))


def _get_direction(change: "Change") -> str:
    """`out` for a loss, `in` for a return, empty for neither."""
    if change.kind == "state":
        served, serves = change.before in SERVING_STATES, change.after in SERVING_STATES
        return "" if served == serves else "in" if serves else "out"
    if change.kind in ("term", "config", "weight", "lease", "reload", "address"):
        return ""
    if change.kind == "tolerates":
        return "out" if int(change.after or 0) < int(change.before or 0) else "in"
    if change.kind in ("finding", "hold"):
        return "out" if change.after else "in"
    return "out" if change.after is None or change.after in OUT_OF_SERVICE_STATES else "in"


def _rank(change: "Change | TimelineEntry") -> int:
    ended = change.kind == "hold" and change.after is None
    ranked = change.kind in KINDS_BY_PRIORITY and not ended
    return KINDS_BY_PRIORITY.index(change.kind) if ranked else len(KINDS_BY_PRIORITY)


def summarize_changes(parts: "tuple[ChangeT, ...]") -> "ChangeT":
    """The change that describes the event best, naming all load balancers on which it happened."""
    from console.cluster.text import join_names

    first = min(parts, key=_rank)
    same = [part for part in parts if (part.kind, part.after) == (first.kind, first.after)]
    if first.kind == "lease":
        return same[-1]
    if first.kind not in POOL_CHANGE_VERBS or len(same) < 2:
        return first
    paths = [part.subject.split("/") for part in same]
    name, balancers = paths[0][-1], join_names(path[0] for path in paths)
    message = f"{name} {POOL_CHANGE_VERBS[first.kind]} {first.after} on {balancers}, was {first.before}"
    return replace(first, subject=name, message=message)
