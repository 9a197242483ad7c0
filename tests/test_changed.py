"""`--changed-for` runs the tests of the changed packages, and a time limit hides no failure."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.thorough

PASSING_TEST = "def test_it(): pass\n"
FILES = {
    "pytest.ini": "[pytest]\n",
    "README.md": "",
    "console/engine/holds.py": "",
    "console/screens/parts/rows.py": "",
    "tests/engine/test_ending.py": PASSING_TEST,
    "tests/engine/test_holds.py": PASSING_TEST,
    "tests/plugins/test_nginx.py": PASSING_TEST,
    "tests/screens/test_dashboard.py": PASSING_TEST,
}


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


def run_tests(root: Path, limit_s: int) -> tuple[int, list[str]]:
    """The exit code, and the files of the tests that have run."""
    argv = [sys.executable, "-m", "pytest", "--verbose", "--disable-plugin-autoload", "-p", "tests.changed"]
    environment = {**os.environ, "PYTHONPATH": str(Path(__file__).parents[1])}
    done = subprocess.run(
        [*argv, f"--changed-for={limit_s}"], cwd=root, env=environment, capture_output=True, text=True, check=False
    )
    return done.returncode, [line.partition("::")[0] for line in done.stdout.splitlines() if "%]" in line]


def test_the_newest_change_is_tested_first(root: Path) -> None:
    commit(root, {"console/screens/parts/rows.py": "# older"})
    (root / "console/engine/holds.py").write_text("# not committed")
    expected = ["tests/engine/test_holds.py", "tests/engine/test_ending.py", "tests/screens/test_dashboard.py"]
    assert run_tests(root, 600) == (0, expected)


def test_a_changed_document_selects_nothing(root: Path) -> None:
    commit(root, {"README.md": "New text"})
    assert run_tests(root, 600) == (0, [])


@pytest.mark.parametrize(("body", "exit_code"), [("assert True", 0), ("assert False", 1)])
def test_the_time_limit_keeps_the_result_of_the_tests_that_have_run(root: Path, body: str, exit_code: int) -> None:
    commit(root, {"tests/engine/test_holds.py": f"def test_it(): {body}\n"})
    assert run_tests(root, 0) == (exit_code, ["tests/engine/test_holds.py"])
