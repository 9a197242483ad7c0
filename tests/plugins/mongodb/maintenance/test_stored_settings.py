"""The size of the cache and the retention of the oplog in a member's configuration file."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock

import pytest

from console import api
from plugins.mongodb.maintenance.host import MemberHost
from plugins.mongodb.maintenance.port import MaintenanceMixin
from plugins.mongodb.maintenance.process import MongodProcess

pytestmark = pytest.mark.real_time

CACHE = {"maximum bytes configured": 2**30, "bytes currently in the cache": 1}
INSPECT_CACHE = api.InspectionRequest(api.InspectionTopic.CACHE, "db1")


@pytest.fixture
def config(tmp_path: Path) -> Path:
    (tmp_path / "mongod.conf").write_text("storage:\n  dbPath: /data\n")
    return tmp_path / "mongod.conf"


def make_port(host: MemberHost, config: Path, *arguments: str, **engine: Any) -> MaintenanceMixin:
    options = {"config": str(config), "storage": {"wiredTiger": {"engineConfig": engine}}}
    status = {"wiredTiger": {"cache": CACHE}}
    process = MongodProcess(hostname="db1", pid=1, argv=arguments, options=options, status=status)
    host.config_path = str(config)
    port = MaintenanceMixin()
    port._access = SimpleNamespace(
        get_host=lambda _: host, read_process=AsyncMock(return_value=process), require_privilege=AsyncMock()
    )
    return port


async def test_a_saved_cache_size_is_read_back(host: MemberHost, config: Path) -> None:
    port = make_port(host, config)
    await port.save_cache_size("db1", 2**29)
    cache = (await port.inspect(INSPECT_CACHE)).answer
    assert (cache.configured_bytes, cache.config_path, cache.resize_problem) == (2**29, str(config), "")


async def test_a_file_of_another_tool_is_not_edited(host: MemberHost, config: Path) -> None:
    config.write_text(text := "# Ansible managed\nstorage:\n  dbPath: /data\n")  # noqa: ASYNC240
    port = make_port(host, config)
    assert "Ansible manages" in (await port.inspect(INSPECT_CACHE)).answer.resize_problem
    with pytest.raises(api.Refused, match="in its template"):
        await port.save_cache_size("db1", 2**29)
    assert config.read_text() == text  # noqa: ASYNC240


async def test_a_flag_or_another_setting_blocks_only_its_own_value(host: MemberHost, config: Path) -> None:
    for port, reason in (
        (make_port(host, config, "--wiredTigerCacheSizeGB=1"), "overrides the file"),
        (make_port(host, config, cacheSizePct=50), "use cacheSizeGB"),
    ):
        assert reason in (await port.inspect(INSPECT_CACHE)).answer.resize_problem
        await port.save_oplog_retention("db1", str(config), 48)
    assert config.read_text() == "storage:\n  dbPath: /data\n  oplogMinRetentionHours: 48\n"  # noqa: ASYNC240
    with pytest.raises(api.Refused, match="overrides the file"):
        await make_port(host, config, "--oplogMinRetentionHours=1").save_oplog_retention("db1", str(config), 1)
