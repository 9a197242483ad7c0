"""The site itself has the properties that the other tests rely on."""

import pytest

from tests.live.hosts.site.clusterfile import make_cluster_file
from tests.live.hosts.site.site import Site

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(600)]

CONNECT_SCRIPT = """import socket, sys, time
started_s = time.monotonic()
socket.create_connection(("db1", int(sys.argv[1])), 1)
print(time.monotonic() - started_s)"""


def test_the_bastion_reaches_only_port_22_and_can_be_delayed(site: Site) -> None:
    with site.delay_packets(0.1):
        assert float(site.lab.run("bastion", "python3", "-c", CONNECT_SCRIPT, "22")) >= 0.1
        with pytest.raises(RuntimeError, match="timed out"):
            site.lab.run("bastion", "python3", "-c", CONNECT_SCRIPT, "27017")
    assert site.database.run("buildInfo")["versionArray"][0] >= 8


async def test_without_the_firewall_the_printed_permissions_need_no_tunnel(site: Site) -> None:
    site.set_firewall(enabled=False)
    await site.prepare(make_cluster_file(site.layout, tunnel=False))
    with site.make_clients() as clients:
        await site.alice.succeed("config", "test")
        await site.bob.run_action("restart", "app2")
    assert clients.acknowledged_writes
    assert (clients.failures, clients.count_lost_writes()) == ([], 0)
