"""Docker Compose with the real engine, for an administrator who reaches it through sudo with a password."""

import asyncio

import pytest

from console.cluster.sizing import GIB, MIB
from tests.live.hosts.site.administrator import SUDO_PASSWORD, Dialogue
from tests.live.hosts.small_site.files import COMPOSE_DIR
from tests.live.hosts.small_site.site import REFUSED, SmallSite
from tests.live.hosts.waiting import wait_until

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(1800), pytest.mark.parametrize("variant", ["docker"])]

SERVER_CONTAINERS = "passwork_php passwork_nginx passwork_cron"
KERNEL_LIMITS_SCRIPT = """cd /sys/fs/cgroup
cat memory.max cpu.max 2>/dev/null || cat memory/memory.limit_in_bytes cpu/cpu.cfs_quota_us"""


def inspect(site: SmallSite, field: str, containers: str = SERVER_CONTAINERS) -> set[str]:
    return set(site.run("pw3", f'docker inspect --format "$1" {containers}', "{{" + field + "}}").split())


def read_kernel_limits(site: SmallSite, container: str) -> list[str]:
    """Memory and CPU quota."""
    return site.lab.run("pw3", "docker", "exec", container, "sh", "-c", KERNEL_LIMITS_SCRIPT).split()[:2]


def add_typo(site: SmallSite, path: str, line: str) -> None:
    site.run("pw3", f"echo '{line}' >>{COMPOSE_DIR}/conf/{path}")


def remove_typo(site: SmallSite, path: str) -> None:
    site.run("pw3", f"sed -i /typo/d {COMPOSE_DIR}/conf/{path}")


def test_a_server_is_stopped_started_and_restarted_without_a_failed_request(site: SmallSite) -> None:
    with site.make_clients() as clients:
        assert "not checked" not in site.run_action("stop pw3-app")
        assert inspect(site, ".State.Status") == {"exited"}
        assert "not checked" not in site.run_action("start pw3-app")
        start_times = inspect(site, ".State.StartedAt")
        site.run_action("restart pw3-app")
    assert inspect(site, ".State.StartedAt").isdisjoint(start_times)
    assert site.read_server_states("pw1")["pw3"] == "UP"
    assert clients.acknowledged_writes
    assert (clients.failures, clients.count_lost_writes()) == ([], 0)
    assert "ready to handle connections" in site.type_line("watchkeeper logs pw3-app")
    assert "Connection" in site.type_line("watchkeeper logs pw3-db")


def test_a_broken_file_refuses_a_restart_and_a_restart_loop_can_be_repaired(site: SmallSite) -> None:
    start_times = inspect(site, ".State.StartedAt", "$(docker ps --quiet)")
    for node, path, line, error in (
        ("pw3-app", "nginx/default", "typo on;", 'unknown directive "typo"'),
        ("pw3-app", "php/fpm.conf", "typo = 1", "unknown entry 'typo'"),
        ("pw3-db", "mongo/mongod.conf", "typo: 1", "Unrecognized option: typo"),
    ):
        add_typo(site, path, line)
        assert error in site.run_action(f"restart {node}", REFUSED)
        remove_typo(site, path)
    assert inspect(site, ".State.StartedAt", "$(docker ps --quiet)") == start_times

    add_typo(site, "nginx/default", "typo on;")
    site.run("pw3", "docker restart passwork_nginx")
    wait_until("HAProxy has noticed", lambda: site.read_server_states("pw1")["pw3"] == "DOWN")
    wait_until("nginx is in a restart loop", lambda: "restarting" in inspect(site, ".State.Status"))
    assert "unknown directive" in site.type_line("watchkeeper logs pw3-app")
    site.run_action("stop pw3-app")
    assert inspect(site, ".State.Status") == {"exited"}
    remove_typo(site, "nginx/default")
    site.run_action("start pw3-app")

    site.run("pw3", "docker stop passwork_php")  # nginx rejects its own file now, because the name php is gone
    site.run_action("start pw3-app")
    site.wait_until_healthy()


def write_size(site: SmallSite, container: str, memory: str, cpus: str) -> None:
    lines = rf"&\n    mem_limit: {memory}\n    cpus: {cpus}"
    site.run("pw3", f"sed -i 's/container_name: {container}$/{lines}/' {COMPOSE_DIR}/docker-compose.yml")


def test_a_resize_is_rolled_back_exactly(site: SmallSite) -> None:
    config = site.get_path("pw3", f"{COMPOSE_DIR}/conf/mongo/mongod.conf")

    def read_member() -> tuple[list[str], int, str]:
        cache = site.database.run("serverStatus", member="pw3")["wiredTiger"]["cache"]
        return read_kernel_limits(site, "passwork_mongodb"), cache["maximum bytes configured"], config.read_text()

    before = read_member()
    resize = "resize pw3-db --memory 2GiB --cpus 1"
    assert "mem_limit:" in site.run_action(resize, REFUSED)
    write_size(site, "passwork_mongodb", "2g", "1")
    write_size(site, "passwork_php", "1g", "0.5")
    with Dialogue(site.alice, f"watchkeeper run {resize} --reason test --confirm pw3-db --again") as terminal:
        terminal.answer(("sudo password", SUDO_PASSWORD))
        while inspect(site, ".HostConfig.Memory", "passwork_mongodb") == {"0"}:
            assert terminal.read(0.3) or terminal.process.poll() is None, terminal.output
        terminal.type("\x03")
        terminal.wait_for_end()
    print(terminal.screen)  # noqa: T201
    run = asyncio.run(site.alice.read_json("journal", "unfinished"))["run"]
    assert "keeps a limit" not in site.type_line(
        f"watchkeeper journal undo {run} --reason test --confirm pw3-db --again"
    )
    assert read_member() == before

    with site.make_clients() as clients:
        assert "only the syntax of its file can be tested" in site.run_action(resize)
        site.run_action("resize pw3-app --memory 1GiB --cpus 0.5")
    assert read_member()[:2] == ([str(2 * GIB), "100000"], 512 * MIB)
    assert read_kernel_limits(site, "passwork_php") == [str(GIB), "50000"]
    assert (clients.failures, clients.count_lost_writes()) == ([], 0)

    site.run_action("resize-oplog pw3-db --hours 24")
    assert "oplogMinRetentionHours: 24" in config.read_text()
