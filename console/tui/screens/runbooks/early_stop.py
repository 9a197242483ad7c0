"""What a runbook would change before it stops at a stage that the dry run refuses, and its confirmation."""

from collections.abc import Sequence

from textual.content import Content

from console.change.runbook.dry_run import DryRunStage
from console.cluster.base.immutable import Immutable
from console.presentation.runbooks import format_stage_number
from console.tui.widgets.styled_text import WARNING_STYLE, Cell, draw_paragraph

MAX_LISTED_CHANGES = 4


class DryRunRefusal(Immutable):
    """The first refused stage, and the stages before it."""

    refused_stage: DryRunStage
    earlier_stages: tuple[DryRunStage, ...]

    @classmethod
    def from_dry_run(cls, stages: Sequence[DryRunStage]) -> "DryRunRefusal | None":
        """None if no stage would be refused."""
        first = next((number for number, stage in enumerate(stages) if stage.status == "refused"), None)
        return None if first is None else cls(stages[first], tuple(stages[:first]))

    @property
    def first_stage_has_no_plan(self) -> bool:
        """The first stage has no plan, for example because a value is missing: there is nothing to start."""
        return not self.earlier_stages and self.refused_stage.plan is None and self.refused_stage.check is None

    def format_button_label(self, verb: str) -> str:
        """The label of the button: `Start, up to stage 3`."""
        if not self.earlier_stages:
            return f"{verb}, stops at stage {format_stage_number(self.refused_stage.key)}"
        last = self.earlier_stages[-1].key
        target = f" for {last.split('/')[1]}" if "/" in last else ""
        return f"{verb}, up to stage {format_stage_number(last)}{target}"

    def draw_warning(self, width: int) -> list[Content]:
        """Where it stops and why, what it changes before that, and what stays changed."""
        stage = self.refused_stage
        if self.first_stage_has_no_plan:
            return [draw_paragraph(Cell(" ▲ ", WARNING_STYLE), f"Cannot start: {stage.message}", width, WARNING_STYLE)]
        reason = f"Would stop at stage {format_stage_number(stage.key)}, {stage.title}: {stage.message}"
        done = [prior.plan.title for prior in self.earlier_stages if prior.status == "ok" and prior.plan is not None]
        changes = "Nothing is changed before that."
        if done and list(stage.remaining_changes) == done:
            changes = f"Done before that, and stays changed: {_join_titles(done)}."
        elif done:
            titles = _join_titles(stage.remaining_changes)
            remaining = f"Stays changed: {titles}." if titles else "Nothing stays changed."
            changes = f"Done before that: {_join_titles(done)}. {remaining}"
        return [
            draw_paragraph(Cell(" ▲ ", WARNING_STYLE), reason, width, WARNING_STYLE),
            draw_paragraph("   ", changes, width, WARNING_STYLE),
        ]


def _join_titles(titles: Sequence[str]) -> str:
    more = len(titles) - MAX_LISTED_CHANGES
    return ", ".join(titles[:MAX_LISTED_CHANGES]) + (f" and {more} more" if more > 0 else "")
