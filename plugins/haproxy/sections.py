"""Splits haproxy.cfg into lines and words."""

import re
from collections.abc import Iterator

import msgspec

from console.api import Immutable

from .tokenizer import Variables, split

SECTIONS = frozenset(
    {"global", "defaults", "frontend", "backend", "listen", "resolvers", "peers", "userlist", "cache", "program"}
    | {"ring", "mailers", "http-errors", "fcgi-app", "log-forward", "log-profile", "crt-store", "traces"}
    | {"acme", "healthcheck", "namespace_list"}
)
"""The keywords that start a section, up to HAProxy 3.4."""
CONDITIONS = frozenset({".if", ".elif", ".else", ".endif"})
CONSTANT = re.compile(r"\d*")
"""A condition that does not depend on the version or the environment of HAProxy."""


class Line(Immutable):
    """A line that is neither empty nor a comment."""

    number: int
    words: list[str]
    condition: str = ""
    """The `.if` or `.elif` line on which it or its section depends; empty: it always applies."""
    assumed: tuple[tuple[str, str], ...] = ()
    """The variables in it whose default values were used, with these."""
    unclosed: bool = False
    """A quote is not closed: HAProxy refuses the file."""


def lines_of(text: str, variables: Variables | None = None) -> Iterator[Line]:
    """The lines in order, without those of conditions that are always false."""
    variables = variables or Variables()
    conditions: list[_Condition] = []
    section = depends = ""
    for number, line in enumerate(text.split("\n"), 1):
        variables.assumed = {}
        found = split(line, variables)
        words = line.split() if found is None else found
        if not words:
            continue
        if words[0] in CONDITIONS:
            _branch(conditions, words)
            continue
        if any(one.holds is False for one in conditions):
            continue
        condition = next((one.text for one in reversed(conditions) if one.holds is None), "")
        if words[0] in SECTIONS:
            section, depends = words[0], condition
        elif section == "global" and not condition:
            variables.directive(words)
        yield Line(number, words, condition or depends, tuple(variables.assumed.items()), unclosed=found is None)


class _Condition(msgspec.Struct):
    text: str
    holds: bool | None
    """Whether the lines of the current branch apply; None: only HAProxy knows."""
    done: bool | None
    """Whether a branch before applied."""


def _branch(conditions: list[_Condition], words: list[str]) -> None:
    if words[0] == ".if":
        holds = _holds(words)
        conditions.append(_Condition(" ".join(words), holds, holds))
    elif words[0] == ".endif" and conditions:
        conditions.pop()
    elif conditions:
        here = conditions[-1]
        applies = True if words[0] == ".else" else _holds(words)
        if words[0] == ".elif":
            here.text = " ".join(words)
        here.holds = False if here.done or applies is False else (applies if here.done is False else None)
        here.done = True if here.done or here.holds else (None if None in (here.done, here.holds) else False)


def _holds(words: list[str]) -> bool | None:
    text = " ".join(words[1:])
    return bool(text.strip("0")) if CONSTANT.fullmatch(text) else None
