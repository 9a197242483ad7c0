"""`--changed` runs the tests of the changed code, and a time limit hides no failure."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.thorough

PASSING_TEST = "def test_it(): pass\n"
HOLDS = """
def describe(is_held):
    if is_held:
        return "held"
    return "free"
"""
HOLD_TEST = "from console.engine.holds import describe\ndef test_it(): describe({})\n"
FILES = {
    "pytest.ini": "[pytest]\npythonpath = .\n",
    ".gitignore": "__pycache__\n",
    "README.md": "",
    "console/__init__.py": "",
    "console/engine/holds.py": HOLDS,
    "console/screens/parts/rows.py": "",
    "tests/nearest_tests.txt": "",
    "tests/engine/test_ending.py": PASSING_TEST,
    "tests/engine/test_holds.py": PASSING_TEST,
    "tests/plugins/test_haproxy.py": HOLD_TEST.format(True),
    "tests/plugins/test_nginx.py": HOLD_TEST.format(False),
    "tests/screens/test_dashboard.py": PASSING_TEST,
}
PLUGINS = ("xdist.plugin", "tests.nearest_tests", "tests.changed", "tests.time_limit")


def commit(root: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    git = ["git", "-C", str(root), "-c", "user.name=test", "-c", "user.email=test@example.org"]
    subprocess.run([*git, "add", "."], check=True)
    subprocess.run([*git, "commit", "--quiet", "--allow-empty", "--message", "A change"], check=True)


@pytest.fixture
def root(tmp_path: Path) -> Path:
    """A repository whose last commits have changed nothing."""
    subprocess.run(["git", "init", "--quiet", str(tmp_path)], check=True)
    commit(tmp_path, FILES)
    for _ in range(20):
        commit(tmp_path, {})
    return tmp_path


def run_tests(root: Path, *options: str) -> tuple[int, list[str]]:
    """The exit code, and the files of the tests that have run."""
    argv = [sys.executable, "-m", "pytest", "--verbose", "--disable-plugin-autoload", *options]
    argv += [word for plugin in PLUGINS for word in ("-p", plugin)]
    environment = {**os.environ, "PYTHONPATH": str(Path(__file__).parents[1])}
    done = subprocess.run(argv, cwd=root, env=environment, capture_output=True, text=True, check=False)
    return done.returncode, [line.partition("::")[0] for line in done.stdout.splitlines() if "%]" in line]


def test_the_newest_change_is_tested_first(root: Path) -> None:
    commit(root, {"console/screens/parts/rows.py": "OLDER = 1"})
    (root / "console/engine/holds.py").write_text(f"{HOLDS}UNCOMMITTED = 1")
    expected = ["tests/engine/test_holds.py", "tests/engine/test_ending.py", "tests/screens/test_dashboard.py"]
    assert run_tests(root, "--changed=only") == (0, expected)
    others = ["tests/plugins/test_haproxy.py", "tests/plugins/test_nginx.py"]
    assert run_tests(root, "--changed=omit", "tests/plugins", "tests/engine/test_holds.py") == (0, others)


@pytest.mark.parametrize("worker_count", [0, 2])
def test_the_tests_that_execute_a_module_are_found_in_any_folder(root: Path, worker_count: int) -> None:
    assert run_tests(root, "--record-nearest-tests", f"--numprocesses={worker_count}")[0] == 0
    commit(root, {"console/engine/holds.py": f"{HOLDS}CHANGED = 1"})
    exit_code, files = run_tests(root, "--changed=only")
    expected = ["tests/engine/test_holds.py", "tests/plugins/test_haproxy.py", "tests/plugins/test_nginx.py"]
    assert (exit_code, sorted(files)) == (0, expected)


def test_changed_documents_docstrings_and_comments_select_nothing(root: Path) -> None:
    commit(root, {"README.md": "New text", "console/engine/holds.py": f'"""Holds."""{HOLDS}# a comment'})
    assert run_tests(root, "--changed=only") == (0, [])


@pytest.mark.parametrize(("body", "exit_code"), [("assert True", 0), ("assert False", 1)])
def test_the_time_limit_keeps_the_result_of_the_tests_that_have_run(root: Path, body: str, exit_code: int) -> None:
    commit(root, {"tests/engine/test_ending.py": f"def test_it(): {body}\n"})
    assert run_tests(root, "--time-limit=0") == (exit_code, ["tests/engine/test_ending.py"])
