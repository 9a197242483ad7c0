"""The tests of a joined row of readiness; what its machines have in common is said once."""

from collections.abc import Iterable, Sequence
from itertools import chain
from typing import NamedTuple

from console.base.values.duration import format_rounded_duration
from console.base.values.identity_cache import cache_by_identity
from console.base.values.text import abbreviate_names, pluralize
from console.cluster.readiness.report import ReadinessRow
from console.cluster.readiness.results import ReadinessTest, Result
from console.cluster.verdict.topology import FailureDomain
from console.presentation.joined_readiness import JoinedRow
from console.presentation.readiness import LEVEL_BY_RESULT, describe_clients, present_drills, present_tests
from console.presentation.rows import Section, StatusLevel, make_note_row

MAX_LISTED_MACHINES = 20


class Answer(NamedTuple):
    """One sentence about a loss or a reboot, and what to do about it."""

    level: StatusLevel
    text: str
    advice: str = ""


LAB_ANSWER = Answer(StatusLevel.QUIET, "the nodes of a lab do not boot, so most tests of a reboot do not apply")


@cache_by_identity
def list_main_answers(joined: JoinedRow) -> list[Answer]:
    """The faults, then what would take over, then what was not checked."""
    takeovers = _join_tests(joined, ((row, row.failure_tests[0]) for row in joined.rows))
    others = _join_tests(joined, (pair for pair in _list_further_tests(joined) if pair[1].result is not Result.PASSED))
    drills = dict.fromkeys(drill.value for row in joined.rows for drill in present_drills(row))
    answers = [*takeovers, *(Answer(StatusLevel.QUIET, f"last drill: {drill}") for drill in drills), *others]
    if any(row.is_simulated for row in joined.rows):
        answers.append(LAB_ANSWER)
    return sorted(answers, key=lambda each: (each.level is not StatusLevel.FAILED, each.level is not StatusLevel.OFF))


@cache_by_identity
def list_passed_answers(joined: JoinedRow) -> list[Answer]:
    return _join_tests(joined, (pair for pair in _list_further_tests(joined) if pair[1].result is Result.PASSED))


@cache_by_identity
def count_passed_tests(joined: JoinedRow) -> Answer | None:
    """Say how many further tests have passed, with the age of the oldest; return None if none has."""
    passed = [test for _, test in _list_further_tests(joined) if test.result is Result.PASSED]
    ages_s = [test.age_s for test in passed if test.age_s is not None]
    age = f", {format_rounded_duration(round(max(ages_s)))} ago" if ages_s else ""
    return Answer(StatusLevel.OK, f"{pluralize(len(passed), 'other test')} passed{age}") if passed else None


def list_domain_answers(joined: JoinedRow, domains: Iterable[FailureDomain]) -> list[Answer]:
    """What is in each failure domain of the row, and what would be left without it."""
    return [
        Answer(StatusLevel.QUIET, f"{each.name} has {abbreviate_names(each.nodes)}; without it: {each.remainder}")
        for each in domains
        if any(is_whole_domain(row, each) for row in joined.rows)
    ]


def is_whole_domain(row: ReadinessRow, domain: FailureDomain) -> bool:
    """Whether a row stands for this failure domain: it is its row, or that of its only machine.

    A failure domain with a single machine has no row of its own.
    """
    if row.prediction.kind == "domain":
        return row.prediction.name == domain.name
    nodes = row.prediction.nodes
    return bool(domain.name) and all(
        name in nodes for name in chain(domain.balancers, domain.app_servers, domain.members)
    )


def present_all_tests(joined: JoinedRow) -> list[Section]:
    """Return the tests of each machine and failure domain of the row, with their codes and ages."""
    if len(joined.rows) == 1:
        return present_tests(joined.rows[0])
    listed = joined.rows[:MAX_LISTED_MACHINES]
    sections = [Section(f"{row.prediction.name} {title}", rows) for row in listed for title, rows in present_tests(row)]
    if count := len(joined.rows) - len(listed):
        sections.append(Section(f"{count} more", [make_note_row("`watchkeeper readiness --json` lists all tests.")]))
    return sections


def _list_further_tests(joined: JoinedRow) -> list[tuple[ReadinessRow, ReadinessTest]]:
    """Return each test with its row, except the first of each row, which says what would take over."""
    return [(row, test) for row in joined.rows for test in row.tests[1:]]


def _join_tests(joined: JoinedRow, tests: Iterable[tuple[ReadinessRow, ReadinessTest]]) -> list[Answer]:
    """Join tests with equal answers. An answer names its subjects, unless it holds for every machine of the row."""
    subjects_by_answer: dict[Answer, dict[str, None]] = {}
    for row, test in tests:
        subjects_by_answer.setdefault(_make_answer(row, test), {})[test.subject] = None
    machines = {row.prediction.name for row in joined.rows if row.prediction.kind == "machine"} or set(joined.names)
    return [
        answer if machines <= subjects.keys() else _name_subjects(answer, list(subjects))
        for answer, subjects in subjects_by_answer.items()
    ]


def _make_answer(row: ReadinessRow, test: ReadinessTest) -> Answer:
    topic = describe_clients(row) if test is row.failure_tests[0] else test.name
    advice = f"accepted {test.accepted_risk.describe()}" if test.accepted_risk else test.fix
    return Answer(LEVEL_BY_RESULT[test.result], f"{topic}: {test.detail}", advice)


def _name_subjects(answer: Answer, subjects: Sequence[str]) -> Answer:
    return answer._replace(text=f"{abbreviate_names(subjects)}: {answer.text}")
