"""Failures of hosts: each one is reported, each plan is rolled back or ends in a known state, and nothing hangs."""

import asyncio
import json
import time
from collections.abc import Iterator
from typing import Any

import asyncssh
import pytest

from console.cluster.sizing import GIB
from tests.live.hosts.site.maintenance_runs import REASON, read_places
from tests.live.hosts.site.operators import Output
from tests.live.hosts.site.site import Site
from tests.live.hosts.site.web_servers import PHP_UNIT
from tests.live.hosts.waiting import wait_until

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(900)]

DONE, REFUSED, UNDONE, UNKNOWN = 0, 3, 4, 5
SECONDARY = "db2"


@pytest.fixture(autouse=True)
def clients(mixed_site: Site) -> Iterator[None]:
    """An idle set writes only every 10 s, so its members would seem to lag until the next heartbeat."""
    with mixed_site.make_clients():
        yield


def assert_ending(output: Output, code: int, words: str = "") -> None:
    assert output.code == code, output.text
    assert words in " ".join(output.text.split())


def is_active(site: Site, name: str, unit: str) -> bool:
    return site.lab.says(name, "systemctl", "is-active", unit) == "active"


async def read_nodes(site: Site) -> dict[str, dict[str, Any]]:
    return {node["name"]: node for node in (await site.alice.read_json("status"))["nodes"]}


async def list_unfinished_runs(site: Site) -> list[dict[str, Any]]:
    output = await site.alice.call("journal", "unfinished", "--json")
    return [json.loads(line) for line in output.stdout.splitlines()]


async def undo_unfinished_run(site: Site, target: str) -> None:
    [run] = await list_unfinished_runs(site)
    assert run["target"] == target
    await site.alice.succeed("journal", "undo", run["run"], *REASON, "--confirm", target)


async def begin_restart_of_secondary(site: Site) -> asyncio.Task[Output]:
    """The run, once it has begun to stop mongod."""
    run = asyncio.create_task(site.alice.try_action("restart", SECONDARY))
    await asyncio.to_thread(wait_until, "mongod stops", lambda: not is_active(site, SECONDARY, "mongod"))
    return run


async def test_a_changed_host_key_is_reported_and_no_command_is_sent(site: Site) -> None:
    path, other = "/etc/ssh/ssh_host_ed25519_key", asyncssh.generate_private_key("ssh-ed25519")
    before = site.lab.run("app1", "cat", path)
    try:
        site.lab.write("app1", path, other.export_private_key().decode())
        site.lab.run("app1", "systemctl", "restart", "ssh")
        node = (await read_nodes(site))["app1"]
        assert node["health"] == "unknown"
        assert other.get_fingerprint() in node["reason"]
        assert "CHANGED" in node["reason"]
        assert_ending(await site.alice.try_action("restart", "app1"), REFUSED, "CHANGED")
        output = await site.alice.call("hosts", "trust", "app1", "--fingerprint", other.get_fingerprint())
        assert_ending(output, REFUSED, "never replaces a key")
    finally:
        site.lab.write("app1", path, before)
        site.lab.run("app1", "systemctl", "restart", "ssh")
    assert is_active(site, "app1", PHP_UNIT)


async def test_a_sudo_that_asks_for_a_password_refuses_the_plan_before_its_first_step(site: Site) -> None:
    site.lab.write("app1", "/etc/sudoers.d/watchkeeper", "alice ALL=(root) ALL\n")
    output = await site.alice.try_action("restart", "app1", "--json")
    assert_ending(output, REFUSED, f"NOPASSWD: /usr/bin/systemctl stop {PHP_UNIT}.service")
    assert "doing" not in [json.loads(line)["kind"] for line in output.stdout.splitlines()]
    refusal = "not permitted: sudo does not allow this command without a password"
    assert_ending(await site.alice.call("hosts"), DONE, refusal)
    assert is_active(site, "app1", PHP_UNIT)


async def test_a_resize_on_a_full_disk_is_rolled_back(site: Site) -> None:
    folder = "/etc/systemd/system.control"
    site.lab.run(SECONDARY, "sh", "-c", f"mkdir -p {folder} && mount -t tmpfs -o size=4k tmpfs {folder}")
    try:
        site.lab.run(SECONDARY, "sh", "-c", f"! dd if=/dev/zero of={folder}/full bs=4k count=2 2>/dev/null")
        output = await site.alice.try_action("resize", SECONDARY, "--memory", "1792MiB")
        assert_ending(output, UNDONE, f"was not saved in {folder}/mongod.service.d/50-MemoryMax.conf")
    finally:
        site.lab.run(SECONDARY, "sh", "-ec", f"umount {folder}; systemctl daemon-reload")
    assert is_active(site, SECONDARY, "mongod")
    assert site.read_property(SECONDARY, "mongod", "MemoryMax") == str(2 * GIB)


async def test_a_server_whose_unit_fails_to_start_stays_out_of_the_backends(site: Site) -> None:
    drop_in = f"/etc/systemd/system/{PHP_UNIT}.service.d/broken.conf"
    site.lab.write("app1", drop_in, "[Service]\nExecStartPre=/bin/false\n")
    site.lab.run("app1", "systemctl", "daemon-reload")
    try:
        assert_ending(await site.alice.try_action("restart", "app1"), UNKNOWN, "exit-code")
        assert await read_places(site, "app1", "admin") == {"lb1": "maint", "lb2": "maint"}
        servers = (await site.alice.read_json("status"))["app_servers"]
        assert [server["health"] for server in servers if server["name"] == "app1"] == ["down"]
    finally:
        repair = f"rm {drop_in}; systemctl daemon-reload; systemctl reset-failed; systemctl start {PHP_UNIT}"
        site.lab.run("app1", "sh", "-ec", repair)
    await undo_unfinished_run(site, "app1")
    assert await read_places(site, "app1", "admin") == {"lb1": "ready", "lb2": "ready"}


async def test_a_reboot_during_a_restart_ends_in_a_known_state(site: Site) -> None:
    run = await begin_restart_of_secondary(site)
    await asyncio.to_thread(site.reboot, SECONDARY)
    output = await run
    if output.code == UNKNOWN:
        await undo_unfinished_run(site, SECONDARY)
    elif output.code != DONE:
        assert_ending(output, UNDONE, "Rolled back; no changes remain")
    assert await list_unfinished_runs(site) == []
    wait_until("the member has rejoined", lambda: site.database.read_states()[SECONDARY] == "SECONDARY")


async def test_a_full_disk_on_one_balancer_rolls_the_change_back_on_all(site: Site) -> None:
    folder = "/etc/nginx"
    fill = f"""cp -a {folder} /root/kept; mount -t tmpfs -o size=256k tmpfs {folder}; cp -a /root/kept/. {folder}
        ! dd if=/dev/zero of={folder}/full bs=4k count=100 2>/dev/null && systemctl reload nginx"""
    site.lab.run("lb2", "sh", "-ec", fill)
    try:
        assert_ending(await site.alice.try_action("maint", "app1"), UNDONE, "No space left on device")
        assert await read_places(site, "app1", "admin") == {"lb1": "ready", "lb2": "ready"}
    finally:
        site.lab.run("lb2", "sh", "-ec", f"umount {folder}; rm -r /root/kept")


async def test_an_sshd_with_two_sessions_per_connection_is_enough(site: Site) -> None:
    path = "/etc/ssh/sshd_config.d/sessions.conf"
    site.lab.write("app1", path, "MaxSessions 2\n")
    site.lab.run("app1", "systemctl", "restart", "ssh")
    try:
        for _ in range(3):
            assert (await read_nodes(site))["app1"]["health"] == "up"
        await site.alice.run_action("restart", "app1")
    finally:
        site.lab.run("app1", "sh", "-ec", f"rm {path}; systemctl restart ssh")


@pytest.mark.parametrize("fault", ["its sshd is stopped", "its port goes nowhere"])
async def test_a_hanging_host_is_unknown_and_delays_no_other(site: Site, fault: str) -> None:
    hanging = site.lab.paused("app1", "sshd") if fault == "its sshd is stopped" else site.lab.blackhole("app1", 22)
    with hanging:
        started_s = time.monotonic()
        nodes = await read_nodes(site)
        output = await site.alice.try_action("restart", "app1")
        duration_s = time.monotonic() - started_s
    assert nodes["app1"]["health"] == "unknown"
    assert nodes["app1"]["reason"]
    assert {name for name, node in nodes.items() if node["health"] == "up"} == set(nodes) - {"app1"}
    assert_ending(output, REFUSED)
    assert duration_s < 60, "a hanging host delayed the others"
    assert is_active(site, "app1", PHP_UNIT)


async def test_a_host_that_hangs_during_a_restart_is_unknown_and_can_be_rolled_back(site: Site) -> None:
    run = await begin_restart_of_secondary(site)
    with site.lab.blackhole(SECONDARY, 22):
        assert_ending(await run, UNKNOWN)
    await undo_unfinished_run(site, SECONDARY)
    assert is_active(site, SECONDARY, "mongod")
