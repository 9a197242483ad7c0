"""Splits a line of haproxy.cfg into words as HAProxy does: quotes, escapes and environment variables."""

import re
from collections.abc import Iterator, Mapping

import msgspec

PLAIN = re.compile(r"[^ \t\r\v\f]+")
PIECE = re.compile(
    r"""(?P<space>[ \t\r\v\f]+)|(?P<comment>\#.*)|'(?P<strong>[^']*)'|"(?P<weak>(?:\\.|[^"\\])*)"
    |(?P<bare>(?:\\.|[^ \t\r\v\f\#'"\\])+|\\$)""",
    re.VERBOSE,
)
ESCAPE = r"""\\(?P<escaped>x[0-9A-Fa-f]{2}|[ \\#'"rnt])"""
ESCAPED = re.compile(ESCAPE)
VARIABLE = r"\$(?:\{(?P<name>\.?\w+)(?P<expand>\[\*\])?(?:-(?P<default>[^}]*))?\}|(?P<short>[A-Za-z_]\w*))"
IN_WEAK_QUOTES = re.compile(rf"{ESCAPE}|\\(?P<dollar>\$)|{VARIABLE}")
LETTERS = {"r": "\r", "n": "\n", "t": "\t"}


class Variables(msgspec.Struct):
    """The environment variables that the configuration itself sets, or gives a default value."""

    values: dict[str, str] = msgspec.field(default_factory=dict)
    defaults: dict[str, str] = msgspec.field(default_factory=dict)
    """Those that have another value if the environment of HAProxy sets one."""
    assumed: dict[str, str] = msgspec.field(default_factory=dict)
    """The default values that were used since this was last emptied."""

    def directive(self, words: list[str]) -> None:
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

    def value(self, found: Mapping[str, str | None]) -> str | None:
        """Of a variable in the text; None: only the environment of HAProxy has it."""
        name = found["name"] or found["short"] or ""
        if found["expand"]:
            return None
        if name not in self.values and name not in self.defaults and found["default"] is not None:
            self.assumed[name] = found["default"]
            return found["default"]
        if name not in self.values and name in self.defaults:
            self.assumed[name] = self.defaults[name]
        return self.values.get(name, self.defaults.get(name))


def split(line: str, variables: Variables) -> list[str] | None:
    """The words before the comment; a variable without a value stays as it is written. None: a quote is not closed."""
    if not any(mark in line for mark in "\"'\\$"):
        return PLAIN.findall(line.partition("#")[0])
    words: list[str] = []
    inside = False
    for kind, text in _pieces(line):
        if kind == "unclosed":
            return None
        if kind == "comment":
            break
        if kind == "space":
            inside = False
            continue
        if not inside:
            words.append("")
            inside = True
        words[-1] += _value(kind, text, variables)
    return words


def _pieces(line: str) -> Iterator[tuple[str, str]]:
    at = 0
    while at < len(line):
        found = PIECE.match(line, at)
        if found is None:
            yield "unclosed", line[at:]
            return
        kind = found.lastgroup or ""
        yield kind, found[kind]
        at = found.end()


def _value(kind: str, text: str, variables: Variables) -> str:
    """HAProxy replaces variables in weak quotes, and in addresses also without quotes."""
    if kind == "strong":
        return text
    if kind == "bare" and "$" not in text:
        return ESCAPED.sub(_unescaped, text)

    def replaced(found: re.Match[str]) -> str:
        if found["escaped"]:
            return _unescaped(found)
        if found["dollar"]:
            return "$"
        value = variables.value(found.groupdict())
        return found[0] if value is None else value

    return IN_WEAK_QUOTES.sub(replaced, text)


def _unescaped(found: re.Match[str]) -> str:
    letter = found["escaped"]
    return chr(int(letter[1:], 16)) if letter[0] == "x" else LETTERS.get(letter, letter)
