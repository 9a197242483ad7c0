"""The catalogue of faults: every row with its requirement, its tests, and what is missing."""

import ast
import subprocess
import sys
import tempfile
import tomllib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Literal
from xml.etree import ElementTree

import msgspec

from tests.faults.figure import Figure

ROOT = Path(__file__).parents[3]
SUBJECTS = ("console", "journal", "operators", "members", "balancers", "network", "hosts", "data")
"""The TOML files of this folder."""
Test = tuple[str, ...]
"""File and name of a test function."""


class Row(msgspec.Struct, kw_only=True, frozen=True, forbid_unknown_fields=True):
    """One fault. Its marks, `cause` and `missing`, are model-labelled from reading its tests."""

    id: str
    fault: str
    required: str
    """Never reword this to fit a test or the product: write the difference into `missing`."""
    cause: Literal["real", "simulated"]
    """Real: a test causes the fault with real processes, files, sockets or input."""
    missing: str = ""
    """What the product does differently, and what the tests do not check; empty if the row is complete."""
    test_ids: tuple[str, ...] = msgspec.field(name="tests")

    @property
    def tests(self) -> list[Test]:
        return [tuple(test_id.split("::")) for test_id in self.test_ids]


ROWS = tuple(
    msgspec.convert({"id": row_id, **table}, Row)
    for subject in SUBJECTS
    for row_id, table in tomllib.loads(Path(__file__).with_name(f"{subject}.toml").read_text("utf-8")).items()
)


def tabulate_marks() -> str:
    """The counts for the manual."""
    lines = [
        "| faults | complete | partial: tests check less | partial: product differs | all |",
        "|---|---|---|---|---|",
    ]
    for cause in ("real", "simulated", "all"):
        kinds = [row.missing.partition(":")[0] for row in ROWS if cause in (row.cause, "all")]
        lines.append(
            f"| {cause} | {kinds.count('')} | {kinds.count('Test')} | {kinds.count('Product')} | {len(kinds)} |"
        )
    return "\n".join(lines)


@dataclass
class Result:
    """How the cases of one test function ended."""

    passed: int = 0
    failed: str = ""
    skipped: str = ""


@cache
def _functions(file: str) -> frozenset[str]:
    path = ROOT / file
    nodes = ast.walk(ast.parse(path.read_text())) if path.exists() else ()
    return frozenset(node.name for node in nodes if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef))


def missing(rows: Sequence[Row] = ROWS) -> list[str]:
    """Tests that are named and do not exist."""
    return [f"{row.id}: {file}::{name}" for row in rows for file, name in row.tests if name not in _functions(file)]


def measure(seed: int) -> Sequence[Figure]:
    """Run the tests of all rows. Some need root or a program that may not be installed."""
    tests = sorted({test for row in ROWS for test in row.tests})
    with tempfile.TemporaryDirectory(prefix="wk-") as folder:
        report = Path(folder) / "report.xml"
        options = ["--quiet", "--tb=short", f"--hypothesis-seed={seed}", f"--junit-xml={report}"]
        options += ["-W", "ignore:The --hypothesis-seed"]  # some tests always use the same examples
        subprocess.run(
            [sys.executable, "-m", "pytest", *options, *(f"{file}::{name}" for file, name in tests)],
            cwd=ROOT,
            stdout=sys.stderr,  # the progress; it takes many minutes
            check=False,
        )
        if not report.exists():
            return [Figure("faults of the catalogue", 0, "failed tests", ("the tests did not run",))]
        results = _results(report)
    return [_figure(results)]


def _results(report: Path) -> dict[Test, Result]:
    results: dict[Test, Result] = {}
    for case in ElementTree.parse(report).iter("testcase"):
        test = f"{case.get('classname', '').replace('.', '/')}.py", case.get("name", "").partition("[")[0]
        result = results.setdefault(test, Result())
        if (problem := _problem(case, "failure", "error")) is not None:
            result.failed = problem
        elif (problem := _problem(case, "skipped")) is not None:
            result.skipped = problem
        else:
            result.passed += 1
    return results


def _problem(case: ElementTree.Element, *kinds: str) -> str | None:
    """The first line of a message, if the case has one of this kind."""
    found = next((child for child in case if child.tag in kinds), None)
    return None if found is None else next(iter(found.get("message", "").splitlines()), "")


def _figure(results: dict[Test, Result]) -> Figure:
    tried, wrong, not_tried = 0, [], []
    for row in ROWS:
        failed, skipped = list(_failures(row, results)), list(dict.fromkeys(_skips(row, results)))
        if failed or not skipped:
            tried += 1
        wrong += failed
        not_tried += [] if failed else skipped
    return Figure("faults of the catalogue", tried, "failed tests", tuple(wrong), tuple(not_tried))


def _failures(row: Row, results: dict[Test, Result]) -> Iterator[str]:
    for file, name in row.tests:
        result = results.get((file, name), Result(failed="it did not run"))
        if result.failed:
            yield f"{row.id}: {file}::{name}: {result.failed}"


def _skips(row: Row, results: dict[Test, Result]) -> Iterator[str]:
    for test in row.tests:
        result = results.get(test, Result())
        if result.skipped and not result.passed:
            yield f"{row.id}: {result.skipped}"
