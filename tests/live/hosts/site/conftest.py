import asyncio
import os
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.live.hosts import lab as labs
from tests.live.hosts.lab import Lab
from tests.live.hosts.layout import BALANCERS
from tests.live.hosts.site.clusterfile import add_nginx, make_cluster_file
from tests.live.hosts.site.operators import CLUSTER_FILE
from tests.live.hosts.site.site import DIRECTORY_VARIABLE, Site


@pytest.fixture(scope="module")
def site_hosts(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    """Booted once for the tests of a file, unless a site is running already."""
    if requirement := labs.missing():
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


@pytest.fixture
def mixed_site(site: Site) -> Iterator[Site]:
    """lb1 runs HAProxy, and lb2 nginx. Alice has the cluster file, and the permissions that are printed for it."""
    with site.balance_with_nginx(BALANCERS[1].name):
        site.alice.write(CLUSTER_FILE, add_nginx(make_cluster_file(site.layout), BALANCERS[1]))
        asyncio.run(site.grant_first_rules(site.alice))
        asyncio.run(site.grant(site.alice, "--use", "administrator"))
        yield site
