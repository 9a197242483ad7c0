"""Connections that stay open, because a login takes five round trips and much CPU time of the member."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress
from typing import Any

from pymongo.errors import NetworkTimeout, PyMongoError

from .client import Client
from .configuration import Document

MAX_TURN_WAIT_S = 1.0
OPERATOR_CONNECTIONS = 2
"""The connections of the operator's user to a member: two, so that the lease need not wait for the write probe."""

CommandSender = Callable[[Document], Awaitable[dict[str, Any]]]
"""Sends a command to the database `admin` of one member. Raises one of DRIVER_ERRORS."""


class ConnectionTurns:
    """Lets callers wait for an open connection: the driver would log in again for each that finds all of them busy."""

    def __init__(self, connection_count: int) -> None:
        self._free = asyncio.Semaphore(connection_count)

    @asynccontextmanager
    async def take(self) -> AsyncIterator[None]:
        """Wait for a free connection, but at most MAX_TURN_WAIT_S, so that a hanging command stops no others.

        The driver then opens another connection, which adds a turn. Otherwise each command to a slow member would wait.
        """
        with suppress(TimeoutError):
            async with asyncio.timeout(MAX_TURN_WAIT_S):
                await self._free.acquire()
        try:
            yield
        finally:
            self._free.release()


class KeptClient:
    """The client of one user for one member. Each use sets its own time limit."""

    def __init__(self, client: Client, interruption_count: int) -> None:
        self.client = client
        self.turns = ConnectionTurns(OPERATOR_CONNECTIONS)
        self._interruption_count = interruption_count

    async def discard_lost_connections(self, interruption_count: int, timeout_s: float) -> None:
        """Send a ping if the member was interrupted since the last use, so that it fails instead of the next change.

        PyMongo does not read from an idle connection, so it misses its end. After one failure, it discards all of them.
        """
        if interruption_count != self._interruption_count:
            with suppress(PyMongoError):
                await self.send({"ping": 1}, timeout_s)
            self._interruption_count = interruption_count

    async def send(self, command: Document, timeout_s: float, database: str = "admin") -> dict[str, Any]:
        """Send a command within this time, and return its answer. Raises one of DRIVER_ERRORS.

        PyMongo's own time limit is not used, because it would replace the maxTimeMS that a plan has shown.
        """
        try:
            async with self.turns.take(), asyncio.timeout(timeout_s):
                return await self.client[database].command(dict(command))
        except TimeoutError:
            raise NetworkTimeout(f"timed out after {timeout_s:g} s") from None
