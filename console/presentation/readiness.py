"""Readiness as rows and as a JSON document."""

from collections.abc import Sequence
from typing import Any

from console.base.values.duration import format_rounded_duration
from console.base.values.text import pluralize
from console.base.values.times import format_date
from console.cluster.readiness.reboots import UPDATES_TEST
from console.cluster.readiness.report import Pause, Readiness, ReadinessRow
from console.cluster.readiness.results import ReadinessTest, Result
from console.cluster.snapshot import Snapshot
from console.presentation.rows import Row, Section, Status, StatusLevel

JSON_VERSION = 1
FAILURE_TITLE = "if it fails now"
REBOOT_TITLE = "after a reboot"
LEVEL_BY_RESULT = {
    Result.PASSED: StatusLevel.OK,
    Result.FAILED: StatusLevel.FAILED,
    Result.ACCEPTED: StatusLevel.OFF,
    Result.NOT_CHECKED: StatusLevel.UNKNOWN,
}


def summarize_readiness(readiness: Readiness) -> Status:
    """Return the readiness of the site in one status. An accepted risk is named, but does not raise the severity."""
    rows = readiness.rows
    counts = {
        ("failure", "would not be survived"): sum(row.prediction.is_survived is False for row in rows),
        ("machine", "would not come back"): sum(any(test.is_fault for test in row.reboot_tests) for row in rows),
    }
    text = "; ".join(f"{pluralize(count, noun)} {claim}" for (noun, claim), count in counts.items() if count)
    if failed_count := readiness.counts[Result.FAILED]:
        return Status(text or f"{pluralize(failed_count, 'test')} failed", StatusLevel.WARNING)
    if readiness.counts[Result.ACCEPTED]:
        return Status(f"{text} (accepted)" if text else "only accepted risks", StatusLevel.OFF)
    if not rows or any(test.result is Result.NOT_CHECKED for row in rows for test in row.tests):
        return Status("no test has failed, but some were not made", StatusLevel.UNKNOWN)
    return Status("no test has failed", StatusLevel.OK)


def describe_counts(readiness: Readiness) -> str:
    counts = readiness.counts
    return ", ".join(f"{counts[result]} {result}" for result in LEVEL_BY_RESULT)


def summarize_failure(row: ReadinessRow, *, has_date: bool = True) -> Status:
    """Return what clients would get if this row failed, with the longest pause.

    The status is green only if all tests of the row were made.
    """
    takeover, *others = row.failure_tests
    longest = max(row.pauses, key=lambda pause: pause.duration_s, default=None)
    if not row.prediction.is_survived:
        pause = f"; {_describe_length(longest)}" if longest else ""
        return Status(_describe_effect(row) + pause, LEVEL_BY_RESULT[takeover.result])
    if failed := [test for test in others if test.result is Result.FAILED]:
        return Status(f"no outage; {pluralize(len(failed), 'test')} failed", StatusLevel.WARNING)
    is_tested = all(test.result is not Result.NOT_CHECKED for test in others)
    text = _describe_pause(longest, has_date=has_date) if longest else _describe_effect(row)
    return Status(text, StatusLevel.OK if is_tested else StatusLevel.UNKNOWN)


def summarize_reboot(row: ReadinessRow) -> Status:
    """Return whether a machine would start after a reboot. For a failure domain, the status has no label."""
    tests = row.reboot_tests
    if not (tests or row.is_simulated):
        return Status()
    if failed := [test for test in tests if test.result is Result.FAILED]:
        return Status(f"would fail: {_name_tests(failed)}", StatusLevel.WARNING)
    if accepted := [test for test in tests if test.result is Result.ACCEPTED]:
        return Status(f"accepted risk: {_name_tests(accepted)}", StatusLevel.OFF)
    updates = (test for test in tests if test.name == UPDATES_TEST and test.result is Result.PASSED)
    due = next((f"; {test.fix}" for test in updates if test.fix), "")
    if count := sum(test.result is Result.NOT_CHECKED for test in tests):
        share = f"{count} of {len(tests)} " if count < len(tests) else ""
        return Status(f"{share}not checked{due}", StatusLevel.UNKNOWN)
    return Status("no boot in a lab", StatusLevel.QUIET) if row.is_simulated else Status(f"starts{due}", StatusLevel.OK)


def present_tests(row: ReadinessRow) -> list[Section]:
    """Every test of a machine or failure domain."""
    name = row.prediction.name
    clients = Row("clients", describe_clients(row))
    failure = [clients, *present_drills(row), *(present_test(test, name) for test in row.failure_tests)]
    reboot = [present_test(test, name) for test in row.reboot_tests]
    return [Section(title, rows) for title, rows in ((FAILURE_TITLE, failure), (REBOOT_TITLE, reboot)) if rows]


def describe_clients(row: ReadinessRow) -> str:
    """What clients would get, with every pause and the source of its length."""
    effects = [] if row.pauses and row.prediction.is_survived else [_describe_effect(row)]
    return "; ".join([*effects, *map(_describe_pause, row.pauses)])


def present_drills(row: ReadinessRow) -> list[Row]:
    return [
        Row(
            "last drill",
            f"{drill.service} paused {drill.duration_s:.1f} s in a planned {drill.action} of {drill.target} "
            f"(measured {format_date(drill.measured_at)})",
        )
        for drill in row.drills
    ]


def present_test(test: ReadinessTest, row_name: str) -> Row:
    """Return the row of one test. A fault has its code, and the subject is named unless it is `row_name`."""
    is_named = test.subject == row_name or test.detail.startswith(f"{test.subject} ")
    subject = "" if is_named else f"{test.subject}: "
    age = "" if test.age_s is None else f" ({format_rounded_duration(round(test.age_s))} ago)"
    code = f" [{test.code}]" if test.is_fault else ""
    details = [Row("next", test.fix)] if test.fix else []
    if test.accepted_risk:
        details = [Row("accepted", test.accepted_risk.describe())]
    elif test.acceptance_advice:
        details.append(Row("not accepted", test.acceptance_advice))
    status = Status(str(test.result), LEVEL_BY_RESULT[test.result])
    return Row(test.name, f"{subject}{test.detail}{age}{code}", status, details)


def present_accepted_risks(snapshot: Snapshot) -> list[Row]:
    """Return a row for each accepted risk in the cluster file, also for findings that are no test of readiness."""
    return [
        Row(
            f"{risk.code} of {risk.subject}",
            risk.describe(),
            Status("expired" if risk.has_ended(snapshot.at) else ""),
            [Row("fault", risk.fault)] if risk.fault else [],
        )
        for risk in snapshot.accepted_risks
    ]


def readiness_to_json(readiness: Readiness, snapshot: Snapshot) -> dict[str, Any]:
    """The output of `readiness --json`; its keys never change."""
    counts = readiness.counts
    return {
        "version": JSON_VERSION,
        "cluster": snapshot.cluster,
        "at": snapshot.at.isoformat(),
        "counts": {result.name.lower(): counts[result] for result in LEVEL_BY_RESULT},
        "rows": [_row_to_json(row) for row in readiness.rows],
        "common_tests": [_test_to_json(test) for test in readiness.common_tests],
        "accepted_risks": [
            {
                "code": risk.code,
                "subject": risk.subject,
                "reason": risk.reason,
                "until": risk.until.isoformat(),
                "fault": risk.fault,
            }
            for risk in snapshot.accepted_risks
        ],
    }


def _row_to_json(row: ReadinessRow) -> dict[str, Any]:
    return {
        "name": row.prediction.name,
        "kind": row.prediction.kind,
        "nodes": row.prediction.nodes,
        "survived": row.prediction.is_survived,
        "pauses": [
            {
                "service": pause.service,
                "duration_s": round(pause.duration_s, 1),
                "measured_at": pause.measured_at and pause.measured_at.isoformat(),
            }
            for pause in row.pauses
        ],
        "drills": [
            {
                "action": drill.action,
                "target": drill.target,
                "service": drill.service,
                "duration_s": round(drill.duration_s, 1),
                "measured_at": drill.measured_at.isoformat(),
            }
            for drill in row.drills
        ],
        "failure_tests": [_test_to_json(test) for test in row.failure_tests],
        "reboot_tests": [_test_to_json(test) for test in row.reboot_tests],
    }


def _test_to_json(test: ReadinessTest) -> dict[str, Any]:
    return {
        "name": test.name,
        "subject": test.subject,
        "result": test.result.name.lower(),
        "code": test.code if test.is_fault else None,
        "detail": test.detail,
        "fix": test.fix,
        "age_s": test.age_s and round(test.age_s, 1),
    }


def _describe_effect(row: ReadinessRow) -> str:
    """What clients would get, apart from pauses."""
    effects = (each.effect for each in row.prediction.deciding)
    return next(filter(None, effects), "service continues")


def _describe_pause(pause: Pause, *, has_date: bool = True) -> str:
    if pause.measured_at is None:
        return f"{_describe_length(pause)} (expected)"
    date = f" {format_date(pause.measured_at)}" if has_date else ""
    return f"{_describe_length(pause)} (measured{date})"


def _describe_length(pause: Pause) -> str:
    return f"{pause.service} pause {format_rounded_duration(max(1, round(pause.duration_s)))}"


def _name_tests(tests: Sequence[ReadinessTest]) -> str:
    return ", ".join(dict.fromkeys(test.name for test in tests))
