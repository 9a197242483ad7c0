"""The edit with which the cluster file follows the cluster: a node joins or leaves, or a unit gets its new name.

1. An edit is shown and confirmed, and it is in the journal before the file is written.
2. There is none for a node with an unfinished run, which needs it, or for one through which others are reached.
"""

import asyncio
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Self

from console.base.secrets import hide_secrets
from console.base.system.error import OperatorError
from console.base.system.files import find_unwritable_reason
from console.base.toml.textfile import decode_text
from console.base.values.immutable import Immutable
from console.base.values.text import clean, format_name_suggestion, join_names
from console.change.journal import Journal, events
from console.cluster.findings.unfinished_runs import RECOVERY_ADVICE, has_unfinished_run
from console.cluster.identity.typed_names import can_take_role
from console.cluster.removed_nodes import describe_possible_clients, find_reason_to_keep
from console.cluster.routing.balancer_clients import has_clients
from console.cluster.snapshot import Health, Node, Snapshot
from console.config.balancer_edits import add_balancer
from console.config.changed_lines import list_changed_lines
from console.config.clusterfile import ClusterFile, ClusterFileError
from console.config.editing import append_node, encode_for_file, read_editable_text, replace_text
from console.config.node_edits import remove_node, rename_units, set_node_value
from console.config.node_references import is_used_as_host, remove_references
from console.ports.protocols import Shells
from console.watch.inspection.new_node import choose_machine_name, choose_node_name, draft_node_table, require_address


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
        """The lines that the edit changes, without secrets."""
        return [clean(hide_secrets(line), limit=1000) for line in list_changed_lines(self.old_text, self.new_text)]


class FileDraft:
    """An edit in the making, of the file as it is on disk. Errors within its block become a ClusterFileError."""

    def __init__(self, file: ClusterFile, node: str) -> None:
        self._stored = file
        self._node = node
        self._removed_nodes: list[str] = []
        try:
            self._old_text = read_editable_text(file.path)
        except (OSError, ValueError) as error:
            raise self._explain(error) from None
        self.text = self._old_text

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        if isinstance(error, ValueError) and not isinstance(error, OperatorError):
            raise self._explain(error) from None

    @property
    def file(self) -> ClusterFile:
        """The cluster file with the changes so far."""
        return self._decode()

    def remove_nodes(self, snapshot: Snapshot, names: Iterable[str], successor_by_role: Mapping[str, str]) -> None:
        """Remove these nodes, and the references to them. Raises OperatorError if one is still needed."""
        nodes = list(filter(None, map(snapshot.find_node, names)))
        for node in nodes:
            if obstacle := _find_obstacle_to_removal(snapshot, node):
                raise OperatorError(f"Cannot remove {node.name} from the cluster file: {obstacle}")
            self.text = remove_node(remove_references(self.text, self.file, node.name, successor_by_role), node.name)
            self._removed_nodes.append(node.name)
        for node in nodes:
            if node.name != node.address and is_used_as_host(self.text, node.name):
                raise ValueError(f"another table reaches a host by the name {node.name}, and needs its address")

    def finish(self, title: str, notes: Iterable[str]) -> FileUpdate:
        self._decode()
        try:
            encode_for_file(self._stored.path, self.text)
        except (OSError, ValueError) as error:
            raise self._explain(error) from None
        return FileUpdate(
            node=self._node,
            title=title,
            path=self._stored.path,
            old_text=self._old_text,
            new_text=self.text,
            notes=tuple(notes),
            removed_nodes=tuple(self._removed_nodes),
        )

    def _decode(self) -> ClusterFile:
        text = decode_text(self.text.encode())
        return ClusterFile.decode(text, self._stored.path, self._stored.plugins)

    def _explain(self, error: Exception) -> ClusterFileError:
        reason = getattr(error, "strerror", None) or error
        return ClusterFileError(f"Cannot update {self._node} in {self._stored.path}: {reason}. Edit the file by hand")


def draft_file_update(file: ClusterFile, snapshot: Snapshot, name: str) -> FileUpdate:
    """The edit for this node. If it names a machine whose nodes have all left, they leave together.

    Raises OperatorError.
    """
    node = snapshot.find_node(name)
    if node is None:
        suggestion = format_name_suggestion(name, [other.name for other in snapshot.nodes])
        raise OperatorError(f"There is no node '{name}' in the cluster file; {suggestion}`status` lists all")
    reason_to_keep = _find_reason_to_keep_unreplaced(snapshot, node)
    with FileDraft(file, name) as draft:
        if node.renamed_units and (reason_to_keep or node.is_spare or "balancer" in node.roles):
            draft.text = _rename_units(draft.text, draft.file, node)
            note = "If your sudo rules name the old unit, run `watchkeeper config roles` next."
            return draft.finish(f"update the unit of {name} in {file.path}", [note])
        if node.is_spare and _has_joined(snapshot, name):
            draft.text = set_node_value(draft.text, name, "spare", None)
            note = f"The console will then warn you if {name} drops out of the cluster."
            return draft.finish(f"mark {name} as in use in {file.path}", [note])
        if reason_to_keep:
            problem = f"No unit of {name} has a new name, and the cluster file still needs it"
            raise OperatorError(f"{problem}: {reason_to_keep}")
        nodes = [other for other in snapshot.nodes if other is node or other.machine == name]
        if any(_find_reason_to_keep_unreplaced(snapshot, other) for other in nodes):
            nodes = [node]
        names = [each.name for each in nodes]
        draft.remove_nodes(snapshot, names, {})
        return draft.finish(f"remove {join_names(names)} from {file.path}", _list_removal_notes(snapshot, nodes))


async def draft_new_balancer(file: ClusterFile, shells: Shells | None, host: str, domain: str) -> FileUpdate:
    """The tables for one more load balancer, made from those of the last one. Raises OperatorError."""
    if not file.layout.balancers:
        raise OperatorError(f"{file.path} has no load balancer whose settings could be used. Run `watchkeeper init`")
    machine = choose_machine_name(host)
    is_further_role = can_take_role(file.layout, machine, "balancer")
    name = choose_node_name(machine, "balancer", file.layout.names) if is_further_role else machine
    address = await require_address(file, shells, "balancer", host)
    with FileDraft(file, name) as draft:
        node = draft_node_table(draft.file, "balancer", f"{name}={address}", domain, machine=machine)
        draft.text = append_node(draft.text, node.toml_text)
        draft.text = add_balancer(draft.text, draft.file, name, like=file.layout.balancers[-1].name)
        note = f"The console will connect to {name}, and make each change of a server there too."
        return draft.finish(f"add the load balancer {name} to {file.path}", [note])


async def save_file_update(update: FileUpdate, snapshot: Snapshot, journal: Journal) -> None:
    """Record a confirmed edit in the journal, and write it. Raises OperatorError if it is outdated or impossible."""
    if problem := await asyncio.to_thread(find_unwritable_reason, update.path):
        raise ClusterFileError(f"Cannot change {update.path}: {problem}. Its owner can make this edit by hand")
    if not await asyncio.to_thread(_is_current, update, snapshot):
        raise OperatorError("The cluster or its file has changed since this edit was shown. Open it again")
    edit = events.FileEdited(message=update.title, lines="\n".join(update.changed_lines))
    await journal.write(edit, target=update.node)
    await asyncio.to_thread(replace_text, update.path, update.old_text, update.new_text)


def _is_current(update: FileUpdate, snapshot: Snapshot) -> bool:
    nodes = filter(None, map(snapshot.find_node, update.removed_nodes))
    if any(_find_obstacle_to_removal(snapshot, node) for node in nodes):
        return False
    try:
        return read_editable_text(update.path) == update.old_text
    except OSError, ValueError:
        return False


def _rename_units(text: str, file: ClusterFile, node: Node) -> str:
    for table in file.table.nodes:
        if table.name == node.name:
            return rename_units(text, table, dict(node.renamed_units))
    raise ValueError(f"it has no node {node.name}")


def _has_joined(snapshot: Snapshot, name: str) -> bool:
    member = snapshot.find_member(name)
    return bool(snapshot.find_app_server(name) or snapshot.find_balancer(name) or (member and member.configured))


def _find_reason_to_keep_unreplaced(snapshot: Snapshot, node: Node) -> str | None:
    """Return why a node without a successor must stay in the cluster file; None if it may leave.

    Nobody has moved the clients of such a load balancer, so it must be known to have none.
    """
    if reason := find_reason_to_keep(snapshot, node):
        return reason
    balancer = snapshot.find_balancer(node.name)
    if balancer and has_clients(snapshot, balancer) is not False:
        return describe_possible_clients(snapshot, node.name)
    return None


def _find_obstacle_to_removal(snapshot: Snapshot, node: Node) -> str | None:
    if has_unfinished_run(snapshot, node.name):
        return f"a run is unfinished; {RECOVERY_ADVICE}"
    return find_reason_to_keep(snapshot, node)


def _list_removal_notes(snapshot: Snapshot, nodes: Sequence[Node]) -> Iterator[str]:
    names = [node.name for node in nodes]
    roles = {role for node in nodes for role in node.roles if not node.is_spare}
    unread = [each.name for each in snapshot.balancers if each.health is not Health.UP and each.name not in names]
    yield f"The console will no longer watch {join_names(names)}. Nothing is changed on its host."
    if "member" in roles:
        yield "Make sure that its mongod does not start again: its data is out of date."
    if "balancer" in roles:
        yield "Make sure that it gets no clients again: it will miss every drain."
    if "app" in roles and unread:
        yield f"It may still be in a backend of {join_names(unread)}, which cannot be read."
