"""The background event loop: the main thread asks the questions and handles Ctrl-C."""

import asyncio
import os
import signal
import threading
from collections.abc import Iterator
from contextlib import closing

import click
import pytest

from console.cli.common.background import BackgroundLoop
from console.cli.common.signals import SignalHandler


@pytest.fixture
def beside() -> Iterator[BackgroundLoop]:
    signals = SignalHandler()
    beside = BackgroundLoop(signals)
    yield beside
    beside.close()
    signals.close()


async def interrupt() -> None:
    os.kill(os.getpid(), signal.SIGINT)


def test_a_question_is_asked_in_the_main_thread(beside: BackgroundLoop) -> None:
    async def work() -> tuple[threading.Thread, threading.Thread]:
        return await beside.ask(threading.current_thread), threading.current_thread()

    asked, worked = beside.run(work())
    assert asked is threading.main_thread()
    assert worked is not asked


def test_closing_the_prompt_aborts_the_waiting_task(beside: BackgroundLoop) -> None:
    def end_of_input() -> str:
        raise EOFError

    async def work() -> str:
        try:
            return await beside.ask(end_of_input)
        except click.Abort:
            return "aborted"

    assert beside.run(work()) == "aborted"


def test_ctrl_c_cancels_a_task_that_cannot_be_stopped(beside: BackgroundLoop) -> None:
    async def work() -> None:
        await interrupt()
        await asyncio.Event().wait()

    with pytest.raises(KeyboardInterrupt):
        beside.run(work())


def test_ctrl_c_asks_what_to_do_with_a_change(beside: BackgroundLoop) -> None:
    told: list[str] = []
    stopped = threading.Event()

    def stop(why: str) -> None:
        told.append(why)
        stopped.set()

    async def work() -> str:
        await interrupt()
        await asyncio.to_thread(stopped.wait)
        return "came to its end"

    beside.stop_callbacks.append(stop)
    beside.on_interrupt = lambda: beside.stop_callbacks[-1]("SIGINT")
    assert beside.run(work()) == "came to its end"
    assert told == ["SIGINT"]


def test_an_exception_in_the_background_is_raised_in_the_main_thread(beside: BackgroundLoop) -> None:
    async def work() -> None:
        raise LookupError("lost")

    with pytest.raises(LookupError, match="lost"):
        beside.run(work())


def test_unfinished_work_and_what_it_starts_end_before_the_loop_is_closed() -> None:
    tasks: list[asyncio.Task[None]] = []

    async def wait_for_node() -> None:
        try:
            await asyncio.Event().wait()
        finally:
            tasks.append(asyncio.create_task(asyncio.sleep(3600)))

    async def connect() -> None:
        tasks.append(asyncio.create_task(wait_for_node()))

    with closing(SignalHandler()) as signals, closing(BackgroundLoop(signals)) as background:
        background.run(connect())
    assert [task.cancelled() for task in tasks] == [True, True]
