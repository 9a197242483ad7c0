"""Measures the effect of a runbook on clients: failed requests, and time without a Primary."""

from collections.abc import Iterable, Mapping
from typing import Any

import msgspec

from console.cluster.base.immutable import Immutable
from console.cluster.text import clean


class Counters(msgspec.Struct, kw_only=True):
    """Counters of one load balancer since its start."""

    process: int | None = None
    """Changes when it is restarted."""
    entries: dict[str, tuple[int | None, int | None]] | None = None
    """(requests, errors) by `backend/server`, each None if not counted; None: no answer."""


class Picture(msgspec.Struct, kw_only=True):
    """State of the cluster at one moment, as stored in the journal (observation.py)."""

    servers: dict[str, str] = msgspec.field(default_factory=dict)
    members: dict[str, str] = msgspec.field(default_factory=dict)
    balancers: dict[str, str] = msgspec.field(default_factory=dict)
    primary: str = ""
    term: int | None = None
    gap_s: float | None = None
    pools: dict[str, dict[str, str]] = msgspec.field(default_factory=dict)
    lag_s: dict[str, float | None] = msgspec.field(default_factory=dict)
    counters: dict[str, Counters] | None = None


class Counted(Immutable):
    """Requests and failed requests between two moments, as the load balancers counted them."""

    requests: int | None = None
    """None: not measured."""
    failed: int | None = None
    gaps: tuple[str, ...] = ()
    """What the figures do not include, and why."""

    @property
    def says(self) -> str:
        """As text."""
        missing = f"not measured: {', '.join(self.gaps)}" if self.gaps else ""
        if self.failed is None or self.requests is None:
            return missing or "not measured"
        figures = f"{self.failed} of {self.requests} requests failed" if self.requests else "no requests"
        return f"{figures}; {missing}" if missing else figures


class Handover(Immutable, kw_only=True):
    """A new Primary, or the same one in a new term."""

    before: str
    after: str
    term: int
    gap_s: float | None
    """Time without a Primary, as measured by the console; None: not measured."""

    @property
    def says(self) -> str:
        """As text."""
        who = f"Primary is {self.after or 'none'} in term {self.term}, was {self.before or 'none'}"
        return f"{who}; no Primary for {'an unknown time' if self.gap_s is None else gap(self.gap_s)}"


class Measure(msgspec.Struct):
    """Sums the counters of successive states."""

    requests: int = 0
    failed: int = 0
    known: bool = False
    gaps: dict[str, None] = msgspec.field(default_factory=dict)
    """In the order in which they occurred."""

    def add(self, before: Picture | None, after: Picture | None) -> None:
        """Add the requests between two states."""
        if before is None or after is None or before.counters is None or after.counters is None:
            self.gaps["load balancer counters were not recorded"] = None
            return
        for name in before.counters.keys() | after.counters.keys():
            self._add(name, before.counters.get(name), after.counters.get(name))

    @property
    def counted(self) -> Counted:
        """The sum."""
        gaps = tuple(sorted(self.gaps))
        return Counted(self.requests, self.failed, gaps) if self.known else Counted(gaps=gaps)

    def _add(self, name: str, before: Counters | None, after: Counters | None) -> None:
        if not before or not after or before.entries is None or after.entries is None:
            self.gaps[f"{name} did not answer"] = None
        elif before.process != after.process:
            self.gaps[f"{name} was restarted"] = None
        else:
            self._entries(name, before.entries, after.entries)

    def _entries(
        self,
        name: str,
        before: Mapping[str, tuple[int | None, int | None]],
        after: Mapping[str, tuple[int | None, int | None]],
    ) -> None:
        for entry in sorted(before.keys() - after.keys()):
            self.gaps[f"{entry} was removed from {name}"] = None
        for entry, (requests, errors) in after.items():
            was_requests, was_errors = before.get(entry, (0, 0))
            if None in (requests, errors, was_requests, was_errors):
                self.gaps[f"{name} has no counters"] = None
                continue
            more, failed = (requests or 0) - (was_requests or 0), (errors or 0) - (was_errors or 0)
            if min(more, failed) < 0:
                self.gaps[f"{name} reset the counters of {entry}"] = None
                continue
            self.known, self.requests, self.failed = True, self.requests + more, self.failed + failed


def picture(detail: Mapping[str, Any]) -> Picture | None:
    """The state of the cluster in a record, safe to show; None if there is none."""
    try:
        return msgspec.convert(_clean(detail["seen"]), Picture)
    except (KeyError, msgspec.ValidationError):
        return None


def counted(pictures: Iterable[Picture | None]) -> Counted:
    """Requests over successive states."""
    measure, before = Measure(), None
    for number, after in enumerate(pictures):
        if number:
            measure.add(before, after)
        before = after
    return measure.counted


def handover(before: Picture | None, after: Picture | None) -> Handover | None:
    """The newest change of the Primary between two states; None if there was none."""
    if before is None or after is None or before.term is None or after.term is None or after.term <= before.term:
        return None
    return Handover(before=before.primary, after=after.primary, term=after.term, gap_s=after.gap_s)


def _clean(value: Any) -> Any:
    if isinstance(value, str):
        return clean(value)
    if isinstance(value, Mapping):
        return {_clean(name): _clean(item) for name, item in value.items()}
    return value


def gap(seconds: float) -> str:
    """A time without a Primary, as text."""
    return f"{seconds * 1000:.0f} ms" if seconds < 10 else f"{seconds:.0f} s"
