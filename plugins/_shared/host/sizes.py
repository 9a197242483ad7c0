"""Checks that a size has only memory and CPUs, which can be set without editing the configuration of the service."""

from console.api import Refused, Size

GIB = 2**30
CONFIG_ONLY_FIELDS = {"cache_bytes": "cache", "workers": "workers"}


def reject_config_only_fields(size: Size, node: str, kind: str) -> None:
    """Raises Refused for values that a `kind` (a unit, a container) does not have."""
    for field, label in CONFIG_ONLY_FIELDS.items():
        if getattr(size, field) is not None:
            raise Refused(f"{node}: {kind} has no {label}: set it in the configuration file of the service")


def make_example_size(size: Size | None) -> Size:
    """Memory and CPUs for an example of a change: those of this size, if they are known."""
    return Size(memory_bytes=(size and size.memory_bytes) or GIB, cpus=(size and size.cpus) or 1.0)
