"""One site: its running processes, the cluster file that describes them, and the program on it."""

import json
import os
import subprocess
import sys
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tests.live.sites.members import ReplicaSet
from tests.live.sites.pools import Balancer

SHELL = '''\
"""A shell on this machine, for every node."""

import msgspec

from plugins._shared.host.local import LocalShell


class Here:
    class Settings(msgspec.Struct, forbid_unknown_fields=True):
        """No settings."""

    def __init__(self, settings: Settings, context: object) -> None:
        pass

    def on(self, host: str) -> LocalShell:
        return LocalShell()


PROVIDES = {"shell": Here}
'''
TABLES = """\
name = "site"
environment = "test"

[health]
plugin = "http"

[shell]
plugin = "here"

[safety]
block_s = 0

[[balancers]]
name = "lb1"
plugin = "haproxy"
socket = "unix://{socket}"
"""


@dataclass(frozen=True, kw_only=True)
class Node:
    """A `[[nodes]]` table."""

    name: str
    address: str
    role: str
    port: int | None = None
    more: str = ""

    @property
    def text(self) -> str:
        """The node as TOML."""
        port = "" if self.port is None else f"port = {self.port}\n"
        about = f'name = "{self.name}"\naddress = "{self.address}"\n{port}roles = ["{self.role}"]\n'
        return f"\n[[nodes]]\n{about}{self.more}\n"


@dataclass(frozen=True, kw_only=True)
class Site:
    """The running processes, the path of the cluster file, and the expected result."""

    folder: Path
    cluster_file: Path
    balancer: Balancer
    members: ReplicaSet | None = None
    findings: frozenset[str] = frozenset()
    """The codes of the expected warnings."""
    around: Sequence[str] = ()
    """The command prefix for the network in which the program runs."""

    @property
    def replica_set(self) -> ReplicaSet:
        """The replica set of a site that has one."""
        assert self.members
        return self.members

    def watchkeeper(self, *words: str) -> tuple[int, list[dict[str, Any]], str]:
        """Run a command; returns its exit code, its JSON documents and its error messages."""
        command = [*self.around, sys.executable, "-m", "console", *words, "--json", "--cluster", str(self.cluster_file)]
        own = {"XDG_CONFIG_HOME": str(self.folder), "WATCHKEEPER_STATE_DIR": str(self.folder / "state")}
        done = subprocess.run(command, capture_output=True, text=True, timeout=90, env={**os.environ, **own})
        assert "Traceback" not in done.stderr, done.stderr
        return done.returncode, [json.loads(line) for line in done.stdout.splitlines()], done.stderr

    def status(self) -> dict[str, Any]:
        """The output of `status --json`."""
        code, documents, messages = self.watchkeeper("status")
        assert code == 0, messages
        return documents[0]

    def warnings(self, document: Mapping[str, Any]) -> set[str]:
        """The codes of its findings, except for the oplog window: it is short in every new set."""
        found = {finding["code"] for finding in document["findings"] if finding["severity"] != "info"}
        return found - {"oplog-window-short"}


def site(
    folder: Path,
    balancer: Balancer,
    nodes: Iterable[Node],
    replica_set_table: str = "",
    **more: Any,
) -> Site:
    """A site with its cluster file."""
    plugins = folder / "watchkeeper" / "plugins"
    plugins.mkdir(parents=True, exist_ok=True)
    (plugins / "here.py").write_text(SHELL)
    file = folder / "cluster.toml"
    tables = TABLES.format(socket=balancer.socket)
    file.write_text(f"{tables}{replica_set_table}{''.join(node.text for node in nodes)}")
    return Site(folder=folder, cluster_file=file, balancer=balancer, **more)


def with_set(
    folder: Path,
    balancer: Balancer,
    found: ReplicaSet,
    addresses: Mapping[str, str],
    *,
    login: str = "",
    options: str = "",
    uri: Sequence[str] = (),
    **more: Any,
) -> Site:
    """A site with a replica set; the cluster file has these addresses, and `uri` lists some of them."""
    places = {name: member.place for name, member in found.members.items()}
    hosts = ",".join(f"{addresses[name]}:{places[name].port}" for name in uri or addresses)
    table = f'\n[replica_set]\nplugin = "mongodb"\nuri = "mongodb://{hosts}/?replicaSet=rs0{options}"\n'
    members = (
        Node(name=name, address=address, role="member", port=places[name].port, more=found.members[name].service.table)
        for name, address in addresses.items()
    )
    apps = balancer.backends["app"]
    servers = (
        Node(name=name, address=address.partition(":")[0], role="app", port=int(address.partition(":")[2]))
        for name, address in apps.items()
    )
    return site(
        folder,
        balancer,
        (*servers, *members),
        table + login.format(folder=folder),
        members=found,
        **more,
    )
