"""A runbook before it is started: purpose, dry run, where it would stop, and the notes beside its fields."""

from collections.abc import Mapping, Sequence

from textual.content import Content

from console.base.values.immutable import Immutable
from console.change.journal import JournalError
from console.change.journal.stage_numbers import describe_stage_key, format_stage_number
from console.change.runbook import Runbook
from console.change.runbook.dry_run import DryRunStage, combine_impacts
from console.change.runbook.estimate import estimate_duration, read_earlier_runs
from console.change.runbook.parameters import ParameterTable
from console.change.values.action import ParameterValue
from console.presentation.impact import present_impact_table
from console.presentation.runbooks import group_dry_run_results, present_stages
from console.session import Session
from console.tui.screens.plan.text import draw_lines
from console.tui.widgets import styles
from console.tui.widgets.rows import draw_rows
from console.tui.widgets.styled_text import Cell, draw_heading, draw_line, draw_note, draw_paragraph, draw_warning

MAX_LISTED_CHANGES = 4


def describe_duration(session: Session, runbook: Runbook, values: Mapping[str, ParameterValue]) -> str:
    """The duration, estimated from the journal; empty if that has too little."""
    try:
        records = read_earlier_runs(session.journal, session.cluster)
        estimate = estimate_duration(records, runbook, session.snapshot, session.cluster, values)
    except JournalError as error:
        return f"unknown: {error}"
    return estimate.summary if estimate.has_total else ""


def draw_dry_run(
    runbook: Runbook, values: Mapping[str, ParameterValue], stages: Sequence[DryRunStage] | None, width: int
) -> list[Content]:
    """The largest impact, and each stage with its result; `stages` is None while the dry run is in progress."""
    lines: list[Content] = []
    if impact := combine_impacts(stages or ()):
        lines.append(draw_heading("LARGEST IMPACT DURING THE RUN", width))
        lines += draw_lines(present_impact_table(impact, "at worst", width))
    lines.append(draw_heading("STAGES, WITH A DRY RUN", width))
    if stages is None:
        lines.append(draw_line(Cell("  dry run in progress…", styles.CHANGING)))
    return lines + draw_rows(present_stages(runbook.table.stages, values, group_dry_run_results(stages or ())), width)


def draw_parameter_hint(
    parameter: ParameterTable, choices: Sequence[str], error: str, values: Mapping[str, ParameterValue]
) -> Content:
    """The description of a parameter with its possible values, or what is wrong with its value."""
    names = f" ({', '.join(choices)})" if choices and (not error or parameter.name not in values) else ""
    if error:
        return draw_line(Cell(f"■ {error}{names}", styles.DOWN))
    listed = all(choice in parameter.says for choice in parameter.choices)
    hint = parameter.says if listed else ": ".join(filter(None, (parameter.says, ", ".join(parameter.choices))))
    return draw_note(f"{hint}{names}")


class DryRunRefusal(Immutable):
    """The first refused stage, and the stages before it."""

    refused_stage: DryRunStage
    earlier_stages: tuple[DryRunStage, ...]

    @classmethod
    def from_dry_run(cls, stages: Sequence[DryRunStage]) -> DryRunRefusal | None:
        """Return where a dry run would stop, or None if no stage would be refused."""
        first = next((number for number, stage in enumerate(stages) if stage.status == "refused"), None)
        return None if first is None else cls(stages[first], tuple(stages[:first]))

    @property
    def first_stage_has_no_plan(self) -> bool:
        """Whether there is nothing to start: the first stage has no plan, for example because a value is missing."""
        return not self.earlier_stages and self.refused_stage.plan is None and self.refused_stage.check is None

    def format_button_label(self, verb: str) -> str:
        """The label of the button: `Start, up to stage 3`."""
        if not self.earlier_stages:
            return f"{verb}, stops at stage {format_stage_number(self.refused_stage.key)}"
        last = self.earlier_stages[-1].key
        target = f" for {last.split('/')[1]}" if "/" in last else ""
        return f"{verb}, up to stage {format_stage_number(last)}{target}"

    def draw_warning(self, width: int) -> list[Content]:
        """Draw where the run would stop and why, what it changes before that, and what stays changed."""
        stage = self.refused_stage
        if self.first_stage_has_no_plan:
            return [draw_warning(f"Cannot start: {stage.message}", width)]
        title = stage.title.removesuffix(f": {stage.key.split('/')[1]}") if "/" in stage.key else stage.title
        reason = f"Would stop at {describe_stage_key(stage.key)}, {title}: {stage.message}"
        done = [prior.plan.title for prior in self.earlier_stages if prior.status == "ok" and prior.plan is not None]
        changes = "Nothing is changed before that."
        if done and list(stage.remaining_changes) == done:
            changes = f"Done before that, and stays changed: {_join_titles(done)}."
        elif done:
            titles = _join_titles(stage.remaining_changes)
            remaining = f"Stays changed: {titles}." if titles else "Nothing stays changed."
            changes = f"Done before that: {_join_titles(done)}. {remaining}"
        return [
            draw_warning(reason, width),
            draw_paragraph("   ", changes, width, styles.WARNING),
        ]


def _join_titles(titles: Sequence[str]) -> str:
    more = len(titles) - MAX_LISTED_CHANGES
    return ", ".join(titles[:MAX_LISTED_CHANGES]) + (f" and {more} more" if more > 0 else "")
