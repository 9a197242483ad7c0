"""The console reaches every host through a jump host, and changes HAProxy and nginx there."""

import pytest

from tests.live.hosts.layout import BASTION, HOSTS, SPARE
from tests.live.hosts.site.maintenance_runs import expect_unharmed_clients, read_places
from tests.live.hosts.site.site import Site

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(600)]

JUMP_HOST = SPARE.name
SSH_CONFIG = f"Host * !{JUMP_HOST}\n    ProxyJump {JUMP_HOST}\n"


def require_jump_host(site: Site) -> None:
    site.lab.run(BASTION.name, "nft", f"insert rule inet site output ip daddr != {{ {JUMP_HOST}, 127.0.0.1 }} drop")
    site.alice.write(".ssh/config", SSH_CONFIG)


async def test_every_host_is_reached_through_the_jump_host(mixed_site: Site) -> None:
    require_jump_host(mixed_site)
    with pytest.raises(RuntimeError, match="timed out"):
        mixed_site.lab.run(BASTION.name, "python3", "-c", "import socket; socket.create_connection(('db1', 22), 1)")
    status = await mixed_site.alice.read_json("status")
    assert {server["name"]: server["health"] for server in status["app_servers"]} == {"app1": "up", "app2": "up"}
    assert {balancer["name"]: balancer["health"] for balancer in status["balancers"]} == {"lb1": "up", "lb2": "up"}
    names = {host.name for host in HOSTS if host is not BASTION}
    assert {node["name"] for node in status["nodes"] if node["health"] == "up"} == names
    assert status["tolerates"] == {"app_servers": 1, "members": 1, "balancers": 1}


async def take_out_and_return(site: Site, action: str) -> None:
    require_jump_host(site)
    with expect_unharmed_clients(site):
        for name, state in ((action, "maint"), ("ready", "ready")):  # without a state file, a drain ends in maint
            await site.alice.run_action(name, "app1")
            assert await read_places(site, "app1", "admin") == {"lb1": state, "lb2": state}


async def test_a_drain_on_haproxy_fails_no_request(site: Site) -> None:
    await site.prepare()
    await take_out_and_return(site, "drain")


async def test_a_maintenance_on_haproxy_and_nginx_fails_no_request(mixed_site: Site) -> None:
    await take_out_and_return(mixed_site, "maint")
