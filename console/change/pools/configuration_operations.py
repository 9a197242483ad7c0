"""Changes of the load balancers' configuration, so that runtime changes survive a reload."""

from functools import partial

from console.change.pools.operations import BackendServer, in_order
from console.cluster.base.immutable import Immutable
from console.ports.instances import PluginInstances
from console.ports.protocols import LineChange, Persists, Refused


class Rewrite(Immutable):
    """The line of a server in one backend, before and after the change; None: no line."""

    place: BackendServer
    before: str | None
    after: str | None


class WriteLines(Immutable):
    """Write the lines of servers to the configuration of their load balancers, without a reload."""

    lines: tuple[Rewrite, ...]
    thorough: bool = False
    """Continue after a refusal; for a rollback."""

    @property
    def undo(self) -> "WriteLines":
        """The operation that restores the previous lines."""
        return WriteLines(tuple(Rewrite(one.place, one.after, one.before) for one in self.lines), thorough=True)

    async def apply(self, reach: PluginInstances) -> None:
        """One load balancer after another; stops at the first refusal, unless thorough."""

        async def write(balancer: str, changes: list[LineChange]) -> None:
            await _persists(reach, balancer).write_lines(changes)

        await in_order((partial(write, *one) for one in self._by_balancer().items()), self.thorough)

    def command(self, reach: PluginInstances) -> str:
        """One line for each change."""
        return "\n".join(
            f"{balancer}: {line}"
            for balancer, changes in self._by_balancer().items()
            for line in _persists(reach, balancer).write_lines_command(changes).splitlines()
        )

    def _by_balancer(self) -> dict[str, list[LineChange]]:
        found: dict[str, list[LineChange]] = {}
        for one in self.lines:
            change = LineChange(one.place.backend, one.place.server, one.before, one.after)
            found.setdefault(one.place.balancer, []).append(change)
        return found


def _persists(reach: PluginInstances, balancer: str) -> Persists:
    port = reach.balancer(balancer)
    if not isinstance(port, Persists):
        raise Refused(f"Cannot write the configuration of {balancer}: its plugin does not support it")
    return port
