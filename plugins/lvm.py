"""LVM: the disk of a node is a logical volume, which grows into the free space of its group."""

import msgspec

from console.api import Context
from plugins._shared.disk.port import NodeDisk


class LvmDisk(NodeDisk):
    """Enlarges the logical volume and the file system of the data directory."""

    skips_layers_below_lvm = True

    class Settings(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
        """The `disk` table of a node."""

        node_sudo: bool = True
        """Run the commands inside the node with `sudo -n`."""

    def __init__(self, settings: Settings, context: Context) -> None:
        super().__init__(context, None, sudo=settings.node_sudo)


PROVIDES = {"disk": LvmDisk}
