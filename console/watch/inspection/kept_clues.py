"""Reads the clues of a node less often while a fault stays the same, because each read starts dozens of processes.

They are read again when the findings or the stamp of the host have changed. Otherwise the pause is twice as long as
the clues have been the same, at most MAX_PAUSE_S. Example: after reads at 0 and 4 s, the next are at 12 and 36 s.
"""

import time
from collections.abc import Collection

from console.base.system.tasks import run_together
from console.cluster.evidence.clues import ClueKind, HostClues
from console.cluster.snapshot import Snapshot
from console.watch.inspection.clues import read_clues
from console.watch.inspection.stamps import read_stamps
from console.watch.instances.plugin_instances import PluginInstances

PAUSE_FACTOR = 2
MAX_PAUSE_S = 40.0


class KeptClues:
    """Reads and keeps the clues of one node during one fault."""

    def __init__(self, plugins: PluginInstances, node: str, period_s: float) -> None:
        self._plugins = plugins
        self._node = node
        self._period_s = period_s
        self._clues: HostClues | None = None
        self._stamps: tuple[str, ...] = ()
        self._causes: set[tuple[str, str]] = set()
        self._changed_s = 0.0
        self._due_s = 0.0

    async def read(self, snapshot: Snapshot, secrets: Collection[str]) -> HostClues:
        """Return the kept clues if they are still valid, or else read them again. Never raises."""
        began_s = time.monotonic()
        causes = {finding.key for finding in snapshot.findings if not finding.cause}
        may_keep = self._stamps and began_s < self._due_s and causes == self._causes
        if self._clues and may_keep and await self._read_stamps() == self._stamps:
            return self._clues
        reading = read_clues(self._plugins, self._node, period_s=self._period_s, secrets=secrets)
        self._stamps, clues = await run_together(self._read_stamps(), reading)
        if self._clues is None or _summarize(clues) != _summarize(self._clues):
            self._changed_s = began_s
        self._clues = clues
        self._causes = causes
        self._due_s = began_s + min(MAX_PAUSE_S, PAUSE_FACTOR * (began_s - self._changed_s))
        return clues

    async def _read_stamps(self) -> tuple[str, ...]:
        return await read_stamps(self._plugins, [self._node])


def _summarize(result: HostClues) -> object:
    """Return a value that is equal for the same clues.

    The text about a resource is left out, because its figures differ in each read.
    """
    return result.problem, {
        (clue.subject, clue.resource if clue.kind is ClueKind.RESOURCE else clue.text) for clue in result.clues
    }
