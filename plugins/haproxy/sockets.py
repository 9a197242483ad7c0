"""The `stats socket` lines of haproxy.cfg: which one this console can use, and which one it needs."""

import re
from collections.abc import Iterable, Iterator, Sequence
from itertools import pairwise

from console.api import Files, Immutable, Permission, Use, join_names

from .runtime import Runtime

SOCKET = "/run/haproxy/admin.sock"
"""The path in Debian's package."""
LOOPBACK = ("127.0.0.1", "localhost", "[::1]", "::1")
EVERYWHERE = ("*", "", "0.0.0.0", "[::]", "::")
"""Addresses that mean all interfaces."""
UNUSABLE = ("abns@", "abnsz@", "fd@", "sockpair@")
VARIABLE = re.compile(r"\$\{?\w+\}?")
LEVELS = {Use.READ_ONLY: "user", Use.OPERATOR: "admin", Use.ADMINISTRATOR: "admin"}
WHY_ADMIN = "HAProxy changes servers only at level admin; level operator does not allow it."
SEVERAL = "If others need level admin, add this as a second line with another path or port."
NO_LOGIN = "This address has no login: allow only this machine to connect, with a firewall."
OPENS = "The user who connects must be able to open the socket, usually as a member of the group haproxy."


class Socket(Immutable):
    """One `stats socket` line."""

    address: str
    """`unix:///path`, `ssh://host/path` for a socket on another host, or `tcp://host:port`."""
    admin: bool
    written: str = ""

    usable: bool = True
    """Whether other programs can connect to it; not to an abstract or inherited socket."""

    @classmethod
    def all_of(cls, where: str, options: Sequence[str], files: Files) -> "list[Socket]":
        """Every address of a line."""
        admin = [value for word, value in pairwise(options) if word == "level"][-1:] == ["admin"]
        return [cls._of(one, files, admin=admin) for one in where.split(",") if one]

    @classmethod
    def _of(cls, where: str, files: Files, *, admin: bool) -> "Socket":
        # The values of variables are set in the environment of HAProxy's service.
        usable = not where.startswith(UNUSABLE)
        return cls(_address(where if usable and not VARIABLE.search(where) else SOCKET, files), admin, where, usable)

    @property
    def local(self) -> bool:
        """It is reachable only on its own host."""
        return self.address.startswith("tcp://127.0.0.1:")


def best_socket(sockets: Iterable[Socket], files: Files) -> tuple[str, tuple[str, ...]]:
    """The reachable socket with the highest level, and notes on what to change first."""
    ranked = sorted(sockets, key=lambda one: (not one.usable, not one.admin, one.address.startswith("tcp"), one.local))
    best = ranked[0] if ranked else None
    return (best.address if best else _address(SOCKET, files)), tuple(_notes(best, files))


def _notes(socket: Socket | None, files: Files) -> Iterator[str]:
    if socket is None or not socket.usable:
        missing = (
            f"the stats socket {socket.written} cannot be used" if socket else "no `stats socket` in the global section"
        )
        yield f"{missing}: add `stats socket {SOCKET} mode 660 level admin`"
        return
    if not socket.admin:
        yield "no stats socket has `level admin`: this load balancer is read-only"
    if files.host and socket.local:
        yield f"{socket.address} is reachable only on {files.host}: add a unix socket, which is reached through SSH"
    if variables := VARIABLE.findall(socket.written):
        yield f"the stats socket {socket.written} depends on {join_names(variables)}: set `socket` to its real address"


def _address(where: str, files: Files) -> str:
    kind, _, rest = where.partition("@")
    if where.startswith("/") or kind == "unix":
        return f"ssh://{files.host}{rest or where}" if files.host else f"unix://{rest or where}"
    host, _, port = (rest or where).rpartition(":")
    port = port.partition("-")[0]  # of a range, each process has one
    if host in EVERYWHERE:
        return f"tcp://{f'[{files.address}]' if ':' in files.address else files.address}:{port}"
    return f"tcp://{'127.0.0.1' if host in LOOPBACK else host}:{port}"


def socket_permission(name: str, runtime: Runtime, use: Use) -> Permission:
    """The `stats socket` line."""
    level = LEVELS[use]
    file = runtime.local or runtime.shell is not None
    mode = " mode 660" if file else ""
    notes = [OPENS if file else NO_LOGIN, WHY_ADMIN if level == "admin" else SEVERAL]
    return Permission(
        where=f"haproxy.cfg of {name}, section global",
        text=f"stats socket {runtime.where}{mode} level {level}",
        note=" ".join(notes),
    )
