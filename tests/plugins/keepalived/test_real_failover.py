"""What the console predicts from the real keepalived is what a real client gets."""

import asyncio
import os
import shutil
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from console import api
from console.change.operations.balancers.checks import check_successor_balancer
from console.cluster.fault_tolerance.tolerance import measure_fault_tolerance
from console.cluster.findings.virtual_addresses import detect_failing_failover_check, detect_failover_misconfiguration
from plugins.keepalived.new_host import compare_hosts
from tests.cluster.routing.test_virtual_addresses import make_snapshot
from tests.plugins.keepalived.network import Host, Network

pytestmark = [
    pytest.mark.thorough,
    pytest.mark.skipif(os.geteuid() != 0 or not Path("/usr/sbin/keepalived").exists(), reason="needs root, keepalived"),
]
CONFIG = """global_defs {{
  script_user root
  vrrp_version 3
  {options}
}}
vrrp_script haproxy {{
  script "/usr/bin/bash /etc/keepalived/check.sh"
  interval 1
  timeout 10
  weight {weight}
}}
vrrp_instance front {{
  state BACKUP
  interface eth0
  virtual_router_id 51
  advert_int 0.5
  {lines}
  virtual_ipaddress {{
    10.7.0.9/24
  }}
  track_script {{
    haproxy
  }}
}}
"""
ELECTION_WAIT_S = 4.0
"""More than twice the time after which a standby takes the address, if it ever does."""


@pytest.fixture
def vrrp_network(tmp_path: Path) -> Iterator[Network]:
    with ExitStack() as stack:
        yield Network(tmp_path, stack)


def make_files(lines: str, weight: int = -20, options: str = "", *, has_script: bool = True) -> dict[str, str]:
    config = {"keepalived.conf": CONFIG.format(lines=lines, weight=weight, options=options)}
    return config | {"check.sh": "pidof haproxy"} if has_script else config


async def start_holder(network: Network, name: str, files: dict[str, str]) -> Host:
    holder = await network.add_host(name, files)
    await holder.start()
    await holder.wait_for_status(lambda status: status.held_addresses)
    assert await network.send_request() == name
    return holder


async def end_haproxy(holder: Host) -> None:
    await holder.enter('kill "$(cat /run/haproxy.pid)"')
    await holder.wait_for_status(lambda status: status.failing_checks)
    await asyncio.sleep(ELECTION_WAIT_S)


@pytest.mark.parametrize(
    ("weight", "standby_files", "finding", "can_lose"),
    [
        pytest.param(-20, make_files("priority 99"), "", 1, id="ordinary"),
        pytest.param(-20, make_files("priority 99", has_script=False), "would not move", 0, id="missing script"),
        pytest.param(20, make_files("priority 99", 20, has_script=False), "would not move", 0, id="positive weight"),
        pytest.param(0, make_files("priority 99", has_script=False), "fails its check", 1, id="holder withdraws"),
        pytest.param(-20, make_files("priority 80"), "falls only to 80", 0, id="equal priorities"),
        pytest.param(-20, make_files("priority 99\nnopreempt"), "nopreempt", 0, id="nopreempt"),
        pytest.param(0, make_files("priority 99", 0, "vrrp_strict"), "drops", 0, id="strict"),
        pytest.param(0, make_files("priority 99\nno_accept", 0), "drops", 0, id="no_accept"),
        pytest.param(0, make_files("priority 99\naccept", 0, "vrrp_strict"), "", 1, id="strict with accept"),
        pytest.param(0, make_files("priority 99", 0, "vrrp_strict\nvrrp_iptables"), "drops", 0, id="vrrp_iptables"),
    ],
)
async def test_a_load_balancer_can_be_lost_only_if_a_client_is_then_served(
    vrrp_network: Network, weight: int, standby_files: dict[str, str], finding: str, can_lose: int
) -> None:
    holder = await start_holder(vrrp_network, "lb1", make_files("priority 100", weight))
    standby = await vrrp_network.add_host("lb2", standby_files)
    await standby.start()
    await standby.wait_for_status(lambda status: bool(status.failing_checks) != ("check.sh" in standby_files))
    snapshot = make_snapshot(await holder.look(), await standby.look())
    await end_haproxy(holder)
    assert await vrrp_network.send_request() == ("lb2" if can_lose else "")
    assert measure_fault_tolerance(snapshot).balancers == can_lose
    findings = [*detect_failing_failover_check(snapshot), *detect_failover_misconfiguration(snapshot)]
    assert [finding in each.message for each in findings] == ([True] if finding else [])
    assert check_successor_balancer(snapshot, "lb2", "lb1").ok is (finding != "drops")


@pytest.mark.parametrize(
    ("lines", "priority"),
    [
        ("@pw1 priority 90\n@pw2 priority 80", 79),
        ("@^pw2 priority 90\n@pw2 priority 80", 79),
        ("@pw4 preempt_delay 0\n@pw2 priority 80", 79),
        ("@pw2 $RANK=80\npriority $RANK", 79),
        ("", 99),
    ],
    ids=["conditions", "negation", "own lines", "parameter", "default"],
)
async def test_a_replacement_takes_the_address_only_after_a_failure(
    vrrp_network: Network, lines: str, priority: int
) -> None:
    peer = await start_holder(vrrp_network, "pw2", make_files(lines))
    host = await vrrp_network.add_host("pw4", {})
    new = api.NewBalancer(name="pw4", shell=host, peer_shells={"pw2": peer})
    found = await compare_hosts("pw2", new, "keepalived.service", sudo=False)
    for copy in found.copies:
        shutil.copy(peer.folder / Path(copy.path).name, host.folder)
    for instruction in found.instructions:
        await host.enter("\n".join(instruction.lines))
    assert await compare_hosts("pw2", new, "keepalived.service", sudo=False) == api.Preparation()
    await host.start()
    await host.wait_for_status(lambda status: [router.effective_priority for router in status.routers] == [priority])
    assert await vrrp_network.send_request() == "pw2"
    await end_haproxy(peer)
    assert await vrrp_network.send_request() == "pw4"


async def test_a_missing_program_is_installed_and_not_copied(vrrp_network: Network) -> None:
    peer = await vrrp_network.add_host("pw2", make_files('priority 100\nnotify "announce now"') | {"announce": ""})
    (peer.folder / "announce").chmod(0o755)
    host = await vrrp_network.add_host("pw4", make_files("priority 99"))
    new = api.NewBalancer(name="pw4", shell=host, peer_shells={"pw2": peer})
    found = await compare_hosts("pw2", new, "keepalived.service", sudo=False)
    assert (found.copies, found.instructions) == ((), (api.Instruction("On pw4, install announce."),))
