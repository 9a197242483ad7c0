"""Changes of the load balancers' configuration, so that runtime changes survive a reload, and when they are needed."""

from collections.abc import Iterable, Mapping

from msgspec import field
from msgspec.structs import replace

from console.base.values.immutable import Immutable
from console.change.operations.pools.operations import (
    BackendServer,
    apply_in_order,
    mark_server_missing,
    update_pool_members,
)
from console.change.operations.pools.persist_option import LASTING_CHECK_NAME, NO, PERSIST_PARAMETER
from console.change.values.action import ParameterValue
from console.change.values.operation import Operation
from console.change.values.plan import Plan
from console.cluster.prediction import replace_named
from console.cluster.snapshot import PoolMember, Snapshot
from console.ports.protocols import LineChange, Persists
from console.watch.instances.plugin_instances import PluginInstances


def must_last(snapshot: Snapshot, parameters: Mapping[str, ParameterValue]) -> bool:
    """Whether a plan writes the configuration where that is needed, and is not safe if it cannot."""
    return snapshot.persists_changes and parameters.get(PERSIST_PARAMETER.name, NO) != NO


def promises_to_last(plan: Plan, snapshot: Snapshot) -> bool:
    """Whether the plan was confirmed as a lasting change."""
    return must_last(snapshot, plan.parameters) and all(check.name != LASTING_CHECK_NAME for check in plan.checks)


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
    writes_only_files = True
    edits: tuple[LineEdit, ...] = field(name="lines")
    best_effort: bool = field(name="thorough", default=False)
    """Whether it continues after a refusal, as a rollback must."""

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
        written = {edit.location for edit in self.edits if edit.before is None}
        snapshot = _predict_written_weights(snapshot, self.edits)
        for edit in self.edits:
            snapshot = _predict_line(snapshot, edit)
            if edit.after is None:
                snapshot = mark_server_missing(snapshot, edit.location, missing=False)
        return update_pool_members(
            snapshot, lambda key, entry: replace(entry, dynamic=False) if key in written else entry
        )

    def _group_changes(self) -> dict[str, list[LineChange]]:
        changes: dict[str, list[LineChange]] = {}
        for line in self.edits:
            change = LineChange(line.location.backend, line.location.server, line.before, line.after)
            changes.setdefault(line.location.balancer, []).append(change)
        return changes


def _predict_written_weights(snapshot: Snapshot, edits: Iterable[LineEdit]) -> Snapshot:
    """The snapshot in which the configuration has the running weight of each entry whose edit writes that."""
    new_lines = {(edit.location, edit.after) for edit in edits}
    locations = {location for location, _ in new_lines}

    def write_weight(key: BackendServer, entry: PoolMember) -> PoolMember:
        backend = snapshot.find_backend(key.balancer, key.backend) if key in locations else None
        line = backend.line_written(key.server) if backend else None
        is_written = line is not None and (key, line.format_with_weight(entry.weight)) in new_lines
        return replace(entry, written_weight=entry.weight) if is_written else entry

    return update_pool_members(snapshot, write_weight)


def _predict_line(snapshot: Snapshot, edit: LineEdit) -> Snapshot:
    """Return the snapshot after a line is disabled, enabled or removed. Only its plugin can predict other edits."""
    location = edit.location
    balancer = snapshot.find_balancer(location.balancer)
    backend = snapshot.find_backend(location.balancer, location.backend)
    line = backend.line_written(location.server) if backend else None
    if balancer is None or backend is None or line is None or edit.after not in (None, line.ready, line.maint):
        return snapshot
    written = [other for other in backend.written if other is not line]
    if edit.after is not None:
        written.insert(backend.written.index(line), replace(line, line=edit.after, is_disabled_by_hand=False))
    pools = tuple(replace(pool, written=tuple(written)) if pool is backend else pool for pool in balancer.pools)
    return replace(snapshot, balancers=replace_named(snapshot.balancers, balancer.name, pools=pools))
