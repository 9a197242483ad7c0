"""Plain mode: a line-based prompt for screen readers, serial consoles and scripts."""

import asyncio
import os
import sys
from collections.abc import Iterator
from contextlib import AsyncExitStack, aclosing, suppress
from dataclasses import replace
from functools import partial

import click

from console.change.engine.run import Run
from console.change.journal import JournalError, newest, past_changes
from console.change.reports.remaining import remaining
from console.cli.commands.change import numbered
from console.cli.commands.plain_commands import Here, completions, event_line, helped, say, understood
from console.cli.common.background import BackgroundLoop
from console.cli.common.codes import INTERRUPTED, code_of
from console.cli.common.echo import echo
from console.cli.common.settings import Settings
from console.cli.common.signals import Leaves, Signals
from console.cli.output import tables
from console.cluster.base.times import format_time
from console.cluster.events.changes import ChangeTracker
from console.cluster.events.grouping import together
from console.cluster.text import clean
from console.ports.config.clusterfile import ClusterFile
from console.session import Session

WORSE = (0, 3, 2, 4, INTERRUPTED, 1, 5)
"""Exit codes, the worst last."""
GOING = {
    "wait": "keep following the change",
    "stop": "finish the current step and start no other",
    "leave": "return to the prompt; the change continues, and `follow` shows it again",
}
"""The choices at Ctrl-C while a change is running."""


def plain(file: ClusterFile, settings: Settings, root: click.Command, *, keep_going: bool = False) -> int:
    """Run commands of `root` until `quit` or the end of input.

    Returns the worst exit code of a script, and 0 at a terminal.
    """
    if "FORCE_COLOR" not in os.environ:
        tables.print_lines_only()
    asks = sys.stdin.isatty()
    signals = Signals(sys.stdin.fileno() if asks else None)
    background = BackgroundLoop(signals)
    prompt = Prompt(root, replace(settings, cluster=None, background=background, asks=asks), signals, keep_going)
    try:
        return prompt.go(file)
    except Leaves as left:
        return int(str(left))
    finally:
        background.close()
        signals.close()


class Prompt:
    """A prompt for one cluster; most of its commands are those of the command line."""

    def __init__(self, root: click.Command, settings: Settings, signals: Signals, keep_going: bool) -> None:
        assert settings.background is not None
        self._root = root
        self._settings = settings
        self._signals = signals
        self._background = settings.background
        self._keep_going = keep_going
        self._stack = AsyncExitStack()
        self._here: Here | None = None
        self._narrator: asyncio.Task[None] | None = None
        self._typing = ""
        """The prompt that is on screen now; empty while a command runs."""
        self._worse = ""

    @property
    def here(self) -> Here:
        """The session and its recorded events."""
        assert self._here is not None
        return self._here

    def go(self, file: ClusterFile) -> int:
        """Open the session, run the commands, close the session. Raises ClusterFileError."""
        try:
            self._here = self._background.run(self._open(file))
            self._settings.session = self.here.session
            self._background.interrupted = self._interrupted
            if self._settings.asks:
                with suppress(KeyboardInterrupt):
                    self._signals.interruptible(lambda: say(self._greeting()))
                self._complete()
            code = self._read()
            self._say_remaining()
            return code
        finally:
            self._signals.leaving = True
            self._stop("quit")
            self._background.stops.clear()
            self._background.run(self._close())

    async def _open(self, file: ClusterFile) -> Here:
        session = await self._stack.enter_async_context(
            Session.open(file, self._settings.state_dir, read_only=self._settings.read_only)
        )
        await session.look()
        here = Here(session, self._settings.state_dir, self._settings.asks, says_events=self._settings.asks)
        self._narrator = asyncio.create_task(self._narrate(here))
        return here

    async def _close(self) -> None:
        if self._narrator:
            self._narrator.cancel()
        await self._stack.aclose()  # a running change ends first

    async def _narrate(self, here: Here) -> None:
        """Print one line for each change, as it happens."""
        session = here.session
        tracker = ChangeTracker(session.snapshot)
        async with aclosing(session.follow()) as snapshots:
            async for snapshot in snapshots:
                found = tracker.advance(snapshot)
                here.events.extend((snapshot.at, change) for change in found)
                for event in together(snapshot.at, found):
                    self._interject(here, event_line(snapshot.at, event))
                self._warn(here)

    def _warn(self, here: Here) -> None:
        """Print one warning if the cluster is worse after a change."""
        found = here.session.aftercare()
        worse = found.says if found and found.way_back and found.verdict.value == "worse" else ""
        if worse and worse != self._worse:
            self._interject(here, f"{worse}; `wayback` reverses the change")
        self._worse = worse

    def _interject(self, here: Here, words: str) -> None:
        """Print an unrequested line, and then the unfinished input again."""
        if not here.says_events:
            return
        if self._typing:
            import readline  # already loaded: a prompt is on screen

            echo(f"\n{clean(words, limit=1000)}\n{self._typing}{readline.get_line_buffer()}", nl=False)
        else:
            echo(clean(words, limit=1000))

    def _read(self) -> int:
        worst = 0
        while (line := self._line()) is not None:
            code = code_of(partial(self._signals.interruptible, partial(self._done, line)))
            if code < 0:
                break
            worst = max(worst, code, key=WORSE.index) if code in WORSE else worst or code
            if code and not self._settings.asks and not self._keep_going:
                break
        return 0 if self._settings.asks else worst

    def _line(self) -> str | None:
        """The next line; None at the end of input."""
        if not self._settings.asks:
            return self._signals.interruptible(sys.stdin.readline) or None
        while True:
            try:
                self._typing = f"{clean(self.here.session.cluster)}> "
                return self._signals.interruptible(partial(input, self._typing))
            except KeyboardInterrupt:
                echo()
            except EOFError:
                echo()
                return "quit"
            finally:
                self._typing = ""

    def _done(self, line: str) -> int:
        """Run one line and return its exit code; below 0: quit. Raises what commands raise."""
        act, words = understood(self.here, line)
        if act is not None:
            with click.Context(self._root, obj=self._settings).scope():
                came = act(self.here, words)
            if not isinstance(came, list):
                return came if isinstance(came, int) else 0
            words = came
        if not words:
            return 0
        if words == ["help"]:
            say(helped(self.here))
            return 0
        if words == ["quit"]:
            return -1 if self._may_leave() else 0
        code = self._root.main(words, obj=replace(self._settings), standalone_mode=False, prog_name="watchkeeper")
        return int(code or 0)

    @property
    def _going(self) -> Run | None:
        run = self._here.session.run if self._here else None
        return run if run is not None and run.outcome is None else None

    def _interrupted(self) -> None:
        """Ctrl-C while a change is running: ask what to do; a second Ctrl-C keeps waiting."""
        if not self._settings.asks:
            self._background.stops[-1]("SIGINT")
            return
        run = self._going
        ways = GOING if run and run.stop == self._background.stops[-1] else {w: GOING[w] for w in ("wait", "stop")}
        way = "wait"
        with suppress(click.Abort, KeyboardInterrupt):
            way = numbered("a change is running", ways, "wait")
        if way == "stop":
            self._background.stops[-1]("SIGINT")
        if way == "leave":
            self._background.give_up()

    def _may_leave(self) -> bool:
        run = self._going
        if run is None or not self._settings.asks:
            return True
        return click.confirm(
            f"{run.plan.title} is running. Stop it after the current step and quit", default=False, err=True
        )

    def _say_remaining(self) -> None:
        """Print what this operator has left changed; not to the output of a script."""
        session = self.here.session
        try:
            found = remaining(
                past_changes(newest(session.journal, self.here.state_dir, session.cluster)), session.snapshot
            )
        except JournalError as problem:
            found = (f"It is unknown what you have left changed: {problem}",)
        for line in found:
            echo(clean(line, limit=1000), err=not self._settings.asks)

    def _stop(self, why: str) -> None:
        if run := self._going:
            run.stop(why)

    def _greeting(self) -> Iterator[str]:
        session = self.here.session
        snapshot = session.snapshot
        kind = f" ({session.environment})" if session.environment else ""
        yield f"{session.cluster}{kind} at {format_time(snapshot.at)}"
        yield f"tolerates the loss of: {snapshot.tolerates.says}"
        yield from (f"{name} succeed: {answer.describe()}" for name, answer in snapshot.service.answers.items())
        yield f"findings: {len(snapshot.findings)}"
        if session.read_only:
            yield f"read-only: {session.journal_problem}"
        else:
            yield from (f"interrupted: {one.says}; `unfinished` lists them" for one in session.unfinished())
        yield "Type `help` for a list of commands, `quit` to exit."

    def _complete(self) -> None:
        """Enable completion (Tab) and history (arrow keys); the history is not saved."""
        with suppress(ImportError):
            import readline

            def complete(text: str, state: int) -> str | None:
                # readline would drop an exception from a signal
                return self._signals.during(partial(found, text, state), None)

            def found(text: str, state: int) -> str | None:
                begun = readline.get_line_buffer()[: readline.get_endidx()]
                skip = len(begun) - len(text)
                ends = [one[skip:] for one in completions(self.here) if one.startswith(begun)]
                return ends[state] if state < len(ends) else None

            readline.set_completer(complete)
            readline.set_completer_delims(" ")
            readline.parse_and_bind("tab: complete")
