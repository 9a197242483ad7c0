"""`readiness` at a terminal: equal machines share a row, and only the tests that need attention are listed."""

from collections.abc import Iterator

from msgspec.structs import replace

from console.base.values.text import inflect, join_names
from console.cli.output.page import (
    BLANK_LINE,
    lay_out_details,
    lay_out_status,
    lay_out_table,
    lay_out_text,
    make_status_span,
)
from console.cli.output.status_page import lay_out_verdict
from console.cli.output.tables import describe_cluster
from console.cluster.readiness.report import Readiness, ReadinessRow
from console.cluster.readiness.results import Result
from console.cluster.snapshot import Snapshot
from console.presentation.joined_readiness import join_equal_rows
from console.presentation.lines import Line, Span, capitalize
from console.presentation.readiness import (
    FAILURE_TITLE,
    REBOOT_TITLE,
    describe_counts,
    present_accepted_risks,
    present_test,
    summarize_readiness,
)
from console.presentation.rows import Row, Status, StatusLevel

ALL_TESTS_HINT = "Every test with its reason: `watchkeeper --plain readiness`"


def lay_out_readiness(report: Readiness, snapshot: Snapshot, width: int) -> list[Line]:
    """The result, the present state, what each loss would mean, and the tests that have not passed."""
    result = summarize_readiness(report)
    return [
        *lay_out_status(result._replace(label=capitalize(result.label)), width),
        *lay_out_text(Span(f"tests: {describe_counts(report)}"), width, indent=2),
        *lay_out_text(Span(describe_cluster(snapshot), StatusLevel.QUIET), width, indent=2),
        *lay_out_verdict(snapshot, width),
        BLANK_LINE,
        *_lay_out_losses(report, width),
        *_lay_out_failed_tests(report, width),
        *_lay_out_accepted_risks(snapshot, width),
        BLANK_LINE,
        *_lay_out_unchecked_tests(report, width),
        *lay_out_text(Span(ALL_TESTS_HINT, StatusLevel.QUIET), width),
    ]


def _lay_out_losses(report: Readiness, width: int) -> list[Line]:
    titles = [Span(title, StatusLevel.QUIET) for title in ("lost", FAILURE_TITLE, REBOOT_TITLE)]
    rows = (
        [Span(row.format_names(width // 3)), make_status_span(row.failure), make_status_span(row.reboot)]
        for row in join_equal_rows(report)
    )
    return lay_out_table([titles, *rows], width)


def _lay_out_failed_tests(report: Readiness, width: int) -> Iterator[Line]:
    """Yield a block for each failed test. Machines with the same findings share one."""
    names_by_failure: dict[tuple[str, tuple[Row, ...]], list[str]] = {}
    for row in report.rows:
        for failure in _list_failures(row):
            names_by_failure.setdefault(failure, []).append(row.prediction.name)
    for (test_name, facts), names in names_by_failure.items():
        title = f'{join_names(names)} {inflect(len(names), "fails", "fail")} the test "{test_name}"'
        yield BLANK_LINE
        yield from lay_out_status(Status(title, StatusLevel.WARNING), width)
        yield from lay_out_details(facts, width, indent=2)


def _list_failures(row: ReadinessRow) -> Iterator[tuple[str, tuple[Row, ...]]]:
    """Each failed test once, with what it found for all services of the machine."""
    failed = [test for test in row.tests if test.result is Result.FAILED]
    for name in dict.fromkeys(test.name for test in failed):
        results = [present_test(replace(test, age_s=None), row.prediction.name) for test in failed if test.name == name]
        found = (Row("found", result.value) for result in results)
        advice = (detail for result in results for detail in result.details)
        yield name, tuple(dict.fromkeys((*found, *advice)))


def _lay_out_accepted_risks(snapshot: Snapshot, width: int) -> Iterator[Line]:
    for risk in present_accepted_risks(snapshot):
        title = f"{capitalize(risk.status.label or 'accepted')} risk: {risk.label}"
        yield BLANK_LINE
        yield from lay_out_status(Status(title, StatusLevel.WARNING if risk.status.label else StatusLevel.OFF), width)
        yield from lay_out_details([Row("accepted", risk.value), *risk.details], width, indent=2)


def _lay_out_unchecked_tests(report: Readiness, width: int) -> list[Line]:
    tests = (*(test for row in report.rows for test in row.tests), *report.common_tests)
    names = dict.fromkeys(test.name for test in tests if test.result is Result.NOT_CHECKED)
    return lay_out_text(Span(f"Not checked on some or all machines: {join_names(names)}."), width) if names else []
