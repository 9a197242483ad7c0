"""The state of a cluster in memory, shared by all ports of one world; tests cause faults through its methods."""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

import msgspec

from console.api import Admin, Clue, Context, LogEntry, RawDocument, Refused, Size, Verification
from console.internal_api import Kernels
from plugins._shared.text import format_json

from .election import VrrpElection
from .lease import LeaseStore
from .members import ReplicaSetState

STICKY_BY_BACKEND = {"app": False, "web": True}
"""Whether clients stick to a server, by backend."""
APP_SERVER_NAMES = ("app1", "app2", "app3")
SPARE_SERVERS = ("app4",)
"""Healthy servers that are not in any backend at first."""
BALANCERS = ("lb1", "lb2")
SERVER_OPTIONS = "check inter 500ms fall 2 rise 2"
DISABLED_MARK = " # disabled by Watchkeeper"

BackendServerKey = tuple[str, str]
"""The names of a backend and of a server."""
INITIAL_LINES = {
    (backend, server): f"server {server} {server}:8080 {SERVER_OPTIONS} weight 100"
    for backend in STICKY_BY_BACKEND
    for server in APP_SERVER_NAMES
}


@dataclass(slots=True)
class Balancer:
    """One load balancer: its state, and its faults."""

    admin_states: dict[BackendServerKey, Admin] = field(default_factory=dict)
    sessions: dict[BackendServerKey, int] = field(default_factory=dict)
    weights: dict[BackendServerKey, int] = field(default_factory=dict)
    addresses: dict[BackendServerKey, str] = field(default_factory=dict)
    requests: dict[BackendServerKey, int] = field(default_factory=dict)
    errors: dict[BackendServerKey, int] = field(default_factory=dict)
    pool_member_overrides: dict[BackendServerKey, dict[str, Any]] = field(default_factory=dict)
    """Values for any other fields of a server's `PoolMember`, such as `limit`."""
    health_checked_servers: set[BackendServerKey] = field(default_factory=set)
    """The servers with a health check."""
    servers_failing_requests: set[str] = field(default_factory=set)
    """Servers that fail requests although their health checks pass."""
    before_command_hook: Callable[[str], None] = lambda command: None
    """Called with every command before it runs; may refuse it, or cause a fault at that moment."""
    refusal_reason_by_backend: dict[str, str] = field(default_factory=dict)
    """Why a backend accepts no changes of servers and weights."""
    supports_only_maint: bool = False
    """Whether it supports only maintenance: no drain, no health checks, no counters for sessions and requests."""
    config_lines: dict[BackendServerKey, str] = field(default_factory=INITIAL_LINES.copy)
    """The lines in its configuration, which apply after a reload."""
    config_read_only_reason: str = ""
    """Why its configuration cannot be changed; empty: it can."""
    config_error: str = ""
    """Why its configuration cannot be loaded; empty: it can."""
    process_id: int = 100
    refusal_reason: str = ""
    """The error for every change; empty: none."""
    drops_responses: bool = False
    applies_change_if_response_lost: bool = True
    """Whether a change is carried out although its answer is lost."""

    def __post_init__(self) -> None:
        """Load the configuration."""
        for entry, line in self.config_lines.items():
            self.add(entry, line.split()[2], parse_weight(line))
            self.admin_states[entry] = Admin.MAINT if " disabled" in line else Admin.READY
            self.health_checked_servers.add(entry)

    def add(self, entry: BackendServerKey, address: str, weight: int) -> None:
        """Add a server in maintenance and without a health check."""
        self.admin_states[entry] = Admin.MAINT
        self.sessions[entry] = 0
        self.requests[entry] = 0
        self.errors[entry] = 0
        self.weights[entry] = weight
        self.addresses[entry] = address

    def delete(self, entry: BackendServerKey) -> None:
        for table in (self.admin_states, self.sessions, self.weights, self.addresses, self.requests, self.errors):
            table.pop(entry, None)
        self.pool_member_overrides.pop(entry, None)
        self.health_checked_servers.discard(entry)


@dataclass(slots=True)
class World(ReplicaSetState):
    """Three application servers, two load balancers with two backends, three members; tests may change all fields."""

    balancers: dict[str, Balancer] = field(default_factory=lambda: {name: Balancer() for name in BALANCERS})
    vrrp_election: VrrpElection = field(default_factory=VrrpElection)
    check_latency_ms: dict[str, float] = field(default_factory=dict)
    """Latency of the health checks of a server in ms, if not 3 ms."""
    stopped_nodes: set[str] = field(default_factory=set)
    """Nodes with a stopped service."""
    silent_hosts: set[str] = field(default_factory=set)
    """Nodes whose host does not answer when it is read."""
    unstartable_nodes: set[str] = field(default_factory=set)
    damaged_members: set[str] = field(default_factory=set)
    """Members that exit at each start, until their data is moved aside."""
    restarting_nodes: set[str] = field(default_factory=set)
    """Stopped nodes that their service manager keeps trying to start, until it gets a command."""
    node_by_service: dict[str, str] = field(default_factory=dict)
    """The node that a service really runs, if it is not its own."""
    can_verify_services: bool = True
    """Whether the tests before a stop are permitted."""
    config_error_by_node: dict[str, str] = field(default_factory=dict)
    """Why a member or an application server would not start with its configuration."""
    kernels_by_node: dict[str, Kernels] = field(default_factory=dict)
    nodes_with_closed_folder: set[str] = field(default_factory=set)
    nodes_with_manual_mount: set[str] = field(default_factory=set)
    """Nodes whose data would not be mounted at the next boot."""
    service_start_stop_delay_s: float = 0.0
    """Seconds for a service to start or stop."""
    sizes: dict[str, Size] = field(default_factory=dict)
    nodes_ignoring_resize: set[str] = field(default_factory=set)
    """Nodes that report success for a new size but keep the old one."""
    supports_live_resize: bool = False
    used_memory_bytes: int = 2**30
    lease_store: LeaseStore = field(default_factory=LeaseStore)
    written_collections: set[str] = field(default_factory=set)
    """The collections to which a background task keeps writing."""
    command_log: list[str] = field(default_factory=list)
    """All requested changes, in order."""
    log_entries: dict[str, list[LogEntry]] = field(default_factory=dict)
    """The log of each node, in the order in which it was written."""
    log_problems: dict[str, str] = field(default_factory=dict)
    """Why the logs of a node cannot be read."""
    log_reads: list[str] = field(default_factory=list)
    """The nodes whose logs were requested, in order."""
    clues: dict[str, list[Clue]] = field(default_factory=dict)
    """The clues of each node."""

    def set_sessions(self, server: str, count: int) -> None:
        """Set the sessions of a server in each backend of each load balancer."""
        for balancer in self.balancers.values():
            balancer.sessions |= {entry: count for entry in balancer.sessions if entry[1] == server}

    def add_requests(self, server: str, requests: int, errors: int = 0) -> None:
        """Add requests and errors of a server in each backend of each load balancer."""
        for balancer in self.balancers.values():
            for entry in balancer.requests:
                if entry[1] == server:
                    balancer.requests[entry] += requests
                    balancer.errors[entry] += errors

    def refuse_changes(self, balancer: str, message: str = "Permission denied") -> None:
        """Refuse every change with this error from now on; empty: accept changes again."""
        self.balancers[balancer].refusal_reason = message

    def drop_responses(self, balancer: str, *, applied: bool) -> None:
        """Lose all answers to changes from now on, whether they are carried out or not."""
        self.balancers[balancer].drops_responses = True
        self.balancers[balancer].applies_change_if_response_lost = applied

    def reload(self, balancer: str) -> None:
        """Restart the load balancer: a new process without the changes made at run time."""
        before = self.balancers[balancer]
        self.balancers[balancer] = Balancer(
            process_id=before.process_id + 1,
            refusal_reason_by_backend=before.refusal_reason_by_backend,
            supports_only_maint=before.supports_only_maint,
            config_read_only_reason=before.config_read_only_reason,
            config_lines=before.config_lines,
        )

    def fail_requests(self, server: str) -> None:
        """Let a server pass its health checks but fail all requests from now on."""
        for balancer in self.balancers.values():
            balancer.servers_failing_requests.add(server)

    def get_weights(self, server: str) -> set[int]:
        return {w for b in self.balancers.values() for (_, name), w in b.weights.items() if name == server}

    def get_pool_entries(self, server: str) -> set[tuple[str, str]]:
        """Load balancer and backend for each entry of the server."""
        return {(n, be) for n, b in self.balancers.items() for be, name in b.admin_states if name == server}

    def get_admin_states(self, server: str) -> set[Admin]:
        return {a for b in self.balancers.values() for (_, name), a in b.admin_states.items() if name == server}


def parse_weight(line: str) -> int:
    return int(line.partition(" weight ")[2].split()[0])


WORLDS_BY_NAME: dict[str, World] = {}
"""The worlds by name, as in cluster files."""


def world(name: str) -> World:
    """The world of that name, created on first use."""
    if name not in WORLDS_BY_NAME:
        WORLDS_BY_NAME[name] = World()
    return WORLDS_BY_NAME[name]


class MemoryPort:
    """The base of all ports of a simulated cluster."""

    class Settings(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
        """The settings of any table for this plugin."""

        world: str = "default"

    def __init__(self, settings: Settings, context: Context) -> None:
        self.world = world(settings.world)
        self.name = context.name

    def to_raw_documents(self, view: object) -> tuple[RawDocument, ...]:
        """The observation as a raw document, because a world in memory has no raw answers."""
        text = format_json(msgspec.to_builtins(view, enc_hook=str.__str__))
        return (RawDocument(title=f"state of {self.name}", text=text),)

    async def verify_configuration(self, node: str) -> Verification:
        if not self.world.can_verify_services:
            raise Refused("Permission denied")
        balancer = self.world.balancers.get(node)
        error = balancer.config_error if balancer else self.world.config_error_by_node.get(node)
        return Verification(not error, error or "valid")

    async def close(self) -> None:
        """Nothing to close."""
