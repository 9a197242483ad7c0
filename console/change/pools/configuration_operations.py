"""Changes of the load balancers' configuration, so that runtime changes survive a reload."""

from console.change.model.operation import Op
from console.change.pools.operations import BackendServer, in_order, mark_missing
from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import Snapshot
from console.ports.instances import PluginInstances
from console.ports.protocols import LineChange, Persists


class Rewrite(Immutable):
    """The line of a server in one backend, before and after the change; None: no line."""

    place: BackendServer
    before: str | None
    after: str | None


class WriteLines(Immutable, Op, tag="WriteLines"):
    """Write the lines of servers to the configuration of their load balancers, without a reload."""

    causes_election = False
    lines: tuple[Rewrite, ...]
    thorough: bool = False
    """Continue after a refusal; for a rollback."""

    @property
    def undo(self) -> "WriteLines":
        """The operation that restores the previous lines."""
        return WriteLines(tuple(Rewrite(one.place, one.after, one.before) for one in self.lines), thorough=True)

    async def apply(self, reach: PluginInstances) -> None:
        writes = (reach.require(Persists, name).write_lines(changes) for name, changes in self._by_balancer().items())
        await in_order(writes, self.thorough)

    def command(self, reach: PluginInstances) -> str:
        return "\n".join(
            f"{balancer}: {line}"
            for balancer, changes in self._by_balancer().items()
            for line in reach.require(Persists, balancer).write_lines_command(changes).splitlines()
        )

    def predict(self, snapshot: Snapshot) -> Snapshot:
        for line in self.lines:
            if line.after is None:
                snapshot = mark_missing(snapshot, line.place, missing=False)
        return snapshot

    def _by_balancer(self) -> dict[str, list[LineChange]]:
        found: dict[str, list[LineChange]] = {}
        for one in self.lines:
            change = LineChange(one.place.backend, one.place.server, one.before, one.after)
            found.setdefault(one.place.balancer, []).append(change)
        return found
