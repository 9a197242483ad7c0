"""The plain command `show`: one node with all its fields, as lines of text."""

from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime
from enum import Enum

from console.change.journal import PastChange
from console.cluster.analysis.oplog import reach_s
from console.cluster.base import duration
from console.cluster.base.immutable import Immutable
from console.cluster.base.times import format_time
from console.cluster.history.samples import Sample
from console.cluster.history.series import KINDS, MEASURES, series
from console.cluster.snapshot import AppServer, Balancer, Member, Node, Snapshot, SpareMember

UNITS = {"_s": "s", "_ms": "ms", "_bytes": "GiB"}
TITLES = {
    "check_says": ("check result", ""),
    "facts": ("counters", ""),
    "errors_s": ("errors", "/s"),
    "requests_s": ("requests", "/s"),
}
"""Titles and units that do not follow from the name of the field."""
GIB = 2**30
HIDDEN = frozenset(
    {"name", "server", "line", "ready", "maint", "weighed", "written", "has_service", "has_size", "every_s"}
    | {"oplog_window_s", "oplog_full_s", "arrivals", "pending", "succeeded_per_s", "counts_answers"}
)
"""Fields that another field or the line itself already shows."""


Named = AppServer | Balancer | Member | SpareMember | Node


def things(snapshot: Snapshot, name: str) -> list[tuple[str, Named]]:
    """Everything with this name, with its tier; a server is also a node."""
    return [(tier, one) for tier, one in _all(snapshot) if one.name == name]


def names(snapshot: Snapshot) -> list[str]:
    """All names that can be shown, each once."""
    return list(dict.fromkeys(one.name for _, one in _all(snapshot)))


def _all(snapshot: Snapshot) -> Iterator[tuple[str, Named]]:
    tiers: tuple[tuple[str, Sequence[Named]], ...] = (
        ("app", snapshot.app_servers),
        ("app", snapshot.spare_servers),
        ("balancer", snapshot.balancers),
        ("replica_set", snapshot.replica_set.members),
        ("replica_set", snapshot.spare_members),
        ("node", snapshot.nodes),
    )
    return ((tier, one) for tier, those in tiers for one in those)


def described(tier: str, thing: Named) -> Iterator[str]:
    """One line for each field that has a value."""
    yield f"{KINDS[tier]} {thing.name}"
    yield from _fields(thing, "  ")
    if isinstance(thing, Member) and (window_s := reach_s(thing)) is not None:
        yield f"  oplog window: {duration.span(window_s)}"


def _fields(thing: object, indent: str) -> Iterator[str]:
    if not isinstance(thing, Immutable):
        return
    for name in thing.__struct_fields__:
        value = getattr(thing, name)
        if name in HIDDEN or value in ("", None, ()):
            continue
        title, unit = _titled(name)
        if unit == " GiB":
            value = value / GIB
        if isinstance(value, tuple) and value and not isinstance(value[0], str | int | float):
            for one in value:
                yield f"{indent}{title}: {_words(one)}"
        elif words := _words(value):
            yield f"{indent}{title}: {words}{unit}"


def _titled(name: str) -> tuple[str, str]:
    if name in TITLES:
        return TITLES[name]
    for end, unit in UNITS.items():
        if name.endswith(end):
            return name.removesuffix(end).replace("_", " "), f" {unit}"
    return name.replace("_", " "), ""


def _words(value: object) -> str:
    match value:
        case bool():
            return "yes" if value else "no"
        case float():
            return f"{value:.1f}".removesuffix(".0") if abs(value) < 100 else f"{value:.0f}"
        case datetime():
            return format_time(value)
        case Enum():
            return str(value.value)
        case tuple():
            return ", ".join(map(_words, value))
    if not isinstance(value, Immutable):
        return str(value)
    parts = [line.strip() for line in _fields(value, "")]
    return "; ".join([*filter(None, [getattr(value, "name", "")]), *parts])


def measured(samples: Sequence[Sample], tier: str, name: str) -> Iterator[str]:
    """The values of the charts: current, lowest and highest of the last minutes."""
    if not samples or tier not in MEASURES:
        return
    over = duration.span(samples[-1].at_s - samples[0].at_s)
    for one in series(samples, tier, name):
        if known := one.known:
            unit = f" {one.unit}" if one.unit else ""
            says = f"now {known[-1]:.4g}{unit}, min {min(known):.4g}, max {max(known):.4g}"
            yield f"  {one.title} over {over}: {says}"


def done(changes: Iterable[PastChange]) -> Iterator[str]:
    """Its latest changes from the journal."""
    for one in changes:
        reason = f": {one.reason}" if one.reason else ""
        yield f"  {format_time(one.at, 'minutes')} {one.outcome or 'started'}: {one.does} by {one.who}{reason}"
