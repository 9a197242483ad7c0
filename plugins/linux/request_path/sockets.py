"""The listening sockets and the open connections of a host, as `ss` and systemd show them."""

import re
from collections.abc import Collection, Mapping, Sequence

from console import api
from plugins._shared.host.facts import SYSTEM_PATH, Fact
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.units import MatchingUnits

from .forwarding import Address, normalize_socket_path, parse_address

LIST_CONNECTIONS_SCRIPT = (
    f'{SYSTEM_PATH}; ss -Htne state established "$1" | sed -E "s/ (timer|ino|sk):[^ ]*//g" |'
    " awk '{ $1 = $2 = $3 = \"\" } !seen[$0]++'"
)
"""Prints one line for each peer and owner, however many connections they have."""
SOCKET_FILE_SCRIPT = 'readlink -f -- "$1" && stat -Lc %u -- "$1"'


class Connection(api.Immutable):
    """An open TCP connection that a process of this host has made."""

    peer: Address
    cgroup: str


class Connections(Fact[list[Connection]]):
    """The connections to these ports of any host. Their control groups need version 2."""

    ports: tuple[int, ...]

    may_fail = True

    def make_argv(self) -> Sequence[str]:
        return "sh", "-c", LIST_CONNECTIONS_SCRIPT, "sh", " or ".join(f"dport = :{port}" for port in self.ports)

    def parse(self, result: api.Completed) -> list[Connection]:
        rows = re.findall(r"(?m)^\s*(\S+:\d+) .*cgroup:(/\S*)", result.stdout)
        return [Connection(parse_address(peer.replace("::ffff:", "")), cgroup) for peer, cgroup in rows]


class UnixListeners(Fact[dict[str, frozenset[int]]]):
    """The processes that listen on each path. Only root sees those of other users."""

    may_fail = True

    def make_argv(self) -> Sequence[str]:
        return "sh", "-c", f"{SYSTEM_PATH}; exec ss -Hlxp"

    def parse(self, result: api.Completed) -> dict[str, frozenset[int]]:
        rows = re.findall(r"(?m)^u_str\s+LISTEN\s+\d+\s+\d+\s+(/\S+)(.*)", result.stdout)
        return {
            normalize_socket_path(path): frozenset(map(int, re.findall(r",pid=(\d{1,9}),", rest)))
            for path, rest in rows
        }


class SocketUnit(api.Immutable):
    """A socket that systemd opens for a service."""

    name: str
    service: str


async def read_socket_units(commands: CommandRunner) -> Mapping[Address, SocketUnit]:
    """Return the active socket units, by their path or their port. Raises ReadError."""
    units = await commands.read_fact(MatchingUnits(("*.socket",), ("Id", "ActiveState", "Listen", "Triggers")))
    return {
        _parse_socket_address(value): SocketUnit(unit.get("Id", ""), unit["Triggers"].split()[0])
        for unit in units
        if unit.get("ActiveState") == "active" and unit.get("Triggers")
        for value in re.findall(r"(?m)^(\S+) \(Stream\)", unit.get("Listen", ""))
    }


def _parse_socket_address(value: str) -> Address:
    return Address(path=normalize_socket_path(value)) if value[0] in "/@" else Address(port=parse_address(value).port)


async def read_cgroups(commands: CommandRunner, pids: Collection[int]) -> list[str]:
    """The control groups of these processes, in version 1 or 2. Raises ReadError."""
    if not pids:
        return []
    result = await commands.run(["grep", "-shE", "^0::|name=systemd:", *(f"/proc/{pid}/cgroup" for pid in pids)])
    return [line.split(":", 2)[-1] for line in result.stdout.splitlines()]


async def read_socket_file(commands: CommandRunner, path: str) -> tuple[str, int]:
    """Return the path of a socket without links, and the ID of its owner, or 0 if unknown. Raises ReadError."""
    lines = (await commands.run(["sh", "-c", SOCKET_FILE_SCRIPT, "sh", path])).stdout.splitlines()
    return normalize_socket_path(lines[0]) if lines else path, api.parse_digits("".join(lines[1:])) or 0


async def has_container_connection(commands: CommandRunner, process_id: int, ports: Collection[int]) -> bool:
    """Whether the network of this process has an open connection to one of these ports. Raises ReadError."""
    pattern = f":({'|'.join(f'{port:04X}' for port in ports)}) 01 "
    tables = (f"/proc/{process_id}/net/{name}" for name in ("tcp", "tcp6"))
    return not (await commands.run(["grep", "-qsE", pattern, *tables])).status
