"""Ctrl-C, SIGTERM and SIGHUP at a prompt: handled immediately or as soon as possible, never lost."""

import os
import signal
import termios
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from types import FrameType
from typing import Any, TypeVar

T = TypeVar("T")
NUDGE = signal.SIGURG
"""Ends a system call of the main thread; ignored by default."""
NUDGE_EVERY_S = 0.01


class Leaves(BaseException):
    """A signal ends the console; the number is its exit code."""


class Signals:
    """Handles signals only while the main thread is in `interruptible` or `during`; elsewhere they wait.

    Therefore no exception reaches code between two commands, which could not answer it.
    """

    def __init__(self, terminal: int | None = None) -> None:
        self.leaving = False
        """The console is closing: SIGTERM and SIGHUP have no further effect."""
        self._waiting: list[int] = []
        self._interrupt: Callable[[], None] | None = None
        self._checks = 0
        self._terminal = terminal
        """The file descriptor that a prompt reads from."""
        self._mode = _keep_input(terminal) if terminal is not None else []
        self._before = {NUDGE: signal.signal(NUDGE, self._arrived)}
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            # A script that was started with nohup or in the background ignores some signals; a terminal needs them all.
            if terminal is not None or signal.getsignal(number) != signal.SIG_IGN:
                self._before[number] = signal.signal(number, self._arrived)
        heard, self._tell = os.pipe()
        os.set_blocking(self._tell, False)
        signal.set_wakeup_fd(self._tell, warn_on_full_buffer=False)
        self._waker = threading.Thread(target=self._wake, args=(heard, threading.get_ident()), daemon=True)
        self._waker.start()

    def close(self) -> None:
        """Restore the handlers from before; signals that still wait are dropped."""
        self.leaving = True
        self._interrupt = lambda: None
        self._handle()
        signal.set_wakeup_fd(-1)
        os.close(self._tell)
        self._waker.join()
        for number, handler in self._before.items():
            signal.signal(number, handler)
        if self._terminal is not None:
            with suppress(termios.error):  # it was closed
                termios.tcsetattr(self._terminal, termios.TCSANOW, self._mode)

    def interruptible(self, work: Callable[[], T]) -> T:
        """Call it. Raises KeyboardInterrupt at Ctrl-C, and Leaves at SIGTERM and SIGHUP."""
        try:
            return self.during(work, _raise)
        except SystemError as error:
            # If another signal arrives while input() ends with the exception of the first, CPython raises this instead.
            first: BaseException = error
            while isinstance(first, SystemError) and first.__cause__:
                first = first.__cause__
            raise first from None

    def during(self, work: Callable[[], T], interrupt: Callable[[], None] | None) -> T:
        """Call it, and call `interrupt` at each Ctrl-C meanwhile; None lets all signals wait. Raises Leaves."""
        outer = self._interrupt
        try:
            self._interrupt = interrupt
            self._handle()  # what arrived before
            return work()
        finally:
            self._interrupt = outer

    def _arrived(self, number: int, frame: FrameType | None) -> None:
        if number == NUDGE:
            self._checks += 1
        else:
            self._waiting.append(number)
            if self._terminal is not None and number == signal.SIGINT:
                with suppress(termios.error):
                    termios.tcflush(self._terminal, termios.TCIFLUSH)
        self._handle()

    def _handle(self) -> None:
        while self._waiting and self._interrupt:
            number = self._waiting.pop(0)
            if number == signal.SIGINT:
                self._interrupt()
            elif not self.leaving:
                self.leaving = True
                raise Leaves(128 + number)

    def _wake(self, heard: int, main: int) -> None:
        """Python handles signals between two instructions: one that arrives right before a wait does not end it."""
        while number := os.read(heard, 1):
            if number[0] == NUDGE:
                continue
            enough = self._checks + 2  # the first may answer a nudge from before this signal
            while self._checks < enough or self._waiting:
                time.sleep(NUDGE_EVERY_S)  # first of all, because most signals need no nudge
                with suppress(ProcessLookupError):
                    signal.pthread_kill(main, NUDGE)
        os.close(heard)


def _raise() -> None:
    raise KeyboardInterrupt


def _keep_input(terminal: int) -> list[Any]:
    """Leave it to us to discard typed text at Ctrl-C, and return the terminal's settings from before.

    When the terminal does it, readline can wait for that text where no signal interrupts it.
    """
    before = termios.tcgetattr(terminal)
    now = termios.tcgetattr(terminal)
    now[3] |= termios.NOFLSH
    termios.tcsetattr(terminal, termios.TCSANOW, now)
    return before
