"""Podman: a container as the service and size of a node."""

from collections.abc import Sequence

from console.api import Clue, Size
from plugins._server_certificates.containers import WebContainerService
from plugins._shared.containers.clues import read_container_clues
from plugins._shared.containers.podman_version import MIN_VERSION_WITH_RESIZE, parse_version
from plugins._shared.containers.sizes import ContainerResizer, get_cpu_period_us
from plugins._shared.host.facts import ReadError

MIN_VERSION_KEEPING_OTHER_LIMITS = (5, 4)
"""The first version in which `podman update` keeps limits that are not in its options."""
LIMIT_OPTIONS = {
    "MemoryReservation": "--memory-reservation",
    "PidsLimit": "--pids-limit",
    "CpuShares": "--cpu-shares",
    "CpusetCpus": "--cpuset-cpus",
    "CpusetMems": "--cpuset-mems",
    "BlkioWeight": "--blkio-weight",
}
"""The other limits of a container's HostConfig, and the options that set them."""


class PodmanService(WebContainerService):
    """Starts and stops a Podman container."""

    engine_command = "podman"

    async def read_clues(self, node: str, period_s: float, paths: Sequence[str] = ()) -> list[Clue]:
        return await read_container_clues(self._commands, self.engine_command, self._name, period_s)


class PodmanResizer(ContainerResizer):
    """Reads and changes the size of a Podman container."""

    engine_command = "podman"
    update_options = (*ContainerResizer.update_options, *LIMIT_OPTIONS.values())
    _version: tuple[int, int] = (0, 0)

    async def _check_engine(self) -> str:
        if self._version < MIN_VERSION_WITH_RESIZE:  # it may have been upgraded
            text = await self._commands.read(["podman", "--version"])
            version = parse_version(text)
            if version is None:
                raise ReadError(f"podman --version on {self._commands.host_label} printed no version: {text[:60]!r}")
            self._version = version
        if self._version >= MIN_VERSION_WITH_RESIZE:
            return ""
        return (
            f"podman {'.'.join(map(str, self._version))} loses a new size when the container restarts: upgrade to "
            "podman 5.1 or newer, or create the container again with other values for --memory and --cpus"
        )

    def _repeat_limits(self, size: Size) -> list[str]:
        if self._version >= MIN_VERSION_KEEPING_OTHER_LIMITS:
            return []
        limits = self._limits
        args = [
            arg for name, option in LIMIT_OPTIONS.items() if limits.get(name) for arg in (option, str(limits[name]))
        ]
        if size.memory_bytes is None and limits.get("Memory"):
            args += self._make_memory_options(limits["Memory"])
        if size.cpus is None and (limits.get("CpuQuota") or 0) > 0:
            args += ["--cpus", f"{limits['CpuQuota'] / get_cpu_period_us(limits):g}"]
        return args


PROVIDES = {"service": PodmanService, "size": PodmanResizer}
