"""Splits a line of haproxy.cfg into words as HAProxy does: quotes, escapes and environment variables."""

import re
from collections.abc import Iterator, Mapping

import msgspec

from console.api import Immutable

PLAIN_WORD_PATTERN = re.compile(r"[^ \t\r\v\f]+")
TOKEN_PATTERN = re.compile(
    r"""(?P<space>[ \t\r\v\f]+)|(?P<comment>\#.*)|'(?P<strong>[^']*)'|"(?P<weak>(?:\\.|[^"\\])*)"
    |(?P<bare>(?:\\.|[^ \t\r\v\f\#'"\\])+|\\$)""",
    re.VERBOSE,
)
ESCAPE_SYNTAX = r"""\\(?P<escaped>x[0-9A-Fa-f]{2}|[ \\#'"rnt])"""
VARIABLE_SYNTAX = r"\$(?:\{(?P<name>\.?\w+)(?P<expand>\[\*\])?(?:-(?P<default>[^}]*))?\}|(?P<short>[A-Za-z_]\w*))"
SUBSTITUTION_PATTERN = re.compile(rf"{ESCAPE_SYNTAX}|\\(?P<dollar>\$)|{VARIABLE_SYNTAX}")
QUOTED_PATTERN = re.compile(r"""[\s#'"\\$]""")
CONTROL_ESCAPES = {"r": "\r", "n": "\n", "t": "\t"}


class ProcessFacts(Immutable):
    """What the meaning of a configuration depends on, besides its text."""

    version: str = ""
    """The version of HAProxy; empty if it is unknown."""
    environment: Mapping[str, str | None] = {}
    """The variables of the process, with None for one that is not set. One that is missing here is unknown.

    The values may be secret.
    """


class Variables(msgspec.Struct):
    """The variables at one place of the configuration: those that it has set, and those of the process."""

    values: dict[str, str] = {}
    defaults: dict[str, str] = {}
    """Values that the environment of HAProxy can override."""
    used_defaults: dict[str, str] = {}
    """The default values that were used since this was last emptied."""
    environment: Mapping[str, str | None] = {}
    version: str = ""

    def is_defined(self, name: str) -> bool | None:
        """Whether a variable is set; None if only HAProxy knows."""
        if name in self.values or name in self.defaults:
            return True
        return self.environment[name] is not None if name in self.environment else None

    def apply_directive(self, words: list[str]) -> None:
        """Apply a line of the section `global`."""
        match words:
            case ["setenv", name, value]:
                self.values[name] = value
                self.defaults.pop(name, None)
            case ["presetenv", name, value] if name not in self.values:
                self.defaults.setdefault(name, value)
            case ["unsetenv", *names]:
                for name in names:
                    self.values.pop(name, None)

    def resolve(self, groups: Mapping[str, str | None]) -> str | None:
        """The value of a matched variable; None if only the environment of HAProxy has it."""
        name = groups["name"] or groups["short"] or ""
        if groups["expand"]:
            return None
        default = self.defaults.get(name, groups["default"])
        if name not in self.values and name in self.environment:
            value = self.environment[name]
            return default or "" if value is None else value
        if name not in self.values and default is not None:
            self.used_defaults[name] = default
        return self.values.get(name, default)


def split_words(line: str, variables: Variables) -> list[str] | None:
    """The words before the comment; a variable without a value stays as it is written. None: a quote is not closed."""
    if not any(mark in line for mark in "\"'\\$"):
        return PLAIN_WORD_PATTERN.findall(line.partition("#")[0])
    words: list[str] = []
    in_word = False
    for kind, text in _tokenize(line):
        if kind == "unclosed":
            return None
        if kind == "comment":
            break
        if kind == "space":
            in_word = False
            continue
        if not in_word:
            words.append("")
            in_word = True
        words[-1] += _expand_token(kind, text, variables)
    return words


def quote_word(word: str) -> str:
    """The word as a line must have it; a variable in it stays one."""
    if word and not QUOTED_PATTERN.search(word):
        return word
    escaped = re.sub(r'["\\]', r"\\\g<0>", word)
    for letter, character in CONTROL_ESCAPES.items():
        escaped = escaped.replace(character, f"\\{letter}")
    return f'"{escaped}"'


def find_word_spans(line: str) -> list[tuple[int, int]]:
    """Where each word of `split_words` begins and ends in the line."""
    spans: list[tuple[int, int]] = []
    offset = 0
    while (match := TOKEN_PATTERN.match(line, offset)) and match.lastgroup != "comment":
        if match.lastgroup != "space":
            continues_word = bool(spans) and spans[-1][1] == offset
            start = spans.pop()[0] if continues_word else offset
            spans.append((start, match.end()))
        offset = match.end()
    return spans


def _tokenize(line: str) -> Iterator[tuple[str, str]]:
    offset = 0
    while offset < len(line):
        match = TOKEN_PATTERN.match(line, offset)
        if match is None:
            yield "unclosed", line[offset:]
            return
        kind = match.lastgroup or ""
        yield kind, match[kind]
        offset = match.end()


def _expand_token(kind: str, text: str, variables: Variables) -> str:
    """Return a token with its escapes and variables replaced, unless it is in strong quotes.

    HAProxy replaces variables in weak quotes, and in addresses also without quotes.
    """
    if kind == "strong":
        return text

    def substitute(match: re.Match[str]) -> str:
        if escaped := match["escaped"]:
            return chr(int(escaped[1:], 16)) if escaped[0] == "x" else CONTROL_ESCAPES.get(escaped, escaped)
        if match["dollar"]:
            return "$"
        value = variables.resolve(match.groupdict())
        return match[0] if value is None else value

    return SUBSTITUTION_PATTERN.sub(substitute, text)
