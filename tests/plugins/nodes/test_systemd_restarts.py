"""Automatic restarts of a unit."""

from datetime import UTC, datetime, timedelta

import pytest

from console.cluster.snapshot import ServiceState
from tests.contract.fake_vendors.systemd import Systemd
from tests.plugins.nodes.systemd_service import service


def make_host(uptime: str) -> Systemd:
    host = Systemd()
    host.restarts, host.exited_us, host.started_us = 2, 400_000_000, 403_000_000
    host.files["/proc/uptime"] = uptime
    return host


async def test_the_times_do_not_depend_on_the_clock_of_the_host() -> None:
    before = datetime.now(UTC)
    restart = (await service(make_host("1000.00 1800.00\n")).look()).automatic_restart
    assert restart is not None
    assert (restart.count, restart.started_at - restart.exited_at) == (2, timedelta(seconds=3))
    assert before <= restart.exited_at + timedelta(seconds=600) <= datetime.now(UTC)


@pytest.mark.parametrize("uptime", ["", "nan 1", "1e99 1", "12.0 1"])
async def test_an_unusable_uptime_does_not_affect_the_state(uptime: str) -> None:
    view = await service(make_host(uptime)).look()
    assert (view.state, view.automatic_restart) == (ServiceState.RUNNING, None)
