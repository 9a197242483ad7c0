"""Real faults on one booted host, read by a user without root.

With WATCHKEEPER_CLUE_REPORTS=FOLDER, the reports are saved, as those in tests/plugins/shared/clue_reports were.
"""

import asyncio
import os
import re
import time
from collections.abc import Iterator
from pathlib import Path

import msgspec
import pytest

from console.api import Clue, ClueKind, Context, NodeLine, Resource
from plugins._shared.containers.clues import read_container_clues
from plugins._shared.host.node_commands import CommandRunner
from plugins.linux.clues.host import list_clues, read_report
from tests.live.hosts import machine
from tests.live.hosts.lab import missing
from tests.live.hosts.single_host import SingleHost, boot_single_host

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(1200)]

FAULT_TIMEOUT_S = 40.0
APPLICATION_PATHS = ("/srv/current", "/srv/current/init/key")
CLIENTS = """
import socket, time
clients = [socket.create_connection(("127.0.0.1", 80)) for _ in range(17)]
for client in clients: client.send(b"GET / HTTP/1.0" + bytes([13, 10]) * {line_ends})
time.sleep(600)
"""


@pytest.fixture(scope="module")
def booted(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SingleHost]:
    if reason := missing():
        pytest.skip(reason)
    with boot_single_host(tmp_path_factory.mktemp("host")) as host:
        yield host


@pytest.fixture
def host(booted: SingleHost) -> Iterator[SingleHost]:
    yield booted
    booted.run_as_root("systemctl stop 't-*' nginx apache2 php8.2-fpm; systemctl reset-failed; usermod -G '' ops")


async def wait_for_clues(host: SingleHost, name: str, *patterns: str) -> dict[str, Clue]:
    """All clues by subject, once the faults have taken effect. The units `t-…` in the patterns are the node's."""
    units = tuple(re.findall(r"\bt-\w+", " ".join(patterns)))
    line = NodeLine(name="app1", address="app1", roles=("app",), service_units=("cron", *units))
    context = Context(name="facts", shells=host, lines=(line,), hosts={"app1": "app1"})
    deadline = time.monotonic() + FAULT_TIMEOUT_S
    while True:
        report = await read_report(context, "app1", 600, APPLICATION_PATHS)
        if folder := os.environ.get("WATCHKEEPER_CLUE_REPORTS"):
            await asyncio.to_thread(
                Path(folder, f"{name}.json").write_bytes, msgspec.json.format(msgspec.json.encode(report))
            )
        assert "time.sleep" not in report.sections.get("units", ""), "the arguments of a unit have left the host"
        clues = list_clues(report)
        absent = [pattern for pattern in patterns if not any(re.fullmatch(pattern, clue.text) for clue in clues)]
        if not absent:
            return {clue.subject: clue for clue in reversed(clues)}
        assert time.monotonic() < deadline, "\n".join([*absent, "is missing in:", *(clue.text for clue in clues)])


async def test_a_healthy_host_has_only_its_boot(host: SingleHost) -> None:
    clues = await wait_for_clues(host, "healthy", "the host was booted")
    assert "cron" not in clues
    assert {clue.kind for clue in clues.values() if clue.is_main} == {ClueKind.CHANGE}


async def test_how_processes_ended(host: SingleHost) -> None:
    host.run_as_root("""
        systemd-run -u t-status -p LimitNOFILE=77 sh -c 'exit 14'
        systemd-run -u t-abort python3 -Sc 'import os; os.abort()'
        systemd-run -u t-loop -p Restart=always false
        systemd-run -u t-user -p User=missing true
        systemd-run -u t-pre -p ExecStartPre=false true || true
        install /dev/null /opt/empty; systemd-run -u t-exec /opt/empty
        systemd-run -u redis false
        for name in kill stop; do systemd-run -u t-$name -p Type=exec sleep 600; done
        systemd-run -u t-again -p Type=exec -p Restart=always sleep 600
        systemctl kill --kill-who=main -s KILL t-kill t-again; systemctl kill -s STOP t-stop
        systemd-run -u t-frozen -p Type=exec -p KillSignal=KILL sleep 600
        echo 1 >$(find /sys/fs/cgroup -path '*/t-frozen.service/cgroup.freeze')
    """)
    clues = await wait_for_clues(
        host,
        "exits",
        "t-status exited with status 14",
        "t-abort crashed with SIGABRT.*",
        "t-loop exited with status 1; systemd gave up after 5 restarts",
        "t-user .*217/USER.",
        "t-exec .*203/EXEC.",
        "t-pre did not start: ExecStartPre exited with status 1",
        "t-kill was killed by SIGKILL",
        "t-stop is suspended",
        "t-frozen is frozen",
        "t-again ended; 1 automatic restart",
        "redis exited with status 1",
    )
    assert clues["t-status"].open_files_limit == 77
    assert [clues[name].is_own_failure for name in ("t-status", "t-abort", "t-kill")] == [True, True, False]
    assert not clues["redis"].is_main
    host.run_as_root("usermod -G systemd-journal ops")
    await wait_for_clues(host, "journal", "t-again was killed by SIGKILL; 1 automatic restart")


async def test_limits_of_units(host: SingleHost) -> None:
    host.run_as_root("""
        systemd-run -u t-files -p LimitNOFILE=50 python3 -Sc 'import os, time
for _ in range(47): os.dup(1)
time.sleep(600)'
        systemd-run -u t-tasks -p TasksMax=3 sh -c 'sleep 600 & sleep 600 & wait'
        systemd-run -u t-cpu -p CPUQuota=2% sha1sum /dev/zero
        systemd-run -u t-memory -p MemoryMax=100M python3 -Sc 'import time; kept = b"x" * 90 * 2**20; time.sleep(600)'
        systemd-run -u t-oom -p MemoryMax=20M -p OOMPolicy=continue sh -c 'head -c 99M /dev/zero | tail; sleep 600'
    """)
    await wait_for_clues(
        host,
        "limits",
        "t-files uses 50 of 50 open files",
        "t-tasks uses 3 of 3 tasks",
        "t-cpu is throttled by its CPU quota of 2%",
        r"t-memory uses 9\d MB of its 100 MB of memory",
        "t-oom lost .* since its start: out of memory",
    )


async def test_another_process_uses_the_cpu_time_of_the_host(host: SingleHost) -> None:
    groups = machine.groups(host.group_name)
    quota = next(
        file for group in groups for name in ("cpu.cfs_quota_us", "payload/cpu.max") for file in group.glob(name)
    )
    previous = quota.read_text()
    host.run_as_root("systemd-run -u t-backup sha1sum /dev/zero")
    quota.write_text("30000")
    try:
        await wait_for_clues(host, "busy", r"the host is busy: sha1sum uses \d+% of its CPU time")
    finally:
        quota.write_text(previous)


async def test_file_systems(host: SingleHost) -> None:
    host.run_as_root("""
        cd /mnt; mkdir 'no space' inodes data image
        for name in *; do mount -t tmpfs -o size=1M,nr_inodes=4 none "$name"; done
        fallocate -l 1M 'no space/file'; fallocate -l 1M image/file; touch inodes/1 inodes/2 inodes/3
        mount -o remount,ro data; mount -o remount,ro image; echo 'none /mnt/data tmpfs defaults' >>/etc/fstab
    """)
    expected = ("/mnt/no space is full: 0 MB of 1 MB free", "/mnt/inodes is out of inodes.*", "/mnt/data is read-only")
    clues = await wait_for_clues(host, "file-systems", *expected)
    host.run_as_root("umount /mnt/*")
    assert "/mnt/image" not in clues


async def test_a_hanging_mount_leaves_the_other_clues(host: SingleHost) -> None:
    """A FUSE mount whose server never answers, as the application's directory."""
    host.run_as_root("mkdir /srv/current")
    with Path("/dev/fuse").open("r+b", buffering=0) as device:  # noqa: ASYNC230
        options = "fd=0,rootmode=40000,user_id=0,group_id=0,allow_other"
        argv = [*host.make_entry_command(), "mount", "-ic", "-t", "fuse", "-o", options, "none", "/srv/current"]
        mount = await asyncio.create_subprocess_exec(*argv, stdin=device)
        assert await mount.wait() == 0
        assert (await host.run(["timeout", "1", "ls", "/srv/current"])).status == 124
        await wait_for_clues(host, "hanging", "the host was booted")
    host.run_as_root("umount -l /srv/current; rmdir /srv/current")


async def test_php_workers_wait_for_a_silent_mail_server(host: SingleHost) -> None:
    host.run_as_root(f"""
        echo '127.0.0.9 mail' >>/etc/hosts
        nft 'add table ip t; add chain ip t c {{ type filter hook input priority 0; tcp dport 2525 drop; }}'
        echo '<?php fsockopen("mail", 2525);' >/var/www/index.php
        echo 'server {{ listen 80; location / {{ include fastcgi_params; fastcgi_pass unix:/run/php/php8.2-fpm.sock;
            fastcgi_param SCRIPT_FILENAME /var/www/index.php; }} }}' >/etc/nginx/sites-available/default
        systemctl start nginx php8.2-fpm
        systemd-run -u t-clients python3 -Sc '{CLIENTS.format(line_ends=2)}'
    """)
    expected = ("all 5 workers of php8.2-fpm are busy, 12 requests wait", "5 connections to mail:2525 get no answer")
    clues = await wait_for_clues(host, "workers", *expected)
    assert clues["php8.2-fpm"].resource is Resource.WORKERS
    assert clues["mail:2525"].is_main


@pytest.mark.parametrize("module", ["prefork", "event"])
async def test_apache_workers_wait_for_slow_clients(host: SingleHost, module: str) -> None:
    threads = "ThreadsPerChild 3" if module == "event" else ""
    host.run_as_root(f"""
        cd /etc/apache2/mods-enabled; rm -f mpm_* reqtimeout.*; ln -s ../mods-available/mpm_{module}.load .
        printf 'MaxRequestWorkers 3\\n{threads}\\n' >mpm_{module}.conf; systemctl start apache2
        systemd-run -u t-clients python3 -Sc '{CLIENTS.format(line_ends=1)}'
    """)
    await wait_for_clues(host, module, r"all 3 workers of apache2 are busy, \d+ requests wait")
    host.run_as_root("systemctl stop t-clients")


async def test_changes(host: SingleHost) -> None:
    host.run_as_root(r"""
        usermod -G adm ops; ln -sf /usr/share/zoneinfo/Asia/Tokyo /etc/localtime
        systemctl start nginx php8.2-fpm; systemctl restart nginx; systemctl reload nginx; systemctl stop php8.2-fpm
        cd /tmp; mkdir -p package/DEBIAN /srv/2/uploads
        for version in 1 2; do for name in php-example other; do
            printf 'Package: %s\nVersion: %s\nArchitecture: all\n' $name $version >package/DEBIAN/control
            dpkg-deb -Znone -b package $name.deb
        done; dpkg --force-unsafe-io -i php-example.deb other.deb; sleep 1.5; done
        chmod 600 /etc/php/8.2/fpm/php.ini; sleep 2.5
        rm /etc/nginx/snippets/snakeoil.conf; sleep 2.5
        ln -s 2 /srv/current; touch /srv/2/uploads/private.php; sleep 2.5
        echo secret >'/etc/nginx/conf.d/$(id) *.conf'
    """)
    await wait_for_clues(
        host,
        "changes",
        "nginx was restarted",
        "nginx was reloaded",
        "php8.2-fpm was stopped",
        r"package php-example was upgraded \(\+1 other\)",
        "/etc/php/8.2/fpm/php.ini was changed: owner root, mode 600",
        "/etc/nginx/snippets had a file added or removed",
        "/srv/current is a new link",
        re.escape("/etc/nginx/conf.d/$(id) *.conf was changed"),
    )
    host.run_as_root("! systemctl reload nginx; rm /etc/nginx/conf.d/*; usermod -G '' ops")
    await wait_for_clues(host, "reload", "nginx failed to reload")


async def test_containers(host: SingleHost) -> None:
    host.run_as_root(r"""
        mount --mkdir --types tmpfs tmpfs /var/lib/containers
        for folder in $(findmnt -nl --types cgroup --output TARGET); do mount -o remount,bind,rw $folder; done
        printf '[containers]\nkeyring = false\n' >/etc/containers/containers.conf
        tar -ch /bin/sh /bin/sleep $(ldd /bin/sh | grep -o '/[^ ]*') | podman import -q - localhost/shop:2
        run() { podman run -d --network host --ulimit nofile=99 --ulimit nproc=999 --name "$@"; }
        run failed shop:2 sh -c 'exit 3'; run done shop:2 sh -c :
        for name in new killed paused; do run $name shop:2 sleep 600; done
        podman kill killed; podman pause paused
        echo 'ops ALL=NOPASSWD: /usr/bin/podman inspect *' >/etc/sudoers.d/ops
    """)
    commands = CommandRunner(host, 30, sudo=True)
    names = ("failed", "done", "new", "killed", "paused")
    try:
        clues = [(await read_container_clues(commands, "podman", name, 600))[0] for name in names]
    finally:
        host.run_as_root("rm /etc/sudoers.d/ops; podman unpause paused; podman rm --all --force --time 0")
    assert [(clue.text, clue.is_own_failure, clue.open_files_limit) for clue in clues] == [
        ("container failed exited with status 3", True, 99),
        ("container done was stopped", False, None),
        ("container new was created from shop:2", False, None),
        ("container killed exited with status 137 (SIGKILL)", False, 99),
        ("container paused is paused", False, None),
    ]
