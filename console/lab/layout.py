"""The nodes, loopback addresses, ports and files of one lab."""

import hashlib
import os
import re
import socket
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Literal

import msgspec

from console.lab.error import LabError

Role = Literal["app", "balancer", "member"]

LAB_NAME_PATTERN = re.compile(r"[a-z0-9][a-z0-9-]{0,30}")
MAX_SOCKET_PATH_BYTES = 90  # bytes; sun_path holds 108, and haproxy binds to a longer temporary name first
LISTEN_ADDRESS_OFFSET = 100  # clients connect to 127.a.b.21; the process itself listens on 127.a.b.121


class Node(msgspec.Struct, frozen=True):
    """One machine of the lab: its name, role, failure domain and the last byte of its address."""

    name: str
    role: Role
    domain: str
    last_octet: int
    spare: bool = False  # runs from the start, in no pool and in no replica set


NODES = (
    *(Node(f"app{i}", "app", f"rack-{rack}", 10 + i) for i, rack in enumerate("abc", 1)),
    Node("app4", "app", "rack-d", 14, spare=True),
    *(Node(f"lb{i}", "balancer", f"rack-{rack}", 30 + i) for i, rack in enumerate("ab", 1)),
    *(Node(f"db{i}", "member", f"rack-{rack}", 20 + i) for i, rack in enumerate("abc", 1)),
    Node("db4", "member", "rack-d", 24, spare=True),
)


def list_initial_nodes(role: Role) -> tuple[Node, ...]:
    """Return the nodes of one role that are in a pool or the replica set at the start, without the spares."""
    return tuple(node for node in NODES if node.role == role and not node.spare)


SPARE_NODES = tuple(node for node in NODES if node.spare)


class Ports(msgspec.Struct, frozen=True):
    """The TCP ports of one lab, the same on every node."""

    mongodb: int = 27017
    app: int = 8080
    app_frontend: int = msgspec.field(default=8000, name="front_app")
    web_frontend: int = msgspec.field(default=8001, name="front_web")
    stats: int = 9999
    ssh: int = 2222

    def with_offset(self, offset: int) -> Ports:
        """Return every port moved up by a number, for a machine where the usual ones are taken."""
        return Ports(**{field: getattr(self, field) + offset for field in self.__struct_fields__})

    def list_for_role(self, role: Role) -> tuple[int, ...]:
        """Return the ports on which a node of this role serves, its own service first, SSH last."""
        match role:
            case "app":
                return self.app, self.ssh
            case "balancer":
                return self.app_frontend, self.web_frontend, self.stats, self.ssh
            case "member":
                return self.mongodb, self.ssh


class Layout(msgspec.Struct, frozen=True):
    """The addresses, ports and paths of one lab; every process of the lab reads it from `lab.json`."""

    name: str
    dir: str
    socket_dir: str = msgspec.field(name="sockets")  # the directory of unix sockets: `dir`, or a shorter one
    network_prefix: str = msgspec.field(name="network")  # the first three bytes, "127.12.34"
    ports: Ports

    def get_path(self, *parts: str) -> Path:
        """Return a path inside the lab's directory."""
        return Path(self.dir, *parts)

    def get_socket_path(self, name: str) -> Path:
        """Return the path of a unix socket, short enough to bind."""
        return Path(self.socket_dir, f"{name}.sock")

    def get_fault_file(self, node: Node) -> Path:
        """Return the path of the file that exists after `fail`, `lock` or `close`, until a repair or a restart."""
        return self.get_path(f"{node.name}.fault")

    def get_settings_file(self, node: Node) -> Path:
        """Return the path of the file that an application server reads for each request."""
        return self.get_path(f"{node.name}-settings.json")

    def read_secret(self, name: str) -> str:
        return self.get_path(name).read_text("utf-8")

    def get_address(self, node: Node) -> str:
        """Return the address for clients, where the relay listens."""
        return f"{self.network_prefix}.{node.last_octet}"

    def get_listen_address(self, node: Node) -> str:
        """Return the address on which the node's own process listens, behind the relay."""
        return f"{self.network_prefix}.{node.last_octet + LISTEN_ADDRESS_OFFSET}"

    def list_member_addresses(self) -> list[str]:
        """Return host:port of every initial member, as in the configuration of the replica set."""
        return [f"{self.get_address(node)}:{self.ports.mongodb}" for node in list_initial_nodes("member")]

    def get_mongodb_uri(self) -> str:
        """Return the connection string of the replica set, without credentials."""
        return f"mongodb://{','.join(self.list_member_addresses())}/?replicaSet=rs0"

    def list_frontends(self) -> Iterator[tuple[str, str, int]]:
        """Yield (balancer, address, port) of every front end: `app` of each balancer, then `web` of each."""
        for port in (self.ports.app_frontend, self.ports.web_frontend):
            for node in list_initial_nodes("balancer"):
                yield node.name, self.get_address(node), port


def get_lab_dir(name: str, state_dir: Path) -> Path:
    """Return the directory of a lab. Raises LabError if the name is invalid."""
    if not LAB_NAME_PATTERN.fullmatch(name):
        raise LabError(f"Lab name {name!r}: expected lower-case letters, digits and hyphens, at most 31, as in 'lab'")
    return state_dir.absolute() / "labs" / name


def choose_layout(name: str, home: Path) -> Layout:
    """Choose a free 127.a.b.0/24 and free ports for a new lab, and where its unix sockets go.

    Raises LabError if no candidate was free, or the path can't be written into haproxy's configuration.
    """
    if re.search(r"['\"\\\s%]", str(home)):
        raise LabError(f"{home}: expected a path without spaces, quotes, '%' and backslashes; use --state-dir")
    for attempt in range(24):
        seed = hashlib.sha256(f"{home}\0{attempt}".encode()).digest()
        network = f"127.{seed[0] % 253 + 2}.{seed[1] % 254 + 1}"
        layout = Layout(name, str(home), str(home), network, Ports().with_offset(0 if attempt < 4 else 37 * attempt))
        if _is_free(layout):
            break
    else:
        raise LabError(
            "No free loopback network found. The lab needs 127.0.0.0/8 on the loopback interface, as on "
            "Linux, and free ports near 2222, 8000, 8080, 9999 and 27017; see `ss -ltn`"
        )
    if len(os.fsencode(layout.get_socket_path("hosts"))) > MAX_SOCKET_PATH_BYTES:
        layout = msgspec.structs.replace(layout, socket_dir=tempfile.mkdtemp(prefix="lab-", dir="/tmp"))
    return layout


def _is_free(layout: Layout) -> bool:
    for node in NODES:
        for address in (layout.get_address(node), layout.get_listen_address(node)):
            for port in layout.ports.list_for_role(node.role):
                with socket.socket() as probe:
                    probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                    try:
                        probe.bind((address, port))
                    except OSError:
                        return False
    return True
