"""Keeps results for values that do not change, such as the parts of a snapshot."""

from collections import deque
from collections.abc import Callable
from functools import wraps
from operator import is_
from typing import ParamSpec, TypeVar

CACHE_SIZE = 4
"""Results of each function; what-if compares a few snapshots at a time."""

FunctionParams = ParamSpec("FunctionParams")
ResultT = TypeVar("ResultT")


def cache_by_identity(function: Callable[FunctionParams, ResultT]) -> Callable[FunctionParams, ResultT]:
    """Call the function only once for the same objects; callers share the result, and must not change it."""
    cache: deque[tuple[tuple[object, ...], ResultT]] = deque(maxlen=CACHE_SIZE)

    @wraps(function)
    def wrapper(*args: FunctionParams.args, **kwargs: FunctionParams.kwargs) -> ResultT:
        if kwargs:  # only positional arguments identify a result
            return function(*args, **kwargs)
        for cached_args, result in tuple(cache):
            if len(cached_args) == len(args) and all(map(is_, cached_args, args)):
                return result
        result = function(*args, **kwargs)
        cache.appendleft((args, result))
        return result

    return wrapper
