"""What a plugin's class must have for its port, and what its `look` must return; both are read from the protocol."""

import inspect
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from functools import cache, wraps
from typing import Any, get_args

from console.base.system.error import OperatorError
from console.ports import protocols

PROTOCOL_BY_PORT: Mapping[str, type] = {
    "replica_set": protocols.ReplicaSetPort,
    "balancer": protocols.BalancerPort,
    "health": protocols.HealthCheck,
    "shell": protocols.Shells,
    "facts": protocols.HostFacts,
    "service": protocols.ServicePort,
    "size": protocols.SizePort,
    "disk": protocols.DiskPort,
    "journal": protocols.JournalCopy,
    "probe": protocols.ProbePort,
    "failover": protocols.FailoverPort,
}


class ResultTypeError(OperatorError):
    """A plugin returned a value of the wrong type; the message names the plugin, the value's type and the right one."""


def list_missing_attributes(provider: type, protocol: type) -> tuple[str, ...]:
    """The names in a protocol that a class does not have, as methods or as declared fields."""
    declared = {name for kind in provider.__mro__ for name in inspect.get_annotations(kind)}
    names = (name for name in vars(protocol) if not name.startswith("_"))
    return tuple(name for name in names if not hasattr(provider, name) and name not in declared)


def list_missing_methods(provider: type, port: str) -> tuple[str, ...]:
    """The required methods that a class lacks; `close` is optional, because many plugins keep no connections."""
    return tuple(name for name in list_missing_attributes(provider, PROTOCOL_BY_PORT[port]) if name != "close")


def add_result_type_check(instance: Any, port: str, plugin: str) -> Any:
    """The same plugin, whose `look` raises ResultTypeError instead of returning a value of the wrong type."""
    expected = _get_result_type(port)
    if expected is not None:
        with suppress(AttributeError):  # a class with __slots__ stays as it is
            instance.look = _wrap_look(instance.look, expected, plugin)
    return instance


@cache  # there is one plugin for each service and size of a node
def _get_result_type(port: str) -> Any:
    """What the `look` of a port returns; None if it has none."""
    declared = getattr(PROTOCOL_BY_PORT.get(port), "look", None)
    return None if declared is None else inspect.signature(declared).return_annotation


def _wrap_look(look: Callable[..., Awaitable[Any]], expected: Any, plugin: str) -> Callable[..., Awaitable[Any]]:
    item_types = get_args(expected)[:1]  # tuple[MemberView, ...]

    @wraps(look)
    async def checked_look(*args: Any, **options: Any) -> Any:
        reading = look(*args, **options)
        if not inspect.isawaitable(reading):
            raise ResultTypeError(f"plugin '{plugin}': `look` must be declared with `async def`")
        result = await reading
        if item_types and isinstance(result, list | tuple):
            items = [item for item in result if not isinstance(item, item_types)]
            wrong = [f"{_describe_type(result)} of {_describe_type(item)}" for item in items]
        else:
            wrong = [] if not item_types and isinstance(result, expected) else [_describe_type(result)]
        if wrong:
            name = f"tuple of {item_types[0].__name__}" if item_types else expected.__name__
            raise ResultTypeError(f"plugin '{plugin}': `look` returned {wrong[0]}, expected {name}")
        return result

    return checked_look


def _describe_type(value: object) -> str:
    """Return the name of a value's type. The value itself is not shown, because it may contain secrets."""
    return "None" if value is None else type(value).__name__
