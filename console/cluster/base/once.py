"""Keeps results for values that do not change, such as the parts of a snapshot."""

from collections import deque
from collections.abc import Callable
from functools import wraps
from operator import is_
from typing import ParamSpec, TypeVar

KEPT = 4
"""Results of each function; what-if compares a few snapshots at a time."""

Values = ParamSpec("Values")
Result = TypeVar("Result")


def once(function: Callable[Values, Result]) -> Callable[Values, Result]:
    """Call the function only once for the same objects; callers share the result, and must not change it."""
    kept: deque[tuple[tuple[object, ...], Result]] = deque(maxlen=KEPT)

    @wraps(function)
    def remembered(*values: Values.args, **named: Values.kwargs) -> Result:
        if named:  # only positional arguments identify a result
            return function(*values, **named)
        for known, result in tuple(kept):
            if len(known) == len(values) and all(map(is_, known, values)):
                return result
        result = function(*values, **named)
        kept.append((values, result))
        return result

    return remembered
