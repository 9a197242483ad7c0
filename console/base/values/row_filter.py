"""Which rows a filter shows: a pattern, rows without it (`!`), or letters in this order (`-f`)."""

import re
from collections.abc import Callable

FUZZY_SEARCH_PREFIX = "-f "


def make_matcher(query: str) -> Callable[[str], bool]:
    """Return a test of whether the filter shows a row with a given text. Case counts only if the filter has capitals.

    An invalid regular expression is searched for as plain text; `find_pattern_error` gives the reason.
    """
    if query.startswith("!"):
        inner = make_matcher(query[1:].lstrip())
        return lambda text: not inner(text)
    if query.startswith(FUZZY_SEARCH_PREFIX):
        return _compile_matcher(".*?".join(map(re.escape, query[len(FUZZY_SEARCH_PREFIX) :].replace(" ", ""))))
    return _compile_matcher(query if not find_pattern_error(query) else re.escape(query))


def find_pattern_error(query: str) -> str | None:
    """Why a filter is searched for as plain text; None when it is a valid pattern."""
    if query.startswith("!"):
        return find_pattern_error(query[1:].lstrip())
    if query.startswith(FUZZY_SEARCH_PREFIX):
        return None
    try:
        re.compile(query)
    except re.error as error:
        return f"not a valid pattern: {error.msg}"
    except (OverflowError, RecursionError) as error:  # for a very large repetition, and for too many groups
        return f"not a valid pattern: {error}"
    return None


def _compile_matcher(query: str) -> Callable[[str], bool]:
    pattern = re.compile(query, 0 if query != query.lower() else re.IGNORECASE)
    return lambda text: pattern.search(text) is not None
