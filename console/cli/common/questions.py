"""Questions to the operator while an event loop runs. None of them keeps a console alive that was told to end."""

import asyncio
import select
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar

import click

from console.cli.common.echo import echo, ignore_output_errors
from console.cli.common.settings import get_settings

POLL_INTERVAL_S = 0.1
_stop_request: ContextVar[threading.Event | None] = ContextVar("stop_request", default=None)


class QuestionWithdrawn(click.Abort):
    """The question needs no answer any more, because its run was told to stop."""


@contextmanager
def withdraw_questions_at(stop_request: threading.Event) -> Iterator[None]:
    """Once the event is set, the open question of this block and all later ones raise QuestionWithdrawn."""
    with _stop_request.set(stop_request):
        yield


async def ask_operator[ResultT](question: Callable[[], ResultT]) -> ResultT:
    """Ask the operator without blocking the event loop. Raises click.Abort or QuestionWithdrawn."""
    if background := get_settings().background_loop:
        return await background.ask(question)
    stop_request = _stop_request.get() or threading.Event()
    is_abandoned = False

    def ask() -> ResultT:
        with _end_input_when(lambda: is_abandoned or stop_request.is_set()):
            return question()

    try:
        return await asyncio.to_thread(ask)
    except click.Abort:
        if stop_request.is_set():
            raise QuestionWithdrawn from None
        raise
    finally:
        is_abandoned = True  # after Ctrl-C, the program would wait for the thread


@contextmanager
def _end_input_when(must_end: Callable[[], bool]) -> Iterator[None]:
    """Let click read a terminal only when a line is there, because nothing can end a thread that reads."""
    read_line = click.termui.visible_prompt_func

    def wait_and_read_line(prompt: str) -> str:
        sys.stdout.write(prompt)
        sys.stdout.flush()
        while not must_end():
            if select.select([sys.stdin], [], [], POLL_INTERVAL_S)[0]:
                return read_line("")
        with ignore_output_errors():
            echo("", err=True)
        raise EOFError

    if sys.stdin.isatty():
        click.termui.visible_prompt_func = wait_and_read_line
    try:
        yield
    finally:
        click.termui.visible_prompt_func = read_line
