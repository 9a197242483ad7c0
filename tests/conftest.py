import gc
import os
import signal
import socket
import sys
import tempfile
import warnings
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass
from pathlib import Path
from types import SimpleNamespace
from typing import Protocol

import hypothesis
import pytest

from console import lab as labs
from console.base import secrets
from console.base.system import tasks
from console.cluster.findings import finding
from console.watch.polling import starvation
from tests import speed
from tests.guard import guard_this_run
from tests.live import scheduling
from tests.memory import WORLDS_BY_NAME
from tests.virtual_time import use_virtual_time

pytest_plugins = ["tests.nearest_tests", "tests.changed", "tests.time_limit"]

speed.collect_garbage_rarely()
speed.remember_missing_sniffio()
hypothesis.settings.register_profile("any-load", deadline=None, suppress_health_check=[hypothesis.HealthCheck.too_slow])
hypothesis.settings.load_profile("any-load")

# A shell script that starts the tests with `&` makes them ignore Ctrl-C, which many of them test.
signal.signal(signal.SIGINT, signal.default_int_handler)


@pytest.hookimpl(wrapper=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> Iterator[None]:
    for item in items:
        if item.get_closest_marker("live") or item.get_closest_marker("hosts"):
            # PyMongo leaves the socket of a connection that is cancelled while it opens to the garbage collector.
            item.add_marker(pytest.mark.filterwarnings("default:unclosed <socket:ResourceWarning"))
        if item.get_closest_marker("live"):
            scheduling.assign_group(item)
    yield  # xdist reads the groups, and pytest orders the tests by their fixtures
    items.sort(key=scheduling.get_position)


@pytest.hookimpl(trylast=True)
def pytest_configure(config: pytest.Config) -> None:
    config.pluginmanager.import_plugin("tests.skips")
    config.pluginmanager.import_plugin("tests.basic")
    config.pluginmanager.import_plugin("tests.sample")
    config.pluginmanager.import_plugin("tests.leftover_tasks")
    config.add_cleanup(scheduling.stop_shared_servers)
    if hasattr(config, "workerinput"):  # a worker of xdist belongs to the run of its controller
        return
    folder = None
    if "live" in config.option.markexpr:
        folder = speed.find_memory_disk(with_servers="not live" not in config.option.markexpr)
    os.environ.setdefault("PYTEST_DEBUG_TEMPROOT", folder or tempfile.gettempdir())
    keep_results = guard_this_run(folder or "/tmp", results_dir=config._tmp_path_factory.getbasetemp())
    config.add_cleanup(keep_results)


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_protocol(item: pytest.Item) -> Iterator[None]:
    """Outside the timeout of the test."""
    with scheduling.take_turn(item) if item.get_closest_marker("live") else nullcontext():
        return (yield)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown(item: pytest.Item, nextitem: pytest.Item | None) -> Iterator[None]:
    try:
        return (yield)
    finally:
        if scheduling.get_group(nextitem) != scheduling.get_group(item):
            scheduling.stop_shared_servers()


class PyMongoSocket(socket.socket):
    """Closes without a warning, which would fail whichever test runs when the garbage collector finds it."""

    def __del__(self) -> None:
        self.close()


def pytest_collection_finish() -> None:
    if connections := sys.modules.get("pymongo.pool_shared"):
        connections.socket = SimpleNamespace(**{**vars(socket), "socket": PyMongoSocket})
    if "textual.app" in sys.modules and not os.environ.get("UNPATCHED_TEXTUAL"):
        speed.share_parsed_styles()
        speed.match_selectors_from_the_end()
        speed.use_plain_line_caches()
    gc.freeze()


@pytest.fixture(autouse=True)
def _choose_time(request: pytest.FixtureRequest) -> Iterator[None]:
    marker = request.node.get_closest_marker("virtual_time")
    is_real = any(map(request.node.get_closest_marker, ("real_time", "live")))
    with use_virtual_time(**marker.kwargs) if marker and not is_real else nullcontext():
        yield


@pytest.fixture(autouse=True)
def _prepare_process(request: pytest.FixtureRequest) -> Iterator[None]:
    secrets._SECRET_VALUES.clear()  # an earlier test's password may be an ordinary word in the messages of this one
    tasks._FAILURES.clear()  # they are reported to every session of the process
    WORLDS_BY_NAME.clear()  # an earlier test may have changed a cluster of the same name
    for protocol in Protocol.__subclasses__():
        protocol._abc_caches_clear()  # `isinstance` remembers methods that an earlier test has patched into a class
    with pytest.MonkeyPatch.context() as patch:
        if not (request.node.get_closest_marker("live") or request.node.get_closest_marker("hosts")):
            # A simulated node is silent because its test says so, never because this machine is busy.
            patch.setattr(starvation, "MAX_CPU_WAIT_S", float("inf"))
            patch.setattr(starvation, "STARVATION_CPU_WAIT_FRACTION", float("inf"))
            # `make test` must not need or download these programs, so a test that lacks its marker fails everywhere.
            for variable in ("WATCHKEEPER_MONGOD", "WATCHKEEPER_HAPROXY"):
                patch.setenv(variable, "/this-test-needs-the-marker-live")
            patch.delenv("PYTHONUNBUFFERED", raising=False)  # it hides what a closed output does to child processes
        patch.setattr(finding, "_LOGGED_FAILURES", failed_diagnoses := set())
        yield
    assert not failed_diagnoses, "a diagnosis raised an exception, which the console only shows as a finding"


def pytest_unconfigure() -> None:
    """Such a socket may be collected only after the last test."""
    warnings.filterwarnings("default", "unclosed <socket", ResourceWarning)


@dataclass(frozen=True)
class RunningLab:
    """One real cluster, shared by the live tests that use it."""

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
        labs.wait_until_healthy(self.name, self.state_dir)


@pytest.fixture(scope="session")
def short_dir() -> Path:
    """A directory whose path is short enough for unix sockets, which pytest's own is not."""
    return Path(tempfile.mkdtemp())


@pytest.fixture
def unused_port() -> Iterator[int]:
    """A port that refuses connections. It stays bound, because a free port can be given to the server of any test."""
    with socket.socket() as reservation:
        reservation.bind(("127.0.0.1", 0))
        yield reservation.getsockname()[1]


@contextmanager
def _run_lab() -> Iterator[RunningLab]:
    with tempfile.TemporaryDirectory() as folder:
        status = labs.up("lab", Path(folder), report=lambda text: None)
        yield RunningLab("lab", Path(folder), status)
        labs.down("lab", Path(folder))


@pytest.fixture
def lab() -> RunningLab:
    return scheduling.share_in_group(_run_lab)


@pytest.fixture
def broken_lab(lab: RunningLab) -> Iterator[RunningLab]:
    """The shared lab for a test that breaks nodes: all is green again after it."""
    yield lab
    lab.heal_all()
