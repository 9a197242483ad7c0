"""rolling-patch with the proposed command and a sudo password, on hosts that differ. dpkg's log is the judge."""

# ruff: noqa: T201 - the figures are for docs/project/measurements.md
import asyncio
import json
import re
import shlex

import pytest

from tests.live.hosts.site.terminal import CommandLine
from tests.live.hosts.small_site.machines import SERVING
from tests.live.hosts.small_site.site import SUDO_ANSWER, SmallSite, remove_control_sequences
from tests.live.hosts.small_site.test_commands import (
    FIND_UNIT_CONDITIONS,
    PATCH,
    count_folders,
    offer_update,
    read_cluster_name,
)
from tests.live.hosts.small_site.test_patch import list_cut_requests

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(2100), pytest.mark.parametrize("variant", ["packages"])]

HOLD_LOCK = """
while systemctl --quiet is-active mongod; do sleep 0.2; done
{ until ls -d /var/tmp/watchkeeper-command-* >&2; do sleep 1; done; sleep 60; echo n; } | apt-get remove socat"""
"""Another apt waits at its question from the last stop on, and for the first minute of the patch."""
READ_STARTS = "systemctl show --property=InvocationID apache2 php8.4-fpm mongod haproxy keepalived"
RUN_TIMEOUT_S = 1500.0


def patch(site: SmallSite, exit_code: int) -> tuple[str, str]:
    """alice confirms the dry run; returns what she sees, and her journal."""
    cluster = read_cluster_name(site)
    with CommandLine(site.alice, f"exec {shlex.join(('watchkeeper', *PATCH))}") as terminal:
        try:
            answers = {**SUDO_ANSWER, "Type yes": "yes", f"Type {cluster}": cluster, r".*\[stop\]": "stop"}
            terminal.finish(answers, exit_code, RUN_TIMEOUT_S)
        finally:
            print(terminal.output)
    journal = asyncio.run(site.alice.succeed("journal", "export")).stdout
    return " ".join(remove_control_sequences(terminal.output).split()), journal


def list_logged_upgrades(site: SmallSite) -> set[tuple[str, ...]]:
    logs = {machine: site.run(machine, "cat /var/log/dpkg.log") for machine in SERVING}
    pattern = re.compile(r" (?:install|upgrade|remove) ([^\s:]+)\S* (\S+) (\S+)")
    return {(*upgrade, machine) for machine, log in logs.items() for upgrade in pattern.findall(log)}


def list_reported_upgrades(report: str) -> set[tuple[str, ...]]:
    rows = re.findall(r"(?m)^\| (\S+) \| (\S+) \| (\S+) \| (pw.*) \|$", report.partition("## Packages")[2])
    return {(*upgrade, machine) for *upgrade, machines in rows for machine in machines.split(", ")}


def test_only_hosts_with_updates_are_stopped_and_the_report_equals_the_log_of_dpkg(site: SmallSite) -> None:
    offer_update(site)
    site.run("pw3", "apt-get update; apt-get upgrade -y; rm /run/reboot-required")
    site.run("pw2", "apt-get update; apt-mark hold other; echo 'Defaults log_subcmds' >/etc/sudoers.d/audit")
    site.run("pw1", 'systemd-run sh -c "$1"', HOLD_LOCK)
    for machine in SERVING:
        site.run(machine, ": >/var/log/dpkg.log")
    first_starts = site.run("pw3", READ_STARTS)
    with CommandLine(site.bob, "exec watchkeeper record >record.log 2>&1"), site.make_clients() as clients:
        output, journal = patch(site, exit_code=0)
    run_id = re.findall(r'"runbook_run": ?"(\w{8})"', journal)[-1]
    report = asyncio.run(site.alice.succeed("runbook", "report", run_id)).stdout
    timeline = asyncio.run(site.bob.succeed("timeline", "--json", "--since", "1h")).stdout
    cut = list_cut_requests(clients, journal)
    print(asyncio.run(site.bob.succeed("timeline")).stdout)
    print(report, *clients.failures, sep="\n")
    print(f"{clients.request_count} requests: {len(clients.failures) - len(cut)} failed, {len(cut)} cut by a move")
    assert "pw2: 1 pending; 1 held back" in output
    assert "Waiting for /var/lib/dpkg/lock-frontend" in output
    assert site.run("pw3", READ_STARTS) == first_starts
    assert (clients.count_lost_writes(), clients.failures) == (0, cut)
    upgrades = {("sample", "1", "2", "pw1"), ("other", "1", "2", "pw1"), ("sample", "1", "2", "pw2")}
    assert list_reported_upgrades(report) == list_logged_upgrades(site) == upgrades
    assert "| pw2 | 1 changed; held back: other | yes, kernel " in report
    assert "| pw3 | nothing to install | no (only the kernel was compared) | never |" in report
    for machine in ("pw1", "pw2"):
        assert site.run(machine, "cat /var/log/sample-services").split() == ["inactive", "inactive"]
    assert [(count_folders(site, name), site.run(name, FIND_UNIT_CONDITIONS)) for name in SERVING] == [(0, "")] * 3
    assert [row for row in map(json.loads, timeline.splitlines()) if row["kind"] == "incident"] == []


def test_with_a_broken_repository_nothing_is_stopped(site: SmallSite) -> None:
    offer_update(site)
    site.run("pw1", "rm /srv/repository/sample_2.deb")
    first_starts = [site.run(machine, READ_STARTS) for machine in SERVING]
    output, _ = patch(site, exit_code=3)
    assert re.search(r"pw1: E: Failed to fetch \S+sample_2.deb", output)
    assert [site.run(machine, READ_STARTS) for machine in SERVING] == first_starts
    assert [site.run(machine, "dpkg-query -Wf '${Version}' sample") for machine in SERVING] == ["1"] * 3
    assert [count_folders(site, machine) for machine in SERVING] == [0, 0, 0]
