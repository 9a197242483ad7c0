"""The output of report.sh. A line that does not have the expected form is left out, and so gives no clue."""

import re
from collections.abc import Mapping

from console.api import Immutable, NodeLine
from plugins._shared.host.event_times import Clock, parse_time

NUMBER = r"(\d{1,20})"
MAX_BOOT_S = 120.0
"""How long a boot counts as running if systemd has not reported its end."""


class Report(Immutable, kw_only=True):
    """What one host has printed, and what the cluster file says about it."""

    sections: Mapping[str, str]
    clock: Clock
    node: NodeLine
    names_by_address: Mapping[str, str]
    nodes: tuple[NodeLine, ...] = ()
    """All nodes of the cluster."""

    def find_rows(self, section: str, pattern: str) -> list[tuple[str, ...]]:
        """The groups of each line that matches as a whole."""
        matches = map(re.compile(pattern, re.ASCII).fullmatch, self.sections.get(section, "").split("\n"))
        return [match.groups("") for match in matches if match]

    def find_number(self, section: str, prefix: str) -> int | None:
        """The first number that follows this pattern at the beginning of a line."""
        rows = self.find_rows(section, rf"{prefix}\s*{NUMBER}\b.*")
        return int(rows[0][0]) if rows else None

    def find_group_number(self, group: str, prefix: str, section: str = "groups") -> int | None:
        """A number in a file of a control group; the empty group is that of the host or container itself."""
        return self.find_number(section, f"/sys/fs/cgroup(?:/unified|/memory|/cpu)?{re.escape(group)}/(?:{prefix})")

    def find_boot_time(self, name: str = "UserspaceTimestamp") -> float:
        return parse_systemd_time(dict(self.find_pairs("boot", r"(\w+)=(.*)")).get(name, ""))

    def find_pairs(self, section: str, pattern: str) -> list[tuple[str, str]]:
        return [(row[0], row[1]) for row in self.find_rows(section, pattern)]

    def is_recent_change(self, time_s: float) -> bool:
        """Whether a time is in the period, and not during the boot.

        A boot starts every unit and writes files such as resolv.conf.
        """
        started_s = self.find_boot_time()
        finished_s = self.find_boot_time("FinishTimestamp") or started_s + MAX_BOOT_S
        return self.clock.is_in_period(time_s) and not started_s <= time_s < finished_s + 1


def split_sections(output: str, mark: str) -> dict[str, str]:
    """Return the text of each section by its name.

    What start-up files of the shell print comes before the first mark or after the last, and is never read.
    """
    parts = (part.partition("\n") for part in output.split(f"\n{mark} ")[1:])
    return {name: text for name, _, text in parts}


def parse_systemd_time(text: str) -> float:
    """Return the seconds since 1970 of a time such as `Mon 2026-01-05 10:00:00 UTC`; 0 for any other text."""
    return parse_time(text.partition(" ")[2].replace(" UTC", "Z"))


def format_size(size_bytes: int) -> str:
    return f"{size_bytes / 2**30:.1f} GB" if size_bytes >= 2**30 else f"{size_bytes / 2**20:.0f} MB"
