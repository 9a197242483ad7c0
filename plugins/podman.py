"""Podman: a container as the service and size of a node."""

import re

from console.api import Size
from plugins._shared.containers.service import ContainerService
from plugins._shared.containers.sizes import ContainerSize, period_us
from plugins._shared.host.node_commands import Unread

KEEPS = (5, 1)
"""The first version that keeps a new size after a restart of the container."""
KEEPS_OTHERS = (5, 4)
"""The first version in which `podman update` keeps limits that are not in its options."""
OTHERS = {
    "MemoryReservation": "--memory-reservation",
    "PidsLimit": "--pids-limit",
    "CpuShares": "--cpu-shares",
    "CpusetCpus": "--cpuset-cpus",
    "CpusetMems": "--cpuset-mems",
    "BlkioWeight": "--blkio-weight",
}
"""The other limits of a container's HostConfig, and the options that set them."""


class PodmanService(ContainerService):
    """Starts and stops a Podman container."""

    program = "podman"


class PodmanSize(ContainerSize):
    """Reads and changes the size of a Podman container."""

    program = "podman"
    options = (*ContainerSize.options, *OTHERS.values())
    _version: tuple[int, int] = (0, 0)

    async def _unfit(self) -> str:
        if self._version < KEEPS:  # it may have been upgraded
            text = await self._commands.read(["podman", "--version"])
            found = re.search(r"(\d+)\.(\d+)", text)
            if not found:
                raise Unread(f"podman --version on {self._commands.where} printed no version: {text[:60]!r}")
            self._version = int(found[1]), int(found[2])
        if self._version >= KEEPS:
            return ""
        return (
            f"podman {'.'.join(map(str, self._version))} loses a new size when the container restarts: upgrade to "
            "podman 5.1 or newer, or create the container again with other values for --memory and --cpus"
        )

    def _kept(self, size: Size) -> list[str]:
        if self._version >= KEEPS_OTHERS:
            return []
        limits = self._limits
        words = [word for name, option in OTHERS.items() if limits.get(name) for word in (option, str(limits[name]))]
        if size.memory_bytes is None and limits.get("Memory"):
            words += ["--memory", str(limits["Memory"]), "--memory-swap", str(self._swap_bytes(limits["Memory"]))]
        if size.cpus is None and (limits.get("CpuQuota") or 0) > 0:
            words += ["--cpus", f"{limits['CpuQuota'] / period_us(limits):g}"]
        return words


PROVIDES = {"service": PodmanService, "size": PodmanSize}
