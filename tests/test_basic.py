"""Each test is in `make test` or in `make test-thorough`, and CI's sample keeps those that the rule has moved."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.thorough

TESTS = """
import hypothesis.strategies
import pytest

def test_pure(): pass

@pytest.mark.thorough
@pytest.mark.parametrize("number", range(20))
async def test_marked(number): pass

@pytest.mark.parametrize("number", range(20))
async def test_async(number): pass

@pytest.mark.basic
async def test_basic(): pass

@hypothesis.given(hypothesis.strategies.none())
def test_generated(value): pass
"""


def list_selected(root: Path, folder: str, markers: str) -> list[str]:
    path = root / "tests" / folder / "test_example.py"
    path.parent.mkdir(parents=True)
    path.write_text(TESTS)
    (root / "pytest.ini").write_text("[pytest]\nasyncio_mode = auto\nmarkers =\n basic\n thorough\n")
    argv = [sys.executable, "-m", "pytest", "--collect-only", "--quiet", "--import-mode=importlib", "-m", markers]
    plugins = ["--disable-plugin-autoload", "-p", "asyncio", "-p", "tests.basic", "-p", "tests.sample"]
    environment = {**os.environ, "PYTHONPATH": str(Path(__file__).parents[1]), "THOROUGH": "sample"}
    result = subprocess.run([*argv, *plugins], cwd=root, env=environment, capture_output=True, text=True, check=True)
    return [line.partition("::test_")[2] for line in result.stdout.splitlines() if "::test_" in line]


def test_the_rule_is_loaded_for_all_tests(pytestconfig: pytest.Config) -> None:
    assert pytestconfig.pluginmanager.has_plugin("tests.basic")


@pytest.mark.parametrize(
    ("folder", "expected"),
    [("change", ["pure", "basic"]), ("tui", ["pure", "async[0]", "basic"]), ("compat", ["basic"])],
)
def test_the_short_suite_has_the_cheap_and_the_basic_tests(tmp_path: Path, folder: str, expected: list[str]) -> None:
    assert list_selected(tmp_path, folder, "not thorough") == expected


def test_only_tests_that_were_marked_by_hand_are_sampled(tmp_path: Path) -> None:
    sampled = [f"marked[{number}]" for number in (0, 5, 10, 15)]
    moved = [*(f"async[{number}]" for number in range(20)), "generated"]
    assert list_selected(tmp_path, "change", "thorough") == [*sampled, *moved]
