"""The next boot of a simulated node."""

from collections.abc import Collection, Sequence

from console import api
from console.internal_api import Kernels

from .world import World

DATA_PATH = "/var/lib/data"
USUAL_KERNELS = Kernels(running="6.12.0", next="6.12.0")


class MemoryBoot:
    """Simulates the checks of the next boot, for the service and the host of one node."""

    def __init__(self, world: World, node: str) -> None:
        self._world = world
        self._node = node

    async def verify_autostart(self) -> api.Verification:
        return api.Verification(True, "its service starts at boot")

    async def verify_prerequisites(self, virtual_addresses: Collection[str]) -> api.Verification:
        return api.Verification(True, "what its service needs exists")

    async def list_used_paths(self) -> Sequence[str]:
        return [DATA_PATH]

    async def replace_writing_test(self) -> None:
        """Return None, because no simulated test writes."""

    async def find_restart_reason(self) -> str | None:
        return None

    async def verify_mounts(self, paths: Sequence[str]) -> api.Verification:
        if self._node in self._world.nodes_with_manual_mount:
            return api.Verification(False, f"{DATA_PATH} was mounted by hand", "add it to /etc/fstab")
        return api.Verification(True, f"{DATA_PATH} is in /etc/fstab")

    async def verify_boot_devices(self) -> api.Verification:
        return api.Verification(True, "no device is missing")

    async def find_security_fault(self) -> None:
        """Return None, because a simulated host has no security policy."""

    async def read_kernels(self) -> Kernels:
        return self._world.kernels_by_node.get(self._node, USUAL_KERNELS)

    async def find_reboot_reason(self) -> str | None:
        return None

    async def read_file_stamp(self, paths: Sequence[str]) -> str:
        if self._node in self._world.nodes_with_closed_folder:
            return "permission denied"
        balancer = self._world.balancers.get(self._node)
        error = balancer.config_error if balancer else self._world.config_error_by_node.get(self._node)
        return f"{error} {self._node in self._world.nodes_with_manual_mount} {await self.read_kernels()}"

    async def has_hidden_files(self, paths: Sequence[str]) -> bool:
        return self._node in self._world.nodes_with_closed_folder
