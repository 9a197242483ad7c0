"""Finds out which differences of a new host the operator's own rights can correct."""

from msgspec.structs import replace

from console.base.system.tasks import run_together
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.installation import ComparedItemKind
from console.cluster.snapshot.preparation import Corrections, NeededFile, Preparation
from console.ports.host_preparation import EnablesAtBoot
from console.ports.protocols import Refused
from console.watch.instances.plugin_instances import PluginInstances


def compare_keys(snapshot: Snapshot, name: str) -> Preparation:
    """The keys that a new server needs. It gets none unless all other servers agree."""
    own = snapshot.find_installation(name)
    others = [installation for installation in snapshot.installations if installation is not own]
    files = []
    for key in (item for item in (own.items if own else ()) if item.kind is ComparedItemKind.KEY_FILE and item.value):
        values = {other.node: i.value for other in others for i in other.items if i.title == key.title and i.value}
        if set(values.values()) <= {key.value}:
            continue
        if len(set(values.values())) > 1 or "{node}" in key.path:
            return Preparation()
        files.append(NeededFile(path=key.path, source=next(iter(values)), source_path=key.path))
    return Preparation(corrections=Corrections(files=tuple(files)))


async def examine_files(plugins: PluginInstances, node: str, found: Preparation) -> Preparation:
    """Return the preparation with the backup that each file gets, or with the reason why one cannot be placed."""
    corrections = found.corrections
    if corrections is None or corrections.obstacle:
        return found
    try:
        files = await run_together(*(_examine_file(plugins, node, file) for file in corrections.files))
    except Refused as refusal:
        return replace(found, corrections=replace(corrections, obstacle=refusal.reason.problem))
    return replace(found, corrections=replace(corrections, files=tuple(files)))


async def _examine_file(plugins: PluginInstances, node: str, file: NeededFile) -> NeededFile:
    """Return the file with whether it is new, and the number of its backup. Raises Refused if it cannot be placed."""
    state = await plugins.open_files(node).describe(file.path)
    if not (file.owner or state.exists):
        raise Refused(f"{file.path} does not exist on {node}")
    if file.source:
        source = await plugins.open_files(file.source).describe(file.source_path)
        if not source.is_copyable:
            problem = "is missing, too large, or behind a link of another user"
            raise Refused(f"{file.source_path} on {file.source} {problem}")
        if state.is_public and not (source.is_public or file.mode):
            raise Refused(f"every user of {node} can read {file.path}, unlike on {file.source}")
    return replace(file, is_new=not state.exists, backup_number=state.free_backup_number)


async def list_units_to_enable(plugins: PluginInstances, node: str) -> tuple[str, ...]:
    """Return the units that must be enabled for a node to start at boot; none if it would still not start then."""
    services = plugins.list_services(node, EnablesAtBoot)
    try:
        answers = await run_together(*(service.is_disabled_at_boot() for service in services))
    except Refused:
        return ()
    return tuple(service.unit for service, is_disabled in zip(services, answers, strict=True) if is_disabled)
