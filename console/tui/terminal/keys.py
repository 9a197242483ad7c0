"""Reads keys that arrive together, as after a stall of the link, and hands them over one at a time."""

import asyncio
import gc
import time
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from textual.app import App
from textual.events import CursorPosition, Key, MouseMove
from textual.message import Message

from console.base.system.key_priority import KEY_PRIORITY, MAX_DELAY_S
from console.tui.terminal.internals import XTermParser, is_idle

ESCAPE = "\x1b"
SEQUENCE_CHARACTERS = f"[O{ESCAPE}"
"""The characters after Esc that begin the sequence of a key such as Up or F1, or of a report."""
IDLE_CHECK_INTERVAL_S = 0.002
HANDLING_TIMEOUT_S = 10.0
"""How long a busy screen may hold back the next key."""


class AltKey(Key):
    """A key with Alt. Terminals send the same for Esc followed by that key, and `parts` has this second meaning."""

    def __init__(self, key: str, parts: Iterable[Message]) -> None:
        super().__init__(key, None)
        self.parts = tuple(parts)


class KeyParser(XTermParser):
    """Keeps an Esc that other keys follow at once; Textual's own parser drops it."""

    _is_after_escape = False

    def feed(self, data: str) -> Iterator[Message]:
        for character in data:
            if self._is_after_escape and character not in SEQUENCE_CHARACTERS:
                yield self._read_alt_key(character)
            else:
                yield from super().feed(character)
            self._is_after_escape = character == ESCAPE

    def tick(self) -> Iterator[Message]:
        """Yield the keys whose sequence has timed out, such as an Esc that nothing has followed."""
        for message in super().tick():
            self._is_after_escape = False
            yield message

    def _read_alt_key(self, character: str) -> AltKey:
        self._timeout_time = 0.0  # do not wait for the rest of a sequence
        parts = [*self.tick(), *super().feed(character)]
        name = f"shift+{character.lower()}" if character.isupper() else character
        known = (key.key for key in self._sequence_to_key_events(ESCAPE + character))
        return AltKey(next(known, f"alt+{name}"), parts)


class InputQueue:
    """Gives the application each key when it has handled the one before, so that it reaches what that one opened."""

    def __init__(self, app: App[Any]) -> None:
        self._app = app
        self._messages: asyncio.Queue[tuple[Message, float]] = asyncio.Queue()
        self.key_arrival_s = 0.0
        """When the key that is being handled was read, by the monotonic clock."""
        self.has_position_reports = False
        """Whether the terminal has ever reported the position of its cursor."""
        self.report_callbacks: deque[Callable[[], None]] = deque()
        """The callbacks that wait for such a report.

        Each report calls one, after the keys that were typed before it.
        """

    def put(self, message: Message, arrival_s: float) -> None:
        self._messages.put_nowait((message, arrival_s))

    async def deliver_forever(self) -> None:
        try:
            while True:
                await self._deliver_next()
        finally:
            gc.enable()  # the event loop may end before the timer that does this

    async def _deliver_next(self) -> None:
        message, self.key_arrival_s = await self._messages.get()
        if isinstance(message, CursorPosition):
            self.has_position_reports = True
            if self.report_callbacks:
                self.report_callbacks.popleft()()
        elif isinstance(message, AltKey):
            for key in self._resolve_alt_key(message):
                await self._deliver(key)
        else:
            await self._deliver(message)

    def _resolve_alt_key(self, key: AltKey) -> tuple[Message, ...]:
        """Return Alt with its key where that has a meaning, such as Alt+B in a field; otherwise Esc and the key."""
        if self._app.screen_stack and key.key in self._app.screen.active_bindings:
            return (Key(key.key, None),)
        return key.parts

    async def _deliver(self, message: Message) -> None:
        if isinstance(message, Key):
            KEY_PRIORITY.record_delivery()
            _postpone_garbage_collection()
        self._app.post_message(message)
        if isinstance(message, MouseMove):
            return
        ends_s = time.monotonic() + HANDLING_TIMEOUT_S
        while self._is_app_busy and time.monotonic() < ends_s:  # noqa: ASYNC110 - Textual has no event for this
            await asyncio.sleep(IDLE_CHECK_INTERVAL_S)

    @property
    def _is_app_busy(self) -> bool:
        """Whether the app, a screen, or a widget of the top screen still has messages to handle.

        A lower screen counts, because it may be busy with the result of a dialog that it has opened.
        """
        screens = self._app.screen_stack
        if not all(map(is_idle, (self._app, *screens))):
            return True
        return bool(screens) and not all(map(is_idle, screens[-1].walk_children()))


def _postpone_garbage_collection() -> None:
    """Turn garbage collection off for a moment; further keys do not prolong that.

    A collection takes as long as the answer to a key, whose new objects would often start one.
    """
    if gc.isenabled():
        gc.disable()
        asyncio.get_running_loop().call_later(MAX_DELAY_S, gc.enable)
