"""What a runbook would change before it stops at a stage that the dry run refuses, and its confirmation."""

from collections.abc import Sequence

from textual.content import Content

from console.change.runbook.dry_run import DryStage
from console.cluster.base.immutable import Immutable
from console.presentation.runbooks import format_stage_number
from console.tui.widgets.styled_text import WARN, Cell, paragraph

NAMED_MOST = 4
"""The number of changes that are listed by name."""


class EarlyStop(Immutable):
    """The first refused stage, and the stages before it."""

    refused: DryStage
    before: tuple[DryStage, ...]

    @classmethod
    def of(cls, dry: Sequence[DryStage]) -> "EarlyStop | None":
        """None if no stage would be refused."""
        first = next((number for number, stage in enumerate(dry) if stage.word == "refused"), None)
        return None if first is None else cls(dry[first], tuple(dry[:first]))

    @property
    def at_once(self) -> bool:
        """The first stage has no plan, for example because a value is missing: there is nothing to start."""
        return not self.before and self.refused.plan is None and self.refused.check is None

    def button(self, verb: str) -> str:
        """The label of the button: `Start, up to stage 3`."""
        if not self.before:
            return f"{verb}, stops at stage {format_stage_number(self.refused.key)}"
        last = self.before[-1].key
        target = f" for {last.split('/')[1]}" if "/" in last else ""
        return f"{verb}, up to stage {format_stage_number(last)}{target}"

    def lines(self, width: int) -> list[Content]:
        """Where it stops and why, what it changes before that, and what stays changed."""
        stage = self.refused
        if self.at_once:
            return [paragraph((Cell(" ▲ ", WARN),), f"Cannot start: {stage.says}", width, WARN)]
        why = f"Would stop at stage {format_stage_number(stage.key)}, {stage.title}: {stage.says}"
        done = [one.plan.title for one in self.before if one.word == "ok" and one.plan is not None]
        changes = "Nothing is changed before that."
        if done and list(stage.stays) == done:
            changes = f"Done before that, and stays changed: {_named(done)}."
        elif done:
            stays = f"Stays changed: {_named(stage.stays)}." if stage.stays else "Nothing stays changed."
            changes = f"Done before that: {_named(done)}. {stays}"
        return [
            paragraph((Cell(" ▲ ", WARN),), why, width, WARN),
            paragraph((Cell("   "),), changes, width, WARN),
        ]


def _named(titles: Sequence[str]) -> str:
    more = len(titles) - NAMED_MOST
    return ", ".join(titles[:NAMED_MOST]) + (f" and {more} more" if more > 0 else "")
