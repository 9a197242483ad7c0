"""The edit with which the cluster file follows the cluster: a removed node leaves it, or a unit gets its new name.

1. An edit is shown and confirmed, and it is in the journal before the file is written.
2. There is none for a node with an unfinished run, which needs it, or for one through which others are reached.
"""

import asyncio
import difflib
import re
from collections.abc import Iterator
from pathlib import Path

from console.change.journal import Journal, events
from console.cluster.findings.unfinished_runs import RECOVERY_ADVICE, has_unfinished_run
from console.cluster.removed_nodes import find_reason_to_keep
from console.cluster.snapshot import Health, Node, Snapshot
from console.cluster.text import clean, format_name_suggestion, join_names
from console.config.clusterfile import ClusterFile, ClusterFileError
from console.config.editing import find_unwritable_reason, read_editable_text, replace_text
from console.config.node_edits import parse_text, remove_node, rename_units
from console.ports.secrets import hide_secrets
from console.system.error import OperatorError
from console.toml.textfile import decode_text
from console.values.immutable import Immutable

TABLE_START_PATTERN = re.compile(r"(?m)^(?=[ \t]*\[\[)")
HOST_SETTINGS = ("ssh", "host", "tunnel")
"""The settings that can name a node, to use its address."""


class FileUpdate(Immutable, kw_only=True):
    """One edit of the cluster file."""

    node: str
    title: str
    path: Path
    old_text: str
    new_text: str
    notes: tuple[str, ...]
    removed_nodes: tuple[str, ...] = ()

    @property
    def changed_lines(self) -> list[str]:
        """Each begins with - or +; without secrets."""
        old = _list_lines_of_changed_tables(self.old_text, self.new_text)
        new = _list_lines_of_changed_tables(self.new_text, self.old_text)
        _, _, *lines = difflib.unified_diff(old, new, n=0)
        changed = (line for line in lines if line[0] != "@" and line[1:].strip())
        return [clean(hide_secrets(f"{line[0]} {line[1:]}"), limit=1000) for line in changed]


def draft_file_update(file: ClusterFile, snapshot: Snapshot, name: str) -> FileUpdate:
    """The edit for this node, made from the file as it is on disk. Raises OperatorError."""
    node = snapshot.find_node(name)
    if node is None:
        suggestion = format_name_suggestion(name, [other.name for other in snapshot.nodes])
        raise OperatorError(f"There is no node '{name}' in the cluster file; {suggestion}`status` lists all")
    reason_to_keep = find_reason_to_keep(snapshot, node)
    if reason_to_keep and not node.renamed_units:
        raise OperatorError(f"No unit of {name} has a new name, and the cluster file still needs it: {reason_to_keep}")
    try:
        old_text = read_editable_text(file.path)
        stored = _decode(old_text, file)
        if reason_to_keep:
            title = f"update the unit of {name} in {file.path}"
            new_text = _rename_units(old_text, stored, node)
            notes: tuple[str, ...] = ("If your sudo rules name the old unit, run `watchkeeper config roles` next.",)
        else:
            title = f"remove {name} from {file.path}"
            new_text = _remove_node(old_text, snapshot, node)
            notes = tuple(_list_removal_notes(snapshot, node))
    except (OSError, ValueError) as error:
        reason = getattr(error, "strerror", None) or error
        raise ClusterFileError(f"Cannot update {name} in {file.path}: {reason}. Edit the file by hand") from None
    _decode(new_text, file)
    return FileUpdate(
        node=name,
        title=title,
        path=file.path,
        old_text=old_text,
        new_text=new_text,
        notes=notes,
        removed_nodes=() if reason_to_keep else (name,),
    )


async def save_file_update(update: FileUpdate, snapshot: Snapshot, journal: Journal) -> None:
    """Raises OperatorError."""
    if problem := await asyncio.to_thread(find_unwritable_reason, update.path):
        raise ClusterFileError(f"Cannot change {update.path}: {problem}. Ask its owner to make this edit")
    if not await asyncio.to_thread(_is_current, update, snapshot):
        raise OperatorError("The cluster or its file has changed since this edit was shown. Open it again")
    edit = events.FileEdited(message=update.title, lines="\n".join(update.changed_lines))
    await journal.write(edit, target=update.node)
    await asyncio.to_thread(replace_text, update.path, update.old_text, update.new_text)


def _is_current(update: FileUpdate, snapshot: Snapshot) -> bool:
    for node in filter(None, map(snapshot.find_node, update.removed_nodes)):
        if find_reason_to_keep(snapshot, node) or has_unfinished_run(snapshot, node.name):
            return False
    try:
        return read_editable_text(update.path) == update.old_text
    except (OSError, ValueError):
        return False


def _list_lines_of_changed_tables(text: str, other_text: str) -> list[str]:
    """A comparison of whole texts would mix up the equal lines of neighbouring nodes."""
    other_tables = set(TABLE_START_PATTERN.split(other_text))
    return "".join(table for table in TABLE_START_PATTERN.split(text) if table not in other_tables).splitlines()


def _decode(text: str, file: ClusterFile) -> ClusterFile:
    return ClusterFile.decode(decode_text(text.encode("utf-8", "surrogateescape")), file.path, file.plugins)


def _rename_units(text: str, file: ClusterFile, node: Node) -> str:
    for table in file.table.nodes:
        if table.name == node.name:
            return rename_units(text, table, dict(node.renamed_units))
    raise ValueError(f"it has no node {node.name}")


def _remove_node(text: str, snapshot: Snapshot, node: Node) -> str:
    if has_unfinished_run(snapshot, node.name):
        raise OperatorError(f"Cannot remove {node.name} from the cluster file: a run is unfinished; {RECOVERY_ADVICE}")
    edited = remove_node(text, node.name)
    if node.name != node.address and node.name in _list_host_names(parse_text(edited)):
        raise ValueError(f"another table reaches a host by the name {node.name}, and needs its address")
    return edited


def _list_host_names(value: object, key: str = "") -> Iterator[str]:
    if isinstance(value, dict):
        for own_key, item in value.items():
            yield from _list_host_names(item, own_key)
    elif isinstance(value, list):
        for item in value:
            yield from _list_host_names(item, key)
    elif isinstance(value, str) and key in HOST_SETTINGS:
        yield from re.split(r"[\s,@:/]+", value)


def _list_removal_notes(snapshot: Snapshot, node: Node) -> Iterator[str]:
    yield f"The console will no longer watch {node.name}. Nothing is changed on its host."
    if "member" in node.roles:
        yield "Make sure that its mongod does not start again: its data is out of date."
    if "app" in node.roles and (unread := [b.name for b in snapshot.balancers if b.health is not Health.UP]):
        yield f"It may still be in a backend of {join_names(unread)}, which cannot be read."
