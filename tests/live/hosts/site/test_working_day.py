"""A working day in one console from the archive, which is never restarted, for each way of access."""

import asyncio
from collections.abc import Callable

import pytest

from console.cluster.sizing import GIB
from tests.live.hosts.layout import BASTION, HOSTS
from tests.live.hosts.site.administrator import FOUND_FILE, LOGIN_ANSWERS, SUDO_PASSWORD, Dialogue, make_administrator
from tests.live.hosts.site.bastion import install_archive
from tests.live.hosts.site.files import KEY_PATH
from tests.live.hosts.site.operators import CLUSTER_FILE, INIT_ARGUMENTS, Operator
from tests.live.hosts.site.site import Site
from tests.live.working_day import Console, list_unchecked, read_finished_plans

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(2400)]

NODES = sorted(host.name for host in HOSTS if host is not BASTION)
SUSPENSION_S = 40.0
"""Longer than the console waits for any answer."""
RESTRICTED = "restricted-account"
SUDO_WITHOUT_PASSWORD = "sudo-without-password"
SUDO_WITH_PASSWORD = "sudo-with-password"


def list_serving(site: Site) -> set[str]:
    return {site.read_server_name() for _ in range(20)}


def elect_preferred_primary(site: Site, console: Console) -> None:
    """By itself, db1 tries only every 10 s, and loses each time that a client has just written."""
    console.read_during(site.database.elect, "db1")
    console.wait_until_healthy("db1")


def break_ssh_connections(site: Site, operator: Operator) -> None:
    for name in set(NODES) - {"db4"}:
        pids = site.lab.run(name, "pgrep", "--uid", operator.name, "--exact", "sshd").split()
        site.lab.run(name, "kill", "-KILL", *pids)


def connect_cluster(site: Site, operator: Operator, access: str) -> None:
    """Write the cluster file with `init`. Only a restricted account gets the permissions of `config roles`."""
    if access == RESTRICTED:
        asyncio.run(operator.succeed(*INIT_ARGUMENTS))
        asyncio.run(site.grant(operator, "--use", "administrator"))
        return
    make_administrator(site, needs_password=access == SUDO_WITH_PASSWORD)
    with Dialogue(operator, "watchkeeper init lb1") as terminal:
        if access == SUDO_WITH_PASSWORD:
            terminal.answer(("sudo password", SUDO_PASSWORD))
        terminal.answer(("Other load balancers", "lb2"), *LOGIN_ANSWERS, ("Is this right", "file"))
        terminal.wait_for("HEALTHY")


def get_cluster_file(access: str) -> str:
    return CLUSTER_FILE if access == RESTRICTED else FOUND_FILE


def reload_balancers(site: Site) -> None:
    """As a program does that renews the certificates."""
    for name in ("lb1", "lb2"):
        old_worker = site.lab.run(name, "pgrep", "--newest", "haproxy").strip()
        site.lab.run(name, "systemctl", "reload", "haproxy", patience_s=60)
        site.lab.run(name, "tail", f"--pid={old_worker}", "--follow", "/dev/null", patience_s=120)


def drain_and_return_server(site: Site, console: Console) -> None:
    """The drain lasts through a reload, and the server returns only with the right encryption key."""
    console.run_action("drain app2")
    assert list_serving(site) == {"app1"}
    console.read_during(reload_balancers, site)
    assert list_serving(site) == {"app1"}

    key_file = site.get_path("app2", KEY_PATH)
    key = key_file.read_text()
    key_file.write_text("key-of-a-separate-installation")
    console.expect_refusal("ready app2", r"differs\s+from\s+that\s+of\s+app1")
    assert list_serving(site) == {"app1"}
    key_file.write_text(key)

    console.run_action("ready app2")
    console.read_during(reload_balancers, site)
    assert list_serving(site) == {"app1", "app2"}


def change_members(site: Site, operator: Operator, console: Console, access: str) -> None:
    console.run_action("step-down db1")
    assert site.database.find_primary() != "db1"
    console.run_action("unfreeze db1")
    break_ssh_connections(site, operator)
    elect_preferred_primary(site, console)

    assert "db4" not in operator.read(get_cluster_file(access))
    console.add_unlisted_secondary("db4", "rack-d")
    assert site.database.read_states()["db4"] == "SECONDARY"
    if access == RESTRICTED:
        console.read_during(asyncio.run, site.grant(operator, "--use", "administrator", "--host", "db4"))

    console.wait_until_healthy("db1")
    pid = site.read_property("db1", "mongod", "MainPID")
    console.run_action("resize db1 --memory 3GiB")
    assert site.read_property("db1", "mongod", "MemoryMax") == str(3 * GIB)
    assert site.read_property("db1", "mongod", "MainPID") != pid


def run_maintenance(site: Site, operator: Operator, console: Console, cluster_file: str) -> None:
    def reboot(name: str) -> None:
        site.reboot(name)
        rebooted.append(name)

    operator.write(cluster_file, operator.read(cluster_file).replace("rack-d", "rack-e"))
    console.wait_for_domain("rack-e")
    workers = site.lab.run("lb2", "pgrep", "--newest", "haproxy")
    console.run_action("reload lb2")
    assert site.lab.run("lb2", "pgrep", "--newest", "haproxy") != workers

    rebooted: list[str] = []
    console.patch_all_hosts(reboot)
    assert sorted(rebooted) == NODES
    elect_preferred_primary(site, console)

    console.run_action("remove-member db4")
    assert "db4" not in site.database.read_states()


@pytest.mark.parametrize("access", [SUDO_WITH_PASSWORD, SUDO_WITHOUT_PASSWORD, RESTRICTED])
def test_a_working_day(site: Site, access: str, record_property: Callable[..., None]) -> None:
    operator = install_archive(site, "alice")
    connect_cluster(site, operator, access)
    asyncio.run(site.set_up_lasting_drains())
    site.wait_until_served()
    with site.make_clients() as clients, Console(operator.make_command("watchkeeper")) as console:
        if access == SUDO_WITH_PASSWORD:
            console.enter_sudo_password(SUDO_PASSWORD)
        console.wait_until_healthy("db1")
        drain_and_return_server(site, console)
        change_members(site, operator, console, access)
        console.suspend(SUSPENSION_S)
        elect_preferred_primary(site, console)
        run_maintenance(site, operator, console, get_cluster_file(access))
        console.quit()
    plans = read_finished_plans(asyncio.run(operator.succeed("journal", "export")).stdout)
    unchecked = list_unchecked(console, plans)
    figures = [
        *console.figures,
        f"{len(plans)} plans done; lines with a missing check: {len(unchecked)}",
        f"{clients.count_lost_writes()} of {len(clients.acknowledged_writes)} acknowledged writes lost",
        f"{len(clients.failures)} of {clients.request_count} requests failed",
    ]
    record_property("figures", figures)
    print(*figures, *clients.failures, *unchecked, sep="\n")  # noqa: T201
    assert clients.acknowledged_writes
    assert (clients.count_lost_writes(), unchecked) == (0, [])
