"""Checks that a size has only memory and CPUs, which can be set without editing the configuration of the service."""

from console.api import Refused, Size

GIB = 2**30
IN_ITS_FILE = {"cache_bytes": "cache", "workers": "workers"}


def require_from_outside(size: Size, node: str, kind: str) -> None:
    """Raises Refused for values that a `kind` (a unit, a container) does not have."""
    for field, word in IN_ITS_FILE.items():
        if getattr(size, field) is not None:
            raise Refused(f"{node}: {kind} has no {word}: set it in the configuration file of the service")


def example(size: Size | None) -> Size:
    """Memory and CPUs for an example of a change: those of this size, if they are known."""
    return Size(memory_bytes=(size and size.memory_bytes) or GIB, cpus=(size and size.cpus) or 1.0)
