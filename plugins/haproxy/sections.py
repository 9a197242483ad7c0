"""Splits the files of HAProxy's configuration into lines and words. Everything that reads or edits them begins here."""

import re
from collections.abc import Iterable, Iterator, Sequence

import msgspec
from msgspec.structs import replace

from console.api import Immutable

from .conditions import evaluate_condition
from .tokenizer import ProcessFacts, Variables, split_words

SECTION_KEYWORDS = frozenset(
    {"global", "defaults", "frontend", "backend", "listen", "resolvers", "peers", "userlist", "cache", "program"}
    | {"ring", "mailers", "http-errors", "fcgi-app", "log-forward", "log-profile", "crt-store", "traces"}
    | {"acme", "healthcheck", "namespace_list"}
)
"""The keywords that start a section, up to HAProxy 3.4."""
CONDITION_KEYWORDS = frozenset({".if", ".elif", ".else", ".endif"})
OPTION_POSITIONS = {"server": 3, "server-template": 4, "default-server": 1}
"""Where the parameters of servers begin. Plans show them, so they never get a value from the environment."""
VARIABLE_NAME_PATTERN = re.compile(r"(?:\$\{?|\bdefined\()([A-Za-z_]\w*)", re.ASCII)
OVERWRITTEN_NAME_PATTERN = re.compile(r"^\s*(?:setenv\s+(\w+)|unsetenv\s+([^#\n]*))", re.MULTILINE)


class SourceFile(Immutable):
    """One file of the configuration."""

    path: str
    text: str


class Line(Immutable):
    """A line that is neither empty nor a comment."""

    number: int
    words: list[str]
    condition: str = ""
    """The `.if` or `.elif` line on which it or its section depends; empty: it always applies."""
    used_variable_defaults: tuple[tuple[str, str], ...] = ()
    """Name and value of each variable for which the default was used."""
    has_open_quote: bool = False
    """Whether a quote is not closed, so that HAProxy refuses the file."""
    path: str = ""
    text: str = ""
    """The line as it is written, without indentation and line end."""
    depth: int = 0
    """The number of `.if` blocks around it."""

    @property
    def place(self) -> str:
        return f"line {self.number} of {self.path}" if self.path else f"line {self.number}"


def parse_files(files: Iterable[SourceFile], process: ProcessFacts | None = None) -> list[Line]:
    """The lines of all files in order; a variable that one file sets applies to the later ones."""
    variables = Variables(environment=process.environment, version=process.version) if process else Variables()
    return [line for file in files for line in parse_lines(file.text, variables, file.path)]


def list_variable_names(files: Sequence[SourceFile]) -> set[str]:
    """The variables that the files take from the environment. A running process has lost those that they overwrite."""
    lines = (line for file in files for line in file.text.split("\n") if not line.lstrip().startswith("#"))
    used = {name for line in lines for name in VARIABLE_NAME_PATTERN.findall(line)}
    overwritten = (" ".join(names) for file in files for names in OVERWRITTEN_NAME_PATTERN.findall(file.text))
    return used.difference(*map(str.split, overwritten))


def parse_lines(text: str, variables: Variables | None = None, path: str = "") -> Iterator[Line]:
    """The lines of one file in order, without those of conditions that are known to be false."""
    variables = variables or Variables()
    conditions: list[_Condition] = []
    section = ""
    section_condition = ""
    for number, line in enumerate(text.split("\n"), 1):
        variables.used_defaults = {}
        tokens = split_words(line, variables)
        words = line.split() if tokens is None else tokens
        if not words:
            continue
        if words[0] in CONDITION_KEYWORDS:
            _apply_branch(conditions, words, line, variables)
            continue
        if any(block.is_active is False for block in conditions):
            continue
        condition = next((block.text for block in reversed(conditions) if block.is_active is None), "")
        if words[0] in SECTION_KEYWORDS:
            section = words[0]
            section_condition = condition
        elif section == "global" and not condition:
            variables.apply_directive(words)
        elif variables.environment and (position := OPTION_POSITIONS.get(words[0])):
            words[position:] = (split_words(line, replace(variables, environment={})) or [])[position:]
        yield Line(
            number,
            words,
            condition or section_condition,
            tuple(variables.used_defaults.items()),
            has_open_quote=tokens is None,
            path=path,
            text=line.strip(" \t\r"),
            depth=len(conditions),
        )


class _Condition(msgspec.Struct):
    text: str
    is_active: bool | None
    """Whether the lines of the current branch apply; None: only HAProxy knows."""
    has_matched: bool | None
    """Whether this branch or an earlier one applies."""


def _apply_branch(conditions: list[_Condition], words: list[str], line: str, variables: Variables) -> None:
    written = " ".join(split_words(line, Variables()) or words)
    result = evaluate_condition(" ".join(words[1:]), variables)
    if words[0] == ".if":
        conditions.append(_Condition(written, result, result))
    elif words[0] == ".endif" and conditions:
        conditions.pop()
    elif conditions:
        current = conditions[-1]
        applies = True if words[0] == ".else" else result
        if words[0] == ".elif":
            current.text = written
        if current.has_matched or applies is False:
            current.is_active = False
        else:
            current.has_matched = applies if current.has_matched is False else None
            current.is_active = current.has_matched
