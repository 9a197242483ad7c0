"""Servers are changed while the console cannot reach lb1. Each command is a new console, which has never read it."""

# ruff: noqa: T201 - the output explains a failure
import re

import pytest

from tests.live.hosts.site.operators import CLUSTER
from tests.live.hosts.site.site import Site
from tests.live.hosts.site.test_balancers import list_holders, make_file
from tests.live.hosts.waiting import wait_until

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(900)]


async def run_without_lb1(site: Site, action: str, code: int = 0, option: str = f"--confirm={CLUSTER}") -> str:
    output = await site.alice.call("run", action, "app2", "--reason=a test", option)
    print(output.text, flush=True)
    assert output.code == code
    return output.text


def set_links_of_lb1(site: Site, state: str) -> None:
    for link in ("eth0", "eth1"):
        site.lab.run("lb1", "ip", "link", "set", link, state)


async def test_a_server_is_not_stopped_while_only_the_console_is_cut_off(site: Site) -> None:
    await site.prepare(make_file(site))
    wait_until("lb1 has the address", lambda: list_holders(site) == ["lb1"])
    with site.lab.blackhole("lb1", 22), site.make_clients() as clients:
        assert "app2 may still get clients through lb1" in await run_without_lb1(site, "maint", code=5)
        assert "lb1 may still serve clients" in await run_without_lb1(site, "stop", code=3)
    print(f"{clients.request_count} requests")
    assert not clients.failures
    assert "app2" in {site.read_server_name() for _ in range(4)}


async def test_a_server_returns_and_restarts_while_the_host_is_cut_off(site: Site) -> None:
    await site.prepare(make_file(site))
    await site.alice.run_action("drain", "app2")
    set_links_of_lb1(site, "down")
    try:
        site.wait_until_served()
        with site.make_clients() as clients:
            assert f"--confirm {CLUSTER}" in await run_without_lb1(site, "ready", code=3, option="--yes")
            await run_without_lb1(site, "ready")
            await run_without_lb1(site, "restart")
        print(f"{clients.request_count} requests")
        assert not clients.failures
        assert "app2" in {site.read_server_name() for _ in range(4)}
    finally:
        set_links_of_lb1(site, "up")
    wait_until("lb1 has the address", lambda: list_holders(site) == ["lb1"])
    findings = (await site.alice.call("check")).text
    assert re.search(r"\[pool-split\]\s+next: .*ready app2", findings), findings
    await site.alice.run_action("ready", "app2")
    assert "app2" in {site.read_server_name() for _ in range(4)}
