"""Shows the steps of a running change in place, on a terminal that can redraw lines."""

import sys
from datetime import UTC, datetime

from rich.live import Live

from console.change.engine.run import Run
from console.cli.common.echo import ignore_output_errors
from console.cli.output import tables
from console.cli.output.plan_text import convert_lines, has_symbols
from console.presentation.lines import Line
from console.presentation.progress import present_status, present_steps

REDRAW_INTERVAL_S = 0.5


def can_show_progress() -> bool:
    return sys.stdout.isatty() and has_symbols() and not tables.stdout.is_dumb_terminal


class TransientLines:
    """Lines at the end of the output that are replaced in place, and leave no trace."""

    def __init__(self) -> None:
        self._live: Live | None = None

    def show_lines(self, lines: list[Line]) -> None:
        if self._live is None:
            self._live = Live(console=tables.stdout, auto_refresh=False, transient=True, redirect_stdout=False)
        with ignore_output_errors():
            self._live.update(convert_lines(lines))
            self._live.start()
            self._live.refresh()

    def hide(self) -> None:
        """Remove the lines, and show the cursor again."""
        with ignore_output_errors():
            if self._live:
                self._live.stop()
        self._live = None


class ProgressDisplay(TransientLines):
    """The steps and a bar, which are replaced by the steps and the outcome at the end."""

    def __init__(self, run: Run) -> None:
        super().__init__()
        self._run = run

    def show(self) -> None:
        self.show_lines(self._present())

    async def redraw(self) -> None:
        """Update the times, unless a question is on the terminal."""
        if self._live:
            self.show()

    def keep(self) -> None:
        """Leave the present state on the terminal, so that other text can follow."""
        self.hide()
        with ignore_output_errors():
            tables.print_line(convert_lines(self._present()))

    def _present(self) -> list[Line]:
        width = tables.stdout.width
        now = datetime.now(UTC)
        steps = present_steps(self._run.plan, self._run.events, width, now)
        return [(), *steps, (), *present_status(self._run, width, now)]
