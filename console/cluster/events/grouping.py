"""Changes as events for people: one event for each cause, however many changes it has."""

from collections import deque
from collections.abc import Iterable, Iterator, Sequence

from msgspec.structs import replace

from console.base.values.text import join_names
from console.cluster.events.kinds import (
    KINDS_BY_PRIORITY,
    KINDS_GROUPED_AT_ANY_AGE,
    SERVING_STATES,
    SIDE_EFFECT_EVENT_KINDS,
)
lazy from console.cluster.events.timeline_entry import TimelineEntry

MAX_EVENTS = 500
GROUPING_WINDOW_S = 10.0
"""How long changes of one subject in the same direction belong together. Sources are read at different times."""
SIDE_EFFECT_WINDOW_S = 30.0
"""How long the consequences of a change belong to it. An election may take that long."""
OUT_OF_SERVICE_STATES = ("down", "unknown", "drain", "maint")
PROBE_FINDING_CODE = "address-failing"
FAILED_REQUEST_CODES = (PROBE_FINDING_CODE, "server-failing", "requests-failing", "no-serving-server")
POOL_CHANGE_VERBS = {"admin": "is set to", "check": "is", "weight": "has weight"}
"""The verb for each kind of change that occurs once for each backend entry of a server."""


class _Event:
    """The changes with one cause, oldest first; with the facts that each new change is compared with."""

    def __init__(self, change: TimelineEntry) -> None:
        self.parts: tuple[TimelineEntry, ...] = ()
        self.node_names: set[str] = set()
        self.has_only_symptoms = True
        self.add(change)

    def add(self, change: TimelineEntry) -> None:
        self.parts += (change,)
        self.node_names.add(_get_node_name(change))
        self.has_only_symptoms &= _is_symptom(change)


class EventLog:
    """The newest events; each change becomes a part of the event with the same cause, or a new event."""

    def __init__(self, changes: Iterable[TimelineEntry] = ()) -> None:
        self.changes: deque[TimelineEntry] = deque(maxlen=MAX_EVENTS)
        """Every single change, newest first."""
        self._events: deque[_Event] = deque(maxlen=MAX_EVENTS)
        self.extend(changes)

    def __iter__(self) -> Iterator[TimelineEntry]:
        """The events, newest first."""
        return (summarize_changes(event.parts) for event in self._events)

    def __len__(self) -> int:
        return len(self._events)

    def list_for_node(self, name: str) -> list[TimelineEntry]:
        """The events in which a node or load balancer has changed, newest first."""
        own = (event for event in self._events if any(name in part.subject.split("/") for part in event.parts))
        return [summarize_changes(event.parts) for event in own]

    def extend(self, changes: Iterable[TimelineEntry]) -> None:
        """Add newer changes, oldest first."""
        for change in changes:
            self.changes.appendleft(change)
            if event := self._find_event(change):
                event.add(change)
            else:
                self._events.appendleft(_Event(change))

    def _find_event(self, change: TimelineEntry) -> _Event | None:
        """The event that the change belongs to."""
        name = _get_node_name(change)
        is_symptom = _is_symptom(change)
        simultaneous = None
        for event in self._events:
            parts = event.parts
            age_s = (change.at - parts[0].at).total_seconds()
            if age_s > SIDE_EFFECT_WINDOW_S and change.kind not in KINDS_GROUPED_AT_ANY_AGE:
                break
            if _resolves_finding(parts, change):
                # The end of `member-down` is a part of "db1 is down". But if the finding is the event itself, as with
                # a full disk, its end an hour later is news.
                first = summarize_changes(parts)
                own = (first.kind, first.subject, first.after) == ("finding", change.subject, change.before)
                return None if own and age_s > GROUPING_WINDOW_S else event
            if change.kind == "lease" and any(part.subject == change.subject for part in parts):
                return event  # a later step of the same run
            if age_s <= SIDE_EFFECT_WINDOW_S and _shows_same_failed_requests(parts, change):
                return event
            # A symptom names another subject than its cause, so only the same snapshot connects them: "0 members
            # can be lost" and "db3 is down". An event of the same node is a better match, so the search continues.
            is_simultaneous = (is_symptom or event.has_only_symptoms) and parts[-1].at == change.at
            if simultaneous is None and is_simultaneous and _has_same_direction(parts, change):
                simultaneous = event
            if name in event.node_names:
                # "app2 is set to drain" on lb1, and a second later on lb2, is one event.
                near = age_s <= (SIDE_EFFECT_WINDOW_S if is_symptom else GROUPING_WINDOW_S) or change.kind == "hold"
                if near and _has_same_direction(parts, change) and (is_symptom or not event.has_only_symptoms):
                    return event
                if not is_symptom:
                    break  # after drain and ready, a second drain must not join the first one
        return simultaneous


def repeats_probe_finding(change: TimelineEntry, earlier: Sequence[TimelineEntry]) -> bool:
    """Whether one more probe fails, or one more has recovered: all probes pass through the same servers."""
    if not _is_probe_finding(change):
        return False
    latest = next(filter(_is_probe_finding, reversed(earlier)), None)
    return latest is not None and latest.after == change.after


def _is_probe_finding(change: TimelineEntry) -> bool:
    return change.kind == "finding" and PROBE_FINDING_CODE in (change.before, change.after)


def _shows_same_failed_requests(parts: tuple[TimelineEntry, ...], change: TimelineEntry) -> bool:
    """Whether a change and an event are about the same failed requests.

    Each probe and the counters notice one fault at different moments, in any order.
    """
    is_server_lost = change.kind == "tolerates" and change.subject == "app_servers" and _get_direction(change) == "out"
    if not is_server_lost and change.after not in FAILED_REQUEST_CODES:
        return False
    codes = {part.after for part in parts if part.kind == "finding" and part.after in FAILED_REQUEST_CODES}
    return bool(codes) if _is_probe_finding(change) else codes == {PROBE_FINDING_CODE}


def _get_node_name(change: TimelineEntry) -> str:
    return change.action_target or change.node_name


def _has_same_direction(parts: tuple[TimelineEntry, ...], change: TimelineEntry) -> bool:
    """Whether a change goes the same way as an event.

    A loss and a return are two events: "db1 is down" takes "db1 is DOWN", but not "db1 is up".
    """
    direction = _get_direction(change)
    first = next(filter(None, map(_get_direction, parts)), "")
    if direction:
        return direction == first or (not first and (parts[0].kind == "lease" or all(map(_is_symptom, parts))))
    return _is_symptom(change) or any(part.kind == change.kind for part in parts)


def _resolves_finding(parts: tuple[TimelineEntry, ...], change: TimelineEntry) -> bool:
    """Whether the change resolves a finding that began with this event."""
    if change.kind != "finding" or change.after is not None:
        return False
    return (change.subject, change.before) in ((part.subject, part.after) for part in parts if part.kind == "finding")


def _is_symptom(change: TimelineEntry) -> bool:
    """Whether a change follows from another one. A new Primary changes the states of members, and so does a start."""
    return change.kind in SIDE_EFFECT_EVENT_KINDS or (change.kind == "state" and not _get_direction(change))


def _get_direction(change: TimelineEntry) -> str | None:
    """Return `out` for a loss, `in` for a return, and None for neither."""
    if change.kind == "state":
        serves = change.after in SERVING_STATES
        if serves == (change.before in SERVING_STATES):
            return None
        return "in" if serves else "out"
    if change.kind in ("term", "config", "weight", "lease", "reload", "address"):
        return None
    if change.kind == "tolerates":
        return "out" if int(change.after or 0) < int(change.before or 0) else "in"
    if change.kind in ("finding", "hold"):
        return "out" if change.after else "in"
    return "out" if change.after is None or change.after in OUT_OF_SERVICE_STATES else "in"


def _rank(change: TimelineEntry) -> int:
    ended = change.kind == "hold" and change.after is None
    ranked = change.kind in KINDS_BY_PRIORITY and not ended
    return KINDS_BY_PRIORITY.index(change.kind) if ranked else len(KINDS_BY_PRIORITY)


def summarize_changes(parts: tuple[TimelineEntry, ...]) -> TimelineEntry:
    """The change that describes the event best, at the time of the first one; it names all load balancers."""
    first = replace(min(parts, key=lambda part: (_rank(part), _is_probe_finding(part))), at=parts[0].at)
    same = [part for part in parts if (part.kind, part.after) == (first.kind, first.after)]
    if first.kind == "lease":
        return replace(same[-1], at=first.at)
    if first.kind not in POOL_CHANGE_VERBS or len(same) < 2:
        return first
    paths = [part.subject.split("/") for part in same]
    name = paths[0][-1]
    balancers = join_names(path[0] for path in paths)
    message = f"{name} {POOL_CHANGE_VERBS[first.kind]} {first.after} on {balancers}, was {first.before}"
    return replace(first, subject=name, message=message)
