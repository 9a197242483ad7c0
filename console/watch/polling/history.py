"""Reads what the replica set remembers: after the first screen, and after each election."""

import asyncio
from collections.abc import Callable
from contextlib import suppress

from console.base.secrets import describe_error, hide_secrets
from console.cluster.snapshot.past import ReplicaSetHistory
from console.cluster.views import MemberView
from console.ports.protocols import ReadsHistory

READ_DELAY_S = 1.5
READ_TIMEOUT_S = 30.0
RETRY_DELAY_S = 30.0
MAX_RETRY_DELAY_S = 3600.0


class HistoryReader:
    """Reads the history of the replica set whenever it may have grown, and passes each result to `store`."""

    def __init__(self, plugin: object, store: Callable[[ReplicaSetHistory], None]) -> None:
        self._plugin = plugin if isinstance(plugin, ReadsHistory) else None
        self._store = store
        self._term = 0
        self._processes: dict[str, str] = {}
        """The process that answers at the address of each member; an empty text if none does."""
        self._is_due = asyncio.Event()

    def record_member_view(self, view: MemberView) -> None:
        """Request another read if a new Primary has acknowledged its first write, or if a member is back."""
        before = self._processes.get(view.address)
        self._processes[view.address] = view.itself.process_id
        if view.itself.process_id not in ("", before):
            self._is_due.set()
        if view.facts.is_commit_point_advancing and (view.itself.term or 0) > self._term:
            self._term = view.itself.term or 0
            self._is_due.set()

    async def poll_forever(self) -> None:
        retry_delay_s = RETRY_DELAY_S
        while self._plugin:
            await asyncio.sleep(READ_DELAY_S)
            self._is_due.clear()
            problem = (await self.read()).incomplete_reason
            with suppress(TimeoutError):
                async with asyncio.timeout(retry_delay_s if problem else None):
                    await self._is_due.wait()
            retry_delay_s = min(MAX_RETRY_DELAY_S, 2 * retry_delay_s) if problem else RETRY_DELAY_S

    async def read(self) -> ReplicaSetHistory:
        """Read, store and return the history. A failure becomes its `incomplete_reason`, and is not raised."""
        try:
            async with asyncio.timeout(READ_TIMEOUT_S):
                history = await self._plugin.read_history() if self._plugin else ReplicaSetHistory()
        except TimeoutError:
            history = ReplicaSetHistory(incomplete_reason=f"reading them took more than {READ_TIMEOUT_S:g} s")
        except Exception as error:  # noqa: BLE001 - a plugin may raise anything; it must not end the watch
            history = ReplicaSetHistory(incomplete_reason=hide_secrets(f"the plugin failed: {describe_error(error)}"))
        self._store(history)
        return history
