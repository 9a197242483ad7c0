"""The raw output of one node, and the log of its service."""

from datetime import UTC, datetime
from typing import ClassVar

from msgspec.structs import replace
from textual.app import ComposeResult
from textual.content import Content
from textual.timer import Timer
from textual.widgets import Input

from console.cluster.base.times import format_with_age
from console.cluster.text import clean, count
from console.ports.inspection import logs, raw
from console.ports.inspection.logs import FOLLOW_EVERY_S, Log
from console.ports.inspection.raw import Raw
from console.ports.system.error import OperatorError
from console.tui.commands import bindings
from console.tui.feed import Feed
from console.tui.screens.head import compose_head
from console.tui.screens.node.log_text import log_lines, record_page
from console.tui.screens.text import TextScreen
from console.tui.screens.verdict import LiveLine
from console.tui.view import View
from console.tui.widgets.common import Prompt, TextBlock
from console.tui.widgets.log_pager import LogPager
from console.tui.widgets.pager import LINE, Line, Pager
from console.tui.widgets.styled_text import CHANGING, QUIET, STRONG, UNKNOWN, WARN, Cell, line, paragraph


class NodeOutputScreen(View[None]):
    """A page of text that can be read again and searched."""

    pager: ClassVar[type[Pager]] = Pager
    """Shows the text."""
    subject: ClassVar[str]
    patience_s: ClassVar[float]
    """The timeout in seconds."""

    def __init__(self, feed: Feed, tier: str, name: str) -> None:
        super().__init__()
        self._feed = feed
        self._tier = tier
        self._about = name
        self._asked = self._now
        self._at: datetime | None = None
        """The time of the last successful read."""
        self._says = ""
        """The result of the last search."""

    def compose(self) -> ComposeResult:
        """Title, status line, text and keys."""
        yield from compose_head(self._feed, f"{self._about}: {self.subject}")
        yield LiveLine(self._feed, self._standing, "standing")
        yield TextBlock(self._problem, id="problem")
        yield self.pager()
        yield from self.foot()

    def on_mount(self) -> None:
        """Read the text."""
        self.query_one(Pager).focus()
        self.action_again()

    def action_again(self) -> None:
        """Read the text again."""
        self.run_worker(self._read(), group="read", exclusive=True)

    def action_search(self) -> None:
        """Ask for the search text."""
        prompt = self.query_one(Prompt)
        prompt.ask("/", self.query_one(Pager).sought)
        prompt.placeholder = "text to find"

    def action_seek(self, step: int) -> None:
        """Go to the next or previous match."""
        pager = self.query_one(Pager)
        which, all_found = pager.seek(step)
        if not pager.sought:
            self._says = "no search text: press /"
        else:
            self._says = f"{which} of {all_found}" if all_found else f"no match for '{pager.sought}'"
        self._show_status()

    def action_wrap(self) -> None:
        """Switch line wrapping on or off."""
        self.query_one(Pager).turn_wrap()
        self._show_status()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Disable the filter: this page has a search."""
        return action != "filter" and super().check_action(action, parameters)

    def on_input_submitted(self, event: Input.Submitted) -> None:
        """Search for the text; commands are handled by the view."""
        if self.query_one(Prompt).mode != "/":
            super().on_input_submitted(event)
            return
        pager = self.query_one(Pager)
        pager.sought = event.value
        pager.forget()
        self._leave_prompt()
        self.action_seek(1)

    def _leave_prompt(self) -> None:
        self.query_one(Prompt).close()
        self.query_one(Pager).focus()

    def _show_status(self) -> None:
        self.query_one("#standing", TextBlock).draw_again()
        problem = self.query_one("#problem", TextBlock)
        problem.display = bool(self._problem(80))
        problem.show(self._problem)

    async def _read(self) -> None:
        raise NotImplementedError

    def _problem(self, width: int) -> list[Content]:
        return []

    def _standing(self, width: int) -> Content:
        if self._at is None:
            asked = f" requested {format_with_age(self._asked, self._now)}, "
            return line(Cell(asked, CHANGING), Cell(f"timeout {self.patience_s:g} s", QUIET))
        more = self._more()
        if self._says:
            found = Cell(f"   {clean(self._says)}", "$warning bold")
            more = [found, *more] if width >= 80 else [found]
        return line(Cell(f" read {format_with_age(self._at, self._now)}", QUIET), *more)

    @property
    def _now(self) -> datetime:
        return self._feed.snapshot.at if self._feed.snapshot else datetime.now(UTC)

    def _more(self) -> list[Cell]:
        return []


class RawScreen(NodeOutputScreen):
    """The raw output of HAProxy, nginx, MongoDB or another source for one row."""

    BINDINGS = bindings("raw", "view")
    where = "raw"
    subject = "raw output"
    patience_s = raw.DEADLINE_S
    _found: Raw | None = None

    @property
    def copied(self) -> str:
        """All documents."""
        found = self._found.documents if self._found else ()
        return "\n\n".join(f"{one.title}\n{one.text or one.problem}" for one in found)

    async def _read(self) -> None:
        try:
            found = await self._feed.session.raw(self._about, self._tier)
        except OperatorError as error:
            self.query_one(Pager).show([Line(clean(str(error), LINE), UNKNOWN)])
            self._at = self._now
        else:
            self._found, self._at = found, found.at
            self.query_one(Pager).show(_documents(found))
        self._show_status()

    def _more(self) -> list[Cell]:
        found = self._found.documents if self._found else ()
        missing = sum(not one.text for one in found)
        cells = [Cell(f"   {count(len(found), 'document')}", QUIET)]
        return [*cells, Cell(f", {missing} not read", UNKNOWN)] if missing else cells


class LogScreen(NodeOutputScreen):
    """The last lines of the service log of a node."""

    BINDINGS = bindings("logs", "view")
    where = "logs"
    subject = "service log"
    patience_s = logs.DEADLINE_S
    pager = LogPager
    _found: Log | None = None
    _shown: tuple[int, ...] = ()
    """For each line on the screen, the index of its line in the log; -1 for a date."""
    _faults = False
    """Show only errors and warnings."""
    _wanted = logs.LINES
    """The number of lines to read."""
    _following = False
    _next: Timer | None = None
    """Starts the next read; there is only one timer, also after manual reads."""

    @property
    def copied(self) -> str:
        """All lines."""
        return "\n".join(self._found.lines) if self._found else ""

    def action_follow(self) -> None:
        """Start or stop following the log."""
        self._following = not self._following
        if self._following:
            self.query_one(LogPager).action_move(len(self._shown))
            self.action_again()
        elif self._next is not None:
            self._next.stop()
        self._show_status()

    def action_faults(self) -> None:
        """Show only errors and warnings, of as many lines as possible, or all lines again."""
        self._faults = not self._faults
        if self._faults and self.check_action("more", ()):
            self.action_more()
        self._show_lines(end=False)
        self._show_status()

    def action_more(self) -> None:
        """Read as many lines as possible."""
        self._wanted = logs.LINES_LIMIT
        self.action_again()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Offer more lines only if there may be some."""
        if action == "more":
            return self._wanted == logs.LINES and self._found is not None and len(self._found.lines) >= logs.LINES
        return super().check_action(action, parameters)

    def action_record(self) -> None:
        """Show the complete record of the selected line."""
        here = self.query_one(LogPager).cursor
        number = self._shown[here] if here < len(self._shown) else -1
        if self._found is not None and number >= 0:
            text = self._found.lines[number]
            self.app.push_screen(TextScreen(f"{self._about}: log record", record_page(text), self._feed, text))

    def on_log_pager_opened(self) -> None:
        """Open the record on a second click."""
        self.action_record()

    def _show_lines(self, *, end: bool) -> None:
        lines = list(log_lines(self._found, faults=self._faults)) if self._found else []
        self._shown = tuple(number for number, _ in lines)
        self.query_one(LogPager).show([shown for _, shown in lines], end=end)

    async def _read(self) -> None:
        end = self._at is None or self.query_one(LogPager).at_end
        found = await self._feed.session.log(self._about, self._wanted)
        if found.problem and self._found and self._found.lines:  # keep the previous lines and their age
            self._found = replace(found, lines=self._found.lines, records=self._found.records)
        else:
            self._found, self._at = found, found.at
            self._show_lines(end=end)
        self._show_status()
        if self._next is not None:
            self._next.stop()
        self._next = self.set_timer(FOLLOW_EVERY_S, self.action_again) if self._following else None

    def _more(self) -> list[Cell]:
        lines = self._found.lines if self._found else ()
        following = [Cell("   following", CHANGING)] if self._following else []
        none = "" if self._shown else ": none in these lines"
        faults = [Cell(f"   ! errors and warnings{none}", WARN)] if self._faults else []
        more = ": m reads more" if len(lines) == self._wanted == logs.LINES else ""
        return [Cell(f"   {count(len(lines), 'line')}{more}", QUIET), *faults, *following]

    def _problem(self, width: int) -> list[Content]:
        if self._found is None:
            return []
        if self._found.problem:
            return [paragraph((Cell(" ? not read  ", UNKNOWN),), self._found.problem, width)]
        if not self._found.lines:
            return [line(Cell(" the log is empty", QUIET))]
        return []


def _documents(found: Raw) -> list[Line]:
    lines: list[Line] = []
    for one in found.documents:
        lines.append(Line(clean(f"── {one.title}", LINE), STRONG))
        if one.problem:
            lines.append(
                Line(clean(f"? not read: {one.problem}" if not one.text else f"▲ {one.problem}", LINE), UNKNOWN)
            )
        lines += [Line(clean(text.expandtabs(4), LINE)) for text in one.text.splitlines()]
        lines.append(Line(""))
    return lines
