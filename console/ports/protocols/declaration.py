"""Declares a protocol as an optional capability of plugins."""

from collections.abc import Callable

from console.base.values.immutable import Immutable

UNSUPPORTED_REASON = "its plugin does not support it"


class Capability(Immutable):
    """One thing that only some plugins of a port can do."""

    name: str
    """The name that `plugins list` shows; also the key in `Backend.unsupported`."""
    ports: tuple[str, ...]
    action_description: str
    """The words that complete "Cannot …" in a refusal."""
    unsupported_reason_field: str
    """The field of `Backend` in which a plugin may also give a reason; new capabilities have none."""


CAPABILITIES: dict[type, Capability] = {}
"""All registered capabilities, by protocol."""


def register_capability[ProtocolT](
    name: str, *ports: str, task: str = "", backend_field: str = ""
) -> Callable[[type[ProtocolT]], type[ProtocolT]]:
    """Register the decorated protocol; see `Capability`."""

    def register(protocol: type[ProtocolT]) -> type[ProtocolT]:
        CAPABILITIES[protocol] = Capability(name, ports, task or name, backend_field)
        return protocol

    return register
