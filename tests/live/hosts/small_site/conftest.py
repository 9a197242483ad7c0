import os
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.live.hosts import lab as labs
from tests.live.hosts.small_site.fixtures import boot_for_fixture
from tests.live.hosts.small_site.site import VARIANTS, SmallSite

DIRECTORY_VARIABLE = "WATCHKEEPER_SMALL_SITE"


@pytest.fixture(scope="session")
def small_sites_dir(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """The place of the saved disks. In the directory of the variable, they are kept for later runs."""
    if requirement := labs.missing():
        pytest.skip(requirement)
    if kept := os.environ.get(DIRECTORY_VARIABLE):
        yield Path(kept).resolve()
        return
    directory = tmp_path_factory.mktemp("small-site")
    yield directory
    shutil.rmtree(directory)


@pytest.fixture(params=VARIANTS)
def variant(request: pytest.FixtureRequest) -> str:
    return request.param


@pytest.fixture
def site(request: pytest.FixtureRequest, small_sites_dir: Path, variant: str) -> SmallSite:
    return boot_for_fixture(request, small_sites_dir / variant)
