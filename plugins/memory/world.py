"""The state of a cluster in memory, shared by all ports of one world; tests cause faults through its methods."""

from collections.abc import Callable
from dataclasses import dataclass, field

import msgspec

from console.api import Admin, Context, RawDocument, Size
from plugins._shared.text import json_text

from .lease import Kept
from .members import Members

BACKENDS = {"app": False, "web": True}
"""Whether clients stick to a server, by backend."""
SERVERS = ("app1", "app2", "app3")
SPARE_SERVERS = ("app4",)
"""Healthy servers that are not in any backend at first."""
WEIGHT = 100
"""The weight of every configured server."""
BALANCERS = ("lb1", "lb2")
OPTIONS = "check inter 500ms fall 2 rise 2"
"""The parameters of every server line."""

Place = tuple[str, str]
"""(backend, server)."""


def _configured() -> tuple[Place, ...]:
    return tuple((backend, server) for backend in BACKENDS for server in SERVERS)


@dataclass(slots=True)
class Balancer:
    """One load balancer: its state, and its faults."""

    admins: dict[Place, Admin] = field(default_factory=lambda: dict.fromkeys(_configured(), Admin.READY))
    """The administrative state of each server, by backend and server."""
    sessions: dict[Place, int] = field(default_factory=lambda: dict.fromkeys(_configured(), 0))
    weights: dict[Place, int] = field(default_factory=lambda: dict.fromkeys(_configured(), WEIGHT))
    addresses: dict[Place, str] = field(default_factory=lambda: {p: address_in_pool(p[1]) for p in _configured()})
    requests: dict[Place, int] = field(default_factory=lambda: dict.fromkeys(_configured(), 0))
    errors: dict[Place, int] = field(default_factory=lambda: dict.fromkeys(_configured(), 0))
    checking: set[Place] = field(default_factory=lambda: set(_configured()))
    """The servers with a health check."""
    failing: set[str] = field(default_factory=set)
    """Servers that fail requests although their health checks pass."""
    before: Callable[[str], None] = lambda command: None
    """Called with every command before it runs; may refuse it, or cause a fault at that moment."""
    refuses_in: dict[str, str] = field(default_factory=dict)
    """Why a backend accepts no changes of servers and weights."""
    bare: bool = False
    """It supports only maintenance: no drain, no health checks, no counters for sessions and requests."""
    lines: dict[Place, str] = field(default_factory=lambda: {place: _line(place) for place in _configured()})
    """The lines in its configuration, which apply after a reload."""
    refuses_lines: str = ""
    """Why its configuration cannot be changed; empty: it can."""
    process_id: int = 100
    refuses: str = ""
    """The error for every change; empty: none."""
    loses_answers: bool = False
    applies: bool = True
    """Whether a change is carried out although its answer is lost."""

    def add(self, place: Place, address: str, weight: int) -> None:
        """Add a server in maintenance and without a health check."""
        self.admins[place] = Admin.MAINT
        self.sessions[place] = self.requests[place] = self.errors[place] = 0
        self.weights[place], self.addresses[place] = weight, address

    def delete(self, place: Place) -> None:
        """Delete a server."""
        for known in (self.admins, self.sessions, self.weights, self.addresses, self.requests, self.errors):
            known.pop(place, None)
        self.checking.discard(place)


@dataclass(slots=True)
class World(Members):
    """Three application servers, two load balancers with two backends, three members; tests may change all fields."""

    balancers: dict[str, Balancer] = field(default_factory=lambda: {name: Balancer() for name in BALANCERS})
    latency_ms: dict[str, float] = field(default_factory=dict)
    """Latency of the health checks of a server in ms, if not 3 ms."""
    stopped: set[str] = field(default_factory=set)
    """Nodes with a stopped service."""
    will_not_start: set[str] = field(default_factory=set)
    turns_in_s: float = 0.0
    """Seconds for a service to start or stop."""
    sizes: dict[str, Size] = field(default_factory=dict)
    ignores_sizes: set[str] = field(default_factory=set)
    """Nodes that report success for a new size but keep the old one."""
    in_use_bytes: int = 2**30
    kept: Kept = field(default_factory=Kept)
    """The lease and the holds."""
    commands: list[str] = field(default_factory=list)
    """All requested changes, in order."""

    def set_sessions(self, server: str, count: int) -> None:
        """Set the sessions of a server in each backend of each load balancer."""
        for balancer in self.balancers.values():
            balancer.sessions |= {place: count for place in balancer.sessions if place[1] == server}

    def serve(self, server: str, requests: int, errors: int = 0) -> None:
        """Add requests and errors of a server in each backend of each load balancer."""
        for balancer in self.balancers.values():
            for place in balancer.requests:
                if place[1] == server:
                    balancer.requests[place] += requests
                    balancer.errors[place] += errors

    def refuse(self, balancer: str, says: str = "Permission denied") -> None:
        """Refuse every change with this error from now on; empty: accept changes again."""
        self.balancers[balancer].refuses = says

    def lose_answers(self, balancer: str, *, applied: bool) -> None:
        """Lose all answers to changes from now on, whether they are carried out or not."""
        self.balancers[balancer].loses_answers = True
        self.balancers[balancer].applies = applied

    def reload(self, balancer: str) -> None:
        """Restart the load balancer: a new process without the changes made at run time."""
        before = self.balancers[balancer]
        after = Balancer(
            process_id=before.process_id + 1, refuses_in=before.refuses_in, bare=before.bare, lines=before.lines
        )
        for place in set(after.admins) - set(after.lines):
            after.delete(place)
        for place, line in after.lines.items():
            after.add(place, line.split()[2], weight_in(line))
            after.admins[place] = Admin.MAINT if line.endswith(" disabled") else Admin.READY
            after.checking.add(place)
        self.balancers[balancer] = after

    def fail_requests(self, server: str) -> None:
        """Let a server pass its health checks but fail all requests from now on."""
        for balancer in self.balancers.values():
            balancer.failing.add(server)

    def weights(self, server: str) -> set[int]:
        """All weights of the server."""
        return {w for b in self.balancers.values() for (_, name), w in b.weights.items() if name == server}

    def places(self, server: str) -> set[tuple[str, str]]:
        """Load balancer and backend for each entry of the server."""
        return {(n, be) for n, b in self.balancers.items() for be, name in b.admins if name == server}

    def admins(self, server: str) -> set[Admin]:
        """All administrative states of the server."""
        return {a for b in self.balancers.values() for (_, name), a in b.admins.items() if name == server}


def weight_in(line: str) -> int:
    """The weight in a server line of the configuration."""
    return int(line.partition(" weight ")[2].split()[0])


def _line(place: Place) -> str:
    return f"server {place[1]} {address_in_pool(place[1])} {OPTIONS} weight {WEIGHT}"


def address_in_pool(server: str) -> str:
    """The address to which a load balancer sends the requests for a server."""
    return f"{server}:8080"


WORLDS: dict[str, World] = {}
"""The worlds by name, as in cluster files."""


def world(name: str) -> World:
    """The world of that name, created on first use."""
    return WORLDS.setdefault(name, World())


class Port:
    """One port of one world."""

    class Settings(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
        """The settings of any table for this plugin."""

        world: str = "default"

    def __init__(self, settings: Settings, context: Context) -> None:
        self.world = world(settings.world)
        self.name = context.name

    def document(self, view: object) -> tuple[RawDocument, ...]:
        """The observation as a raw document, because a world in memory has no raw answers."""
        text = json_text(msgspec.to_builtins(view, enc_hook=str.__str__))
        return (RawDocument(title=f"state of {self.name}", text=text),)

    async def close(self) -> None:
        """Nothing to close."""
