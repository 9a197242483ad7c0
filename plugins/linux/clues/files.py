"""Changed files, by the time of their inode, which also moves with a new owner or mode."""

import re
from collections.abc import Iterator
from fnmatch import fnmatchcase
from pathlib import PurePosixPath

from console.api import Clue, ClueKind
from plugins._shared.host.event_times import SECONDS
from plugins.linux.clues.changes import Change, describe_group, group_changes
from plugins.linux.clues.report import Report
from plugins.linux.clues.scope import COMMON_PATHS

MAX_GAP_S = 2.0
ROW_PATTERN = rf"{SECONDS} {SECONDS} ([fdl]) (\S+) (\d+) (/.*?)/?"
BACKUP_PATTERN = re.compile(r".*(~|\.(sw[a-p]|bak|old|orig|tmp|lock|dpkg-\w+|ucf-\w+|rpmnew|rpmsave))")


def list_file_clues(report: Report) -> Iterator[Clue]:
    changes = [*_parse_changes(report, "files"), *_parse_changes(report, "application-files")]
    for group in group_changes(changes, MAX_GAP_S):
        first = group[0]
        text = describe_group(first, group, "file")
        at = report.clock.to_console_time(first.time_s)
        yield Clue(
            kind=ClueKind.CHANGE,
            source=first.source,
            subject=first.name,
            text=text,
            at=at,
            change="files" if any(map(_is_loaded_at_start, group)) else "",
        )


def _is_loaded_at_start(change: Change) -> bool:
    """Whether a changed file needs a restart of the node. Those of the system, such as firewall rules, do not."""
    return not any(fnmatchcase(change.name, f"{pattern}*") for pattern in COMMON_PATHS)


def _parse_changes(report: Report, section: str) -> Iterator[Change]:
    """Yield the recent changes in a section of the report.

    A folder of configuration stands for a removed file, unless a file in it explains the change.
    """
    rows = report.find_rows(section, ROW_PATTERN)
    newest_by_folder = {
        str(folder): float(row[0]) for row in reversed(rows) for folder in PurePosixPath(row[-1]).parents
    }
    for changed, modified, kind, owner, mode, path in rows:
        time_s = float(changed)
        is_explained = kind == "d" and time_s - newest_by_folder.get(path, 0) <= MAX_GAP_S
        if is_explained or BACKUP_PATTERN.fullmatch(path) or not report.is_recent_change(time_s):
            continue
        if kind == "l":
            yield Change(time_s, "file", path, "is a new link")
        elif time_s - float(modified) > MAX_GAP_S:
            yield Change(time_s, "file", path, f"was changed: owner {owner}, mode {mode}")
        elif kind == "f":
            yield Change(time_s, "file", path, "was changed")
        elif section == "files":
            yield Change(time_s, "file", path, "had a file added or removed")
