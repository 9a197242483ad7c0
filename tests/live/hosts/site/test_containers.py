"""Passwork in real Podman containers: app1 through Docker's client and Podman's socket, app2 through Podman's."""

import tomllib

import pytest

from tests.live.hosts.layout import APPS
from tests.live.hosts.site.operators import CLUSTER_FILE, INIT_ARGUMENTS
from tests.live.hosts.site.site import Site
from tests.live.hosts.waiting import wait_until

pytestmark = [pytest.mark.hosts, pytest.mark.timeout(900)]


def read_start_times(site: Site, host: str) -> list[str]:
    names = site.lab.run(host, "podman", "ps", "--format={{.Names}}").split()
    return site.lab.run(host, "podman", "inspect", "--format={{.Name}} {{.State.StartedAt}}", *names).splitlines()


async def test_containers_are_found_compared_and_restarted(site: Site) -> None:
    site.move_to_containers()
    alice = site.alice
    await alice.succeed(*INIT_ARGUMENTS)
    table = tomllib.loads(alice.read(CLUSTER_FILE))
    assert [(node["service"], node.get("size")) for node in table["nodes"] if node["roles"] == ["app"]] == [
        (
            {"plugin": "docker", "container": ["passwork_php", "passwork_nginx", "passwork_cron"]},
            {"plugin": "docker", "container": "passwork_php"},
        ),
        ({"plugin": "podman", "container": ["passwork_php", "passwork_nginx"]}, None),
    ]
    application = table["application"]
    assert application["task_servers"] == ["app1"]
    tasks = site.get_path("app1", f"{application['directory']}/{application['tasks_directory']}")
    wait_until("cron has run a task", lambda: any(tasks.iterdir()))
    await site.grant(alice, "--use", "administrator")

    version = site.get_path("app2", f"{application['directory']}/{application['version_file']}")
    version.write_text("7.2.0\n")
    assert "7.2.0" in (await alice.call("check")).text
    version.write_text("7.1.4\n")

    with site.make_clients() as clients:
        for host in APPS:
            before = read_start_times(site, host.name)
            output = await alice.run_action("restart", host.name)
            after = read_start_times(site, host.name)
            assert (len(after), set(after) & set(before)) == (len(before), set())
            assert ("background tasks" in output.text) == (host.name == "app1")
            assert "ready to handle connections" in (await alice.succeed("logs", host.name)).stdout
    assert clients.acknowledged_writes
    assert (clients.failures, clients.count_lost_writes()) == ([], 0)

    # The container has a label of Compose, but no Compose file that would keep a new size.
    resize = await alice.call("run", "resize", "app1", "--memory", "2GiB", "--reason", "a test", "--confirm", "app1")
    memory = site.lab.run("app1", "podman", "inspect", "--format={{.HostConfig.Memory}}", "passwork_php")
    assert (resize.code, "mem_limit:" in resize.text, int(memory)) == (3, True, 2**30), resize.text
