"""With the file that `init` wrote and without options, every change outlasts a reload and a restart of HAProxy."""

import asyncio
import re
import time
from collections.abc import Callable, Iterator

import pytest

from console.config.clusterfile import SafetyTable
from tests.live.hosts.layout import BALANCERS, HAPROXY_CONFIG
from tests.live.hosts.site import files, web_servers
from tests.live.hosts.site.arrivals import Arrivals
from tests.live.hosts.site.site import Site
from tests.live.hosts.site.test_first_day import set_up
from tests.live.hosts.site.test_lasting_drains import control_balancers
from tests.live.hosts.site.test_new_hosts import follow_plan

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(1500)]

THIRD_SERVER = BALANCERS[1]
"""The site has only two hosts for the application, so the standby load balancer runs it too."""
STICKY_COOKIE = "SERVER=app1"
OBSERVATION_S = 120.0


@pytest.fixture
def sticky_site(site: Site) -> Iterator[Site]:
    """A cookie binds clients to app1 or to the third server. app2 runs, but is in no backend."""
    name, full_name = THIRD_SERVER.name, files.get_full_name(THIRD_SERVER)
    application = web_servers.make_package_files(site.layout, THIRD_SERVER, port=8443)
    files.write_files(site.get_path(name), application)
    units = f"{web_servers.PHP_UNIT} nginx"
    site.lab.run(name, "sh", "-ec", f"{web_servers.PACKAGES_SCRIPT}; systemctl enable --now {units}", patience_s=60)
    lines = f"    cookie SERVER insert indirect\\n    server app3 {full_name}:8443 verifyhost {full_name} cookie app3"
    for balancer in BALANCERS:
        edit = f"/server app2 /d; s/server app1 .*/& cookie app1\\n{lines}/"
        site.lab.run(balancer.name, "sed", "-i", edit, HAPROXY_CONFIG)
    control_balancers(site, "restart")
    site.wait_until_served()
    yield site
    site.lab.run(name, "sh", "-ec", f"systemctl disable --now {units}; rm -r /var/www/*", patience_s=60)


async def run(site: Site, action: str, target: str, *values: str) -> None:
    output = await site.alice.succeed("run", action, target, *values, "--reason", "a test", "--confirm", target)
    print(output.text)  # noqa: T201


async def test_the_main_changes_last(sticky_site: Site, record_property: Callable[..., None]) -> None:
    site = sticky_site
    await set_up(site, site.alice)
    await follow_plan(site, "add-server", "app2")  # grants the permissions on the new host
    await follow_plan(site, "add-secondary", "db4")
    with Arrivals(site, cookie=STICKY_COOKIE) as sticky_clients:
        await asyncio.sleep(2)
    assert sticky_clients.count("app1") == len(sticky_clients.answers) > 0
    assert site.database.find_primary() == "db1"  # it has the highest priority

    with site.make_clients() as clients:
        await run(site, "resize", "db3", "--memory", "3GiB")
        await run(site, "step-down", "db1")
        primary, cooldown_end_s = site.database.find_primary(), time.monotonic() + SafetyTable().block_s
        await run(site, "add-server", "app2")
        await run(site, "drain", "app1")
        await run(site, "remove-server", "app3")
        await asyncio.sleep(cooldown_end_s - time.monotonic())
        await run(site, "add-secondary", "db4")
        assert clients.failures == []
        with Arrivals(site, 0.1) as new_clients, Arrivals(site, 0.1, cookie=STICKY_COOKIE) as sticky_clients:
            for verb in ("reload", "restart"):
                await asyncio.to_thread(control_balancers, site, verb)
            await asyncio.sleep(OBSERVATION_S)

    for arrivals in (new_clients, sticky_clients):
        assert arrivals.count("app2") == len(arrivals.answers) > 0
    for balancer in BALANCERS:
        assert re.findall(r"^ +server (\w+)", site.lab.run(balancer.name, "cat", HAPROXY_CONFIG), re.M) == [
            "app1",
            "app2",
        ]
    assert site.database.find_primary() == primary != "db1"
    assert site.database.read_states()["db4"] == "SECONDARY"
    assert int(site.read_property("db3", "mongod", "MemoryMax")) == 3 * 2**30
    assert clients.count_lost_writes() == 0
    counts = f"{len(clients.acknowledged_writes)} writes, {len(sticky_clients.answers)} sticky requests"
    record_property("figures", f"{counts}, {len(clients.failures)} requests failed during the restarts")
