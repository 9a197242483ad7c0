"""The files that a user of each released version has, and its commands, run in this process."""

import io
import json
import os
import shutil
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, redirect_stderr, redirect_stdout
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

import plugins
from console.cli.common.exit_codes import run_for_exit_code
from console.cli.root import root
from tests.compat.shared_runs import SHARED_DOCUMENTS_FILE, load_documents
from tests.memory import WORLDS_BY_NAME

RELEASED = Path(__file__).parent / "released"
"""`user` has the files that users write; each other directory has what one release has stored."""
RELEASES = sorted(path.parent.name for path in RELEASED.glob("*/runs.json"))
[LAST_RELEASE] = (path.parent.name for path in RELEASED.glob("*/interface.json"))
"""Only its interface and its JSON documents are recorded."""


def read_released(release: str, name: str) -> Any:
    """One JSON file of a release."""
    return json.loads((RELEASED / release / f"{name}.json").read_text("utf-8"))


def list_releases_with(name: str) -> list[str]:
    """The releases that have recorded this file or directory."""
    return [release for release in RELEASES if (RELEASED / release / name).exists()]


@pytest.fixture(params=RELEASES)
def release(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@dataclass(frozen=True)
class Done:
    """What one command printed, and its exit code."""

    code: int
    out: str
    err: str


Command = Callable[..., Done]


@contextmanager
def install_user(release: str, home: Path) -> Iterator[None]:
    """A copy of everything that the user has stored, as the program finds it."""
    shutil.copytree(RELEASED / "user", home)
    shutil.copytree(RELEASED / release / "state", home / "state")
    for path in (home, *home.rglob("*")):
        path.chmod(0o700 if path.is_dir() else 0o600)
    with pytest.MonkeyPatch.context() as patch:
        for name in [name for name in os.environ if name.startswith(("WATCHKEEPER_", "WK_", "XDG_"))]:
            patch.delenv(name)
        for name, value in {
            "HOME": home / "home",
            "XDG_CONFIG_HOME": home / "config",
            "WATCHKEEPER_STATE_DIR": home / "state",
            "WK_MONGO_PASSWORD": "not-a-secret",
            "WK_DATAPLANE_PASSWORD": "not-a-secret",
            "WK_AUDIT_TOKEN": "not-a-secret",
        }.items():
            patch.setenv(name, str(value))
        patch.chdir(home)
        patch.setattr(plugins, "__path__", plugins.__path__)  # loading the user's plugin adds its folder
        yield
    sys.modules.pop("plugins.supervisor", None)


def run_command(*words: str, shared_by: str = "") -> Done:
    """The cluster in memory begins anew, with the shared documents of the release `shared_by`."""
    WORLDS_BY_NAME.clear()
    if shared_by:
        load_documents(RELEASED / shared_by / SHARED_DOCUMENTS_FILE)
    with io.TextIOWrapper(io.BytesIO(), "utf-8") as out, io.StringIO() as err:
        with redirect_stdout(out), redirect_stderr(err):
            code = run_for_exit_code(lambda: root.main(list(words), standalone_mode=False))
        out.flush()
        return Done(code, out.buffer.getvalue().decode(), err.getvalue())  # type: ignore[attr-defined]


@pytest.fixture
def user(release: str, tmp_path: Path) -> Iterator[Path]:
    with install_user(release, tmp_path / "user"):
        yield tmp_path / "user"


@pytest.fixture
def watchkeeper(user: Path) -> Command:
    return run_command
