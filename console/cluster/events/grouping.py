"""Changes as events for people: one event for each cause, however many changes it has."""

from collections import deque
from collections.abc import Iterable, Iterator
from datetime import datetime
from typing import TYPE_CHECKING, TypeVar

from msgspec.structs import replace

from console.cluster.events.kinds import LATE, RANK, SERVING, SYMPTOMS

if TYPE_CHECKING:  # the first frame of the console does not wait for these modules
    from console.cluster.events.changes import Change
    from console.cluster.events.timeline_entry import Entry

Part = TypeVar("Part", "Change", "Entry")

TOGETHER_S = 10.0
"""Changes to one subject in the same direction belong together for this long: sources are read at different times."""
SYMPTOMS_S = 30.0
"""The same, for what follows from a change: an election may take that long."""
LOST = ("down", "unknown", "drain", "maint")
PLACES = {"admin": "is set to", "check": "is", "weight": "has weight"}
"""Kinds that have a change for each entry of a server in a pool."""


class EventLog:
    """The newest events; each change becomes a part of the event with the same cause, or a new event."""

    def __init__(self, kept: int = 500) -> None:
        self.changes: deque[tuple[datetime, Change]] = deque(maxlen=kept)
        """Every single change, newest first."""
        self._events: deque[tuple[datetime, datetime, tuple[Change, ...]]] = deque(maxlen=kept)
        """Times of the first and of the last change of each event, and its changes."""

    def __iter__(self) -> "Iterator[tuple[datetime, Change]]":
        """The events, newest first."""
        return ((at, summary(parts)) for at, _, parts in self._events)

    def __len__(self) -> int:
        """The number of events."""
        return len(self._events)

    def about(self, name: str) -> "list[tuple[datetime, Change]]":
        """The events in which a node or load balancer has changed, newest first."""
        own = ((at, parts) for at, _, parts in self._events if any(name in part.subject.split("/") for part in parts))
        return [(at, summary(parts)) for at, parts in own]

    def appendleft(self, new: "tuple[datetime, Change]") -> None:
        """Add the newest change."""
        at, change = new
        self.changes.appendleft(new)
        place = self._place(at, change)
        if place is None:
            self._events.appendleft((at, at, (change,)))
        else:
            began, _, parts = self._events[place]
            self._events[place] = (began, at, (*parts, change))

    def _place(self, at: datetime, change: "Change") -> int | None:
        """The event that the change is a part of."""
        symptom, same = _follows(change), None
        for place, (began, last, parts) in enumerate(self._events):
            age_s = (at - began).total_seconds()
            if age_s > SYMPTOMS_S and change.kind not in LATE:
                break
            if _resolves(parts, change):
                first = summary(parts)
                own = (first.kind, first.subject, first.after) == ("finding", change.subject, change.before)
                return None if own and age_s > TOGETHER_S else place
            if change.kind == "lease" and any(part.subject == change.subject for part in parts):
                return place
            only_symptoms, fits = all(map(_follows, parts)), _fits(parts, change)
            if same is None and last == at and fits and (symptom or only_symptoms):
                same = place
            if _about(change) in map(_about, parts):
                near = age_s <= (SYMPTOMS_S if symptom else TOGETHER_S) or change.kind == "hold"
                if near and fits and (symptom or not only_symptoms):
                    return place
                if not symptom:
                    break
        return same


def together(at: datetime, changes: "Iterable[Change]") -> "tuple[Change, ...]":
    """The changes of one snapshot as events."""
    log = EventLog()
    for change in changes:
        log.appendleft((at, change))
    return tuple(event for _, event in reversed(list(log)))


def _about(change: "Change") -> str:
    """The name that a change is about."""
    return change.target or change.subject.rpartition("/")[2]


def _fits(parts: "tuple[Change, ...]", change: "Change") -> bool:
    """The change goes in the same direction as the event."""
    way, first = _way(change), next(filter(None, map(_way, parts)), "")
    if way:
        return way == first or (not first and (parts[0].kind == "lease" or all(map(_follows, parts))))
    return _follows(change) or any(part.kind == change.kind for part in parts)


def _resolves(parts: "tuple[Change, ...]", change: "Change") -> bool:
    """A finding is resolved that began with this event."""
    found = ((part.subject, part.after) for part in parts if part.kind == "finding")
    return change.kind == "finding" and change.after is None and (change.subject, change.before) in found


def _follows(change: "Change") -> bool:
    """It follows from another change: a new Primary changes the states of members, and so does a start."""
    return change.kind in SYMPTOMS or (change.kind == "state" and not _way(change))


def _way(change: "Change") -> str:
    """`out` for a loss, `in` for a return, empty for neither."""
    if change.kind == "state":
        served, serves = change.before in SERVING, change.after in SERVING
        return "" if served == serves else "in" if serves else "out"
    if change.kind in ("term", "config", "weight", "lease", "reload"):
        return ""
    if change.kind == "tolerates":
        return "out" if int(change.after or 0) < int(change.before or 0) else "in"
    if change.kind in ("finding", "hold"):
        return "out" if change.after else "in"
    return "out" if change.after is None or change.after in LOST else "in"


def _rank(change: "Change | Entry") -> int:
    ended = change.kind == "hold" and change.after is None
    return RANK.index(change.kind) if change.kind in RANK and not ended else len(RANK)


def summary(parts: "tuple[Part, ...]") -> "Part":
    """The change that describes the event best, with all places where it happened."""
    from console.cluster.text import join_names

    first = min(parts, key=_rank)
    same = [part for part in parts if (part.kind, part.after) == (first.kind, first.after)]
    if first.kind == "lease":
        return same[-1]
    if first.kind not in PLACES or len(same) < 2:
        return first
    places = [part.subject.split("/") for part in same]
    name, where = places[0][-1], join_names(place[0] for place in places)
    says = f"{name} {PLACES[first.kind]} {first.after} on {where}, was {first.before}"
    return replace(first, subject=name, says=says)
