"""Docker: a container as the service and size of a node."""

from collections.abc import Sequence

from console.api import Clue
from plugins._shared.containers.clues import read_container_clues
from plugins._shared.containers.service import ContainerService
from plugins._shared.containers.sizes import ContainerResizer, get_cpu_period_us


class DockerService(ContainerService):
    """Starts and stops a Docker container."""

    engine_command = "docker"

    async def read_clues(self, node: str, period_s: float, paths: Sequence[str] = ()) -> list[Clue]:
        return await read_container_clues(self._commands, self.engine_command, self._name, period_s)


class DockerResizer(ContainerResizer):
    """Reads and changes the size of a Docker container."""

    engine_command = "docker"

    def _make_cpu_options(self, cpus: float) -> list[str]:
        """The options for CPUs; Docker refuses `--cpus` for a container that was created with a quota or period."""
        if self._limits.get("CpuQuota") or self._limits.get("CpuPeriod"):
            return ["--cpu-quota", f"{cpus * get_cpu_period_us(self._limits):.0f}"]
        return super()._make_cpu_options(cpus)


PROVIDES = {"service": DockerService, "size": DockerResizer}
