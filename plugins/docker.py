"""Docker: a container as the service and size of a node."""

from collections.abc import Sequence

from console.api import Clue, Size
from plugins._server_certificates.containers import WebContainerService
from plugins._shared.containers.clues import read_container_clues
from plugins._shared.containers.sizes import UNLIMITED_SWAP, ContainerResizer, get_cpu_period_us

NO_CPU_LIMIT_OPTIONS = ("--cpu-quota", "-1")
UNLIMITED_MEMORY_BYTES = 2**63 - 4096
"""The kernel's own value for "no limit". `docker update` ignores 0, and rejects -1."""


class DockerService(WebContainerService):
    """Starts and stops a Docker container."""

    engine_command = "docker"

    async def read_clues(self, node: str, period_s: float, paths: Sequence[str] = ()) -> list[Clue]:
        return await read_container_clues(self._commands, self.engine_command, self._name, period_s)


class DockerResizer(ContainerResizer):
    """Reads and changes the size of a Docker container.

    The size of the whole host means "no limit", so a rollback removes a first limit again.
    """

    engine_command = "docker"
    _can_remove_limits = True

    async def _check_sudo(self, size: Size) -> str | None:
        """Return the missing sudo rule, if any, and note whether sudo lets a limit be removed.

        An installed rule may allow only `--cpus`, whose limit cannot be removed.
        """
        removal = [self.engine_command, "update", *NO_CPU_LIMIT_OPTIONS, self._name]
        self._can_remove_limits = not self._commands.uses_sudo or await self._commands.is_allowed_by_sudo(removal)
        return await super()._check_sudo(size)

    def _list_irremovable_limits(self, size: Size) -> tuple[str, ...]:
        return () if self._can_remove_limits else super()._list_irremovable_limits(size)

    def _make_memory_options(self, memory_bytes: int) -> list[str]:
        """Return the options for memory. The size of the whole host removes the limit.

        If swap is limited, the limit of memory stays, because that of swap needs it.
        """
        is_whole_host = memory_bytes == self._host_size.memory_bytes
        if self._can_remove_limits and is_whole_host and self._get_swap_bytes(memory_bytes) == UNLIMITED_SWAP:
            memory_bytes = UNLIMITED_MEMORY_BYTES
        return super()._make_memory_options(memory_bytes)

    def _make_cpu_options(self, cpus: float) -> list[str]:
        """Return the options for CPUs, in the form that the container already has.

        Docker refuses `--cpus` together with a quota or period.
        """
        has_quota = self._limits.get("CpuQuota") or self._limits.get("CpuPeriod")
        if self._limits.get("NanoCpus") or not (has_quota or self._can_remove_limits):
            return super()._make_cpu_options(cpus)
        if self._can_remove_limits and cpus == self._host_size.cpus:
            return list(NO_CPU_LIMIT_OPTIONS)
        return ["--cpu-quota", f"{cpus * get_cpu_period_us(self._limits):.0f}"]


PROVIDES = {"service": DockerService, "size": DockerResizer}
