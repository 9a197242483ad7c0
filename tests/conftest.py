import gc
import importlib.util
import inspect
import os
import shutil
import signal
import sys
import tempfile
import warnings
from collections.abc import Iterator
from contextlib import nullcontext, suppress
from dataclasses import dataclass
from pathlib import Path

import pytest

from console import lab as labs
from tests.virtual_time import use_virtual_time

MEMORY_DISK = "/dev/shm"
VIRTUAL_IF_ASYNCHRONOUS = (
    *("change/", "contract/", "ports/", "tui/", "faults/test_operators.py", "test_changed_file.py", "test_fleet.py"),
    *("plugins/test_memory.py", "plugins/mongodb/test_handover.py"),
)
VIRTUAL = ("compat/", "cli/test_cli.py", "cli/test_plain", "cli/test_runbook.py")
"""Tests whose paths begin like this run in virtual time, unless they are marked `real_time` or `live`."""

if not importlib.util.find_spec("sniffio"):
    sys.modules["sniffio"] = None  # otherwise httpcore searches for it several times in each request

gc.set_threshold(50_000, 5, 5)  # with the default, the collector searches all modules and tests again and again

# A shell script that starts the tests with `&` makes them ignore Ctrl-C, which many of them test.
signal.signal(signal.SIGINT, signal.default_int_handler)


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """PyMongo leaves the socket of a connection that is cancelled while it opens to the garbage collector."""
    for item in items:
        if item.get_closest_marker("live") or item.get_closest_marker("hosts"):
            item.add_marker(pytest.mark.filterwarnings("default:unclosed <socket:ResourceWarning"))


def pytest_configure(config: pytest.Config) -> None:
    """Keep temporary files in memory if possible: the journal waits for the disk several times for each record."""
    if "not live" not in config.option.markexpr:
        return
    with suppress(OSError):
        disk = os.statvfs(MEMORY_DISK)
        has_room = disk.f_bavail * disk.f_frsize > 2**31
        if has_room and os.access(MEMORY_DISK, os.W_OK) and not disk.f_flag & os.ST_NOEXEC:
            os.environ.setdefault("PYTEST_DEBUG_TEMPROOT", MEMORY_DISK)


def pytest_collection_finish() -> None:
    gc.freeze()


@pytest.fixture(autouse=True)
def _choose_time(request: pytest.FixtureRequest) -> Iterator[None]:
    marks = {mark.name for mark in request.node.iter_markers()}
    paths = VIRTUAL + VIRTUAL_IF_ASYNCHRONOUS if inspect.iscoroutinefunction(request.function) else VIRTUAL
    by_default = request.node.nodeid.removeprefix("tests/").startswith(paths) and "typing" not in request.fixturenames
    is_virtual = (by_default or "virtual_time" in marks) and not marks & {"real_time", "live"}
    with use_virtual_time() if is_virtual else nullcontext():
        yield


@pytest.fixture(autouse=True)
def hide_machine_load(request: pytest.FixtureRequest) -> Iterator[None]:
    """A simulated node is silent because its test says so, never because this machine is busy."""
    with pytest.MonkeyPatch.context() as patch:
        if not (request.node.get_closest_marker("live") or request.node.get_closest_marker("hosts")):
            patch.setattr("console.ports.watch.starvation.MOST_S", float("inf"))
            patch.setattr("console.ports.watch.starvation.STARVED_SHARE", float("inf"))
        yield


@pytest.fixture(autouse=True)
def hide_lab_programs(request: pytest.FixtureRequest) -> Iterator[None]:
    """`make test` must not need or download mongod and haproxy, so a test that lacks its marker fails everywhere."""
    with pytest.MonkeyPatch.context() as patch:
        if not (request.node.get_closest_marker("live") or request.node.get_closest_marker("hosts")):
            for variable in ("WATCHKEEPER_MONGOD", "WATCHKEEPER_HAPROXY"):
                patch.setenv(variable, "/this-test-needs-the-marker-live")
        yield


def pytest_unconfigure() -> None:
    """Such a socket may be collected only after the last test."""
    warnings.filterwarnings("default", "unclosed <socket", ResourceWarning)


@dataclass(frozen=True)
class RunningLab:
    """One real cluster, shared by the live tests of a session."""

    name: str
    state_dir: Path
    status: labs.LabStatus

    def state(self, node: str) -> str:
        nodes = labs.status(self.name, self.state_dir).nodes
        return next(found.state for found in nodes if found.name == node)

    def kill(self, node: str) -> None:
        labs.kill(self.name, self.state_dir, node)

    def pause(self, node: str) -> None:
        labs.pause(self.name, self.state_dir, node)

    def resume(self, node: str) -> None:
        labs.resume(self.name, self.state_dir, node)

    def partition(self, node: str) -> None:
        labs.partition(self.name, self.state_dir, node)

    def heal(self, node: str) -> None:
        labs.heal(self.name, self.state_dir, node)

    def heal_all(self) -> None:
        for node in self.status.nodes:
            self.heal(node.name)
        labs.await_green(self.name, self.state_dir)


@pytest.fixture(scope="session")
def short_dir(pytestconfig: pytest.Config) -> Path:
    """A directory whose path is short enough for unix sockets, which pytest's own is not."""
    path = Path(tempfile.mkdtemp(prefix="wk-", dir="/tmp"))
    pytestconfig.add_cleanup(lambda: shutil.rmtree(path))
    return path


@pytest.fixture(scope="session")
def lab(short_dir: Path, pytestconfig: pytest.Config) -> RunningLab:
    state_dir = short_dir / "shared"
    status = labs.up("lab", state_dir, say=lambda text: None)
    pytestconfig.add_cleanup(lambda: labs.down("lab", state_dir))
    return RunningLab("lab", state_dir, status)


@pytest.fixture
def broken_lab(lab: RunningLab) -> Iterator[RunningLab]:
    """The shared lab for a test that breaks nodes: all is green again after it."""
    yield lab
    lab.heal_all()
