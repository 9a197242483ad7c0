"""Plain mode: a line-based prompt for screen readers, serial consoles and scripts."""

import errno
import os
import signal
import sys
from collections.abc import Callable, Iterator
from contextlib import AsyncExitStack, aclosing, suppress
from dataclasses import replace
from functools import partial

import click

from console.base.system.tasks import TaskOwner
from console.base.values.text import clean
from console.base.values.times import format_time
from console.change.engine.run import Run
from console.change.reports.lasting_changes import describe_quit_effect
from console.cli.commands.change import ask_choice
from console.cli.commands.plain_commands import (
    PromptContext,
    ask_for_secrets_again,
    format_event,
    format_help,
    list_completions,
    parse_line,
    print_lines,
)
from console.cli.common.background import BackgroundLoop
from console.cli.common.echo import echo
from console.cli.common.exit_codes import EXIT_INTERRUPTED, run_for_exit_code
from console.cli.common.password_prompt import prepare_passwords
from console.cli.common.settings import Settings
from console.cli.common.signals import SignalExit, SignalHandler, disable_editline_signals
from console.cli.output import tables
from console.cluster.events.grouping import EventLog
from console.config.clusterfile import ClusterFile
from console.session import Session
from console.watch.instances.typed_secrets import find_refused_questions

EXIT_CODES_BY_SEVERITY = (0, 3, 2, 4, EXIT_INTERRUPTED, 1, 5)
"""Exit codes, the worst last."""
COMPLETION_BINDINGS = {"readline": "tab: complete", "editline": "bind ^I rl_complete"}
"""Python is built with one of these libraries, and each ignores the syntax of the other."""
INTERRUPT_CHOICES = {
    "wait": "keep following the change",
    "stop": "finish the current step and start no other",
    "leave": "return to the prompt; the change continues, and `follow` shows it again",
}
"""The choices after Ctrl-C while a change is running."""


def run_plain_mode(file: ClusterFile, settings: Settings, root: click.Command, *, keep_going: bool = False) -> int:
    """Run commands of `root` until `quit` or the end of input.

    Returns the worst exit code of a script, and 0 at a terminal.
    """
    if "FORCE_COLOR" not in os.environ:
        tables.enable_plain_output()
    prepare_passwords(file)
    interactive = sys.stdin.isatty()
    signals = SignalHandler(sys.stdin.fileno() if interactive else None)
    background = BackgroundLoop(signals)
    settings = replace(settings, cluster=None, background_loop=background, interactive=interactive)
    try:
        return PlainShell(root, settings, signals, keep_going).run(file)
    except SignalExit as request:
        return int(str(request))
    except OSError as error:
        if interactive and error.errno == errno.EIO:  # a closed terminal can fail before its SIGHUP arrives
            return 128 + signal.SIGHUP
        raise
    finally:
        background.close()
        signals.close()


class PlainShell:
    """A prompt for one cluster; most of its commands are those of the command line."""

    def __init__(self, root: click.Command, settings: Settings, signals: SignalHandler, keep_going: bool) -> None:
        assert settings.background_loop is not None
        self._root = root
        self._settings = settings
        self._signals = signals
        self._background = settings.background_loop
        self._keep_going = keep_going
        self._stack = AsyncExitStack()
        self._context: PromptContext | None = None
        self._prompt = ""
        """The prompt that is on screen now; empty while a command runs."""
        self._get_typed_text: Callable[[], str] = lambda: ""

    @property
    def context(self) -> PromptContext:
        assert self._context is not None
        return self._context

    def run(self, file: ClusterFile) -> int:
        """Open the session, run the commands, close the session. Raises ClusterFileError."""
        try:
            self._context = self._background.run(self._open(file))
            self._settings.session = self.context.session
            self._background.on_interrupt = self._on_interrupt
            if self._settings.interactive:
                with suppress(KeyboardInterrupt, click.Abort):
                    self._signals.run_interruptible(self._ask_for_refused_secrets)
                    self._signals.run_interruptible(lambda: print_lines(self._make_greeting()))
                self._enable_completion()
            code = self._run_commands()
            self._background.run(self._print_leftovers())
            return code
        finally:
            self._signals.exiting = True
            for run in self._open_runs:
                run.stop("quit")
            self._background.stop_callbacks.clear()
            self._background.run(self._stack.aclose())  # a running change ends first

    def _ask_for_refused_secrets(self) -> None:
        session = self.context.session
        with click.Context(self._root, obj=self._settings).scope():
            ask_for_secrets_again(session, find_refused_questions(session.file, session.snapshot))

    async def _open(self, file: ClusterFile) -> PromptContext:
        state_dir = self._settings.state_dir
        read_only = self._settings.read_only
        session = await self._stack.enter_async_context(Session.open(file, state_dir, read_only=read_only, record=True))
        await session.refresh()
        context = PromptContext(session, state_dir, self._settings.interactive, show_events=self._settings.interactive)
        tasks = await self._stack.enter_async_context(TaskOwner())
        tasks.keep_running("printing events", partial(self._print_events, context))
        return context

    async def _print_events(self, context: PromptContext) -> None:
        """Print one line for each change, as it happens."""
        session = context.session
        async with aclosing(session.follow_events()) as stream:
            async for changes in stream:
                context.events.extend(changes)
                for event in reversed(list(EventLog(changes))):
                    self._notify(context, format_event(event))
                if warning := session.take_regression_warning():
                    self._notify(context, f"{warning}; see `wayback`")

    def _notify(self, context: PromptContext, message: str) -> None:
        """Print an unrequested line, and then the unfinished input again."""
        if not context.show_events:
            return
        if self._prompt:
            echo(f"\n{clean(message, limit=1000)}\n{self._prompt}{self._get_typed_text()}", nl=False)
        else:
            echo(clean(message, limit=1000))

    def _run_commands(self) -> int:
        worst = 0
        while (line := self._read_line()) is not None:
            code = run_for_exit_code(partial(self._signals.run_interruptible, partial(self._run_line, line)))
            if code < 0:
                break
            worst = (
                max(worst, code, key=EXIT_CODES_BY_SEVERITY.index) if code in EXIT_CODES_BY_SEVERITY else worst or code
            )
            if code and not self._settings.interactive and not self._keep_going:
                break
        return 0 if self._settings.interactive else worst

    def _read_line(self) -> str | None:
        """The next line; None at the end of input."""
        if not self._settings.interactive:
            return self._signals.run_interruptible(sys.stdin.readline) or None
        while True:
            try:
                self._prompt = f"{clean(self.context.session.cluster)}> "
                return self._signals.run_interruptible(partial(input, self._prompt))
            except KeyboardInterrupt:
                echo()
            except EOFError:
                echo()
                return "quit"
            finally:
                self._prompt = ""

    def _run_line(self, line: str) -> int:
        """Run one line and return its exit code, or a negative number to quit. Raises what the command raises."""
        handler, args = parse_line(self.context, line)
        if handler is not None:
            with click.Context(self._root, obj=self._settings).scope():
                result = handler(self.context, args)
            if not isinstance(result, list):
                return result if isinstance(result, int) else 0
            args = result
        if not args:
            return 0
        if args == ["help"]:
            print_lines(format_help(self.context))
            return 0
        if args == ["quit"]:
            return -1 if self._confirm_quit() else 0
        code = self._root.main(args, obj=replace(self._settings), standalone_mode=False, prog_name="watchkeeper")
        return int(code or 0)

    @property
    def _open_runs(self) -> list[Run]:
        return self._context.session.open_runs if self._context else []

    def _on_interrupt(self) -> None:
        """Ask what to do after Ctrl-C while a change is running. A second Ctrl-C keeps waiting."""
        if not self._settings.interactive:
            self._background.stop_callbacks[-1]("SIGINT")
            return
        can_leave = any(run.stop == self._background.stop_callbacks[-1] for run in self._open_runs)
        choices = {name: text for name, text in INTERRUPT_CHOICES.items() if can_leave or name != "leave"}
        choice = "wait"
        with suppress(click.Abort, KeyboardInterrupt):
            choice = ask_choice("a change is running", choices, "wait")
        if choice == "stop":
            self._background.stop_callbacks[-1]("SIGINT")
        if choice == "leave":
            self._background.cancel()

    def _confirm_quit(self) -> bool:
        effects = " ".join(map(describe_quit_effect, self._open_runs))
        if not effects or not self._settings.interactive:
            return True
        return click.confirm(f"{effects} Quit?", default=False, err=True)

    async def _print_leftovers(self) -> None:
        """Stop a running change, and print what this operator has left changed; not to the output of a script."""
        self.context.session.stop_runs("quit")
        for run in self._open_runs:
            await run.wait()
        for line in await self.context.session.describe_leftovers():
            echo(clean(line, limit=1000), err=not self._settings.interactive)

    def _make_greeting(self) -> Iterator[str]:
        session = self.context.session
        snapshot = session.snapshot
        kind = f" ({session.environment})" if session.environment not in ("", session.cluster) else ""
        yield f"{session.cluster}{kind} at {format_time(snapshot.at)}"
        yield tables.describe_tolerance(snapshot)
        yield from (f"{name} succeed: {answer.describe()}" for name, answer in snapshot.availability.by_name.items())
        yield f"findings: {len(snapshot.findings)}"
        if session.read_only:
            yield f"read-only: {session.journal_problem}"
        runs, runbooks = session.list_interrupted_runs_and_runbooks()
        yield from (f"unfinished: {run.summary}; `unfinished` lists them" for run in runs)
        yield from (f"unfinished: {run.summary}; `runbook resume` lists them" for run in runbooks)
        yield from (f"{work.summary}; `journal team` shows more" for work in session.team.list_unfinished_runs())
        yield "Type `help` for a list of commands, `quit` to exit."

    def _enable_completion(self) -> None:
        """Enable completion (Tab) and history (arrow keys); the history is not saved."""
        disable_editline_signals()
        with suppress(ImportError):
            import readline

            def complete(text: str, state: int) -> str | None:
                # readline would drop an exception from a signal
                return self._signals.run_with_interrupt_callback(partial(find_match, text, state), None)

            def find_match(text: str, state: int) -> str | None:
                prefix = readline.get_line_buffer()[: readline.get_endidx()]
                skip = len(prefix) - len(text)
                matches = [line[skip:] for line in list_completions(self.context) if line.startswith(prefix)]
                return matches[state] if state < len(matches) else None

            # Until the next key, editline keeps the previous line with its line break.
            self._get_typed_text = lambda: readline.get_line_buffer().rpartition("\n")[2]
            readline.set_completer(complete)
            readline.set_completer_delims(" ")
            readline.parse_and_bind(COMPLETION_BINDINGS[readline.backend])
