from types import SimpleNamespace

import pytest

from console.api import Context
from plugins._shared.host.local import LocalShell
from plugins.mongodb.maintenance.host import MemberHost


@pytest.fixture
def host() -> MemberHost:
    """This machine as the host of db1."""
    return MemberHost("db1", Context("rs0", SimpleNamespace(on=lambda name: LocalShell()), hosts={"db1": "db1"}))
