"""Changes of the load balancers' configuration, so that runtime changes survive a reload."""

from msgspec import field

from console.change.operations.pools.operations import BackendServer, apply_in_order, mark_server_missing
from console.change.values.operation import Operation
from console.cluster.snapshot import Snapshot
from console.instances.plugin_instances import PluginInstances
from console.ports.protocols import LineChange, Persists
from console.values.immutable import Immutable


class LineEdit(Immutable, tag="Rewrite"):
    """The line of a server in one backend, before and after the change; None: no line."""

    location: BackendServer = field(name="place")
    before: str | None
    after: str | None

    @property
    def inverse(self) -> LineEdit:
        """The edit that restores the previous line."""
        return LineEdit(self.location, self.after, self.before)


class WriteConfigLines(Immutable, Operation, tag="WriteLines"):
    """Write the lines of servers to the configuration of their load balancers, without a reload."""

    causes_election = False
    edits: tuple[LineEdit, ...] = field(name="lines")
    best_effort: bool = field(name="thorough", default=False)
    """Continue after a refusal; for a rollback."""

    @property
    def changed_balancers(self) -> tuple[str, ...]:
        return tuple(edit.location.balancer for edit in self.edits)

    async def apply(self, plugins: PluginInstances) -> None:
        writes = (
            plugins.require_capability(Persists, name).write_lines(lines)
            for name, lines in self._group_changes().items()
        )
        await apply_in_order(writes, self.best_effort)

    def format_command(self, plugins: PluginInstances) -> str:
        return "\n".join(
            f"{balancer}: {line}"
            for balancer, changes in self._group_changes().items()
            for line in plugins.require_capability(Persists, balancer).write_lines_command(changes).splitlines()
        )

    def predict_snapshot(self, snapshot: Snapshot) -> Snapshot:
        for line in self.edits:
            if line.after is None:
                snapshot = mark_server_missing(snapshot, line.location, missing=False)
        return snapshot

    def _group_changes(self) -> dict[str, list[LineChange]]:
        changes: dict[str, list[LineChange]] = {}
        for line in self.edits:
            change = LineChange(line.location.backend, line.location.server, line.before, line.after)
            changes.setdefault(line.location.balancer, []).append(change)
        return changes
