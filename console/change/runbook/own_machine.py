"""The machine of the cluster on which this console runs. Its reboot ends the console, so it comes last."""

from console.base.system.process import read_boot_id
from console.cluster.snapshot import Snapshot


def find_own_machine(snapshot: Snapshot) -> str | None:
    """Return the machine with this console's boot ID. If several have it, they are containers or a lab: none counts."""
    boot_id = read_boot_id()
    names = {node.machine_name for node in snapshot.nodes if boot_id and node.boot_id == boot_id}
    return names.pop() if len(names) == 1 else None
