"""One `server` block of nginx or `<VirtualHost>` of Apache, as far as it matters for an access log."""

import re
from typing import NamedTuple

from console import api

FLAG_MARK = "watchkeeper"
"""A part of the lines that make a web server obey the flag."""
PLACEHOLDER_NAMES = frozenset(("", "_", "localhost"))


class NamePosition(NamedTuple):
    """Where a line of the log has the name of the site. Both count from 1, as awk does."""

    part: int
    """Of the parts between double quotes."""
    word: int


class VirtualHost(api.Immutable, kw_only=True):
    """One that writes into the log."""

    names: tuple[str, ...]
    """In lower case, with `*` and `?` as wildcards. A regular expression begins with `~`."""
    application: tuple[str, ...]
    """The addresses and folders that its answers come from; empty if it only redirects, or is a default page."""
    is_default: bool
    """It gets the requests for unknown names at one of its addresses."""
    has_flag_lines: bool
    name_position: NamePosition | None
    log_fix: str
    """The line that gives a virtual host of this web server a log of its own."""

    @property
    def real_names(self) -> frozenset[str]:
        return frozenset(self.names) - PLACEHOLDER_NAMES

    @property
    def takes_unlisted_names(self) -> bool:
        return self.is_default or any(name.startswith("~") for name in self.names)


def find_name_position(log_format: str, name_pattern: str, time_pattern: str) -> NamePosition | None:
    """The position of the first variable that `name_pattern` matches; None without one. A time has two words."""
    for part_number, part in enumerate(re.sub(time_pattern, "time zone", log_format).split('"'), 1):
        for word_number, word in enumerate(part.split(), 1):
            if re.search(name_pattern, word):
                return NamePosition(part_number, word_number)
    return None


def suggest_own_log(path: str) -> str:
    folder, _, name = path.rpartition("/")
    return f"{folder}/application-{name}"
