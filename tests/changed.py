"""The option `--changed-for SECONDS`: run the tests of what the last commits have changed, the newest change first.

A change to `console/change/engine/holds.py` selects `tests/change/engine`, beginning with `test_holds.py`. A large
change selects more than CI has time for, so the run ends after that many seconds, and prints how many tests are left.
"""

import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

COMMIT_COUNT = 20
TESTS = Path("tests")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--changed-for", type=float, metavar="SECONDS", help=__doc__.partition("\n")[0])


def pytest_configure(config: pytest.Config) -> None:
    if (limit_s := config.getoption("changed_for")) is not None:
        config.pluginmanager.register(ChangedTests(config, limit_s))


class ChangedTests:
    """Selects and orders the tests, and ends the run at its time limit."""

    def __init__(self, config: pytest.Config, limit_s: float) -> None:
        self._config = config
        self._end_s = time.monotonic() + limit_s
        self._finished_count = 0

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        root = self._config.rootpath
        selections = list(dict.fromkeys(root / path for path in list_affected_tests(root)))
        positions = {path: position for position, path in enumerate(selections)}
        position_by_item = {}
        for item in items:
            if found := [positions[path] for path in (item.path, *item.path.parents) if path in positions]:
                position_by_item[item] = min(found)
        self._config.hook.pytest_deselected(items=[item for item in items if item not in position_by_item])
        items[:] = sorted(position_by_item, key=position_by_item.get)

    def pytest_sessionstart(self, session: pytest.Session) -> None:
        self._session = session

    def pytest_runtest_logfinish(self) -> None:
        self._finished_count += 1
        left_count = self._session.testscollected - self._finished_count
        is_worker = hasattr(self._config, "workerinput")
        if left_count > 0 and time.monotonic() > self._end_s and not is_worker:
            exit_code = pytest.ExitCode.TESTS_FAILED if self._session.testsfailed else pytest.ExitCode.OK
            pytest.exit(f"The time is up. `.ci/run all` also runs the {left_count} tests that are left.", exit_code)

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        """Commits that change only documents select nothing, which is no failure."""
        if session.exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED:
            session.exitstatus = pytest.ExitCode.OK


def list_affected_tests(root: Path) -> Iterator[Path]:
    """Test files and folders, for the uncommitted changes and then for each of the last commits."""
    uncommitted = _run_git(root, "diff", "--name-only", "HEAD")
    commits = _run_git(root, "log", "--name-only", f"--max-count={COMMIT_COUNT}", "--format=%x00").split("\0")
    for names in (uncommitted, *commits):
        modules = [_find_place_in_tests(Path(name)) for name in names.split() if name.endswith((".py", ".sh", ".toml"))]
        yield from (module.with_name(f"test_{module.stem.removeprefix('test_')}.py") for module in modules)
        for module in modules:
            folder = next(folder for folder in module.parents if (root / folder).is_dir())
            if folder != TESTS:
                yield folder


def _find_place_in_tests(path: Path) -> Path:
    """The path that a module would have below `tests`."""
    return TESTS.joinpath(*path.parts[1:]) if path.parts[0] in ("console", "tests") else TESTS / path


def _run_git(root: Path, *arguments: str) -> str:
    return subprocess.run(["git", *arguments], cwd=root, capture_output=True, text=True, check=True).stdout
