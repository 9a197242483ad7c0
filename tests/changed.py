"""The option `--changed`: run only, or all but, the tests of what the last commits have changed.

The tests of a changed file are, in this order:

1. The file of tests with its name: `tests/change/engine/test_holds.py` for `console/change/engine/holds.py`.
2. The files that `tests/nearest_tests.py` has recorded for it, which together execute all of its tested lines.
3. If it has no such record, the other tests of its folder. That applies to a new module, a script and a runbook.

The newest change is tested first, so that its mistakes are the first to be printed. A change of only docstrings
and comments selects nothing.
"""

import ast
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.nearest_tests import read_nearest_tests

COMMIT_COUNT = 20
TESTS = Path("tests")
CODE_SUFFIXES = (".py", ".sh", ".pl", ".toml")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--changed", choices=("only", "omit"), help=__doc__.partition("\n")[0])


def pytest_configure(config: pytest.Config) -> None:
    if choice := config.getoption("changed"):
        config.pluginmanager.register(ChangedTests(config.rootpath, are_omitted=choice == "omit"))


class ChangedTests:
    """Selects and orders the files of tests."""

    def __init__(self, root: Path, *, are_omitted: bool) -> None:
        files = dict.fromkeys(root / path for path in list_affected_tests(root))
        self._position_by_file = {path: position for position, path in enumerate(files)}
        self._are_omitted = are_omitted

    def _is_selected(self, path: Path) -> bool:
        return (path in self._position_by_file) != self._are_omitted

    def pytest_ignore_collect(self, collection_path: Path) -> bool | None:
        """Leave out the other files before they are imported, which takes longer than the tests of a small change."""
        if collection_path.is_file() and not self._is_selected(collection_path):
            return True
        return None

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> Iterator[None]:
        items[:] = [item for item in items if self._is_selected(item.path)]  # a file that is named is always collected
        yield
        items.sort(key=lambda item: self._position_by_file.get(item.path, 0))

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        """Commits that change only documents select nothing, which is no failure."""
        if session.exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED:
            session.exitstatus = pytest.ExitCode.OK


def list_affected_tests(root: Path) -> Iterator[Path]:
    """The files of tests for the uncommitted changes, and then for each of the last commits."""
    nearest_tests = read_nearest_tests(root)
    commits = _run_git(root, "log", f"--max-count={COMMIT_COUNT}", "--min-parents=1", "--format=%H").split()
    for before, after in [("HEAD", None), *((f"{commit}^", commit) for commit in commits)]:
        paths = _list_changed_code(root, before, after)
        yield from map(_find_own_test, paths)
        for path in paths:
            if path in nearest_tests:
                yield from nearest_tests[path]
            elif not path.name.startswith("test_"):
                yield from _list_tests_of_folder(root, path)


def _list_changed_code(root: Path, before: str, after: str | None) -> list[Path]:
    """The files whose code differs between two commits. None stands for the files as they are now."""
    changes = _run_git(root, "diff", "--name-status", "--no-renames", before, *([after] if after else []))
    paths = []
    for status, name in (line.split("\t") for line in changes.splitlines()):
        if status == "M" and name.endswith(".py"):
            old = _run_git(root, "show", f"{before}:{name}")
            new = _run_git(root, "show", f"{after}:{name}") if after else (root / name).read_text()
            if _dump_code(old) == _dump_code(new):
                continue
        if name.endswith(CODE_SUFFIXES):
            paths.append(Path(name))
    return paths


class DocstringRemover(ast.NodeTransformer):
    """Removes each statement that is only a constant, which includes the docstrings of fields."""

    def visit_Expr(self, node: ast.Expr) -> ast.Expr | None:
        return None if isinstance(node.value, ast.Constant) else node


def _dump_code(text: str) -> str:
    """The syntax of a module without its docstrings and comments, or its text if it is not valid."""
    try:
        return ast.dump(DocstringRemover().visit(ast.parse(text)))
    except SyntaxError:
        return text


def _find_own_test(path: Path) -> Path:
    """The path that the tests of this file would have. That of a file of tests is its own."""
    parts = path.parts[1:] if path.parts[0] in ("console", "tests") else path.parts
    return TESTS.joinpath(*parts).with_name(f"test_{path.stem.removeprefix('test_')}.py")


def _list_tests_of_folder(root: Path, path: Path) -> list[Path]:
    """The tests in the folder of this file's own test, or else in the nearest folder above it that has any."""
    for folder in _find_own_test(path).parents:
        if folder == TESTS:
            break
        if tests := sorted((root / folder).glob("test_*.py")):
            return [test.relative_to(root) for test in tests]
    return []


def _run_git(root: Path, *arguments: str) -> str:
    return subprocess.run(["git", *arguments], cwd=root, capture_output=True, text=True, check=True).stdout
