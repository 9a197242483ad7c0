"""Opens the sessions of one connection. If sshd allows fewer than are wanted, they take turns."""

import asyncio
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import TypeVar

from .library import asyncssh

SessionT = TypeVar("SessionT")
MAX_SESSIONS = 8
"""sshd allows 10 for each connection by default."""
FIRST_RETRY_DELAY_S = 0.05
MAX_RETRY_DELAY_S = 1.0
"""sshd frees a session a moment after its end, and logs each refusal."""


class NoFreeSessionError(Exception):
    """Nothing was started; the message has the reason."""


class SessionQueue:
    """The limit of sshd is never guessed from a refusal, because a session that has just ended can cause one."""

    def __init__(self, on_shortage: Callable[[], None]) -> None:
        self._on_shortage = on_shortage
        self._open_count = 0
        self._turn = asyncio.Lock()
        self._ended = asyncio.Event()

    async def open(self, start: Callable[[], Awaitable[SessionT]], timeout_s: float) -> SessionT:
        """Call `release` at its end. Raises NoFreeSessionError, or what `start` raises.

        Only the waits have a time limit: a start that is cancelled may have run its command.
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
            while time.monotonic() < deadline_s and (self._open_count or delay_s < MAX_RETRY_DELAY_S):
                self._on_shortage()
                has_ended = await self._wait_for_end(delay_s)
                delay_s = FIRST_RETRY_DELAY_S if has_ended else min(2 * delay_s, MAX_RETRY_DELAY_S)
                if session := await self._try(start):
                    return session
        finally:
            self._turn.release()
        raise NoFreeSessionError(problem if self._open_count else "sshd refuses every session: check its `MaxSessions`")

    def release(self) -> None:
        self._open_count -= 1
        self._ended.set()

    async def _wait_for_end(self, timeout_s: float) -> bool:
        with suppress(TimeoutError):
            async with asyncio.timeout(timeout_s):
                await self._ended.wait()
        has_ended = self._ended.is_set()
        self._ended.clear()
        return has_ended

    async def _try(self, start: Callable[[], Awaitable[SessionT]]) -> SessionT | None:
        if self._open_count >= MAX_SESSIONS:
            return None
        session = None
        self._open_count += 1
        try:
            session = await start()
        except asyncssh.ChannelOpenError as error:
            if error.code == asyncssh.OPEN_REQUEST_SESSION_FAILED:  # the command was sent
                raise
        finally:
            if session is None:
                self._open_count -= 1
        return session
