"""The operations that prepare a new host, and their proofs. A plan has the paths of keys, and never their content.

A run that is taken over has its plan from the database. So nothing here relies on a plan alone: a file is placed only
if this console finds that the host needs it, and a unit must be one of the node's own.
"""

from abc import abstractmethod
from collections.abc import Iterable
from functools import reduce
from typing import ClassVar

from msgspec.structs import replace

from console.base.values.immutable import Immutable
from console.change.operations.nodes.operations import StartOrStopService
from console.change.values.evaluation import evaluate_health, make_failed_inspection_result
from console.change.values.operation import NoSnapshotEffectMixin, Operation
from console.change.values.plan import Step
from console.change.values.proof import Proof, ProofResult, is_outdated, make_no_data_result
from console.cluster.removed_nodes import is_in_use
from console.cluster.snapshot import AppServer, ServiceState, Snapshot, SpareMember
from console.cluster.snapshot.preparation import NeededFile
from console.cluster.snapshot.questions import Inspection, NewHostFacts, NewMemberQuestion, NewServerQuestion, Question
from console.ports.host_preparation import EnablesAtBoot
from console.ports.protocols import Refused, Verb
from console.watch.instances.plugin_instances import PluginInstances

MAX_COMPARISON_AGE_S = 45.0
"""The age up to which a comparison of the host counts.

It is made right before its step. But its age counts from its beginning, and it has many reads.
"""


class NewHostMixin(NoSnapshotEffectMixin):
    """The base of an operation on the host of a node that has not joined yet."""

    __slots__ = ()
    causes_election: ClassVar[bool] = False
    node: str

    @property
    def used_machine(self) -> str | None:
        return self.node

    def list_cluster_references(self) -> tuple[object, ...]:
        return (self.node,)


class PlaceFile(Immutable, NewHostMixin, Operation, tag="PlaceFile"):
    """Copy or write a file, or create a folder."""

    node: str
    file: NeededFile

    async def apply(self, plugins: PluginInstances) -> None:
        file = self.file
        content = "".join(f"{line}\n" for line in file.lines).encode()
        if file.source:
            content = await plugins.open_files(file.source).read(file.source_path)
        elif file.edits:
            content = self._edit(await plugins.open_files(self.node).read(file.path))
        await plugins.open_files(self.node).place(file, content)

    def _edit(self, content: bytes) -> bytes:
        """Return the content with the planned edits. Raises Refused if they no longer fit."""
        try:
            return reduce(lambda text, edit: edit.apply(text), self.file.edits, content.decode()).encode()
        except ValueError:
            raise Refused(f"{self.file.path} on {self.node} has changed since this plan was made") from None

    def format_command(self, plugins: PluginInstances) -> str:
        file = self.file
        if file.is_folder:
            return f"{self.node}: as root, create the folder {file.path} for {file.owner}"
        rights = f"owner {file.owner} and mode {file.mode}" if file.owner else "its present owner and mode"
        content = f"the content of {file.source}:{file.source_path}" if file.source else "these lines:"
        backup = () if file.is_new else (f"{self.node}: as root, keep {file.path} as {file.backup_path}",)
        if file.edits:
            changes = dict.fromkeys(f"  {edit.description}" for edit in file.edits)
            return "\n".join((*backup, f"{self.node}: as root, change only this in {file.path}:", *changes))
        write = f"{self.node}: as root, give {file.path} {rights}, and {content}"
        return "\n".join((*backup, write, *(f"  {line}" for line in file.lines)))


class RestoreFile(Immutable, NewHostMixin, Operation, tag="RestoreFile"):
    """Reverse `PlaceFile`."""

    node: str
    file: NeededFile

    async def apply(self, plugins: PluginInstances) -> None:
        await plugins.open_files(self.node).restore(self.file)

    def format_command(self, plugins: PluginInstances) -> str:
        file = self.file
        change = f"remove {file.path}" if file.is_new else f"rename {file.backup_path} to {file.path}"
        return f"{self.node}: as root, {change}"


class SetStartAtBoot(Immutable, NewHostMixin, Operation, tag="SetStartAtBoot"):
    """Enable or disable one unit of a node."""

    node: str
    unit: str
    is_enabled: bool

    async def apply(self, plugins: PluginInstances) -> None:
        await self._find_service(plugins).set_start_at_boot(is_enabled=self.is_enabled)

    def format_command(self, plugins: PluginInstances) -> str:
        return f"{self.node}: {self._find_service(plugins).start_at_boot_command(is_enabled=self.is_enabled)}"

    def _find_service(self, plugins: PluginInstances) -> EnablesAtBoot:
        for service in plugins.list_services(self.node, EnablesAtBoot):
            if service.unit == self.unit:
                return service
        raise Refused(f"{self.unit} is no unit of {self.node} in the cluster file")


class TurnUnusedService(Immutable, NewHostMixin, Operation, tag="TurnUnusedService"):
    """Start or stop a service that has no clients, so that no other node has to take over its work."""

    node: str
    verb: Verb
    is_tested: bool = False
    """Whether the tests of a stop apply. They would fail for a configuration that the plan is about to replace."""

    @property
    def tested_stop(self) -> str | None:
        return self.node if self.is_tested else None

    @property
    def watched_service(self) -> str | None:
        return self.node if self.verb == "start" else None

    async def apply(self, plugins: PluginInstances) -> None:
        await StartOrStopService(self.node, self.verb).apply(plugins)

    def format_command(self, plugins: PluginInstances) -> str:
        return StartOrStopService(self.node, self.verb).format_command(plugins)


class NeededFileMixin:
    """The base of a proof that compares a new host with its peers again."""

    __slots__ = ()
    node: str
    role: str
    file: NeededFile

    @property
    def question(self) -> Question:
        return make_join_question(self.node, self.role)

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        inspection = get_join_inspection(snapshot, self.node, self.role)
        found = inspection.answer.preparation if inspection.answer else None
        if found is None or is_outdated(inspection.age_s, since_s):
            return make_failed_inspection_result(inspection)
        if found.corrections is None:
            return ProofResult(False, "; ".join(found.differences) or f"the peers of {self.node} differ")
        needed = next((file for file in found.corrections.files if file.path == self.file.path), None)
        return self.compare(needed, found.corrections.obstacle)

    @abstractmethod
    def compare(self, needed: NeededFile | None, obstacle: str) -> ProofResult:
        """The result for what the host now needs at that path."""


class FileIsNeeded(Immutable, NeededFileMixin, Proof, tag="FileIsNeeded"):
    """The host still needs exactly the file that was confirmed."""

    node: str
    role: str
    file: NeededFile

    @property
    def description(self) -> str:
        return f"{self.node} still needs this {self.file.path}"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        return NeededFileMixin.evaluate(self, snapshot, max(since_s, MAX_COMPARISON_AGE_S))

    def compare(self, needed: NeededFile | None, obstacle: str) -> ProofResult:
        # An interrupted attempt may have made the backup, so that the next number is free now.
        is_same = needed and replace(needed, backup_number=self.file.backup_number) == self.file
        if needed and is_same and needed.edits == self.file.edits and not obstacle:
            return ProofResult(True, self.description)
        return ProofResult(False, obstacle or f"{self.file.path} on {self.node} has changed since this plan was made")


class FileIsInPlace(Immutable, NeededFileMixin, Proof, tag="FileIsInPlace"):
    """The comparison with the peers finds nothing wrong with the file."""

    node: str
    role: str
    file: NeededFile

    @property
    def description(self) -> str:
        return f"{self.file.path} on {self.node} fits its peers"

    def compare(self, needed: NeededFile | None, obstacle: str) -> ProofResult:
        if needed:
            return ProofResult(False, f"{self.file.path} on {self.node} does not fit its peers")
        return ProofResult(True, self.description)


class StartsAtBoot(Immutable, Proof, tag="StartsAtBoot"):
    """The service manager reports no reason why this unit would not start at boot."""

    node: str
    unit: str

    @property
    def description(self) -> str:
        return f"{self.unit} on {self.node} starts at boot"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        node = snapshot.find_node(self.node)
        if node is None or node.service_state is ServiceState.UNKNOWN or is_outdated(node.service_state_age_s, since_s):
            return make_no_data_result(f"on the service of {self.node}")
        if not {self.unit, f"{self.unit}.service"}.isdisjoint(node.boot_problem.split()):
            return ProofResult(False, node.boot_problem)
        return ProofResult(True, self.description)


class NewNodeAnswers(Immutable, Proof, tag="NewNodeAnswers"):
    """A new member or server answers the console, so that the remaining checks can be made."""

    node: str

    @property
    def description(self) -> str:
        return f"{self.node} answers"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        parts: tuple[SpareMember | AppServer, ...] = (*snapshot.spare_members, *snapshot.spare_servers)
        joined = snapshot.find_member(self.node) or snapshot.find_app_server(self.node)
        part = next((each for each in parts if each.name == self.node), joined)
        return evaluate_health(self.node, part, since_s, self.description)


def make_join_question(node: str, role: str) -> NewServerQuestion | NewMemberQuestion:
    return NewServerQuestion(node) if role == "app" else NewMemberQuestion(node)


def get_join_inspection(snapshot: Snapshot, node: str, role: str) -> Inspection[NewHostFacts]:
    """Return what the host of a new server or member lacks."""
    question: Question = make_join_question(node, role)
    return snapshot.get_inspection(question)


def is_unused(snapshot: Snapshot, name: str) -> bool:
    """Whether the node is known to be in no backend, and not in the replica set."""
    node = snapshot.find_node(name)
    return node is not None and not any(is_in_use(snapshot, name, role) for role in node.roles)


def restarts_new_node(steps: Iterable[Step]) -> bool:
    return any(isinstance(step.op, TurnUnusedService) for step in steps)


def enables_start_at_boot(steps: Iterable[Step]) -> bool:
    return any(isinstance(step.op, SetStartAtBoot) for step in steps)


def list_placed_paths(steps: Iterable[Step]) -> list[str]:
    return [step.op.file.path for step in steps if isinstance(step.op, PlaceFile)]
