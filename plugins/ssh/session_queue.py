"""Opens the sessions of one connection. If sshd allows fewer than are wanted, they take turns."""

import asyncio
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress

from console.api import Reason
from console.internal_api import ReasonError

from .library import asyncssh

MAX_SESSIONS = 8
"""The most sessions that are opened at once. sshd allows 10 for each connection by default."""
FIRST_RETRY_DELAY_S = 0.05
MAX_RETRY_DELAY_S = 1.0
"""The longest pause between two attempts. sshd frees a session a moment after its end, and logs each refusal."""
OCCUPIED_REASON = Reason(
    "a relay uses the last session that `MaxSessions` allows", fix="raise `MaxSessions` to 3 or more in its sshd_config"
)
NO_SESSION_REASON = "sshd refuses every session: check its `MaxSessions`"


class NoFreeSessionError(ReasonError):
    """Nothing was started; the message has the reason."""


class SessionQueue:
    """Opens the sessions of one connection, and lets callers wait while sshd allows no more.

    The limit of sshd is never guessed from a refusal, because a session that has just ended can cause one.

    Nobody waits for a lasting session, such as that of a relay: the caller would time out, and not learn the reason.
    """

    def __init__(self, on_shortage: Callable[[], None]) -> None:
        self._on_shortage = on_shortage
        self._open_count = 0
        self._lasting_count = 0
        self._proved_limit = 0
        """The most sessions that sshd has allowed at the same time."""
        self._is_occupied = False
        """Whether lasting sessions have all that sshd allows, because it has refused more until the last retry."""
        self._turn = asyncio.Lock()
        self._ended = asyncio.Event()

    async def open[SessionT](self, start: Callable[[], Awaitable[SessionT]], timeout_s: float) -> SessionT:
        """Return the session that `start` opens, as soon as sshd allows one. Call `release` at its end.

        Only the waits have a time limit: a start that is cancelled may have run its command. Raises NoFreeSessionError,
        or what `start` raises.
        """
        if not self._turn.locked() and (session := await self._try(start)):
            return session
        deadline_s = time.monotonic() + timeout_s
        problem = f"other commands used all SSH sessions for {timeout_s:g} s: raise `MaxSessions` in its sshd_config"
        try:
            async with asyncio.timeout(timeout_s):
                await self._turn.acquire()
        except TimeoutError:
            raise NoFreeSessionError(problem) from None
        try:
            delay_s = FIRST_RETRY_DELAY_S
            while time.monotonic() < deadline_s and not self._is_occupied:
                if delay_s == MAX_RETRY_DELAY_S and not self._may_become_free():
                    self._is_occupied = self._open_count > 0
                    break
                self._on_shortage()
                has_ended = await self._wait_for_end(delay_s)
                delay_s = FIRST_RETRY_DELAY_S if has_ended else min(2 * delay_s, MAX_RETRY_DELAY_S)
                if session := await self._try(start):
                    return session
        finally:
            self._turn.release()
        if self._is_occupied:
            raise NoFreeSessionError(OCCUPIED_REASON)
        raise NoFreeSessionError(problem if self._open_count else NO_SESSION_REASON)

    def mark_lasting(self) -> Callable[[], None]:
        """Count an open session as one that does not give way. Call the result at its end, in place of `release`."""

        def release() -> None:
            self._lasting_count -= 1
            self.release()

        self._lasting_count += 1
        return release

    def release(self) -> None:
        self._proved_limit = max(self._proved_limit, self._lasting_count + 1)
        self._open_count -= 1
        self._is_occupied = False
        self._ended.set()

    def _may_become_free(self) -> bool:
        """Whether waiting can help: a session will end, or sshd is only slow to free one.

        The latter is so if it has allowed one beside the lasting ones before.
        """
        return self._open_count > self._lasting_count or 0 < self._lasting_count < self._proved_limit

    async def _wait_for_end(self, timeout_s: float) -> bool:
        with suppress(TimeoutError):
            async with asyncio.timeout(timeout_s):
                await self._ended.wait()
        has_ended = self._ended.is_set()
        self._ended.clear()
        return has_ended

    async def _try[SessionT](self, start: Callable[[], Awaitable[SessionT]]) -> SessionT | None:
        if self._open_count >= MAX_SESSIONS:
            return None
        session = None
        self._open_count += 1
        try:
            session = await start()
            self._is_occupied = False
        except asyncssh.ChannelOpenError as error:
            if error.code == asyncssh.OPEN_REQUEST_SESSION_FAILED:  # the command was sent
                raise
        finally:
            if session is None:
                self._open_count -= 1
        return session
