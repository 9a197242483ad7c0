"""Reads inspections of nodes, only while a plan or a proof asks for them."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable

from console.cluster.snapshot.inspection import Inspection, InspectionRequest
from console.polling.source import READ_TIMEOUT_S
from console.ports.protocols import DiskPort, InspectsMembers, Refused
from console.ports.protocols.declaration import UNSUPPORTED_REASON
from console.ports.secrets import describe_error, hide_secrets
from console.system.tasks import TaskOwner, run_together
from console.values.reason import describe_timeout

PLANNING_READ_INTERVAL_S = 5.0
VERIFICATION_READ_INTERVAL_S = 0.5
"""The pause between two reads; each read logs in to the member, and runs commands on its host."""


class Inspector:
    """Reads inspections, and passes each to `publish` with the time at which its read began."""

    def __init__(
        self,
        get_plugin: Callable[[InspectionRequest], object],
        publish: Callable[[Inspection, float], Awaitable[object]],
    ) -> None:
        self._get_plugin = get_plugin
        self._publish = publish
        self._loop: asyncio.AbstractEventLoop | None = None
        self._owner = TaskOwner()
        self._tasks: dict[InspectionRequest, asyncio.Task[None]] = {}
        self._ended_s: dict[InspectionRequest, float] = {}

    def open(self) -> None:
        """Accept requests, as if nothing had been read before."""
        self._loop = asyncio.get_running_loop()
        self._ended_s.clear()

    async def close(self) -> None:
        """Accept no more requests, and end the reads that they have started."""
        self._loop = None
        await self._owner.close()

    def request(self, request: InspectionRequest, interval_s: float = PLANNING_READ_INTERVAL_S) -> None:
        """Start a read, unless one is running or has ended within the interval. Any thread may call this."""
        if loop := self._loop:
            loop.call_soon_threadsafe(self._start_if_due, request, interval_s)

    def request_database_access(self, interval_s: float) -> None:
        self.request(InspectionRequest.for_database_access(), interval_s)

    async def read_all(self, requests: Iterable[InspectionRequest | None]) -> None:
        """Read them side by side, each once."""
        await run_together(*map(self.read, set(filter(None, requests))))

    async def read(self, request: InspectionRequest) -> None:
        """Read now; a failure is published as the problem of the inspection."""
        if request.parts:
            await run_together(*(self.read(part) for part in request.parts if part.parts or self._get_plugin(part)))
            self._ended_s[request] = time.monotonic()
            await self._publish(Inspection(request=request), self._ended_s[request])
            return
        plugin = self._get_plugin(request)
        began_s = time.monotonic()
        try:
            async with asyncio.timeout(READ_TIMEOUT_S):
                inspection = await _inspect(plugin, request)
        except Refused as refusal:
            inspection = Inspection(request=request, problem=hide_secrets(str(refusal)))
        except TimeoutError:
            inspection = Inspection(request=request, problem=describe_timeout(READ_TIMEOUT_S))
        except Exception as error:  # noqa: BLE001 - a plugin may raise anything
            inspection = Inspection(request=request, problem=f"its plugin failed: {describe_error(error)}")
        if plugin is not self._get_plugin(request):  # the cluster file has changed, and may name another host now
            await self.read(request)
            return
        self._ended_s[request] = time.monotonic()
        await self._publish(inspection, began_s)

    def _start_if_due(self, request: InspectionRequest, interval_s: float) -> None:
        is_running = request in self._tasks and not self._tasks[request].done()
        is_recent = time.monotonic() - self._ended_s.get(request, float("-inf")) < interval_s
        if self._loop and not is_running and not is_recent:
            self._tasks[request] = self._owner.start(f"inspecting {request.member}", self.read(request))


async def _inspect(plugin: object, request: InspectionRequest) -> Inspection:
    if isinstance(plugin, DiskPort):
        return Inspection(request=request, disk=await plugin.read_layers())
    if not isinstance(plugin, InspectsMembers):
        raise Refused(UNSUPPORTED_REASON)
    return await plugin.inspect(request)
