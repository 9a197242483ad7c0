import os
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.live.hosts import lab as labs
from tests.live.hosts.lab import Lab
from tests.live.hosts.site.site import DIRECTORY_VARIABLE, Site, find_missing_requirement


@pytest.fixture(scope="module")
def site_hosts(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    """Booted once for the tests of a file, unless a site is running already."""
    if requirement := find_missing_requirement():
        pytest.skip(requirement)
    if running := os.environ.get(DIRECTORY_VARIABLE):
        yield labs.opened(Path(running))
        return
    directory = tmp_path_factory.mktemp("hosts") / "site"
    previous = signal.signal(signal.SIGTERM, labs.interrupt)  # otherwise it would leave the hosts running
    yield Site.boot(directory, print).lab
    labs.down(directory)
    signal.signal(signal.SIGTERM, previous)


@pytest.fixture
def site(site_hosts: Lab) -> Site:
    site = Site(site_hosts)
    site.reset()
    return site
