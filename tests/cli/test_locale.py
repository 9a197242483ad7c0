"""A name may have letters that the locale lacks."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.memory import cluster_file

pytestmark = pytest.mark.thorough

ASCII_LOCALE = {"LC_ALL": "C", "PYTHONUTF8": "0", "PYTHONCOERCECLOCALE": "0"}
EXPORT_PROGRAM = r"""
import pathlib, sys
from console.change.reports.timeline_document import export_timeline
export_timeline(folder=pathlib.Path(sys.argv[1]), cluster="Zo\xeb", incidents=[], now=None, since=None)
"""


def run_python(*arguments: str | Path, status: int = 0) -> str:
    environment = os.environ | ASCII_LOCALE | {"WATCHKEEPER_TRACEBACK": ""}
    result = subprocess.run([sys.executable, *arguments], env=environment, capture_output=True, text=True, check=False)
    assert result.returncode == status, result.stderr
    return result.stderr


def test_the_cluster_file_is_updated(tmp_path: Path) -> None:
    path = tmp_path / "shop.toml"
    path.write_text(cluster_file().replace('name = "default"', 'name = "Zoë"'), "utf-8")
    run_python("-m", "console", "--cluster", path, "--state-dir", tmp_path, "config", "update", "app4", "--yes")
    text = path.read_text("utf-8")
    assert ("Zoë" in text, "app4" in text) == (True, False)


def test_a_file_gets_the_same_name_in_every_locale(tmp_path: Path) -> None:
    run_python("-c", EXPORT_PROGRAM, tmp_path)
    assert len(list(tmp_path.glob("timeline-Zoë-*.md"))) == 1


def test_a_path_that_the_locale_cannot_write_is_reported_with_the_fix(tmp_path: Path) -> None:
    path = tmp_path / "shop.toml"
    path.write_text(f'{cluster_file()}\n[recording]\ndirectory = "{tmp_path}/Zoë"\n', "utf-8")
    message = run_python("-m", "console", "--cluster", path, "--state-dir", tmp_path, "record", status=1)
    assert message.endswith("Set LC_ALL=C.UTF-8\n")
