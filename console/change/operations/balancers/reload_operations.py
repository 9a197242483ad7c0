"""Changes of servers that a load balancer cannot make while it runs: it gets new lines, and is reloaded.

Each is the operation for the running process, with the lines that replace it on some load balancers. So it has the same
proof and the same prediction, and the other load balancers get the usual commands.
"""

from collections.abc import Callable, Sequence
from contextlib import suppress

from console.base.values.immutable import Immutable
from console.change.operations.balancers.operations import ReloadBalancer
from console.change.operations.balancers.pool_state import list_closed_entries
from console.change.operations.pools.configuration_operations import LineEdit, WriteConfigLines
from console.change.operations.pools.operations import (
    AddServers,
    BackendServer,
    DeleteServers,
    RemoveSavedStates,
    SetWeights,
    apply_in_order,
    to_backend_server,
)
from console.change.values.operation import Operation
from console.cluster.snapshot import Health, PoolMember, Snapshot
from console.ports.protocols import Refused, Unclear
from console.watch.instances.plugin_instances import PluginInstances

Expectation = Callable[[BackendServer, PoolMember | None], bool]
"""Whether the running process has the change of one entry."""


class EditAndReload(Immutable, tag="EditAndReload"):
    """The lines that one load balancer gets, and loads."""

    edits: tuple[LineEdit, ...]

    @property
    def balancer(self) -> str:
        return self.edits[0].location.balancer

    @property
    def inverse(self) -> EditAndReload:
        return EditAndReload(tuple(edit.inverse for edit in self.edits))

    async def send(self, plugins: PluginInstances, is_loaded: Expectation) -> None:
        """Write the lines and reload, unless the process has the change already. Raises Refused or Unclear.

        If the reload is refused, the old lines return.
        """
        view = await plugins.get_balancer(self.balancer).look()
        if view.health is not Health.UP:
            raise Refused(f"cannot read the backends of {self.balancer}: {view.reason}")
        await WriteConfigLines(self.edits).apply(plugins)
        entries = {to_backend_server(entry): entry for entry in view.servers}
        if all(is_loaded(edit.location, entries.get(edit.location)) for edit in self.edits):
            return
        edited = {edit.location for edit in self.edits}
        kept = (e for e in view.servers if e.weight or to_backend_server(e) not in edited)
        try:
            await ReloadBalancer(self.balancer, list_closed_entries(kept)).apply(plugins)
        except Refused as refusal:
            try:
                await WriteConfigLines(self.inverse.edits).apply(plugins)
            except Refused as problem:
                raise Unclear(f"{refusal}; its new lines remain: {problem}") from None
            raise

    def format_command(self, plugins: PluginInstances) -> str:
        operations = WriteConfigLines(self.edits), ReloadBalancer(self.balancer, ())
        return "\n".join(operation.format_command(plugins) for operation in operations)


class AddServersByReload(AddServers, tag="AddServersByReload"):
    """Add a server in maintenance, through a disabled line where that is needed."""

    reloads: tuple[EditAndReload, ...] = ()

    @property
    def reloaded_balancers(self) -> tuple[str, ...]:
        return tuple(reload.balancer for reload in self.reloads)

    @property
    def _at_run_time(self) -> AddServers:
        specs = tuple(spec for spec in self.server_specs if spec.location.balancer not in self.reloaded_balancers)
        return AddServers(specs, self.best_effort)

    async def apply(self, plugins: PluginInstances) -> None:
        def is_present(_: BackendServer, entry: PoolMember | None) -> bool:
            return entry is not None

        await _apply_all(plugins, self._at_run_time, self.reloads, is_present, best_effort=self.best_effort)

    def format_command(self, plugins: PluginInstances) -> str:
        return _format_all(plugins, self._at_run_time, self.reloads)

    def predict_snapshot(self, snapshot: Snapshot) -> Snapshot:
        return _predict_lines(AddServers.predict_snapshot(self, snapshot), self.reloads)


class DeleteServersByReload(DeleteServers, tag="DeleteServersByReload"):
    """Delete a server that is in maintenance, through the removal of its line where that is needed."""

    reloads: tuple[EditAndReload, ...] = ()

    @property
    def reloaded_balancers(self) -> tuple[str, ...]:
        return tuple(reload.balancer for reload in self.reloads)

    @property
    def _at_run_time(self) -> DeleteServers:
        return DeleteServers(
            tuple(each for each in self.backend_servers if each.balancer not in self.reloaded_balancers)
        )

    async def apply(self, plugins: PluginInstances) -> None:
        await _apply_all(plugins, self._at_run_time, self.reloads, lambda _, entry: entry is None, best_effort=False)
        for reload in self.reloads:  # a later server of this name must not start in maintenance
            servers = tuple((edit.location.backend, edit.location.server) for edit in reload.edits)
            with suppress(Unclear):  # the next saved state removes the line too
                await RemoveSavedStates(reload.balancer, servers).apply(plugins)

    def format_command(self, plugins: PluginInstances) -> str:
        return _format_all(plugins, self._at_run_time, self.reloads)

    def predict_snapshot(self, snapshot: Snapshot) -> Snapshot:
        return _predict_lines(DeleteServers.predict_snapshot(self, snapshot), self.reloads)


class SetWeightsByReload(SetWeights, tag="SetWeightsByReload"):
    """Set the weight of a server, through its line where that is needed."""

    reloads: tuple[EditAndReload, ...] = ()

    @property
    def reloaded_balancers(self) -> tuple[str, ...]:
        return tuple(reload.balancer for reload in self.reloads)

    @property
    def _at_run_time(self) -> SetWeights:
        weights = tuple(pair for pair in self.weights if pair[0].balancer not in self.reloaded_balancers)
        return SetWeights(weights, self.best_effort)

    async def apply(self, plugins: PluginInstances) -> None:
        weights = dict(self.weights)

        def has_weight(location: BackendServer, entry: PoolMember | None) -> bool:
            return entry is not None and entry.weight == weights[location]

        await _apply_all(plugins, self._at_run_time, self.reloads, has_weight, best_effort=self.best_effort)

    def format_command(self, plugins: PluginInstances) -> str:
        return _format_all(plugins, self._at_run_time, self.reloads)


async def _apply_all(
    plugins: PluginInstances,
    at_run_time: Operation,
    reloads: Sequence[EditAndReload],
    is_loaded: Expectation,
    *,
    best_effort: bool,
) -> None:
    """Send the reloads one by one, so that a fault reaches only one load balancer; then the run-time commands."""
    await apply_in_order((reload.send(plugins, is_loaded) for reload in reloads), best_effort)
    await at_run_time.apply(plugins)


def _format_all(plugins: PluginInstances, at_run_time: Operation, reloads: Sequence[EditAndReload]) -> str:
    commands = [*(reload.format_command(plugins) for reload in reloads), at_run_time.format_command(plugins)]
    return "\n".join(filter(None, commands))


def _predict_lines(snapshot: Snapshot, reloads: Sequence[EditAndReload]) -> Snapshot:
    return WriteConfigLines(tuple(edit for reload in reloads for edit in reload.edits)).predict_snapshot(snapshot)
