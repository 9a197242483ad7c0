"""Application servers, and the load balancers in front of them."""

from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime, timedelta
from functools import cached_property, lru_cache
from operator import attrgetter, is_
from typing import ClassVar

from msgspec import field
from msgspec.structs import replace

from console.base.values.identity_cache import index_by_name
from console.base.values.immutable import Immutable, Uncompared, list_compared_fields
from console.base.values.reason import NO_REASON, Reason, WithReasons
from console.base.values.text import sanitize
from console.cluster.snapshot.bypass import Bypass
from console.cluster.snapshot.failover import FailoverStatus
from console.cluster.snapshot.outcomes import AnswerCounters, Fault, Traffic
from console.cluster.snapshot.states import Admin, Health
from console.cluster.snapshot.traffic import BalancerFacts

STATE_CACHE_SIZE = 10_000


class SavedState(Immutable, kw_only=True):
    """A server in the file from which its load balancer loads states at a reload or a restart."""

    path: str
    admin: Admin | None
    """The state that it then gets; None: the file could not be read."""
    is_foreign: bool = False
    """Whether the site writes this file itself, so that the console does not."""
    problem: str = ""
    """Why the file cannot be read or written; empty: it can."""
    conflict: str = ""
    """A setting of the configuration that the file overrides, with the fix; empty: none."""
    refuses_drain: str = ""
    """Why a drain is left out of the file, where it could do harm; empty: it is saved."""
    refuses_maint: str = ""
    """Why maintenance is left out of the file; empty: it is saved."""
    start_problem: str = ""
    """Why the load balancer cannot start with the file until it is saved again; empty: it can."""

    def explain_refusal(self, admin: Admin) -> str | None:
        """Why this console does not save that state; None if it does."""
        if self.is_foreign:
            return f"it lasts only if the site saves it in {self.path} first"
        return self.problem or {Admin.DRAIN: self.refuses_drain, Admin.MAINT: self.refuses_maint}.get(admin)

    def predict_save(self, admin: Admin) -> SavedState:
        """The file after this console has set that state."""
        if self.is_foreign or self.problem:
            return self
        return replace(self, admin=Admin.READY if self.explain_refusal(admin) else admin, start_problem="")


class PoolMember(Immutable, kw_only=True):
    """One application server's entry in one backend of one load balancer."""

    balancer: str
    backend: str
    server: str
    """The server's name on the load balancer, as its commands use it."""
    admin: Admin
    """The state that it was set to; not one that the load balancer has chosen, see `unresolved` and `state_source`."""
    check: Health
    """The result of the load balancer's health check; UNKNOWN if there is none, DOWN if it was disabled without one."""
    check_says: Uncompared[str]
    """The check result as the load balancer prints it, e.g. `L7OK/200 in 3 ms`."""
    weight: int
    sessions: int | None
    """Current sessions; None if unknown."""
    queue: int
    address: str = ""
    """Where the load balancer connects: `host:port`, an IPv6 address in brackets, or `unix@/path`. Without
    a port if that depends on the client; with a host name if it could not be resolved; empty if unknown."""
    host_name: str = ""
    """The name from which the load balancer resolves that address; empty if there is none, or if unknown."""
    unresolved: bool = False
    """Whether the load balancer has disabled it because it cannot resolve that name."""
    is_slot: bool = False
    """Whether DNS decides which machine this entry stands for. A server that leaves DNS can return in another slot."""
    unpublished: bool = False
    """Whether the load balancer sends no clients to its whole backend."""
    state_source: str = ""
    """The entry whose state this one follows, as `backend/server`; set only while that takes it out of service."""
    sticky: bool = False
    """Whether clients are pinned to their server, by cookie or table, so that a drain does not move them."""
    bypasses: tuple[Bypass, ...] = ()
    """The other ways on which this load balancer sends requests to the server while it is drained."""
    side_effects: tuple[str, ...] = ()
    """Which clients a change of its state moves or cuts off, each as a clause that follows "In BACKEND, "."""
    backup_ending_rule: str = ""
    """The setting that ends the sessions of the backup servers when this server is marked as up; empty: none."""
    maint_ending_rule: str = ""
    """The setting that ends its sessions when it is put into maintenance; empty: none."""
    long_connections: str = ""
    """What its sessions can be if they need not end with an answer: `WebSockets` or `TCP connections`."""
    slow_start_s: float | None = None
    """The time over which its share of the requests rises after maintenance; None if at once, or if unknown."""
    is_starting_slowly: bool = False
    """Whether its share of the requests is still rising."""
    gets_late_requests: bool = False
    """Whether its counter has just shown a new request although it is not ready; set by the console."""
    has_no_clients: bool = False
    """Whether the server should get clients, but its access log shows none, while that of a peer does."""
    unseen_clients_reason: str = ""
    """Why its access log cannot show whether it gets clients, while that of a peer shows some; empty: no doubt."""
    checked: bool = True
    """Whether a health check is configured for this server."""
    can_be_checked: bool = True
    """Whether its load balancer has active health checks at all."""
    is_assumed: bool = False
    """Whether `check` only repeats this console's own health check, because its load balancer is not managed."""
    flag_wait_s: float | None = None
    """How long the load balancer gets to notice a change of the flag on the server; None if the state is not a flag."""
    flag_problem: str = ""
    """Why its flag cannot be read, or else why it cannot be changed; empty: it can."""
    check_reads_body: bool | None = None
    """Whether the check tests more than the status code; None if unknown."""
    retry_interval_s: float | None = None
    """The interval in which a server without a health check gets only one request after a failed connection.

    That lasts until a request succeeds. None if the server is not skipped, or if that is unknown.
    """
    limit: int | None = None
    """The load balancer's limit of sessions for the server."""
    errors: Uncompared[int | None] = 0
    """Failed requests and connections since the load balancer started; None where it does not count them."""
    requests: Uncompared[int | None] = 0
    """Requests since the load balancer started; None where it does not count them."""
    requests_s: Uncompared[float | None] = None
    """Requests per second over the last seconds; None until there are two reads."""
    errors_s: Uncompared[float | None] = None
    """Errors per second over the last seconds."""
    arrivals: Uncompared[int | None] = None
    """The requests that have arrived, counted before their answers; None where that cannot be told from `requests`."""
    answers: Uncompared[AnswerCounters | None] = None
    """The further counters of its answers; None where the load balancer has none."""
    traffic: Uncompared[Traffic | None] = None
    """The outcomes of its recent requests.

    The console sets them from successive reads, like the rates, `fault` and `saturated`.
    """
    fault: Fault | None = None
    saturated: bool = False
    """Whether it has been at its limit of sessions, or has had a queue, for some seconds."""
    dynamic: bool | None = None
    """Whether it was added at run time only, so that it is gone after the next reload; None if unknown."""
    written_weight: int | None = None
    """The weight in the load balancer's configuration, which a reload restores; None: unknown."""
    options: str = ""
    """Its parameters in the load balancer's own syntax, to add it again."""
    refuses_deletion: str = ""
    """Why the load balancer cannot delete it while it runs; empty: it can."""
    is_deleted_by_reload: bool = False
    """Whether only the removal of its line and a reload delete it, although its backend can delete other servers."""
    lost: Admin | None = None
    """The state that it was set to and lost when its load balancer was reloaded."""
    saved: SavedState | None = None
    """Its state in the load balancer's state file; None if no such file applies to it."""
    backup: bool = False
    """Whether it gets clients only when no regular server of the backend is usable."""
    position: int = 0
    """Its place in the load balancer's list of servers: of several backups, the first usable one takes over."""
    stopping: bool = False
    """Whether its health check reports that it must get no new clients, or its `state_source` is drained."""
    agent: bool | None = None
    """Whether an agent on the server may change its state and weight; False if that is disabled now, None without one.
    """
    agent_interval_s: float = 0.0
    """How often its agent is asked."""
    changed_s: Uncompared[int | None] = None
    """Seconds since the last change between up and down."""
    failures: Uncompared[int] = 0
    """How often it went down since the load balancer started; 0 if it never failed a health check."""
    downtime_s: Uncompared[int] = 0
    """The total length of those times."""
    known: bool = True
    """Whether the load balancer answers; otherwise this is its last known state, and does not count as serving."""

    @property
    def serving(self) -> bool:
        """Whether this entry takes new clients; a backup does so when no regular server is usable."""
        usable = self.check is not Health.DOWN and not self.stopping and self.weight > 0
        return self.known and self.admin is Admin.READY and usable and not self.unpublished

    @property
    def is_held_by_agent(self) -> bool:
        """Whether this entry is out of service while its agent decides.

        A console turns the agent off before it sets a state.
        """
        return bool(self.agent) and self.admin is not Admin.READY

    @property
    def lacks_check(self) -> bool:
        """Whether no health check is configured, although its load balancer could have one."""
        return self.can_be_checked and not self.checked

    @property
    def has_flag(self) -> bool:
        return self.flag_wait_s is not None

    @property
    def is_always_ready(self) -> bool:
        """Whether nothing can take it out of service: it gets requests until its load balancer notices a failure."""
        return self.is_assumed and not self.has_flag

    @property
    def saves_state(self) -> bool:
        """Whether this console writes the state file that applies to it."""
        return self.saved is not None and not self.saved.is_foreign and not self.saved.problem

    @property
    def differs_from_saved(self) -> bool:
        """Whether the state file has another state than this entry.

        A state that an agent has requested needs no saving.
        """
        if self.saved is None or self.saved.admin in (None, self.admin):
            return False
        return not (self.agent and self.saved.admin is Admin.READY)

    @property
    def needs_saving(self) -> bool:
        """Whether setting its present state again would correct the state file."""
        return self.saved is not None and self.saved.predict_save(self.admin) != self.saved

    @property
    def is_saved_out_of_service(self) -> bool:
        """Whether a new process takes it out of service, because of a state file that consoles write."""
        return self.saved is not None and not self.saved.is_foreign and self.saved.admin in (Admin.DRAIN, Admin.MAINT)

    @property
    def is_impaired(self) -> bool:
        """Whether this entry fails real requests or cannot take more, whatever its health check reports."""
        return self.fault is not None or self.saturated

    @property
    def state(self) -> str:
        """Short text for a table: `ready/up`, `ready/stopping`, `drain/up (backup, agent check off)`."""
        check = "stopping" if self.stopping else str(self.check)
        applies_by_fact = {
            "backup": self.backup,
            "agent check": self.agent is True,
            "agent check off": self.agent is False,
            "slow start": self.is_starting_slowly,
            "gets requests": self.gets_late_requests,
            "no clients": self.has_no_clients and self.serving,
            "name not resolved": self.unresolved,
            "backend unpublished": self.unpublished,
            "errors": self.fault is Fault.ERRORS,
            "waiting": self.fault is Fault.STALLED,
            "saturated": self.saturated,
        }
        facts = ", ".join(fact for fact, applies in applies_by_fact.items() if applies)
        has_own_check = self.can_be_checked and not self.is_assumed
        state = f"{self.admin}/{check}" if has_own_check or not self.known else str(self.admin)
        return state + (f" ({facts})" if facts else "")


class WrittenLine(Immutable, kw_only=True):
    """A server's line in the load balancer's configuration, in the load balancer's own syntax."""

    max_text_length: ClassVar[int] = 4096
    """The length at which its texts are cut. It is higher than elsewhere, because a plan writes them back."""
    server: str
    line: str
    ready: str
    """The line for a server that is to be ready after a reload."""
    maint: str
    """The line for a server that is to be in maintenance."""
    weighed: str
    """The line with `{weight}` in place of its weight."""
    address: str = ""
    """The address as the line has it; empty if unknown."""
    is_disabled_by_hand: bool = False
    """Whether the line disables the server, but lacks the mark that `maint` has.

    `ready` leaves such a line as it is.
    """
    is_saved_out_of_service: bool = False
    """Whether a stopped load balancer would start with this server out of service, because of its state file."""
    is_backup: bool = False

    @property
    def is_disabled(self) -> bool:
        return self.line == self.maint

    @property
    def is_disabled_by_console(self) -> bool:
        return self.is_disabled and not self.is_disabled_by_hand

    def format_with_weight(self, weight: int) -> str:
        return self.weighed.replace("{weight}", str(weight))

    @property
    def can_be_stored(self) -> bool:
        """Whether a snapshot keeps it unchanged. It would mask a password, and escape what is not printable."""
        return sanitize(self) == self


class UneditableLine(WithReasons, kw_only=True):
    """A server whose line in the load balancer's configuration is unread, not understood, or shared with others."""

    server: str
    reason: Reason
    is_disabled: bool | None = None
    """Whether the next start disables it; None: unknown."""


class StateOverride(Immutable, kw_only=True):
    """What a state file overrules in the line of one server, when the load balancer starts or reloads."""

    server: str
    path: str
    states: tuple[Admin, ...] = ()
    """The states that the line cannot give to the server."""
    weight: int | None = None
    """The weight that the line cannot give to it."""
    port: int | None = None
    """The port that the line has, and the server does not get."""
    is_read: bool = True
    """Whether the file could be read. If not, `states` has all that it may overrule."""


class ServerModel(Immutable, kw_only=True):
    """The settings that a new server gets from one peer. The fields are those of `Backend`."""

    max_text_length: ClassVar[int] = WrittenLine.max_text_length
    server: str
    options: str
    line: str
    closed_line: str


class Backend(WithReasons, kw_only=True):
    """One backend of one load balancer, and how servers are added to it at run time."""

    max_text_length: ClassVar[int] = WrittenLine.max_text_length
    name: str
    unsupported: Uncompared[Mapping[str, str]] = field(default_factory=dict)
    """Why a capability cannot be used here, by its name; the console adds those that the plugin lacks."""
    refuses_servers: str = ""
    """Why no server can be added or deleted at run time; empty: it can."""
    refuses_weights: str = ""
    """Why no weight can be set at run time; empty: it can."""
    refuses_drain: str = ""
    """Why no server can be drained; empty: it can."""
    refuses_ending: str = ""
    """Why the sessions of a server cannot be ended; empty: they can."""
    checks: bool = True
    """Whether a server that joins is health-checked, once that is asked for."""
    agents: bool = False
    """Whether a server that joins has an agent check, which may change its state and weight."""
    all_backups: bool = False
    """Whether all backups take over when no regular server is usable; otherwise only the first one does."""
    lasts: bool = False
    """Whether changes at run time are also written to the configuration, so they survive a reload."""
    forgets_drain: bool = False
    """Whether a drain is not written although `lasts` is set. The addition or deletion of a server is then a reload."""
    options: str = ""
    """Parameters of a new server, in the load balancer's own syntax; `{server}` is replaced with its name."""
    backup_option: str = ""
    """The option that makes a new server a backup when appended to `options` and `line`; empty if there is none."""
    line: str = ""
    """What a server needs in the load balancer's configuration to survive a reload, with `{server}`, `{address}` and
    `{weight}`."""
    closed_line: str = ""
    """The line for a server that a reload adds in maintenance; empty if servers are not changed by a reload."""
    prefers_reload: bool = False
    """Whether a reload is the better way to add a server.

    One that is added at run time then lacks a setting until the next reload, and this console can reload.
    """
    models: tuple[ServerModel, ...] = ()
    """The servers whose settings differ from those in `options` and `line`."""
    host_pattern: str = "{server}"
    """The usual host name of a server, for `{host}` in `options` and `line` if its own is not known."""
    needs_ip: bool = False
    """Whether a server that is added at run time needs an IP address, because its name is not resolved."""
    notes: tuple[str, ...] = ()
    """Notes for the operator on servers that are added."""
    refuses_lines: Reason = Reason("its configuration cannot be read")
    """Why no line of its configuration can be written; empty: it can."""
    written: tuple[WrittenLine, ...] = ()
    """Every server's line in the configuration, where it can be written."""
    uneditable: tuple[UneditableLine, ...] = ()
    """The other servers that the configuration has, or may have."""
    overrides: tuple[StateOverride, ...] = ()
    missing: tuple[str, ...] = ()
    """Configured servers that were deleted at run time: the next reload adds them again."""
    free_slots: tuple[str, ...] = ()
    """The entries that wait for an address from DNS."""
    closed_slots: tuple[str, ...] = ()
    """The free slots that have kept the drain or maintenance of their last server, and pass it on to the next one."""
    has_vacated_slot: bool = False
    """Whether a free slot is known to have had a server."""

    def options_of(self, server: str, host: str = "") -> str:
        """The parameters with which a server of that name is added."""
        return self._insert_names(self.options, server, host)

    def follow_model(self, server: str) -> Backend:
        """The backend as it adds a server with the settings of that one."""
        model = next((model for model in self.models if model.server == server), None)
        return replace(self, options=model.options, line=model.line, closed_line=model.closed_line) if model else self

    def line_written(self, server: str) -> WrittenLine | None:
        """The line of that server in the configuration, or None where it has none."""
        return next((written for written in self.written if written.server == server), None)

    def find_uneditable_line(self, server: str) -> UneditableLine | None:
        return next((line for line in self.uneditable if line.server == server), None)

    def find_override(self, server: str) -> StateOverride | None:
        return next((override for override in self.overrides if override.server == server), None)

    def line_of(self, server: str, address: str, weight: int, host: str = "") -> str:
        """The server's line for the configuration."""
        return (
            self._insert_names(self.line, server, host).replace("{address}", address).replace("{weight}", str(weight))
        )

    def _insert_names(self, text: str, server: str, host: str) -> str:
        """Fill in `{host}` and `{server}`. Without a full host name, the server is taken to be named like its peers."""
        if "." not in host:
            host = self.host_pattern.replace("{server}", host or server)
        return text.replace("{host}", host).replace("{server}", server)


class PoolChanges(Immutable, kw_only=True):
    """The names of the servers that the team has changed, as far as its shared runs show that."""

    added: tuple[str, ...] = ()
    removed: tuple[str, ...] = ()
    reweighted: tuple[str, ...] = ()


def sum_sessions(entries: Iterable[PoolMember]) -> int | None:
    """Return the sessions of all these entries together; None if those of any entry are unknown."""
    counts = [entry.sessions for entry in entries]
    return None if None in counts else sum(count or 0 for count in counts)


def compute_response_ms(entries: Iterable[PoolMember]) -> float | None:
    """The mean time in which the clients of these entries are answered; None if it is not measured."""
    timed = [entry.traffic for entry in entries if entry.known and entry.traffic and entry.traffic.timed]
    return sum(part.total_response_ms for part in timed) / sum(part.timed for part in timed) if timed else None


class AppServer(WithReasons, kw_only=True):
    """One application server: its own health check, and its entry on every load balancer."""

    name: str
    address: str
    domain: str = ""
    health: Health = Health.UNKNOWN
    reason: Reason = NO_REASON
    latency_ms: Uncompared[float | None] = None
    age_s: Uncompared[float | None] = None
    """Seconds since its own health check was last read; None if never."""
    poll_interval_s: Uncompared[float] = 0.0
    """The longest interval at which it is read, in seconds: longer if there are many servers."""
    database_health: Health | None = None
    """The state of its database connection, as it reports it; None if it does not."""
    health_error: str = ""
    """The server's own error text in its health answer, masked; empty if it has given none."""
    entries: tuple[PoolMember, ...] = ()

    @property
    def is_serving(self) -> bool:
        """Whether the server passes its own health check, and answers the clients of at least one load balancer."""
        serving = [entry for entry in self.entries if entry.serving]
        return self.health is Health.UP and bool(serving) and not any(e.fault or e.has_no_clients for e in serving)

    @property
    def has_no_clients(self) -> bool:
        """Whether it seems to be in service, but its load balancer sends the clients only to its peers."""
        return self.health is Health.UP and any(entry.serving and entry.has_no_clients for entry in self.entries)

    @property
    def unseen_clients_reason(self) -> str | None:
        """Why it is unknown whether this server in service gets clients, as its peers do; None: no doubt."""
        reasons = (entry.unseen_clients_reason for entry in self.entries if entry.serving)
        return next(filter(None, reasons), None) if self.health is Health.UP else None

    @property
    def has_flag(self) -> bool:
        """Whether a flag on it takes it out of a load balancer that is not managed."""
        return any(entry.has_flag for entry in self.entries)

    @property
    def is_always_ready(self) -> bool:
        """Whether nothing can take it out of service: its load balancer is not managed, and it has no flag."""
        return any(entry.is_always_ready for entry in self.entries)

    @property
    def is_held_by_agent(self) -> bool:
        """Whether it is out of service only where its agent decides, which would repeat its request after a `ready`."""
        closed = [entry for entry in self.known_pool_entries if entry.admin is not Admin.READY]
        return bool(closed) and all(entry.is_held_by_agent for entry in closed)

    @property
    def known_pool_entries(self) -> list[PoolMember]:
        """The server's entries on the load balancers that answer."""
        return [entry for entry in self.entries if entry.known]

    @property
    def entries_disabled_by_balancer(self) -> list[PoolMember]:
        """The entries that stay out of service even if this server is made ready everywhere."""
        own = {(entry.balancer, f"{entry.backend}/{entry.server}") for entry in self.entries}
        return [
            entry
            for entry in self.known_pool_entries
            if entry.unresolved
            or entry.unpublished
            or (entry.state_source and (entry.balancer, entry.state_source) not in own)
        ]

    @property
    def sessions(self) -> int | None:
        """Sessions on all load balancers and backends; None if one of them is unknown."""
        return sum_sessions(self.entries)

    @property
    def response_ms(self) -> float | None:
        """The response time for clients; `latency_ms` is that of the health check."""
        return compute_response_ms(self.entries)

    @property
    def admin_states(self) -> frozenset[Admin]:
        """The server's administrative states; more than one means that the load balancers differ."""
        return frozenset(entry.admin for entry in self.entries)


class Balancer(WithReasons, kw_only=True):
    """One load balancer process."""

    name: str
    plugin: str = ""
    is_managed: bool = True
    """Whether this console can read and change it. If not, the health UP only means that its entries count."""
    address: str = ""
    domain: str = ""
    health: Health = Health.UNKNOWN
    reason: Reason = NO_REASON
    version: str = ""
    uptime_s: Uncompared[int | None] = None
    process_id: int | None = None
    """The ID of its process. A new one means a restart or a reload, in which changes made at run time are lost."""
    reloads: int = 0
    """Reloads and restarts since this console started."""
    writable: bool | None = None
    """Whether this console's connection may make changes; None if unknown."""
    read_only_reason: str = ""
    backend_names: tuple[str, ...] = field(default=(), name="backends")
    pools: tuple[Backend, ...] = ()
    """The same backends, and how servers join them."""
    facts: BalancerFacts = BalancerFacts()
    failover: FailoverStatus | None = None
    """The state of its virtual addresses; None if the cluster file gives it none."""
    age_s: Uncompared[float | None] = None

    @property
    def accepts_clients(self) -> bool:
        """Whether it may accept clients: it is not known to be down, or to have a closed or full frontend."""
        return self.health is not Health.DOWN and not any(route.is_blocking_clients for route in self.facts.frontends)

    @property
    def can_take_over(self) -> bool:
        """Whether it accepts clients, and its host has or would take their virtual addresses, and would serve them."""
        return self.accepts_clients and (self.failover is None or self.failover.can_take_over)

    def find_backend(self, backend: str) -> Backend | None:
        return index_by_name(self.pools).get(backend)

    @property
    def has_free_slots(self) -> bool:
        return any(pool.free_slots for pool in self.pools)

    def find_start_time(self, now: datetime) -> datetime | None:
        """Return when the load balancer started; None if unknown.

        The result lies between 1970 and now, because a damaged answer can have any uptime.
        """
        if self.uptime_s is None:
            return None
        uptime_s = min(max(0, self.uptime_s), now.timestamp())
        return now - timedelta(seconds=uptime_s + (self.age_s or 0.0))


_IGNORED_FIELDS = {"server", "address", "host_name", "position", "options", "sessions", "queue"}
"""Fields that differ between servers in the same state. Every other compared field is part of the state."""
_get_entry_state = attrgetter(*(name for name in list_compared_fields(PoolMember) if name not in _IGNORED_FIELDS))


class ServerPoolEntries(tuple[PoolMember, ...]):
    """The entries of one server in all pools; their state is determined only once."""

    @cached_property
    def state_key(self) -> object:
        return _intern_state(tuple(map(_get_entry_state, self)))


def reuse_unchanged_entries(before: tuple[PoolMember, ...], entries: Sequence[PoolMember]) -> ServerPoolEntries:
    """The new entries of a server; if they equal the previous ones, their cached state is kept."""
    if not isinstance(before, ServerPoolEntries) or len(before) != len(entries):
        return ServerPoolEntries(entries)
    if all(map(is_, before, entries, strict=True)):
        return before
    after = ServerPoolEntries(entries)
    if "state_key" in vars(before) and after == before:
        vars(after)["state_key"] = before.state_key
    return after


def get_pool_state_key(entries: Sequence[PoolMember]) -> object:
    """Return a key for the state of a server's entries.

    Entries that differ only in the server's name and address, and in numbers, get the same object.
    """
    return entries.state_key if isinstance(entries, ServerPoolEntries) else ServerPoolEntries(entries).state_key


@lru_cache(maxsize=STATE_CACHE_SIZE)
def _intern_state(_: tuple[object, ...]) -> object:
    """Return one object for each distinct state, which is faster to compare than the state itself."""
    return object()
