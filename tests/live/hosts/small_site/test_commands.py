"""Runbooks whose commands run as root, with a sudo password: real package updates, lost consoles, and bad commands."""

# ruff: noqa: T201 - the figures are for docs/project/measurements.md
import asyncio
import json
import re
import shlex
import signal
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from plugins._commands.facts import UPDATE_COMMANDS
from tests.live.hosts.site.administrator import SUDO_PASSWORD
from tests.live.hosts.site.terminal import CommandLine
from tests.live.hosts.small_site.machines import SERVING, SOURCES
from tests.live.hosts.small_site.site import SUDO_ANSWER, SmallSite
from tests.live.hosts.small_site.test_patch import list_cut_requests
from tests.live.hosts.waiting import wait_until

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(1200), pytest.mark.parametrize("variant", ["packages"])]

PATCH = ("runbook", "run", "rolling-patch", "--reason=test", f"--param=command={UPDATE_COMMANDS['apt-get']}")
INSTALLED_ONCE = ["began", "ended", "2"]
RUN_PATTERN = re.compile(r"runbook (?:resume|report) (\w{8})")
FIND_UNIT_CONDITIONS = "find /run/systemd/system -name 'watchkeeper-command-*'"
SECRET = "Planted1"
RUNBOOK = """
title = "t"
purpose = "p"

[[parameters]]
name = "text"
default = "x"

[[stages]]
name = "servers"
each = "each app server"

  [[stages.stages]]
  name = "work"
  command = %s
  on = "{target}"
  read_only = true
  timeout = %d
"""


def offer_update(site: SmallSite) -> None:
    for machine in SERVING:
        site.run(machine, (SOURCES / "repository.sh").read_text())


def read_installation(site: SmallSite, machine: str) -> list[str]:
    """The log of the package, and its version."""
    return site.run(machine, "cat /var/log/sample 2>/dev/null || true; dpkg-query -Wf '${Version}' sample").split()


def count_folders(site: SmallSite, machine: str) -> int:
    return int(site.run(machine, "find /var/tmp -maxdepth 1 -name 'watchkeeper-command-*' | wc -l"))


def read_cluster_name(site: SmallSite) -> str:
    return str(json.loads(asyncio.run(site.bob.call("status", "--json")).stdout)["cluster"])


@contextmanager
def expect_harmless_patch(site: SmallSite, user: str) -> Iterator[None]:
    """Each machine must be updated once and rebooted, while clients read and write."""
    offer_update(site)
    boot_ids = set(map(site.read_boot_id, SERVING))
    started_s = time.monotonic()
    with site.make_clients() as clients:
        yield
    cut = list_cut_requests(clients, asyncio.run(getattr(site, user).succeed("journal", "export")).stdout)
    lost_writes = clients.count_lost_writes()
    print(f"{time.monotonic() - started_s:.0f} s", *clients.failures, sep="\n")
    print(f"{clients.request_count} requests: {len(clients.failures) - len(cut)} failed, {len(cut)} cut by a move")
    print(f"{len(clients.acknowledged_writes)} writes: {lost_writes} lost")
    assert [read_installation(site, machine) for machine in SERVING] == [INSTALLED_ONCE] * 3
    assert boot_ids.isdisjoint(map(site.read_boot_id, SERVING))
    assert clients.acknowledged_writes
    assert (lost_writes, clients.failures) == (0, cut)


def test_three_machines_are_patched_from_the_screen_with_one_confirmation(site: SmallSite) -> None:
    with site.open_console() as console, expect_harmless_patch(site, "alice"):
        try:
            console.patch_all_hosts()
        finally:
            print(console.screen)


def test_three_machines_are_patched_from_a_script(site: SmallSite) -> None:
    """A script cannot enter a sudo password, so bob runs it."""
    argv = site.bob.make_command("watchkeeper", *PATCH, "--confirm", read_cluster_name(site))
    with expect_harmless_patch(site, "bob"):
        subprocess.run(argv, stdin=subprocess.DEVNULL, check=True)


@contextmanager
def hold_update(site: SmallSite, machine: str, cluster: str) -> Iterator[CommandLine]:
    """alice patches this machine, whose package manager waits until the end of the block."""
    site.run(machine, "touch /run/hold-update")
    options = (f"--param=only={machine}", "--param=reboot=never", "--confirm", cluster, "--again")
    with CommandLine(site.alice, f"exec {shlex.join(('watchkeeper', *PATCH, *options))}") as terminal:
        terminal.wait_for("sudo password")
        terminal.type(f"{SUDO_PASSWORD}\n")
        terminal.wait_for("Setting up sample", 200)
        yield terminal


def finish_update(site: SmallSite, machine: str) -> None:
    site.run(machine, "rm /run/hold-update")
    wait_until("the package is installed", lambda: read_installation(site, machine) == INSTALLED_ONCE)


def test_the_update_outlives_its_connection_and_its_console(site: SmallSite) -> None:
    offer_update(site)
    cluster = read_cluster_name(site)
    with hold_update(site, "pw3", cluster) as terminal:
        site.run("pw3", "systemctl stop ssh; loginctl terminate-user alice")
        terminal.wait_for("does not answer; the command continues")
        terminal.read_during(finish_update, site, "pw3")
        site.run("pw3", "systemctl start ssh")
        terminal.finish({})
    with hold_update(site, "pw2", cluster) as terminal:
        terminal.send_signal(signal.SIGKILL)
    finish_update(site, "pw2")
    assert site.run("pw2", "cat /var/log/sample-services").split() == ["inactive", "inactive"]
    wait_until("no unit is kept stopped", lambda: not site.run("pw2", FIND_UNIT_CONDITIONS))
    journal = asyncio.run(site.alice.succeed("journal", "export")).stdout
    run_id = re.findall(r'"runbook_run": ?"(\w{8})"', journal)[-1]
    site.type_line(f"watchkeeper runbook resume {run_id}", {"Type yes": "yes", f"Type {cluster}": cluster})
    assert [count_folders(site, machine) for machine in SERVING] == [0, 0, 0]
    assert [read_installation(site, machine) for machine in SERVING] == [["1"], INSTALLED_ONCE, INSTALLED_ONCE]
    site.wait_until_healthy()


def run_command(site: SmallSite, argv: list[str], *, text: str = "x", timeout_s: int = 100, exit_code: int = 0) -> str:
    """alice runs it on each server, and stops at a problem; returns what she sees, as one line."""
    site.alice.write("t.toml", RUNBOOK % (json.dumps(argv), timeout_s))
    line = shlex.join(("watchkeeper", "runbook", "run", "./t.toml", "--reason=test", f"--param=text={text}"))
    return " ".join(site.type_line(line, {**SUDO_ANSWER, "Type yes": "yes", r".*\[stop\]": "stop"}, exit_code).split())


def test_a_bad_command_ends_with_a_clear_message_on_the_first_machine(site: SmallSite) -> None:
    site.run("pw1", f"echo 'connecting to mongodb://app:{SECRET}@pw1' >/root/log")
    cases = {
        "has failed with exit code 3": ["sh", "-c", "cat /root/log; exit 3"],
        "has not ended within 5 s, and was killed": ["sleep", "600"],
        "It seems to ask a question": ["apt-get", "remove", "socat"],
        "has failed with exit code 4": ["sh", "-c", "yes 123456789 | head -c 100000000; exit 4"],
    }
    for problem, argv in cases.items():
        output = run_command(site, argv, timeout_s=5 if argv[0] == "sleep" else 100, exit_code=5)
        assert problem in output
        report = asyncio.run(
            site.alice.succeed("runbook", "report", RUN_PATTERN.findall(output)[-1], "--details")
        ).stdout
        assert SECRET not in output + report
    journal = asyncio.run(site.alice.succeed("journal", "export")).stdout
    assert set(re.findall(r"started on (pw\d)", journal)) == {"pw1"}
    assert [count_folders(site, machine) for machine in SERVING] == [0, 0, 0]

    text = """-a b 'c' "d"; touch /root/other $(touch /root/other)"""
    run_command(site, ["sh", "-c", 'printf %s "$1" >/root/value', "sh", "{text}"], text=text)
    assert [site.run(name, "cat /root/value; test ! -e /root/other") for name in SERVING] == [text] * 3
