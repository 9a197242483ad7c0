"""The guided replacement of a machine: the question for the new host, and the steps."""

from itertools import cycle

from textual.app import ComposeResult
from textual.containers import Vertical, VerticalScroll
from textual.content import Content

from console.change.engine.run import Run
from console.change.replacement.guide import ReplacementGuide, ReplacementProgress
from console.change.replacement.machines import Replacement, define_replacement
from console.cluster.snapshot.machines import list_shared_machines
from console.presentation.replacement import describe_enter, present_next_step, present_steps
from console.session import Session
from console.tui.feed import SnapshotFeed
from console.tui.screens.file_update import FileUpdateDialog
from console.tui.screens.new_host import HostDialog
from console.tui.screens.plan.run import RunScreen
from console.tui.screens.plan.screen import PlanScreen
from console.tui.screens.plan.text import draw_lines
from console.tui.screens.title import compose_header
from console.tui.view import View, show_errors
from console.tui.widgets import styles
from console.tui.widgets.common import TextBlock, redraw_text_blocks
from console.tui.widgets.styled_text import draw_heading, draw_paragraph
from console.watch.inspection.new_node import require_address

NEW_MACHINE_HINTS = (
    "It needs the packages and the application, and SSH must work.",
    "host: HOST or NAME=ADDRESS",
    "domain: its rack or data centre (optional)",
)


class NewMachineDialog(HostDialog[Replacement]):
    """Asks which host replaces a machine; this changes nothing."""

    def __init__(self, session: Session, machine: str, domain: str) -> None:
        spares = [each.name for each in list_shared_machines(session.snapshot.nodes) if each.is_spare]
        values = {"host": spares[0] if len(spares) == 1 else "", "domain": domain}
        super().__init__(session, f"Which machine replaces {machine}?", "Show the steps", values)
        self._machine = machine

    def _draw_details(self, width: int) -> list[Content]:
        return [draw_paragraph((), hint, width, styles.MUTED) for hint in NEW_MACHINE_HINTS]

    async def _submit(self) -> Replacement:
        session = self._session
        host = self._values["host"]
        replacement = define_replacement(
            session.file.layout, session.snapshot, self._machine, host, self._values["domain"]
        )
        role = next(iter(replacement.pair_by_role))
        await require_address(session.file, session.plugins.shells, role, host)  # while it can be corrected
        return replacement


class ReplacementScreen(View[None]):
    """Shows the steps of a replacement, and opens the next one.

    The progress is read again only after a step or on request, so that no line vanishes while the operator enters it.
    """

    key_scope = "replacement"
    manual_topic = "replace-a-machine"

    def __init__(self, feed: SnapshotFeed, replacement: Replacement) -> None:
        super().__init__()
        self._feed = feed
        self._guide = ReplacementGuide(feed.session, replacement)
        self._progress: ReplacementProgress | None = None
        self._is_reading = True
        self._blocks = cycle([""])

    def compose(self) -> ComposeResult:
        yield from compose_header(self._feed, self._guide.replacement.title)
        yield VerticalScroll(TextBlock(self._draw_page, id="text"), id="page")
        yield Vertical(TextBlock(self._draw_status, id="state"), id="form")
        yield from self.compose_footer()

    def on_mount(self) -> None:
        self.action_reload()

    @property
    def clipboard_text(self) -> str:
        """The next block of commands.

        Blocks are copied one after the other, because they are for different machines.
        """
        return next(self._blocks, "")

    def action_reload(self) -> None:
        self._is_reading = True
        redraw_text_blocks(self, "state")
        self.run_worker(self._read(), group="replacement", exclusive=True)

    def action_open_step(self) -> None:
        progress = self._progress
        if progress is None or self._is_reading:
            return
        step = progress.next_step
        if step is None:
            self.dismiss()
        elif progress.file_update:
            dialog = FileUpdateDialog(self._feed.session, progress.file_update)
            self.app.push_screen(dialog, lambda _: self.action_reload())
        elif step.action and not step.obstacle:
            with show_errors(self.app):
                reason = self._guide.replacement.title
                plan = PlanScreen(self._feed, step.action, step.target, step.parameters, reason)
                self.app.push_screen(plan, self._show_run)
        else:
            self._guide.accept_host_work()
            self.action_reload()

    def _show_run(self, run: Run | None) -> None:
        if run:
            self.app.push_screen(RunScreen(self._feed, run), lambda _: self.action_reload())
        else:
            self.action_reload()

    async def _read(self) -> None:
        self._progress = await self._guide.read_progress()
        work = self._progress.host_work
        instructions = work.preparation.instructions if work else ()
        self._blocks = cycle(["\n".join(each.lines) for each in instructions if each.lines])
        self._is_reading = False
        redraw_text_blocks(self, "text", "state")
        self.query_one("#page").scroll_home(animate=False)

    def _draw_page(self, full_width: int) -> list[Content]:
        if self._progress is None:
            return []
        width = full_width - 1  # text next to the scrollbar is hard to read
        next_step = draw_lines([(), *present_next_step(self._guide.replacement, self._progress, width), ()])
        return [*next_step, draw_heading("STEPS", width), *draw_lines(present_steps(self._progress, width))]

    def _draw_status(self, width: int) -> list[Content]:
        if self._progress is None or self._is_reading:
            return [draw_paragraph(" ", "Reading the hosts…", width, styles.CHANGING)]
        return [draw_paragraph(" ", describe_enter(self._progress), width)]
