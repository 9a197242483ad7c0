from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest

from tests.plugins.support.ssh_server import Network
from tests.plugins.support.sudo_host import SudoHost, run_sudo_host


@pytest.fixture
async def network(tmp_path: Path) -> AsyncIterator[Network]:
    """SSH servers on loopback, stopped after the test."""
    network = Network(tmp_path)
    yield network
    await network.close()


@pytest.fixture
def sudo_host(network: Network) -> Iterator[SudoHost]:
    with run_sudo_host(network) as host:
        yield host
