"""An app that continues when one of its screens fails; textual itself ends at the first unexpected exception."""

import logging
import traceback
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from rich.text import Text
from textual.dom import DOMNode
from textual.message import Message
from textual.notifications import SeverityLevel
from textual.widget import Widget
from textual.worker import WorkerFailed, get_current_worker

from console.base.error_log import ERROR_LOG_FILE
from console.base.secrets import describe_error, hide_secrets
from console.base.values.text import clean
from console.tui.terminal.app import TerminalApp
from console.tui.terminal.internals import active_message_pump

LOG = logging.getLogger("console.tui")


class FailSafeApp(TerminalApp):
    """Logs and shows the exceptions of its screens, and ignores those of a screen that was closed meanwhile."""

    def __init__(self) -> None:
        super().__init__()
        self._reported_errors: set[str] = set()
        """The errors shown so far: a screen that cannot be drawn fails again with each frame."""

    def show_notice(self, message: str, severity: str = "information") -> None:
        """Show a notice; its text is never parsed as markup."""
        levels: dict[str, SeverityLevel] = {"warning": "warning", "error": "error"}
        self.notify(clean(message, limit=400), severity=levels.get(severity, "information"), markup=False, timeout=8)

    @contextmanager
    def catch_errors(self) -> Iterator[None]:
        """Report an exception of this block, and continue after it."""
        try:
            yield
        except Exception as error:  # noqa: BLE001 - any mistake in a screen must leave the console and a run alone
            self._handle_exception(error)

    async def _dispatch_message(self, message: Message) -> None:
        with self.catch_errors():
            await super()._dispatch_message(message)

    def _register_child(self, parent: DOMNode, child: Widget, before: int | None, after: int | None) -> None:
        """Guard every screen and widget: textual stops and removes one whose message handler fails."""
        dispatch = child._dispatch_message

        async def dispatch_safely(message: Message) -> None:
            with self.catch_errors():
                await dispatch(message)

        child._dispatch_message = dispatch_safely  # type: ignore[method-assign]
        super()._register_child(parent, child, before, after)

    def _handle_exception(self, error: Exception) -> None:
        """Log an exception and show it once.

        Textual calls this for message handlers, timers, workers and subscriptions.
        """
        if not self._dom_ready:  # the first frame could not be drawn: there is no screen for a notice
            super()._handle_exception(error)
            return
        source = get_current_worker().node if isinstance(error, WorkerFailed) else active_message_pump.get(None)
        if self._exit or (isinstance(source, DOMNode) and _is_closed(source)):
            LOG.debug("ignored after the end of its screen: %s", describe_crash(error))
            return
        line = describe_crash(error)
        if line not in self._reported_errors:
            self._reported_errors.add(line)
            LOG.error("%s\n%s", line, hide_secrets("".join(traceback.format_exception(error))))
            details = f"Details: {ERROR_LOG_FILE} in the state directory"
            self.show_notice(f"{line}. The console and any running change continue. {details}", "error")

    def _fatal_error(self) -> None:
        """End with one line: textual's own report shows all local variables, including secrets."""
        self.panic(Text(f"watchkeeper: {describe_crash(self._exception)}"))


def describe_crash(error: BaseException | None) -> str:
    """One line with the error and its place, without the values of variables."""
    while isinstance(error, WorkerFailed):
        error = error.error
    frames = traceback.extract_tb(error.__traceback__) if error else []
    location = f" at {Path(frames[-1].filename).name}:{frames[-1].lineno}" if frames else ""
    return f"internal error{location}: {clean(describe_error(error))}"


def _is_closed(node: DOMNode) -> bool:
    """Whether a node is no longer on a screen, or about to be removed from it."""
    return not node.is_attached or any(each._pruning or not each.is_running for each in node.ancestors_with_self)
