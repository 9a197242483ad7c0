"""Packages that were installed, upgraded or removed."""

from collections.abc import Iterator
from fnmatch import fnmatchcase

from console.api import Clue, ClueKind
from plugins._shared.host.event_times import SECONDS, parse_time
from plugins.linux.clues.changes import Change, describe_group, group_changes
from plugins.linux.clues.report import Report
from plugins.linux.clues.scope import list_package_patterns

MAX_GAP_S = 60.0
"""Changes at most this far apart count as one.

apt runs dpkg many times for one transaction, and dpkg.log does not say which runs belong together.
"""
DPKG_PATTERN = r"(\S+ \S+) (install|upgrade|remove) ([^\s:]+)\S* (\S+) (\S+)"
DNF_PATTERN = r"(\S+) \w+ (Installed|Upgrade|Downgrade|Reinstall|Erase): (\S+)-[^-]+-[^-]+"
VERBS = {
    "install": "installed",
    "installed": "installed",
    "upgrade": "upgraded",
    "downgrade": "downgraded",
    "reinstall": "reinstalled",
    "remove": "removed",
    "erase": "removed",
}


def list_package_clues(report: Report) -> Iterator[Clue]:
    patterns = list_package_patterns(report.node)

    def rank(change: Change) -> int:
        return next(
            (index for index, pattern in enumerate(patterns) if fnmatchcase(change.name, pattern)), len(patterns)
        )

    recent = (change for change in _parse_changes(report) if report.clock.is_in_period(change.time_s))
    for group in group_changes(recent, MAX_GAP_S):
        first = min(group, key=rank)
        yield Clue(
            kind=ClueKind.CHANGE,
            source=first.source,
            subject=f"package {first.name}",
            text=f"package {describe_group(first, group, 'other')}",
            at=report.clock.to_console_time(first.time_s),
            change="files",
            is_main=rank(first) < len(patterns),
        )


def _parse_changes(report: Report) -> Iterator[Change]:
    for (zone,) in report.find_rows("clock", r"\S+ ([+-]\d{4})"):
        for time, action, name, old, new in report.find_rows("packages", DPKG_PATTERN):
            verb = "reinstalled" if action == "upgrade" and old == new else VERBS[action]
            yield Change(parse_time(time + zone), "dpkg", name, f"was {verb}")
    for time, action, name in report.find_rows("packages", DNF_PATTERN):
        yield Change(parse_time(time), "dnf", name, f"was {VERBS[action.lower()]}")
    for time, name in report.find_rows("rpm", rf"{SECONDS} (\S+)"):
        yield Change(float(time), "rpm", name, "was installed or upgraded")
