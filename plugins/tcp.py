"""A health check that opens a TCP connection: it shows only that the port is open."""

import asyncio
import time
from contextlib import suppress

import msgspec

from console.api import Context, Health, HealthView, open_connection
from plugins._shared.closing import CLOSED_REASON
from plugins._shared.http.settings import RequestError
from plugins._shared.tunnel import fail_on_tunnel_loss
from plugins.http import convert_connection_errors, make_failed_health_view


class TCP:
    """A server is healthy if it accepts a connection within the deadline."""

    class Settings(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
        """The `[health]` table."""

        port: int
        deadline_s: float = 2.0

        def __post_init__(self) -> None:
            if not 0 < self.port < 65536:
                raise ValueError(f"port {self.port} is not between 1 and 65535")
            if self.deadline_s <= 0:
                raise ValueError("deadline_s must be more than 0")

    def __init__(self, settings: Settings, context: Context) -> None:
        self._settings = settings
        self._tunnel = context.tunnel
        self._is_closed = False

    async def look(self, server: str, address: str, port: int | None) -> HealthView:
        if self._is_closed:
            return HealthView(server=server, health=Health.UNKNOWN, reason=CLOSED_REASON)
        port = port or self._settings.port
        deadline_s = self._settings.deadline_s
        try:
            with convert_connection_errors(address, deadline_s):
                async with fail_on_tunnel_loss(self._tunnel, address, port), asyncio.timeout(deadline_s):
                    started_s = time.monotonic()
                    _, writer = await open_connection(address, port, tunnel=self._tunnel)
                    writer.close()
        except RequestError as problem:
            return make_failed_health_view(server, problem)
        latency_ms = (time.monotonic() - started_s) * 1000
        with suppress(OSError):
            await writer.wait_closed()
        return HealthView(server=server, health=Health.UP, latency_ms=latency_ms)

    async def close(self) -> None:
        self._is_closed = True


PROVIDES = {"health": TCP}
