"""The option `--record-nearest-tests`: write down, for each module, a few files of tests that execute all its lines.

Most modules are tested through a session, so neither names nor imports show which tests reach them. `tests/changed.py`
reads this record. Lines that no test executes, or only a child process, are not in it.
"""

import inspect
import sys
from collections import Counter, defaultdict
from pathlib import Path
from types import CodeType

import pytest

RECORD = Path("tests/nearest_tests.txt")
HEADER = "# Written by `make nearest-tests`: a module, and the files of tests that together execute its lines.\n"
SOURCE_FOLDERS = ("console", "plugins")
TOOL_ID = sys.monitoring.COVERAGE_ID


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--record-nearest-tests", action="store_true", help=__doc__.partition("\n")[0])


def pytest_configure(config: pytest.Config) -> None:
    if config.getoption("record_nearest_tests"):
        config.pluginmanager.register(LineRecorder(config))


def read_nearest_tests(root: Path) -> dict[Path, list[Path]]:
    """The recorded files of tests for each module."""
    rows = (line.split() for line in (root / RECORD).read_text().removeprefix(HEADER).splitlines())
    return {Path(module): [Path("tests", test) for test in tests] for module, *tests in rows}


def choose_tests(lines_by_test: dict[str, set[int]], duration_s_by_test: Counter[str]) -> list[str]:
    """Files of tests that execute all these lines. Each adds the most lines, and is the quickest among equals."""
    missing = set().union(*lines_by_test.values())
    chosen = []
    while missing:
        best = max(lines_by_test, key=lambda test: (len(lines_by_test[test] & missing), -duration_s_by_test[test]))
        missing -= lines_by_test[best]
        chosen.append(best)
    return chosen


class LineRecorder:
    """Notes which lines of the source's functions each file of tests executes."""

    def __init__(self, config: pytest.Config) -> None:
        self._config = config
        self._root = f"{config.rootpath}/"
        self._source_folders = tuple(f"{self._root}{folder}/" for folder in SOURCE_FOLDERS)
        self._test = ""
        self._lines: defaultdict[tuple[str, str], set[int]] = defaultdict(set)
        """By module and file of tests."""
        self._duration_s_by_test: Counter[str] = Counter()
        sys.monitoring.use_tool_id(TOOL_ID, "nearest tests")
        sys.monitoring.register_callback(TOOL_ID, sys.monitoring.events.LINE, self._note_line)

    def _note_line(self, code: CodeType, line: int) -> object:
        is_function = code.co_flags & inspect.CO_NEWLOCALS
        if is_function and code.co_filename.startswith(self._source_folders):
            self._lines[code.co_filename.removeprefix(self._root), self._test].add(line)
        return sys.monitoring.DISABLE

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_setup(self, item: pytest.Item) -> None:
        if (test := _name_test_file(item.nodeid)) != self._test:
            self._test = test
            sys.monitoring.set_events(TOOL_ID, sys.monitoring.events.LINE)
            sys.monitoring.restart_events()

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self._duration_s_by_test[_name_test_file(report.nodeid)] += report.duration

    @pytest.hookimpl(optionalhook=True)
    def pytest_testnodedown(self, node) -> None:
        """Add what a worker of xdist has noted."""
        for key, lines in node.workeroutput["executed lines"].items():
            self._lines[key] |= lines

    def pytest_sessionfinish(self) -> None:
        sys.monitoring.free_tool_id(TOOL_ID)
        if hasattr(self._config, "workeroutput"):
            self._config.workeroutput["executed lines"] = dict(self._lines)
        else:
            self._write_record()

    def _write_record(self) -> None:
        lines_by_module = defaultdict(dict)
        for (module, test), lines in sorted(self._lines.items()):
            lines_by_module[module][test] = lines
        rows = ([module, *choose_tests(lines, self._duration_s_by_test)] for module, lines in lines_by_module.items())
        (self._config.rootpath / RECORD).write_text(HEADER + "".join(" ".join(row) + "\n" for row in rows))


def _name_test_file(node_id: str) -> str:
    return node_id.partition("::")[0].removeprefix("tests/")
