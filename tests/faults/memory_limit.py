"""A memory limit for one test, without the cost of a new process."""

import resource
from collections.abc import Iterator
from pathlib import Path

import pytest

SPARE_BYTES = 256 * 2**20


@pytest.fixture(autouse=True)
def limit_memory() -> Iterator[None]:
    """In each module that imports this, a test gets a MemoryError if the process grows by more than SPARE_BYTES."""
    used_bytes = int(Path("/proc/self/statm").read_text("ascii").split()[5]) * resource.getpagesize()
    soft, hard = resource.getrlimit(resource.RLIMIT_DATA)
    resource.setrlimit(resource.RLIMIT_DATA, (used_bytes + SPARE_BYTES, hard))
    yield
    resource.setrlimit(resource.RLIMIT_DATA, (soft, hard))
