"""Keeps results for values that do not change, such as the parts of a snapshot."""

from collections import OrderedDict
from collections.abc import Callable
from functools import wraps

CACHE_SIZE = 4
"""How many results of each function are kept; a plan compares a few snapshots at a time."""


def cache_by_identity[**FunctionParams, ResultT](
    function: Callable[FunctionParams, ResultT],
) -> Callable[FunctionParams, ResultT]:
    """Call the function only once for the same objects; callers share the result, and must not change it."""
    cache: OrderedDict[tuple[int, ...], tuple[ResultT, object]] = OrderedDict()

    @wraps(function)
    def wrapper(*args: FunctionParams.args, **kwargs: FunctionParams.kwargs) -> ResultT:
        if kwargs:  # only positional arguments identify a result
            return function(*args, **kwargs)
        key = tuple(map(id, args))
        if cached := cache.get(key):
            return cached[0]
        result = function(*args, **kwargs)
        cache[key] = result, args  # while the arguments are kept, no other object can get their ids
        if len(cache) > CACHE_SIZE:
            cache.popitem(last=False)
        return result

    return wrapper
