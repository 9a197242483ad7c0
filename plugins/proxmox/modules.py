"""The memory sizes that a machine with memory hotplug can have (`foreach_dimm` in Proxmox's qemu-server)."""

from collections.abc import Mapping
from itertools import accumulate
from typing import Any

STATIC_MEMORY_MIB, FIRST_DIMM_SIZE_MIB = 1024, 512
DIMMS_PER_SIZE_DOUBLING, MAX_DIMMS = 32, 255
"""After each 32 modules, their size doubles."""


def find_memory_size_problem(config: Mapping[str, Any], memory_mib: int) -> str:
    """Why this memory is impossible, with the nearest possible sizes; empty if it is possible."""
    static_mib, first_mib = STATIC_MEMORY_MIB, FIRST_DIMM_SIZE_MIB
    if str(config.get("hugepages")) == "1024":
        static_mib, first_mib = STATIC_MEMORY_MIB * int(config.get("sockets", 1)), 1024
    modules_mib = (first_mib * 2 ** (number // DIMMS_PER_SIZE_DOUBLING) for number in range(MAX_DIMMS))
    sizes_mib = list(accumulate(modules_mib, initial=static_mib))
    if memory_mib in sizes_mib:
        return ""
    if not sizes_mib[0] < memory_mib < sizes_mib[-1]:
        return f"with hotplug, memory must be between {sizes_mib[0]} and {sizes_mib[-1]} MiB"
    lower = max(size for size in sizes_mib if size < memory_mib)
    higher = sizes_mib[sizes_mib.index(lower) + 1]
    return f"with hotplug, memory of this size changes in steps of {higher - lower} MiB: use {lower}MiB or {higher}MiB"
