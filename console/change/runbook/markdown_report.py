"""The report of a runbook run as Markdown."""

from collections.abc import Iterable, Iterator

from console.base.values.markdown import escape, format_heading, format_list, format_table, join_blocks
from console.base.values.times import format_time
from console.change.runbook.report_model import ChangeSection, ReportLine, RunReport, StageReport


def render_markdown(report: RunReport) -> str:
    """Render the document; the same report gives the same text."""
    stages = (block for stage in report.stages for block in _render_stage(stage))
    return join_blocks([*_render_header(report), *_render_machines(report), *stages, *_render_footer(report)])


def _render_header(report: RunReport) -> Iterator[str]:
    yield format_heading(1, report.title)
    details = [f"{label}: {escape(text)}" for label, text in report.facts]
    message = escape(f": {report.end_message}") if report.end_message else ""
    yield format_list([*details, f"outcome: **{escape(report.outcome)}**{message}"])


def _render_machines(report: RunReport) -> Iterator[str]:
    for table in report.list_tables():
        yield format_heading(2, table.heading)
        yield format_table(table.titles, ([escape(cell) for cell in row] for row in table.rows))


def _render_stage(stage: StageReport) -> Iterator[str]:
    yield format_heading(2, stage.heading)
    if stage.key:
        yield ". ".join(escape(text) for text in (stage.describe_outcome(), *stage.describe_client_impact()))
    for change in stage.changes:
        yield from _render_change(change)
    if stage.lines:
        yield _render_table(stage.lines)


def _render_change(change: ChangeSection) -> Iterator[str]:
    yield f"Run {escape(f'{change.run_id}: {change.title}')}"
    impact = [f"impact: {escape(change.impact)}"] if change.impact else []
    yield format_list([*impact, *(f"{check.result}: {escape(check.describe())}" for check in change.checks)])
    yield _render_table(change.lines)


def _render_table(lines: Iterable[ReportLine]) -> str:
    rows = []
    for line in lines:
        step = line.stage if line.step is None else str(line.step)
        event = f"{line.kind}: {line.message}" if line.message else line.kind
        rows.append((format_time(line.at), escape(step), escape(event), f"{line.seq} `{line.hash[:12]}`"))
    return format_table(("time", "step", "event", "record"), rows)


def _render_footer(report: RunReport) -> Iterator[str]:
    yield format_heading(2, "Journal")
    first = f"from record {report.first_record.seq}, hash `{report.first_record.hash}`"
    last = f"to record {report.last_record.seq}, hash `{report.last_record.hash}`"
    integrity = f"{report.describe_journal_integrity()}; `watchkeeper journal verify` checks the chain"
    yield format_list([first, last, integrity])
