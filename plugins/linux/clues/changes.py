"""Changes that were made together, such as the packages of one upgrade, give one clue."""

from collections.abc import Iterable

from console.api import Immutable

MAX_GROUPS = 6


class Change(Immutable):
    """One changed package or file."""

    time_s: float
    source: str
    name: str
    text: str
    """The words that follow the name, such as `was removed`."""


def group_changes(changes: Iterable[Change], max_gap_s: float) -> list[list[Change]]:
    """The newest groups, each with its newest change first."""
    groups: list[list[Change]] = []
    for change in sorted(changes, key=lambda change: (-change.time_s, change.name)):
        if groups and groups[-1][-1].time_s - change.time_s <= max_gap_s:
            groups[-1].append(change)
        else:
            groups.append([change])
    return groups[:MAX_GROUPS]


def describe_group(first: Change, group: Iterable[Change], noun: str) -> str:
    text = f"{first.name} {first.text}"
    others = len({change.name for change in group}) - 1
    return f"{text} (+{others} {noun}{'s' if others > 1 else ''})" if others else text
