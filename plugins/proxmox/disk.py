"""One drive of a virtual machine as the disk of a node."""

import re

from console.api import Context, Permission, clean
from plugins._shared.disk.port import NodeDisk
from plugins._shared.host.facts import ReadError

from .guest import Guest, GuestSettings

DRIVE_PATTERN = re.compile(r"([A-Za-z][\w.-]*):.*,size=(\d+(?:\.\d+)?)([KMGT]?)(?:,|$)")
"""Storage and size in a value such as `local-lvm:vm-101-disk-1,iothread=1,size=32G`."""
BYTES_PER_UNIT = {"": 1, "K": 2**10, "M": 2**20, "G": 2**30, "T": 2**40}
DISK_ROLE = ("WatchkeeperDisk", "VM.Audit VM.Config.Disk Datastore.AllocateSpace")


class _Drive:
    def __init__(self, guest: Guest, name: str) -> None:
        self._guest = guest
        self._name = name

    async def read_size(self) -> int:
        return (await self._read())[1]

    async def grow(self, size_bytes: int) -> None:
        await self._guest.run_task("resize", form=self._make_form(size_bytes), method="PUT")

    def format_command(self, size_bytes: int) -> str:
        return self._guest.format_request("resize", form=self._make_form(size_bytes), method="PUT")

    async def list_permissions(self) -> tuple[Permission, ...]:
        try:
            storage, _ = await self._read()
        except ReadError as problem:  # the token may have no role yet
            granted = self._guest.list_grant_commands(*DISK_ROLE)
            missing = f"the storage of {self._name} is unknown ({problem}): enter these lines, and ask again"
            return (*granted, Permission(where=granted[0].where, problem=missing))
        return self._guest.list_grant_commands(*DISK_ROLE, f"/storage/{storage}")

    async def _read(self) -> tuple[str, int]:
        """Return the storage of the drive and its size in bytes. Raises ReadError."""
        config = await self._guest.read("config", current="1")
        if config.get("lock"):
            raise ReadError(f"the machine is locked ({clean(str(config['lock']))})")
        if not (drive := DRIVE_PATTERN.match(str(config.get(self._name)))):
            raise ReadError(f"the machine has no drive {self._name} on a storage of Proxmox: correct `drive`")
        return drive[1], int(float(drive[2]) * BYTES_PER_UNIT[drive[3]])

    def _make_form(self, size_bytes: int) -> dict[str, str]:
        return {"disk": self._name, "size": f"{size_bytes // BYTES_PER_UNIT['M']}M"}


class ProxmoxDisk(NodeDisk):
    """Enlarges a drive of a running machine, and the layers on it."""

    class Settings(GuestSettings, kw_only=True, forbid_unknown_fields=True):
        """The `disk` table of a node."""

        drive: str
        """Its name in the configuration of the machine, such as `scsi1`."""
        device: str = ""
        """Its path inside the node; needed if several disks have the same size."""
        node_sudo: bool = True
        """Run the commands inside the node with `sudo -n`."""

        def __post_init__(self) -> None:
            super().__post_init__()
            if not re.fullmatch(r"(scsi|virtio)\d+", self.drive):
                raise ValueError(f"drive {self.drive!r}: expected a SCSI or VirtIO drive, such as scsi1 or virtio0")

    def __init__(self, settings: Settings, context: Context) -> None:
        self._guest = Guest(settings, context.tunnel)
        super().__init__(context, _Drive(self._guest, settings.drive), sudo=settings.node_sudo, device=settings.device)

    async def close(self) -> None:
        await self._guest.close()
