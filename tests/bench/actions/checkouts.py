"""The versions of the console that a benchmark compares."""

import subprocess
import sys
import tempfile
from pathlib import Path

THIS_CHECKOUT = Path(__file__).parents[3]


def prepare_checkouts(other: str | None) -> dict[str, Path]:
    """The compiled folders of `other`, which is a commit or a folder, and of `this`."""
    checkouts = {"other": _export(other)} if other else {}
    checkouts["this"] = THIS_CHECKOUT
    for checkout in checkouts.values():
        subprocess.run([sys.executable, "-m", "compileall", "-q", "console", "plugins"], cwd=checkout, check=True)
    return checkouts


def _export(commit: str) -> Path:
    if Path(commit, "console").is_dir():
        return Path(commit).resolve()
    folder = Path(tempfile.mkdtemp())
    archive = subprocess.check_output(["git", "archive", commit], cwd=THIS_CHECKOUT)
    subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)
    return folder
