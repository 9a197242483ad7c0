"""Ctrl-C, SIGTERM and SIGHUP at a prompt: handled immediately or as soon as possible, never lost."""

import os
import select
import signal
import termios
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from importlib.util import find_spec
from types import FrameType
from typing import Any
lazy import ctypes

WAKE_SIGNAL = signal.SIGURG
"""The signal that ends a system call of the main thread. By default it is ignored."""
WAKE_INTERVAL_S = 0.01
END_OF_INPUT_KEYS = b"\x15\x04"
"""Ctrl-U, which discards what was typed, and Ctrl-D, which then ends the input."""


class SignalExit(BaseException):
    """Raised when a signal ends the console; its argument is the exit code."""


class _Interrupt(KeyboardInterrupt):
    """Raised at Ctrl-C.

    If KeyboardInterrupt itself is raised in `exec`, Python later exits by SIGINT, although it was caught.
    """


class SignalHandler:
    """Handles signals only while the main thread is in `run_interruptible` or `run_with_interrupt_callback`.

    Elsewhere they wait, so that no exception reaches code between two commands, which could not answer it.
    """

    def __init__(self, terminal: int | None = None) -> None:
        self.exiting = False
        """Whether the console is closing. SIGTERM and SIGHUP then have no further effect."""
        self._exit: SignalExit | None = None
        self._pending: list[int] = []
        self._interrupt: Callable[[], None] | None = None
        self._wakeups = 0
        self._terminal = terminal
        """The file descriptor that a prompt reads from."""
        self._mode = _disable_input_flush(terminal) if terminal is not None else []
        self._old_handlers = {WAKE_SIGNAL: signal.signal(WAKE_SIGNAL, self._on_signal)}
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            # A script that was started with nohup or in the background ignores some signals; a terminal needs them all.
            if terminal is not None or signal.getsignal(number) != signal.SIG_IGN:
                self._old_handlers[number] = signal.signal(number, self._on_signal)
        read_fd, self._write_fd = os.pipe()
        os.set_blocking(self._write_fd, False)
        signal.set_wakeup_fd(self._write_fd, warn_on_full_buffer=False)
        self._threads = [threading.Thread(target=self._wake, args=(read_fd, threading.get_ident()), daemon=True)]
        if terminal is not None:
            self._threads.append(
                threading.Thread(target=_watch_terminal, args=(terminal, os.dup(read_fd)), daemon=True)
            )
        for thread in self._threads:
            thread.start()

    def close(self) -> None:
        """Restore the handlers from before; signals that still wait are dropped."""
        self.exiting = True
        self._interrupt = lambda: None
        self._handle_pending()
        signal.set_wakeup_fd(-1)
        os.close(self._write_fd)
        for thread in self._threads:
            thread.join()
        for number, handler in self._old_handlers.items():
            signal.signal(number, handler)
        if self._terminal is not None:
            with suppress(termios.error):  # it was closed
                termios.tcsetattr(self._terminal, termios.TCSANOW, self._mode)

    def run_interruptible[ResultT](self, work: Callable[[], ResultT]) -> ResultT:
        """Call `work`. Raises KeyboardInterrupt at Ctrl-C, and SignalExit at SIGTERM and SIGHUP."""
        try:
            return self.run_with_interrupt_callback(work, _raise_interrupt)
        except SystemError as error:
            # If another signal arrives while input() ends with the exception of the first, CPython raises this instead.
            first: BaseException = error
            while isinstance(first, SystemError) and first.__cause__:
                first = first.__cause__
            raise first from None

    def run_with_interrupt_callback[ResultT](
        self, work: Callable[[], ResultT], interrupt: Callable[[], None] | None
    ) -> ResultT:
        """Call `work`, and `interrupt` at each Ctrl-C meanwhile; None defers all signals. Raises SignalExit."""
        outer = self._interrupt
        earlier_exit = self._exit
        try:
            self._interrupt = interrupt
            self._handle_pending()  # what arrived before
            return work()
        finally:
            self._interrupt = outer
            # CPython's input() can lose the exception of a signal if another one arrives at the same moment.
            if self._exit and not earlier_exit:
                raise self._exit

    def _on_signal(self, number: int, frame: FrameType | None) -> None:
        if number == WAKE_SIGNAL:
            self._wakeups += 1
        else:
            self._pending.append(number)
            if self._terminal is not None and number == signal.SIGINT:
                with suppress(termios.error):
                    termios.tcflush(self._terminal, termios.TCIFLUSH)
        self._handle_pending()

    def _handle_pending(self) -> None:
        while self._pending and self._interrupt:
            number = self._pending.pop(0)
            if number == signal.SIGINT:
                self._interrupt()
            elif not self.exiting:
                self.exiting = True
                self._exit = SignalExit(128 + number)
                raise self._exit

    def _wake(self, read_fd: int, main: int) -> None:
        """Wake the main thread after each signal, until it has handled it. This runs in a thread of its own.

        Python handles signals between two instructions: one that arrives right before a wait does not end it.
        """
        while number := os.read(read_fd, 1):
            if number[0] == WAKE_SIGNAL:
                continue
            enough = self._wakeups + 2  # the first may answer a wakeup from before this signal
            while self._wakeups < enough or self._pending:
                time.sleep(WAKE_INTERVAL_S)  # first of all, because most signals need no wakeup
                with suppress(ProcessLookupError):
                    signal.pthread_kill(main, WAKE_SIGNAL)
        os.close(read_fd)


def disable_editline_signals() -> None:
    """Keep editline from installing signal handlers at each prompt: in a program with threads, they can crash it.

    Call it before `readline` is imported. Python sets the same variable, but only after editline has read it.
    """
    if module := find_spec("readline"):
        with suppress(OSError, ValueError):  # a Python that contains the library may hide its names
            library = ctypes.CDLL(module.origin if module.has_location else None)
            ctypes.c_int.in_dll(library, "rl_catch_signals").value = 0


def _watch_terminal(terminal: int, pipe_fd: int) -> None:
    """End the prompt if the terminal is lost; returns when the other end of the pipe is closed.

    Otherwise editline would read the lost terminal again and again, and no signal could interrupt it.
    """
    hangups = select.poll()
    for fd in (terminal, pipe_fd):
        hangups.register(fd, select.POLLHUP)
    is_lost = terminal in dict(hangups.poll())
    os.close(pipe_fd)
    if is_lost:
        os.kill(os.getpid(), signal.SIGHUP)
        read_fd, write_fd = os.pipe()
        os.write(write_fd, END_OF_INPUT_KEYS)
        os.dup2(read_fd, terminal)
        os.close(read_fd)
        os.close(write_fd)


def _raise_interrupt() -> None:
    raise _Interrupt


def _disable_input_flush(terminal: int) -> list[Any]:
    """Leave it to us to discard typed text at Ctrl-C, and return the terminal's settings from before.

    When the terminal does it, readline can wait for that text where no signal interrupts it.
    """
    before = termios.tcgetattr(terminal)
    mode = termios.tcgetattr(terminal)
    mode[3] |= termios.NOFLSH
    termios.tcsetattr(terminal, termios.TCSANOW, mode)
    return before
