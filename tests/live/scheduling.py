"""Orders the live tests and divides them among the workers of `pytest --dist loadgroup`.

A group runs in one worker, without other tests in between. xdist hands out the largest group first, that of the shared
lab, and then gives the next one to whichever worker is free.
"""

import fcntl
import tempfile
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from pathlib import Path
from typing import Any

import pytest

ON_LAB = pytest.mark.xdist_group("lab")
"""For a test that gets the fixture `lab` only while it runs."""
ON_OPEN_SET = pytest.mark.xdist_group("open-set")
SHARING_GROUPS = ("lab", "open-set")
FILES_WITH_OWN_LABS = ("test_lab", "test_lab_demo", "test_main_actions", "test_tour", "test_tutorial")
"""Two labs with traffic overload two cores, so these run in the worker of the shared lab, before that is started."""

_servers: dict[object, Any] = {}
_server_stack = ExitStack()


def share_in_group[Server](start: Callable[[], AbstractContextManager[Server]]) -> Server:
    """Return the server that this function starts; it runs until the last test of the current group has ended."""
    if start not in _servers:
        _servers[start] = _server_stack.enter_context(start())
    return _servers[start]


def stop_shared_servers() -> None:
    _servers.clear()
    _server_stack.close()


def get_group(item: pytest.Item | None) -> str:
    marker = item and item.get_closest_marker("xdist_group")
    return marker.args[0] if marker else ""


def has_own_lab(item: pytest.Item) -> bool:
    return item.path.parent.name == "live" and item.path.stem in FILES_WITH_OWN_LABS and "lab" not in item.fixturenames


def assign_group(item: pytest.Item) -> None:
    """The tests of a file stay together, as they may share servers or depend on their order."""
    if get_group(item):
        return
    if "lab" in item.fixturenames or has_own_lab(item):
        item.add_marker(ON_LAB)
    elif item.path.parent.name != "outages":  # each has its own cluster, so they fill the time of both workers
        item.add_marker(pytest.mark.xdist_group(f"{item.path.parent.name}.{item.path.stem}"))


def get_position(item: pytest.Item) -> int:
    """The groups that share a server across files come first."""
    if has_own_lab(item):
        return -1
    group = get_group(item)
    return SHARING_GROUPS.index(group) if group in SHARING_GROUPS else len(SHARING_GROUPS)


@contextmanager
def take_turn(item: pytest.Item) -> Iterator[None]:
    """A test with the marker `alone` waits for the test of the other worker, which then waits for it."""
    mode = fcntl.LOCK_EX if item.get_closest_marker("alone") else fcntl.LOCK_SH
    with Path(tempfile.gettempdir(), "machine.lock").open("w") as machine:
        with Path(tempfile.gettempdir(), "queue.lock").open("w") as queue:
            fcntl.flock(queue, fcntl.LOCK_EX)  # otherwise the next test of the other worker could overtake this one
            fcntl.flock(machine, mode)
        yield
