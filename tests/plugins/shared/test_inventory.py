"""What `init` concludes from the answers of hosts that differ from the booted ones."""

import json
from typing import Any, cast

import pytest

from console import api
from plugins._discovery.inventory import InventoryReader
from tests.plugins.shared.scripted_shell import ScriptedShell

NGINX_DUMP = "# configuration file /nginx.conf:\nserver { listen 443; fastcgi_pass 10.88.0.2:9000; }"
PHP_NETWORKS = {"default": {"IPAddress": "10.88.0.2"}}


async def read(role: str, port: int, answers: dict[str, str], program: str = "") -> api.Inventory:
    node = api.NodeLine(name="node", address="10.0.0.1", roles=(role,), port=port)
    return await InventoryReader.read(node, program, cast(api.Shell, ScriptedShell(answers)))


def format_unit(name: str, command: str) -> str:
    return f"Id={name}.service\nActiveState=active\nExecStart={{ path=x ; argv[]={command} ; pid=0 }}\n\n"


def format_container(name: str, image: str, port: int, inside: str, outside: str) -> str:
    ports: dict[str, Any] = {f"{port}/tcp": [{"HostPort": str(port)}] if port else None}
    return json.dumps(
        [
            f"/{name}",
            image,
            None,
            [],
            [{"Destination": inside, "Source": outside}],
            ports,
            2**30,
            0,
            0,
            PHP_NETWORKS if name == "php" else {},
        ]
    )


async def test_one_of_two_mongods_is_chosen_by_its_port_or_none() -> None:
    units = {"systemctl": format_unit("a", "/bin/mongod -f /a.conf") + format_unit("b", "/bin/mongod --config=/b.conf")}
    files = {"/a.conf": "storage: {dbPath: /a}", "/b.conf": "net: {port: 27018}\nstorage: {dbPath: /b}"}
    found = await read("member", 27018, units | files)
    assert (found.services, found.settings["data_path"]) == (("b.service",), "/b")
    unreadable = await read("member", 27018, units | {"/a.conf": "{[", "/b.conf": "text"})
    assert unreadable.settings == {}
    assert [note[:15] for note in unreadable.notes] == ["no unit or cont", "/a.conf: line 1", "/b.conf: line 1"]


async def test_containers_give_the_paths_on_the_host() -> None:
    containers = (
        format_container("db", "mongo:8.0", 27017, "/data", "/srv/data"),
        format_container("web", "vendor/nginx:1", 443, "/www", "/srv/passwork/www"),
        format_container("php", "vendor/php", 0, "/www/init", "/srv/passwork/conf/keys"),
    )
    answers = {"nginx -T": NGINX_DUMP, "docker ps": "1\n2\n3", "docker inspect": "\n".join(containers)}
    member, server = await read("member", 27017, answers), await read("app", 443, answers)
    assert (member.settings["data_path"], member.size.memory_bytes) == ("/srv/data/db", 2**30)
    assert server.settings["service"] == {"plugin": "docker", "container": ["php", "web"]}
    assert server.application_settings["directory"] == "/srv/passwork"


@pytest.mark.parametrize(
    ("cron_name", "command"),
    [
        ("passwork_cron", []),
        ("passwork_tasks", ["crond", "-f"]),
        ("tasks", ["tini", "--", "supercronic", "-quiet", "/server/schedule"]),
    ],
)
async def test_the_cron_container_marks_a_task_server_and_is_not_its_size(cron_name: str, command: list[str]) -> None:
    folders = [
        {"Destination": f"/server/{name}", "Source": f"/passwork/{name}"} for name in ("www", "conf/keys", "log/app")
    ]
    containers = (
        format_container("passwork_nginx", "vendor/nginx", 443, "/server/www", "/passwork/www"),
        json.dumps([cron_name, "vendor/php:8.3", None, command, folders, {}, 0, 0, 0, {}]),
        json.dumps(["passwork_php", "vendor/php:8.3", None, [], folders, {}, 0, 0, 0, PHP_NETWORKS]),
    )
    found = await read(
        "app", 443, {"nginx -T": NGINX_DUMP, "docker ps": "1 2 3", "docker inspect": "\n".join(containers)}
    )
    assert found.settings["size"] == {"plugin": "docker", "container": "passwork_php"}
    assert (found.runs_background_tasks, found.notes) == (True, ())
    assert found.application_settings["version_file"] == "www/latest/.passwork_component"
    assert found.application_settings["tasks_directory"] == "log/app/tasks"


async def test_paths_that_no_container_has_from_the_host_are_reported() -> None:
    container = format_container("php", "vendor/php", 443, "/www/init", "/srv/passwork/conf/keys")
    found = await read("app", 443, {"docker ps": "1", "docker inspect": container})
    assert (found.application_settings["version_file"], found.runs_background_tasks) == ("", False)
    assert found.notes[0] == "no container has Passwork's www/latest from the host: set `version_file` in [application]"


@pytest.mark.parametrize(("version", "has_size"), [("4.3.1", False), ("5.4.2", True)])
async def test_a_podman_that_cannot_resize_gets_no_size(version: str, has_size: bool) -> None:
    container = format_container("php", "vendor/php", 443, "/www", "/srv/www")
    found = await read("app", 443, {"podman ps": "1", "podman inspect": container, "podman --version": version})
    assert (found.services, "size" in found.settings, not found.notes) == (("php",), has_size, has_size)


async def test_another_application_is_found_by_its_socket() -> None:
    units = format_unit("nginx", "/sbin/nginx") + format_unit("shop", "/bin/java")
    socket = "LISTEN 0 5 *:8080 *:* ino:1 sk:1 cgroup:/system.slice/shop.service <->"
    assert (await read("app", 8080, {"systemctl": units, "ss -Hltnep": socket})).services == ("shop.service",)


async def test_without_its_configuration_the_virtual_address_is_an_additional_one() -> None:
    addresses = "2: e0 inet 10.0.0.1/24 scope global e0\n2: e0 inet 10.0.0.9/24 scope global secondary e0\n"
    answers = {"systemctl": format_unit("keepalived", "/sbin/keepalived"), "ip -o": addresses}
    found = await read("balancer", 80, answers, "haproxy")
    assert (found.host_owns_node_address, found.virtual_addresses) == (True, ("10.0.0.9",))


async def test_the_options_of_a_mongod_behind_bash_are_found() -> None:
    unit = "MainPID=7\n" + format_unit("mongod", "/bin/bash -c x")
    command = "/bin/bash\0-c\0/usr/bin/mongod -f /m.conf >/var/log/mongodb/out\0"
    answers = {"systemctl": unit, "/proc/7/": command, "/m.conf": "storage.dbPath: /d"}
    assert (await read("member", 27017, answers)).settings["data_path"] == "/d"
    hidden = await read("member", 27017, answers | {"/proc/7/": "/bin/bash\0/opt/start.sh\0"})
    assert "through a script, so its paths are unknown" in hidden.notes[0]


async def test_the_configuration_file_of_a_container_is_named_by_its_path_on_the_host() -> None:
    mounts = [{"Destination": "/conf", "Source": "/srv/conf"}]
    container = json.dumps(["/db", "mongo:8.0", {}, ["mongod", "-f", "/conf/mongod.conf"], mounts, {}, 0, 0, 0, {}])
    answers = {"docker ps": "1", "docker inspect": container, "/srv/conf/mongod.conf": "storage: {dbPath: /data}"}
    assert (await read("member", 27017, answers)).settings["config_path"] == "/srv/conf/mongod.conf"
