"""An event loop in its own thread, which keeps running while the main thread waits at a prompt."""

import asyncio
import queue
import threading
from collections.abc import Callable, Coroutine
from concurrent.futures import Future
from contextlib import suppress
from functools import partial
from typing import Any

import click

from console.base.system.event_loop import end_other_tasks, schedule_frequent_collection
from console.cli.common.signals import SignalHandler


class BackgroundLoop:
    """Runs an asyncio event loop in its own thread; prompts stay in the main thread."""

    def __init__(self, signals: SignalHandler) -> None:
        self.stop_callbacks: list[Callable[[str], None]] = []
        """Functions that stop the current work after its current step, the innermost last."""
        self.on_interrupt: Callable[[], None] = self.cancel
        """The function to call at Ctrl-C while the main thread waits for work that can be stopped."""
        self._signals = signals
        self._loop = asyncio.new_event_loop()
        schedule_frequent_collection(self._loop)
        self._calls: queue.SimpleQueue[Callable[[], None]] = queue.SimpleQueue()
        self._task: asyncio.Task[Any] | None = None
        self._thread = threading.Thread(target=self._loop.run_forever, name="background", daemon=True)
        self._thread.start()

    def run[ResultT](self, work: Coroutine[Any, Any, ResultT]) -> ResultT:
        """Wait for the result of work, and ask its questions meanwhile. Raises KeyboardInterrupt if cancelled."""
        context = click.get_current_context(silent=True)

        async def run_in_context() -> ResultT:
            self._task = asyncio.current_task()
            if context is None:
                return await work
            with context.scope(cleanup=False):  # commands read their settings from it
                return await work

        future = asyncio.run_coroutine_threadsafe(run_in_context(), self._loop)
        future.add_done_callback(lambda _: self._calls.put(lambda: None))
        self._signals.run_with_interrupt_callback(
            partial(self._serve, future), lambda: self._calls.put(self._interrupt)
        )
        if future.cancelled():
            raise KeyboardInterrupt
        return future.result()

    def _serve(self, future: Future[Any]) -> None:
        """Run the calls for the main thread until the work is done."""
        while not future.done():
            self._calls.get()()
        while not self._calls.empty():
            self._calls.get()  # a Ctrl-C that came too late

    def _interrupt(self) -> None:
        if self.stop_callbacks:
            with suppress(KeyboardInterrupt):
                self._signals.run_interruptible(self.on_interrupt)
        else:
            self.cancel()

    def cancel(self) -> None:
        """Stop waiting; a run continues in the background."""
        if self._task is not None:
            self._loop.call_soon_threadsafe(self._task.cancel)

    async def ask[ResultT](self, question: Callable[[], ResultT]) -> ResultT:
        """Ask a question in the main thread. Raises click.Abort if it is not answered."""
        future: asyncio.Future[ResultT] = self._loop.create_future()

        def resolve(complete: Callable[[], None]) -> None:
            if not future.done():
                complete()

        def call() -> None:
            try:
                answer = self._signals.run_interruptible(question)
            except click.Abort, KeyboardInterrupt, EOFError:
                self._loop.call_soon_threadsafe(resolve, lambda: future.set_exception(click.Abort()))
            except click.ClickException as error:
                self._loop.call_soon_threadsafe(resolve, lambda problem=error: future.set_exception(problem))
            else:
                self._loop.call_soon_threadsafe(resolve, lambda: future.set_result(answer))

        self._calls.put(call)
        return await future

    def close(self) -> None:
        """Cancel what is left, such as connections to nodes that do not answer, and stop the loop."""
        asyncio.run_coroutine_threadsafe(end_other_tasks(), self._loop).result()
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()
