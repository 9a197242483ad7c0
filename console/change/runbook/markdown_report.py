"""The report of a runbook run as Markdown.

Names, reasons and other external texts are escaped, so that they cannot become Markdown or HTML.
"""

import re
from collections.abc import Iterable, Iterator

from console.change.runbook.measurements import format_time_without_primary
from console.change.runbook.report_model import ChangeReport, ReportLine, RunReport, StageReport
from console.cluster.base.times import format_time

SPECIAL_CHARACTERS = re.compile(r"([\\`*_{}\[\]<>#|~&$!])")


def render_markdown(report: RunReport) -> str:
    """Render the document; the same report gives the same text."""
    lines = [*_render_header(report), ""]
    for stage in report.stages:
        lines += _render_stage(stage)
    return "\n".join([*lines, *_render_footer(report)]) + "\n"


def list_run_details(report: RunReport) -> Iterator[tuple[str, str]]:
    """Facts for the top of the report, as label and text."""
    yield "purpose", report.purpose
    yield "runbook", f"{report.runbook}, run {report.id}"
    yield "cluster", report.cluster
    yield "operator", report.operator
    yield "reason", report.reason
    if report.parameters:
        yield "parameters", ", ".join(f"{name} = {value}" for name, value in report.parameters)
    ended = "not finished"
    if report.ended_at:
        ended = f"ended {format_time(report.ended_at)}; duration {format_elapsed(report.duration_s)}"
    yield "time", f"started {format_time(report.started_at)}; {ended}"
    yield from report.interruptions
    yield "requests", report.request_counts.summary
    yield "writes", describe_write_outages(report)
    yield from (("drill", summary) for summary in report.drill_summaries)


def describe_write_outages(report: RunReport) -> str:
    """Interruptions of writes, as far as measured."""
    count = len(report.primary_changes)
    if not count:
        return "not interrupted: no change of the Primary"
    changes = f"{count} change{'s' * (count > 1)} of the Primary"
    longest_s = report.max_time_without_primary_s
    if longest_s is None:
        return f"{changes}; time without a Primary not measured for each"
    return f"{changes}; no Primary for {'up to ' if count > 1 else ''}{format_time_without_primary(longest_s)}"


def describe_client_impact(stage: StageReport) -> Iterator[str]:
    """Effects of one stage on clients, if it changed something."""
    if stage.changes:
        yield stage.request_counts.summary
    if stage.primary_change:
        yield stage.primary_change.summary


def describe_outcome(stage: StageReport) -> str:
    if not stage.ended_at:
        return "not ended"
    return f"{stage.outcome} after {format_elapsed(stage.duration_s)}{f': {stage.message}' if stage.message else ''}"


def format_elapsed(seconds: float | None) -> str:
    if seconds is None:
        return "not ended"
    minutes, rest_s = divmod(round(seconds), 60)
    return f"{minutes} min {rest_s:02} s" if minutes else f"{seconds:.1f} s"


def describe_journal_integrity(report: RunReport) -> str:
    if report.is_from_shared_records:
        return "read from the replica set and numbered from 1; the hashes are those in the operators' journals"
    if report.corrupt_record_numbers:
        return f"CORRUPT records: {', '.join(map(str, report.corrupt_record_numbers))}"
    return "all records are intact"


def _render_header(report: RunReport) -> Iterator[str]:
    yield f"# {escape(report.title)}"
    yield ""
    for label, text in list_run_details(report):
        yield f"- {label}: {escape(text)}"
    yield f"- outcome: **{escape(report.outcome)}**{escape(f': {report.end_message}') if report.end_message else ''}"


def _render_stage(stage: StageReport) -> Iterator[str]:
    yield f"## {escape(f'{stage.key} {stage.title}'.strip() or 'Between stages')}"
    yield ""
    if stage.key:
        yield ". ".join(escape(text) for text in (describe_outcome(stage), *describe_client_impact(stage)))
        yield ""
    for change in stage.changes:
        yield from _render_change(change)
    if stage.lines:
        yield from _render_table(stage.lines)


def _render_change(change: ChangeReport) -> Iterator[str]:
    yield f"Run {escape(f'{change.run_id}: {change.title}')}"
    yield ""
    if change.impact:
        yield f"- impact: {escape(change.impact)}"
    for check in change.checks:
        yield f"- {check.result}: {escape(check.describe())}"
    if change.impact or change.checks:
        yield ""
    yield from _render_table(change.lines)


def _render_table(lines: Iterable[ReportLine]) -> Iterator[str]:
    yield "| time | step | event | record |"
    yield "|---|---|---|---|"
    for line in lines:
        step = line.stage if line.step is None else str(line.step)
        event = f"{line.kind}: {line.message}" if line.message else line.kind
        yield f"| {format_time(line.at)} | {escape(step)} | {escape(event)} | {line.seq} `{line.hash[:12]}` |"
    yield ""


def _render_footer(report: RunReport) -> Iterator[str]:
    yield "## Journal"
    yield ""
    yield f"- from record {report.first_record.seq}, hash `{report.first_record.hash}`"
    yield f"- to record {report.last_record.seq}, hash `{report.last_record.hash}`"
    yield f"- {describe_journal_integrity(report)}; `watchkeeper journal verify` checks the chain"


def escape(text: str) -> str:
    """Escape Markdown and HTML characters."""
    return SPECIAL_CHARACTERS.sub(r"\\\1", text)
