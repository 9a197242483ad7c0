"""From a new installation to the four main actions, through port 22 only."""

import asyncio
import re
import time
from collections.abc import Callable

import pytest

from tests.live.hosts.layout import HAPROXY_CONFIG, HAPROXY_SOCKET
from tests.live.hosts.site.follower import State, follow_status
from tests.live.hosts.site.operators import CLUSTER, CLUSTER_FILE, SEED_URI, Operator
from tests.live.hosts.site.site import Site

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(900)]

INIT_OPTIONS = (
    *("--name", CLUSTER, "--environment", "production", "--discover", "--no-test"),
    *("--haproxy", f"lb1=ssh://lb1{HAPROXY_CONFIG}", "--haproxy", f"lb2=ssh://lb2{HAPROXY_CONFIG}"),
    *("--mongodb", SEED_URI),
    *("--monitor-user", "watchkeeper=monitor.password", "--operator-user", "watchkeeper-operator=operator.password"),
)
STAT_SCRIPT = f"""import socket
connection = socket.socket(socket.AF_UNIX)
connection.connect("{HAPROXY_SOCKET}")
connection.send(b"show stat\\n")
print(connection.makefile().read())"""
IDLE_PERIOD_S = 30.0
NETWORK_FINDINGS = {"tunnel-lost", "probe-blocked", "address-failing", "host-unknown", "console-cut-off"}
SITE_FINDINGS = {"failover-misconfigured"}
"""They are true without a delay: keepalived does not track HAProxy on this site."""


async def set_up(site: Site, operator: Operator) -> None:
    """Three commands, and no line of TOML."""
    await operator.succeed("init", *INIT_OPTIONS)
    await site.grant(operator, "--use", "administrator")
    await operator.succeed("config", "test")
    assert "db4" not in operator.read(CLUSTER_FILE)


async def run_main_actions(site: Site, operator: Operator) -> str:
    """Each result is read from the servers themselves. Returns the durations and the number of requests."""
    figures = []
    await site.grant(operator, "--use", "administrator", "--host", "db4", "--role", "member")

    async def run(action: str, *arguments: str) -> None:
        started_s = time.monotonic()
        await operator.run_action(action, *arguments)
        figures.append(f"{action} {time.monotonic() - started_s:.0f} s")

    with site.make_clients() as clients:
        await run("drain", "app2")
        for balancer in ("lb1", "lb2"):
            assert re.search("^passwork,app2,.*,MAINT,", site.lab.run(balancer, "python3", "-c", STAT_SCRIPT), re.M)
        await run("ready", "app2")
        await run("step-down", primary := site.database.find_primary())
        assert site.database.find_primary() != primary
        await run("add-secondary", "db4")
        assert site.database.read_states()["db4"] == "SECONDARY"
        await run("resize", primary, "--memory", "3GiB")
        assert int(site.lab.run(primary, "systemctl", "show", "mongod", "--property=MemoryMax", "--value")) == 3 * 2**30
    assert clients.acknowledged_writes
    assert (clients.failures, clients.count_lost_writes()) == ([], 0)
    return ", ".join([*figures, f"{clients.request_count} requests"])


async def test_from_the_installation_to_the_main_actions(site: Site, record_property: Callable[..., None]) -> None:
    await asyncio.gather(set_up(site, site.alice), set_up(site, site.bob))
    record_property("figures", await run_main_actions(site, site.alice))
    assert "db4" in site.alice.read(CLUSTER_FILE)


async def test_a_delay_of_100_ms_needs_no_setting(site: Site, record_property: Callable[..., None]) -> None:
    resized = site.database.find_primary()
    with site.delay_packets(0.1):
        await set_up(site, site.alice)
        async with follow_status(site.alice) as follower:
            starts = [State.from_status(await site.alice.read_json("status")) for _ in range(3)]
            await asyncio.sleep(IDLE_PERIOD_S)
            for state in (*starts, *follower.states):
                assert (state.findings.keys() - SITE_FINDINGS, state.unknown) == (set(), []), state
            record_property("figures", await run_main_actions(site, site.alice))
    findings = {code: text for state in follower.states for code, text in state.findings.items()}
    record_property("findings", findings)
    unseen = {name.partition(":")[0] for state in follower.states for name in (*state.down, *state.unknown)}
    assert unseen <= {resized, "db4"}
    assert not findings.keys() & NETWORK_FINDINGS
