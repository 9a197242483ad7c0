"""A host on which the real scripts read real files. systemctl, ss, ip and docker print what the test describes.

Their formats are those of Debian 13, for a user without sudo.
"""

import json
import os
from pathlib import Path

import pytest

from console import api
from console.cluster.snapshot import Node
from console.ports.protocols.request_path import NamedService
from console.watch.inspection.application import judge_table
from plugins._discovery.inventory import InventoryReader
from plugins._shared.host.local import LocalShell
from plugins.linux.request_path.reader import read_request_path

PROGRAMS = {
    "systemctl": """case "$*" in
*'*.socket') cat sockets ;;
*'*.service') for unit in units/*; do cat "$unit"; echo; done ;;
*) cat "units/$2" ;;
esac""",
    "ss": 'case "$1" in -Hltnep) cat listeners ;; -Hlxp) cat unix ;; -Htne) cat connections ;; esac',
    "ip": 'echo "2: eth0    inet 192.0.2.1/24 scope global eth0"',
    "getent": '[ "$3" = app1.test ] && echo "192.0.2.1 STREAM app1.test"',
    "docker": """case "$1 $2" in
"ps --quiet") ls containers ;;
"inspect --format") cat containers/* ;;
exec*) cat "dump-$2" ;;
*) exit 1 ;;
esac""",
    "podman": "exit 127",
}


class DescribedHost:
    """The host of app1, whose load balancers use port 80. `FOLDER` in a text stands for its folder."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.folder = folder
        for name in ("sockets", "listeners", "unix", "connections", "units/.keep", "containers/.keep"):
            self.append(name, "")
        for name, script in PROGRAMS.items():
            self.append(f"bin/{name}", f"#!/bin/sh\ncd FOLDER\n{script}\n")
            (folder / "bin" / name).chmod(0o755)
        monkeypatch.setenv("PATH", f"{folder}/bin:{os.environ['PATH']}")
        # They would search the machine of the test.
        monkeypatch.setattr("plugins._discovery.inventory.installations.USUAL_FOLDERS", ())
        monkeypatch.setattr("plugins._shared.host.services.FIND_CONTAINER_SCRIPT", "docker ps --quiet | grep -q .")

    def append(self, path: str, text: str) -> None:
        (self.folder / path).parent.mkdir(exist_ok=True)
        with (self.folder / path).open("a") as file:
            file.write(text.replace("FOLDER", str(self.folder)))

    def add_unit(self, name: str, command: str, *properties: str, port: int = 0, uses_database: bool = False) -> None:
        start = f"ExecStart={{ path={command.split()[0]} ; argv[]={command} ; ignore_errors=no }}"
        lines = (f"Id={name}.service", "LoadState=loaded", "ActiveState=active", start, *properties)
        self.append(f"units/{name}.service", "".join(f"{line}\n" for line in lines))
        if port:
            self.append("listeners", f"LISTEN 0 511 *:{port} *:* ino:1 sk:1 cgroup:/system.slice/{name}.service <->\n")
        if uses_database:
            self.connect(name, "192.0.2.9:27017")

    def connect(self, unit: str, peer: str) -> None:
        owner = f"uid:991 ino:1 sk:1 cgroup:/system.slice/{unit}.service <->"
        self.append("connections", f"0 0 192.0.2.1:50660 {peer} timer:(keepalive,4min,0) {owner}\n")

    def add_unix_listener(self, path: str) -> None:
        self.append("unix", f"u_str LISTEN 0 2048 {path} 114766 * 0\n")

    def add_nginx(self, location: str, more: str = "") -> None:
        self.append("nginx.conf", "http { include site.conf; }\n")
        self.append("site.conf", f"server {{\n listen 80;\n location / {{ {location} }}\n}}\n{more}\n")
        self.add_unit("nginx", "/usr/sbin/nginx -c FOLDER/nginx.conf", port=80)

    def add_container(self, name: str, image: str, *, ports: str = "", mount: str = "", location: str = "") -> None:
        """`ports` and `mount` are as for `docker run`. With `location`, it runs nginx."""
        number = len(list((self.folder / "containers").iterdir()))
        outer, _, inner = ports.partition(":")
        source, _, destination = mount.partition(":")
        fields = [
            *(f"/{name}", image, {"com.docker.compose.project": "shop"}, []),
            [{"Source": source, "Destination": destination}] if mount else [],
            {f"{inner}/tcp": [{"HostPort": outer}]} if ports else {},
            *(0, 0, 0, {"shop": {"IPAddress": f"172.18.0.{number}", "Aliases": [name.removeprefix("shop_")]}}),
        ]
        self.append(f"containers/{number:012}", json.dumps(fields) + "\n")
        if location:
            site = f"http {{ server {{ listen {inner}; location / {{ {location} }} }} }}"
            self.append(f"dump-{name}", f"# configuration file /etc/nginx/nginx.conf:\n{site}\n")

    def on(self, _: str) -> api.Shell:
        return LocalShell()

    async def close(self) -> None:
        """Nothing to close."""

    async def read_inventory(self, *chosen: str) -> api.Inventory:
        node = api.NodeLine(name="app1", address="192.0.2.1", roles=("app",), port=80)
        return await InventoryReader.read(node, "", LocalShell(), application=chosen)

    async def verify(self, table: str, *names: str, plugin: str = "systemd") -> api.Verification | None:
        """What a plan gets for a table with these names."""
        named = [NamedService(plugin=plugin, name=name) for name in names]
        context = api.Context(name="facts", shells=self, hosts={"app1": "app1"})
        path = await read_request_path(context, "app1", [80], named)
        return judge_table(path, Node(name="app1", address="192.0.2.1", roles=("app",)), table, named)
