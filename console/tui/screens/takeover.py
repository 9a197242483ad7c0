"""The dialog that shows the run of another operator, and asks before it is taken over."""

from functools import partial

from textual.containers import VerticalScroll

from console.change.takeover.review import TakeoverReview
from console.presentation.team import present_takeover
from console.tui.screens.confirm import ConfirmDialog
from console.tui.widgets.common import TextBlock
from console.tui.widgets.rows import draw_sections


class RunTakeoverDialog(ConfirmDialog):
    """The name of the cluster must be typed."""

    AUTO_FOCUS = "#why"

    def __init__(self, review: TakeoverReview, verb: str, cluster: str) -> None:
        work = review.work
        change = work.main_change.action_and_target
        question = f"Take over {change} from {work.owner}? Make sure that they have stopped working on it."
        super().__init__(question, f"Take over and {verb}", cluster)
        self._review = review

    def on_mount(self) -> None:
        details = TextBlock(partial(draw_sections, present_takeover(self._review)), id="review")
        self.query_one("#box").mount(VerticalScroll(details, id="page"), after="#asks")

    def key_pagedown(self) -> None:
        self.query_one("#page").scroll_page_down(animate=False)

    def key_pageup(self) -> None:
        self.query_one("#page").scroll_page_up(animate=False)
