"""Disks, memory and caches of real members under traffic, by a user with exactly the printed permissions."""

import os
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from console.cluster.sizing import GIB, MIB
from tests.live.hosts.site.clusterfile import make_cluster_file
from tests.live.hosts.site.maintenance_runs import DATA_PATH, assert_unharmed, kill_at_each_step, read_refusals
from tests.live.hosts.site.operators import CLUSTER_FILE
from tests.live.hosts.site.site import Site
from tests.live.hosts.waiting import wait_until
from tests.plugins.disks.loop_device import attach_image, run

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(900)]

DISK_TABLE = 'disk = { plugin = "command", grow = ["/usr/local/sbin/grow-disk", "{disk_bytes}"], sudo = true }'


@pytest.fixture
def member(site: Site) -> str:
    return next(name for name, state in site.database.read_states().items() if state == "SECONDARY")


@pytest.fixture
def data_disk(site: Site, member: str) -> Iterator[None]:
    """The member's data is on XFS, in a partition of a loop device of 2 GiB."""
    with attach_image(site.get_path(member, "/var/site-data.img"), 2 * GIB, "label: gpt\n,") as device:
        run("mkfs.xfs", "-q", partition := f"{device}p1")
        for path in (device, partition):
            os.mknod(site.get_path(member, path), Path(path).stat().st_mode, Path(path).stat().st_rdev)
        script = f'#!/bin/sh -e\ntruncate --size ">$1" /var/site-data.img\nlosetup --set-capacity {device}\n'
        site.lab.write(member, "/usr/local/sbin/grow-disk", script)
        site.lab.run(member, "chmod", "+x", "/usr/local/sbin/grow-disk")
        try:
            restart(
                site,
                member,
                f"cp -a {DATA_PATH} /var/copy; mount {partition} {DATA_PATH}; cp -aT /var/copy {DATA_PATH}",
            )
            yield
        finally:
            restart(site, member, f"umount {DATA_PATH}; rm -r /var/copy {device} {partition}")


def restart(site: Site, member: str, script: str) -> None:
    site.lab.run(member, "sh", "-ec", f"systemctl stop mongod; {script}; systemctl start mongod", patience_s=90)
    wait_until("it has rejoined", lambda: site.database.run("hello", member=member)["secondary"])


def reboot(site: Site, member: str) -> None:
    before = read_process_id(site, member)
    site.lab.says(member, "systemctl", "reboot", "--no-block")
    wait_until("it has rebooted", lambda: read_process_id(site, member) != before)
    wait_until("it has rejoined", lambda: site.database.read_states()[member] == "SECONDARY")


def read_process_id(site: Site, member: str) -> object:
    return site.database.run("hello", member=member)["topologyVersion"]["processId"]


def read_memory_and_cache(site: Site, member: str) -> tuple[int, int]:
    memory = site.lab.run(member, "systemctl", "show", "--value", "--property=MemoryMax", "mongod")
    cache = site.database.run("serverStatus", member=member)["wiredTiger"]["cache"]
    return int(memory), cache["maximum bytes configured"]


async def prepare(site: Site, member: str, setting: str = "") -> None:
    name = f'name = "{member}"'
    site.alice.write(CLUSTER_FILE, make_cluster_file(site.layout, spare=False).replace(name, f"{name}\n{setting}"))
    await site.grant(site.alice, "--use", "administrator")


@pytest.mark.usefixtures("data_disk")
async def test_xfs_grows_under_the_primary(site: Site, member: str) -> None:
    site.database.move_primary(member)
    await prepare(site, member, DISK_TABLE)
    process = read_process_id(site, member)
    site.lab.run(
        member, "sh", "-ec", f"cd {DATA_PATH}; fallocate -l $(($(df -BM --output=avail . | tr -dc 0-9) - 150))M filler"
    )
    assert "disk-nearly-full" in (await site.alice.call("check", "--json")).stdout
    with site.make_clients() as clients:
        assert "never made smaller" in await read_refusals(site, "resize", member, "--disk", "1GiB")
        await kill_at_each_step(site, 3, "resize", member, "--disk", "4GiB")
    assert_unharmed(clients)
    assert site.database.run("dbStats", "app", member)["fsTotalSize"] > 3.9 * GIB
    assert (read_process_id(site, member), site.database.find_primary()) == (process, member)


async def test_memory_and_cache_go_down_and_up_and_agree_after_a_reboot(site: Site, member: str) -> None:
    await prepare(site, member)
    with site.make_clients() as clients:
        await site.alice.run_action("resize", member, "--memory", "9GiB", "--cache", "8GiB")
        await kill_at_each_step(site, 3, "resize", member, "--memory", "1GiB")
        assert read_memory_and_cache(site, member) == (GIB, 256 * MIB)
        reboot(site, member)
        assert read_memory_and_cache(site, member) == (GIB, 256 * MIB)
        await site.alice.run_action("resize", member, "--memory", "3002MiB")
        assert read_memory_and_cache(site, member) == (3002 * MIB, 989 * MIB)
        reboot(site, member)
        assert read_memory_and_cache(site, member) == (3002 * MIB, 989 * MIB)
        site.lab.run(member, "systemctl", "set-property", "mongod", "MemoryMax=900M")
        advice = re.search(rf"`(resize {member} --cache \w+)`", (await site.alice.call("check", "--json")).stdout)
        await site.alice.run_action(*advice[1].split())
        assert read_memory_and_cache(site, member) == (900 * MIB, 256 * MIB)
    assert_unharmed(clients)


async def test_a_limit_in_a_later_drop_in_is_refused_until_it_has_the_new_size(site: Site, member: str) -> None:
    await prepare(site, member)
    path = "/etc/systemd/system/mongod.service.d/override.conf"
    script = f"mkdir -p {Path(path).parent}; printf '[Service]\\nMemoryMax=2G\\n' >{path}; systemctl daemon-reload"
    site.lab.run(member, "sh", "-ec", script)
    try:
        refusals = await read_refusals(site, "resize", member, "--memory", "3GiB")
        assert f"set `MemoryMax={3 * GIB}` in {path}:2" in refusals
        site.lab.run(member, "sed", "-i", "s/2G/3G/", path)
        await site.alice.run_action("resize", member, "--memory", "3GiB")
        site.lab.run(member, "systemctl", "daemon-reload")
        assert read_memory_and_cache(site, member) == (3 * GIB, GIB)
        reboot(site, member)
        assert read_memory_and_cache(site, member) == (3 * GIB, GIB)
    finally:
        site.lab.run(member, "sh", "-ec", f"rm {path}; systemctl daemon-reload")


async def test_a_restart_keeps_the_cache_and_older_permissions_allow_what_is_harmless(site: Site, member: str) -> None:
    await prepare(site, member)
    live = site.alice.read(CLUSTER_FILE)
    site.alice.write(CLUSTER_FILE, live.replace("size = {", "size = { live = false,"))
    await site.alice.run_action("resize", member, "--memory", "1792MiB")
    site.alice.write(CLUSTER_FILE, live)
    for role, action in (("watchkeeperAdministrator", "setParameter"), ("watchkeeperReadOnly", "getCmdLineOpts")):
        privileges = [{"resource": {"cluster": True}, "actions": [action]}]
        site.database.run({"revokePrivilegesFromRole": role, "privileges": privileges})
    site.lab.run(member, "sed", "-i", "/systemctl/!d", "/etc/sudoers.d/watchkeeper")
    assert "config roles" in await read_refusals(site, "resize", member, "--memory", "1GiB")
    await site.alice.run_action("resize", member, "--memory", "1536MiB")
    assert read_memory_and_cache(site, member) == (1536 * MIB, 384 * MIB)
    site.database.run({"setParameter": 1, "wiredTigerEngineRuntimeConfig": "cache_size=256M"}, member=member)
