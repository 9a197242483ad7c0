"""Hosts with scripted shells, and a replica set, on which the whole of `init` runs without a connection."""

import socket
import tomllib
from base64 import b64encode
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from types import SimpleNamespace
from typing import Any, NoReturn

import pytest
from keyring.backends import fail
from msgspec.structs import replace

from console import api
from console.config.files import GLOB_SCRIPT
from console.ports.plugins import PluginLoader
from plugins._discovery.access_logs import SORT_SCRIPT
from plugins._discovery.inventory.installations import FIND_PASSWORK_SCRIPT
from plugins._discovery.names import LOOKUP_SCRIPT
from plugins.mongodb.survey import ReplicaSetSurvey
from tests.cli.conftest import watchkeeper
from tests.plugins.shared.scripted_shell import ScriptedShell

PASSWORD = "database-s3cret"
CONFIG_PATH = "/etc/haproxy/haproxy.cfg"
EIGHT_HOSTS = {"haproxy": ("lb1", "lb2"), "nginx": ("app1", "app2", "app3"), "mongod": ("db1", "db2", "db3")}
THREE_MACHINES = {"haproxy": ("pw1", "pw2"), "nginx": ("pw1", "pw2", "pw3"), "mongod": ("pw1", "pw2", "pw3")}
INSTALLATION = "init/config.env\t{0}\t{0}/init/config.env\t{0}"
UNIT = """Id={0}.service
LoadState=loaded
ActiveState=active
ExecStart=path=/usr/sbin/{0} ; argv[]=/usr/sbin/{0} ; ignore_errors=no
"""
HAPROXY = """global
    stats socket /run/haproxy/admin.sock level admin
backend passwork
    mode http
    option httpchk GET /api/v1/app/health-check?token=token-s3cret
"""


@dataclass
class SimulatedHost:
    """A shell whose user has sudo without a password."""

    site: SimulatedSite
    name: str
    ip: str
    programs: Sequence[str]
    commands: list[str] = field(default_factory=list)
    application_folder: str = "/var/www"
    nginx_config: str = "server { root /var/www; }"
    listeners: str = ""
    access_log: str = ""

    async def run(self, argv: Sequence[str], **_: object) -> api.Completed:
        self.commands.append(" ".join(argv))
        site = self.site
        answers = {
            "id -u": "1000",
            "-l env": "",
            "LC_ALL=C true": "",
            GLOB_SCRIPT: "",
            SORT_SCRIPT: self.access_log,
            "ss -Hltnep": self.listeners,
            f"getent ahosts -- {self.name}": self.ip,
            "ip -o": f"2: eth0    inet {self.ip}/24",
            LOOKUP_SCRIPT: "".join(f"{host.name} {host.ip}\n{host.ip} {host.name}\n" for host in site.hosts.values()),
            "systemctl show": "\n".join(self._format_units(argv)),
        }
        if "haproxy" in self.programs and CONFIG_PATH in argv:
            answers |= {"stat -L": str(len(site.config)), "base64": b64encode(site.config.encode()).decode()}
        if "mongod" in self.programs:
            answers["/etc/mongod.conf"] = "storage:\n  dbPath: /var/lib/mongodb\n"
        if "nginx" in self.programs:
            string = f"source=config.env\nhosts={site.members[0]}\n"
            answers |= {"sh -s": string, "grep -lsE": f"{self.application_folder}/version"}
            answers["grep -RnIiE"] = f"/etc/nginx/nginx.conf:1:{self.nginx_config}"
            answers[FIND_PASSWORK_SCRIPT] = (
                INSTALLATION.format(self.application_folder) if self.application_folder else ""
            )
        return await ScriptedShell(answers).run(argv)

    def _format_units(self, patterns: Sequence[str]) -> list[str]:
        names = [name for name in self.programs if "*.service" in patterns or name in " ".join(patterns)]
        return [UNIT.format(name) for name in names]


class SimulatedShells:
    """In place of the plugin `ssh`."""

    Settings = SimpleNamespace
    site: SimulatedSite

    def __init__(self, settings: object, context: api.Context) -> None:
        self._addresses = {**context.nodes, **self.site.aliases}

    def on(self, name: str) -> SimulatedHost:
        address = self._addresses.get(name, name)
        for host in self.site.hosts.values():
            if address in (host.name, host.ip) and host.name not in self.site.down:
                return host
        raise api.ShellError(f"{name} refused the connection")

    async def route(self, name: str) -> api.Route:
        return api.Route(host=name, address=self._addresses.get(name, name), port=22, user="ann")

    async def read_machine(self, name: str, names: object) -> api.Machine:
        host = self.on(name)
        return api.Machine(hostname=host.name, instance_id=host.name, ips=frozenset([host.ip]))

    async def close(self) -> None:
        pass


class SimulatedReplicaSet(ReplicaSetSurvey):
    """Its only user is `admin`."""

    site: SimulatedSite

    async def ask_members(self, replica_set: api.WrittenSet, tunnel: object) -> api.WrittenSet:
        members = self.parse(",".join(self.site.members)).members
        return self.with_members(replace(replica_set, name="rs0", answered=True), members)

    async def log_in(
        self, replica_set: api.WrittenSet, tunnel: object, username: str, password: api.Secret | None
    ) -> api.WrittenSet:
        if not password or (username, password.reveal()) != ("admin", PASSWORD):
            raise api.Refused(f"MongoDB refused the user '{username}'")
        return replica_set


class SimulatedSite:
    """The load balancers run Pacemaker, and do not name each other."""

    def __init__(self, home: Path, monkeypatch: pytest.MonkeyPatch, layout: dict[str, tuple[str, ...]]) -> None:
        self.home = home
        self.members = layout["mongod"]
        self.aliases: dict[str, str] = {}
        self.down: set[str] = set()
        self.hosts: dict[str, SimulatedHost] = {}
        layout = {**layout, "pacemaker": layout["haproxy"]}
        for number, name in enumerate(sorted({name for names in layout.values() for name in names}), 1):
            programs = [program for program, names in layout.items() if name in names]
            self.hosts[name] = SimulatedHost(self, name, f"192.0.2.{number}", programs)
        self.config = HAPROXY + "".join(f" server {name} {self.hosts[name].ip}:80 check\n" for name in layout["nginx"])
        self._monkeypatch = monkeypatch
        self._replace_network()
        self.use_keyring(fail.Keyring())

    def use_keyring(self, backend: object) -> None:
        self._monkeypatch.setattr("keyring.core._keyring_backend", backend)

    def run_init(self, *arguments: str, answers: Sequence[str] | None = None) -> tuple[int, str]:
        """The exit code and the messages. With answers, it has a terminal; a further question ends it."""
        stdin = SimpleNamespace(isatty=lambda: answers is not None)
        self._monkeypatch.setattr("console.cli.commands.init.sys", SimpleNamespace(stdin=stdin))
        code, out, err = watchkeeper(self.home, "init", *arguments, typed="".join(f"{a}\n" for a in answers or ()))
        assert "s3cret" not in out + err
        return code, err

    def write_file(self, *arguments: str, answers: Sequence[str] | None = None) -> tuple[dict[str, Any], str]:
        """The cluster file, with its nodes by name, and the messages."""
        code, messages = self.run_init(*arguments, "--force", answers=answers)
        assert code == 0, messages
        [path] = self.home.glob(".config/watchkeeper/clusters/*.toml")
        table = tomllib.loads(path.read_text())
        return table | {"nodes": {node["name"]: node for node in table["nodes"]}}, messages

    def _replace_network(self) -> None:
        def refuse(*_: object, **__: object) -> NoReturn:
            raise ConnectionRefusedError

        plugins = {("ssh", "shell"): SimulatedShells, ("_discovery", "address"): SimulatedReplicaSet}
        load = PluginLoader.load
        patch = self._monkeypatch.setattr
        patch(PluginLoader, "load", lambda loader, name, port: plugins.get((name, port)) or load(loader, name, port))
        for plugin in plugins.values():
            patch(plugin, "site", self, raising=False)
        patch(socket.socket, "connect", refuse)
        patch(socket, "getaddrinfo", refuse)
