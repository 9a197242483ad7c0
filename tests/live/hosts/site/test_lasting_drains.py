"""Other programs reload and restart HAProxy, while servers are out of service and clients keep coming."""

import asyncio
import re
from asyncio.subprocess import PIPE

import pytest

from console.change.operations.pools.persist_option import LASTING_CHECK_NAME
from tests.live.hosts.layout import HAPROXY_CONFIG
from tests.live.hosts.site.arrivals import Arrivals
from tests.live.hosts.site.clusterfile import make_cluster_file
from tests.live.hosts.site.maintenance_runs import assert_unharmed
from tests.live.hosts.site.operators import CLUSTER, COMMAND_TIMEOUT_S
from tests.live.hosts.site.site import Site
from tests.live.hosts.waiting import wait_until

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(1500)]

BALANCERS = ("lb1", "lb2")
RELOAD_INTERVAL_S = 10.0


def control_balancers(site: Site, verb: str) -> None:
    for name in BALANCERS:
        site.lab.run(name, "systemctl", verb, "haproxy", patience_s=60)


def wait_for_answers(arrivals: Arrivals) -> None:
    count = len(arrivals.answers) + 20
    wait_until("more clients are answered", lambda: len(arrivals.answers) >= count)


def read_term(site: Site) -> int:
    return site.database.run("replSetGetStatus")["term"]


async def test_a_drain_lasts_without_a_console(site: Site) -> None:
    await site.prepare(make_cluster_file(site.layout, spare=False), use="operator")
    assert LASTING_CHECK_NAME in (await site.alice.succeed("plan", "drain", "app2")).text
    await site.set_up_lasting_drains()
    assert LASTING_CHECK_NAME not in (await site.alice.succeed("plan", "drain", "app2")).text
    await site.alice.run_action("drain", "app2")
    with Arrivals(site) as arrivals:
        for verb in [*["reload"] * 10, "restart"]:
            control_balancers(site, verb)
            wait_for_answers(arrivals)
    print(f"{arrivals.count('app2')} of {len(arrivals.answers)} clients reached app2")  # noqa: T201
    assert arrivals.count("app1") == len(arrivals.answers)
    assert not (await site.bob.read_json("plan", "drain", "app2"))["steps"]  # also on the standby
    await site.bob.run_action("ready", "app2")
    control_balancers(site, "restart")
    site.wait_until_served()
    wait_until("app2 serves", lambda: site.read_server_name() == "app2")


async def test_a_maintenance_lasts_with_the_printed_rules_on_a_slow_network(site: Site) -> None:
    text = make_cluster_file(site.layout, spare=False)
    await site.prepare(text.replace('plugin = "haproxy"', 'plugin = "haproxy"\nsudo = true'))
    with site.delay_packets():
        print((await site.alice.run_action("maint", "app2")).text)  # noqa: T201
    for name in BALANCERS:
        assert re.search(r"server app2 .* disabled", site.lab.run(name, "cat", HAPROXY_CONFIG))


async def patch_all_hosts(site: Site) -> list[str]:
    """Run `rolling-patch` at a terminal, and reboot each host when it asks; return these hosts.

    Without `keep-away`, db1 would call an election after its reboot, which it sometimes loses while clients write.
    """
    parameters = "--param keep-away=yes --param balancers=none"
    command = f"watchkeeper runbook run rolling-patch {parameters} --reason patch --confirm {CLUSTER}"
    argv = site.alice.make_command("script", "-qec", command, "/dev/null")
    process = await asyncio.create_subprocess_exec(*argv, stdin=PIPE, stdout=PIPE, start_new_session=True)
    patched = []
    screen = ""
    try:
        while chunk := await asyncio.wait_for(process.stdout.read(65536), COMMAND_TIMEOUT_S / 3):
            screen += chunk.decode(errors="replace")
            print(chunk.decode(errors="replace"), end="", flush=True)  # noqa: T201
            if "[y/N]" not in screen:
                continue
            if host := re.search(r"Install the patch on (\w+)", screen):
                await asyncio.to_thread(site.reboot, host[1])
                patched.append(host[1])
            else:
                assert "needs a reboot" in screen
            process.stdin.write(b"yes\n")
            screen = ""
        assert await process.wait() == 0
    finally:
        process.stdin.close()
        if process.returncode is None:
            await site.alice.kill(process)
    return patched


async def test_a_rolling_patch_harms_no_client_despite_reloads(site: Site) -> None:
    await site.prepare(make_cluster_file(site.layout, spare=False))
    await site.set_up_lasting_drains()
    term = read_term(site)
    reloads = 0
    with site.make_clients() as clients:
        patching = asyncio.create_task(patch_all_hosts(site))
        while not patching.done():
            await asyncio.gather(
                asyncio.to_thread(control_balancers, site, "reload"),
                asyncio.wait([patching], timeout=RELOAD_INTERVAL_S),
            )
            reloads += 1
        assert sorted(await patching) == ["app1", "app2", "db1", "db2", "db3"]
        await site.alice.run_action("unfreeze", "db1")
        assert site.database.find_primary() == "db1"
    elections = read_term(site) - term
    print(f"{reloads} reloads of each HAProxy, {elections} elections")  # noqa: T201
    assert_unharmed(clients)
    assert elections <= 2
