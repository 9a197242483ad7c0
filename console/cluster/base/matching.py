"""Which rows a filter shows: a pattern, rows without it (`!`), or letters in this order (`-f`)."""

import re
from collections.abc import Callable

FUZZY = "-f "


def matches(words: str) -> Callable[[str], bool]:
    """Whether a row's text is shown; case counts only if the filter contains capitals.

    An invalid regular expression is searched for as plain text; `problem` gives the reason.
    """
    if words.startswith("!"):
        inner = matches(words[1:].lstrip())
        return lambda text: not inner(text)
    if words.startswith(FUZZY):
        return _pattern(".*?".join(map(re.escape, words[len(FUZZY) :].replace(" ", ""))))
    return _pattern(words if not problem(words) else re.escape(words))


def problem(words: str) -> str:
    """Why a filter is searched for as plain text; empty when it is a valid pattern."""
    if words.startswith("!"):
        return problem(words[1:].lstrip())
    if words.startswith(FUZZY):
        return ""
    try:
        re.compile(words)
    except re.error as error:
        return f"not a valid pattern: {error.msg}"
    except (OverflowError, RecursionError) as error:  # for a very large repetition, and for too many groups
        return f"not a valid pattern: {error}"
    return ""


def _pattern(words: str) -> Callable[[str], bool]:
    found = re.compile(words, 0 if words != words.lower() else re.IGNORECASE)
    return lambda text: found.search(text) is not None
