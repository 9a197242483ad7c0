"""Keeps results for values that do not change, such as the parts of a snapshot."""

from collections import OrderedDict
from collections.abc import Callable, Mapping
from functools import wraps
from typing import Protocol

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


class Named(Protocol):
    """A value with a name."""

    @property
    def name(self) -> str: ...


@cache_by_identity
def index_by_name[NamedT: Named](parts: tuple[NamedT, ...]) -> Mapping[str, NamedT]:
    """The parts by name, for callers that look up each of thousands. Of equal names, the first counts."""
    return {part.name: part for part in reversed(parts)}
