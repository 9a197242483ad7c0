"""The `stats socket` lines of haproxy.cfg: which one this console can use, and which one it needs."""

import re
from collections.abc import Iterable, Iterator, Sequence
from itertools import pairwise

from console.api import Files, Immutable, Permission, Use, join_names

from .runtime import RuntimeApi

DEFAULT_SOCKET = "/run/haproxy/admin.sock"
"""The path in Debian's package."""
LOOPBACK_HOSTS = ("127.0.0.1", "localhost", "[::1]", "::1")
WILDCARD_HOSTS = ("*", "", "0.0.0.0", "[::]", "::")
UNUSABLE_SOCKET_PREFIXES = ("abns@", "abnsz@", "fd@", "sockpair@")
VARIABLE_PATTERN = re.compile(r"\$\{?\w+\}?")
REQUIRED_SOCKET_LEVELS = {Use.READ_ONLY: "user", Use.OPERATOR: "admin", Use.ADMINISTRATOR: "admin"}
ADMIN_LEVEL_NOTE = "HAProxy changes servers only at level admin; level operator does not allow it."
SECOND_SOCKET_NOTE = "If others need level admin, add this as a second line with another path or port."
FIREWALL_NOTE = "This address has no login: allow only this machine to connect, with a firewall."
FILE_ACCESS_NOTE = "The user who connects must be able to open the socket: as a member of its group, usually haproxy."
RESTART_NOTE = (
    "A new mode or group needs a RESTART of HAProxy, one load balancer at a time: a reload does not change the socket. "
    "For a new level, a reload is enough. The script of `--scripts` needs no restart: it adds a second socket."
)
RELOAD_NOTE = "Reload HAProxy afterwards."


class Socket(Immutable):
    """One `stats socket` line."""

    address: str
    """`unix:///path`, `ssh://host/path` for a socket on another host, or `tcp://host:port`."""
    is_admin: bool
    raw_address: str = ""
    is_connectable: bool = True
    """Whether other programs can connect to it; not to an abstract or inherited socket."""

    @classmethod
    def parse_all(cls, text: str, options: Sequence[str], files: Files) -> list[Socket]:
        """Every address of a line."""
        is_admin = [value for word, value in pairwise(options) if word == "level"][-1:] == ["admin"]
        return [cls._parse(part, files, is_admin=is_admin) for part in text.split(",") if part]

    @classmethod
    def _parse(cls, text: str, files: Files, *, is_admin: bool) -> Socket:
        # The values of variables are set in the environment of HAProxy's service.
        usable = not text.startswith(UNUSABLE_SOCKET_PREFIXES)
        address = text if usable and not VARIABLE_PATTERN.search(text) else DEFAULT_SOCKET
        return cls(_to_url(address, files), is_admin, text, usable)

    @property
    def is_loopback(self) -> bool:
        return self.address.startswith("tcp://127.0.0.1:")


def choose_socket(sockets: Iterable[Socket], files: Files) -> tuple[str, tuple[str, ...]]:
    """The reachable socket with the highest level, and notes on what to change first."""
    best = min(sockets, key=_rank_socket, default=None)
    return (best.address if best else _to_url(DEFAULT_SOCKET, files)), tuple(_list_notes(best, files))


def _rank_socket(socket: Socket) -> tuple[bool, ...]:
    """Return a sort key that puts the best socket first.

    At the same level, a file comes before `*:9999`, which has no login, and that before `127.0.0.1:9999`.
    """
    return not socket.is_connectable, not socket.is_admin, socket.address.startswith("tcp"), socket.is_loopback


def _list_notes(socket: Socket | None, files: Files) -> Iterator[str]:
    if socket is None or not socket.is_connectable:
        missing = "no `stats socket` in the global section"
        problem = f"the stats socket {socket.raw_address} cannot be used" if socket else missing
        yield f"{problem}: add `stats socket {DEFAULT_SOCKET} mode 660 level admin`"
        return
    if not socket.is_admin:
        yield "no stats socket has `level admin`: this load balancer is read-only"
    if files.host and socket.is_loopback:
        yield f"{socket.address} is reachable only on {files.host}: add a unix socket, which is reached through SSH"
    if variables := VARIABLE_PATTERN.findall(socket.raw_address):
        fix = "set `socket` to its real address"
        yield f"the stats socket {socket.raw_address} depends on {join_names(variables)}: {fix}"


def _to_url(text: str, files: Files) -> str:
    kind, _, rest = text.partition("@")
    if text.startswith("/") or kind == "unix":
        return f"ssh://{files.host}{rest or text}" if files.host else f"unix://{rest or text}"
    host, _, port = (rest or text).rpartition(":")
    port = port.partition("-")[0]  # of a range, each process has one
    if host in WILDCARD_HOSTS:
        return f"tcp://{f'[{files.address}]' if ':' in files.address else files.address}:{port}"
    return f"tcp://{'127.0.0.1' if host in LOOPBACK_HOSTS else host}:{port}"


def make_socket_permission(name: str, runtime: RuntimeApi, use: Use) -> Permission:
    """Return the `stats socket` line that this use needs, with notes on who can open it."""
    level = REQUIRED_SOCKET_LEVELS[use]
    is_file = runtime.is_local_file or runtime.shell is not None
    mode = " mode 660" if is_file else ""
    access_note = FILE_ACCESS_NOTE if is_file else FIREWALL_NOTE
    level_note = ADMIN_LEVEL_NOTE if level == "admin" else SECOND_SOCKET_NOTE
    line = f"stats socket {runtime.address}{mode} level {level}"
    return Permission(
        where=f"haproxy.cfg of {name}, section global",
        text=line,
        unix_group_template=line + " group {group}" if is_file else "",
        note=f"{access_note} {level_note} {RESTART_NOTE if is_file else RELOAD_NOTE}",
        host=name,
    )
