"""The paths of a running mongod are found while a plan tests its settings."""

from unittest.mock import AsyncMock, Mock

import pytest

from plugins._shared import mongod_options
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.processes import HostProcess


async def test_a_mongod_that_only_prints_is_no_second_server(monkeypatch: pytest.MonkeyPatch) -> None:
    argvs = (("mongod", "--dbpath", "/data"), ("mongod", "--outputConfig"), ("mongod", "--version"), ())
    processes = [HostProcess(pid=2, namespace_pid=2, parent_pid=1, uid="0", arguments=argv) for argv in argvs]
    monkeypatch.setattr(CommandRunner, "read_fact", AsyncMock(return_value=processes))
    assert await mongod_options.find_path_option(CommandRunner(Mock(), 5), 27017, "--dbpath") == "/data"
