"""One `server` block of nginx or `<VirtualHost>` of Apache, as far as it matters for an access log."""

import re
from collections.abc import Sequence
from typing import NamedTuple

from console import api

FLAG_MARK = "watchkeeper"
"""A part of the lines that make a web server obey the flag."""
PLACEHOLDER_NAMES = frozenset(("", "_", "localhost"))
END_OF_NAME_PATTERN = "([^-a-z0-9_.].*)?"
"""What may follow a name that a variable follows directly, as in `$host$request_uri`."""


class NamePosition(NamedTuple):
    """Where a line of the log has the name of the site. The patterns are for awk, and for a line in lower case."""

    part: int
    """The number of the part with the name, from 1.

    Double quotes divide a line; web servers escape those in a value.
    """
    part_count: int
    pattern_before: str
    """The pattern for all that this part has before the name."""
    pattern_after: str


class LogVariables(NamedTuple):
    """The regular expressions for the variables in the log formats of one web server."""

    any: str
    site_name: str
    single_word: str
    """The variables whose value has neither a space nor a slash. Any other one may have anything."""


class VirtualHost(api.Immutable, kw_only=True):
    """A virtual host that writes into the log."""

    names: tuple[str, ...]
    """Its server names in lower case, with `*` and `?` as wildcards. A regular expression begins with `~`."""
    application: tuple[str, ...]
    """The addresses and folders that its answers come from; empty if it only redirects, or is a default page."""
    is_default: bool
    """Whether it gets the requests for unknown names at one of its addresses."""
    has_flag_lines: bool
    name_position: NamePosition | None
    is_chosen_by_order: bool = False
    """Whether the first host with a matching name gets a request, even if a later one has exactly that name."""
    log_fix: str
    """The line that gives a virtual host of this web server a log of its own."""

    @property
    def real_names(self) -> frozenset[str]:
        return frozenset(self.names) - PLACEHOLDER_NAMES

    @property
    def takes_unlisted_names(self) -> bool:
        return self.is_default or not self.names or any(name.startswith("~") for name in self.names)


def find_name_position(log_format: str, variables: LogVariables) -> NamePosition | None:
    """The position of the first variable with the name of the site; None without one."""
    parts = log_format.replace('\\"', '"').replace("\\t", "\t").split('"')
    for number, part in enumerate(parts, 1):
        # Texts and variables alternate, and a text comes first and last.
        tokens = re.split(f"({variables.any})", part)
        for index in range(1, len(tokens), 2):
            if re.fullmatch(variables.site_name, tokens[index]):
                before = _make_pattern(tokens[:index], variables)
                rest = tokens[index + 1 :]
                after = _make_pattern(rest, variables)
                is_variable_next = len(rest) > 1 and not rest[0]
                return NamePosition(number, len(parts), before, END_OF_NAME_PATTERN if is_variable_next else after)
    return None


def _make_pattern(tokens: Sequence[str], variables: LogVariables) -> str:
    pattern = ""
    for index, token in enumerate(tokens):
        if index % 2:
            pattern += "[^ /]*" if re.fullmatch(variables.single_word, token) else ".*"
        else:
            pattern += "".join(map(_escape, token.lower()))
    return pattern


def _escape(character: str) -> str:
    """Escape a character for a pattern of awk. No backslash is used, because the versions read it differently."""
    if character in "^\\":
        return "."
    return f"[{character}]" if character in ".[]()*+?{}|$" else character


def suggest_own_log(path: str) -> str:
    folder, _, name = path.rpartition("/")
    return f"{folder}/application-{name}"
