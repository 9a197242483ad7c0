"""Copies a file of a runbook to a host, and proves that copy and its reversal."""

from console.base.values.immutable import Immutable
from console.change.values.evaluation import make_failed_inspection_result
from console.change.values.operation import NoSnapshotEffectMixin, Operation
from console.change.values.proof import Proof, ProofResult, is_outdated
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.preparation import BACKUP_FOLDER, NeededFile
from console.cluster.snapshot.questions import BackupQuestion, CopyQuestion
from console.ports.protocols import Refused
from console.watch.inspection.file_copies import open_real_files, read_source
from console.watch.instances.plugin_instances import PluginInstances


class CopyFile(Immutable, NoSnapshotEffectMixin, Operation, tag="CopyFile"):
    """Replace a file on a host by one of the console's machine, and keep the former one."""

    causes_election = False
    needs_new_run = True
    node: str
    source: str
    file: NeededFile
    source_mark: str
    """The version of the source for which the plan was made. Both marks are as in `FileComparison`."""
    present_mark: str | None

    @property
    def used_machine(self) -> str | None:
        return self.node

    async def apply(self, plugins: PluginInstances) -> None:
        files = await open_real_files(plugins, self.node)
        source = await read_source(self.source)
        if source.mark != self.source_mark:
            raise Refused(f"{self.source} has changed since this plan was made. Read the plan again")
        await files.place(self.file, source.content)

    def format_command(self, plugins: PluginInstances) -> str:
        file = self.file
        backup = file.backup_path if file.backup_number else f"a file below {BACKUP_FOLDER}"
        keep = () if file.is_new else (f"{self.node}: as root, keep {file.path} as {backup}",)
        rights = f"owner {file.owner} and mode {file.mode}"
        return "\n".join((*keep, f"{self.node}: as root, give {file.path} {rights}, and the content of {self.source}"))

    def list_changed_lines(self, plugins: PluginInstances) -> tuple[str, ...]:
        return plugins.changed_lines.get((self.present_mark, self.source_mark), ())

    def list_cluster_references(self) -> tuple[object, ...]:
        return (self.node,)


class FileIsCopied(Immutable, Proof, tag="FileIsCopied"):
    """The file on the host has the content of its source, and the wanted owner and mode."""

    copy: CopyQuestion

    @property
    def description(self) -> str:
        return f"{self.copy.path} on {self.copy.node} has this content, owner and mode"

    @property
    def question(self) -> CopyQuestion:
        return self.copy

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        inspection = snapshot.get_inspection(self.copy)
        if inspection.answer is None or is_outdated(inspection.age_s, since_s):
            return make_failed_inspection_result(inspection)
        place = f"{self.copy.path} on {self.copy.node}"
        if inspection.answer.is_unchanged:
            return ProofResult(True, f"{place} equals {self.copy.source}")
        return ProofResult(False, f"{place} differs from {self.copy.source}")


class FileIsRestored(Immutable, Proof, tag="FileIsRestored"):
    """The host keeps no former file any more. It deletes that only after it is back at its path."""

    backup: BackupQuestion

    @property
    def description(self) -> str:
        return f"{self.backup.path} on {self.backup.node} is as before"

    @property
    def question(self) -> BackupQuestion:
        return self.backup

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        inspection = snapshot.get_inspection(self.backup)
        if inspection.answer is None or is_outdated(inspection.age_s, since_s):
            return make_failed_inspection_result(inspection)
        if inspection.answer.is_passed:
            return ProofResult(False, f"{self.backup.path} on {self.backup.node} is not restored", is_unchanged=True)
        return ProofResult(True, self.description)
