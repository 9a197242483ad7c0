"""The dialogs that show how an unfinished run continues, and ask before it is resumed, rolled back or taken over."""

from collections.abc import Callable
from functools import partial

from textual.containers import VerticalScroll
from textual.content import Content

from console.change.review.required_confirmation import RequiredConfirmation
from console.change.takeover.review import TakeoverReview
from console.change.values.plan import Plan
from console.presentation.field_names import name_fields_in_plan
from console.presentation.plans import describe_risk
from console.presentation.short_plan import present_short_plan
from console.presentation.team import present_takeover
from console.tui.screens.confirm import ConfirmDialog
from console.tui.screens.plan.text import draw_lines
from console.tui.widgets.common import TextBlock
from console.tui.widgets.rows import draw_sections


class ReviewDialog(ConfirmDialog):
    """A confirmation below a text that can be scrolled."""

    AUTO_FOCUS = "#why"
    _draw_review: Callable[[int], list[Content]]

    manual_topic = "resume-a-run"

    def on_mount(self) -> None:
        review = TextBlock(self._draw_review, id="review")
        self.query_one("#box").mount(VerticalScroll(review, id="page"), after="#asks")

    def key_pagedown(self) -> None:
        self.query_one("#page").scroll_page_down(animate=False)

    def key_pageup(self) -> None:
        self.query_one("#page").scroll_page_up(animate=False)


class RecoveryDialog(ReviewDialog):
    """Shows the short plan of a resume or a rollback."""

    def __init__(
        self, question: str, label: str, required: RequiredConfirmation, make_command: Callable[[str], str]
    ) -> None:
        super().__init__(f"{question} {describe_risk(required)}".strip(), label, required.text_to_type, make_command)
        self._draw_review = partial(draw_short_plan, required.plan, needs_name=required.text_to_type is not None)


class RunTakeoverDialog(ReviewDialog):
    """Shows another operator's run, and asks for the name of the cluster before it is taken over.

    `plan` continues a single change; a runbook shows its plans later.
    """

    def __init__(self, review: TakeoverReview, verb: str, cluster: str, plan: Plan | None = None) -> None:
        work = review.work
        change = work.main_change.action_and_target
        question = f"Take over {change} from {work.owner}? Make sure that they have stopped working on it."
        super().__init__(question, f"Take over and {verb}", cluster)
        self._draw_review = partial(_draw_takeover, review, plan)


def draw_short_plan(plan: Plan, width: int, *, needs_name: bool = False) -> list[Content]:
    """Draw the short form of a plan, without the empty line with which it begins."""
    return draw_lines(present_short_plan(name_fields_in_plan(plan), width, needs_name=needs_name)[1:])


def _draw_takeover(review: TakeoverReview, plan: Plan | None, width: int) -> list[Content]:
    return [
        *(draw_short_plan(plan, width, needs_name=True) if plan else ()),
        *draw_sections(present_takeover(review), width),
    ]
