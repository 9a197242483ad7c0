"""The server's own words in a failed health answer, masked like a line of its log."""

import json
from collections.abc import Collection, Iterator
from itertools import islice

from plugins._shared.http.settings import Response
lazy from console.api import mask_log_text

ERROR_KEYS = ("errors", "message", "detail", "error", "reason")
"""The JSON keys with an error, the most specific first. Next to a `message`, `error` is often only the status name."""
MAX_DEPTH = 5
MAX_ERRORS = 5


def find_error_text(response: Response, secrets: Collection[str]) -> str:
    """Return the errors in the JSON of a 5xx answer, or its first line of plain text. An HTML page has none."""
    body = response.raw_body.decode(errors="backslashreplace").strip()
    if response.status < 500 or len(response.raw_body) > response.limit_bytes or body.startswith("<"):
        return ""
    if not body.startswith(("{", "[")):
        return mask_log_text(body, secrets).partition("\n")[0].removesuffix("\\r")
    try:
        return "; ".join(list_error_texts(json.loads(body), secrets, is_error=False))
    except ValueError, RecursionError:
        return ""


def list_error_texts(value: object, secrets: Collection[str], *, is_error: bool = True) -> list[str]:
    """The texts in a JSON value. Unless the value itself is the error, only those below a key for errors."""
    return [mask_log_text(text, secrets) for text in islice(_find_texts(value, is_error, MAX_DEPTH), MAX_ERRORS)]


def _find_texts(value: object, is_error: bool, depth: int) -> Iterator[str]:
    match value:
        case str() if is_error and value:
            yield value
        case list() if depth:
            for item in value:
                yield from _find_texts(item, is_error, depth - 1)
        case dict() if depth:
            if key := next((key for key in ERROR_KEYS if value.get(key)), None):
                yield from _find_texts(value[key], True, depth - 1)
            else:  # its other texts may be data
                for item in value.values():
                    yield from _find_texts(item, False, depth - 1)
