"""The result of one read of one source; snapshots are merged from these.

Errors are values: a view of something that could not be read has a health and a reason.
"""

from collections.abc import Iterable

from msgspec import field

from console.base.values.immutable import Immutable, Uncompared
from console.base.values.reason import NO_REASON, Reason, WithReasons
from console.cluster.snapshot import (
    Approval,
    Backend,
    BalancerFacts,
    Bar,
    Health,
    Hold,
    Lease,
    Member,
    OldData,
    PeerView,
    PoolMember,
    Probe,
    ReplicaSetFacts,
    ServiceState,
    SetChange,
    Size,
    SpareMember,
    WriteConcern,
)
from console.cluster.snapshot.cluster import PriorityHold
from console.cluster.snapshot.disk import DataDiskUsage
from console.cluster.snapshot.failover import FailoverStatus, StandbyResult
from console.cluster.snapshot.installation import Installation
from console.cluster.snapshot.node import ServicePart, SizeDefinition
from console.cluster.snapshot.past import AutomaticRestart
from console.cluster.snapshot.questions import Inspection


class HealthView(WithReasons, kw_only=True):
    """The result of one application server's own health check."""

    server: str
    health: Health
    reason: Reason = NO_REASON
    latency_ms: Uncompared[float | None] = None
    database: Health | None = None
    """The state of its database connection, as it reports it; None if it does not."""
    error: str = ""
    """The server's own error text in its health answer, masked; empty if it has given none.

    If `reason` repeats it, it must come last, after `; error: `. Reports for other people leave that part out.
    """
    may_be_fault_of_check: bool = False
    """Whether a wrong path, port or protocol would fail in the same way. False if the server itself reports a fault."""


class LogReading(Immutable, kw_only=True):
    """When the counters of a view were taken from access logs, in seconds of the monotonic clock."""

    first_s: float
    latest_s: float
    """The time of the latest reading.

    Several views can have the same counters, because the logs are read less often.
    """


class BalancerView(WithReasons, kw_only=True):
    """Everything from one read of one load balancer."""

    balancer: str
    health: Health
    reason: Reason = NO_REASON
    is_managed: bool = True
    """Whether the plugin reaches the load balancer itself; otherwise it reads the servers."""
    version: str = ""
    uptime_s: Uncompared[int | None] = None
    process_id: int | None = None
    writable: bool | None = None
    writable_reason: str = ""
    """Why this console's connection may not make changes, if known."""
    endpoint: str = ""
    """Where it is controlled, if that belongs to one load balancer only, such as its socket."""
    backends: tuple[str, ...] = ()
    pools: tuple[Backend, ...] = ()
    """The same backends, and how servers join them."""
    servers: tuple[PoolMember, ...] = ()
    facts: BalancerFacts = BalancerFacts()
    log_reading: Uncompared[LogReading | None] = None
    """When the access logs were read; only for bundled plugins, with `facts.is_counted_in_logs`."""

    def twin(self, others: Iterable[BalancerView]) -> str | None:
        """Another load balancer with the same endpoint and backend, so one of them is wrong in the cluster file."""
        for other in others if self.endpoint else ():
            same = other.endpoint == self.endpoint and other.balancer != self.balancer
            if same and set(other.backends) & set(self.backends):
                return other.balancer
        return None


class MemberConfig(Immutable, kw_only=True):
    """One member's entry in the replica set's configuration."""

    address: str
    votes: int = 1
    priority: float = 1.0
    hidden: bool = False
    arbiter: bool = False
    delay_s: int = 0
    newly_added: bool = False
    options: tuple[str, ...] = ()
    """Its other options that differ from the default, in MongoDB's syntax."""

    @property
    def tags(self) -> tuple[tuple[str, str], ...]:
        """(name, value) of each tag among its options."""
        pairs = (option.removeprefix("tags.").partition("=") for option in self.options if option.startswith("tags."))
        return tuple((name, value.strip('"')) for name, _, value in pairs)


class MemberView(Immutable, kw_only=True):
    """One member's own view: of itself, of its peers, and of the configuration it holds.

    `itself` contains what the member reports about itself (state, term, version, sync source …); its votes and
    priority come from `config`. A view with health other than UP carries only its reason.
    """

    address: str
    """The address of the connection."""
    itself: Member
    set_name: str = ""
    peers: tuple[PeerView, ...] = ()
    config: tuple[MemberConfig, ...] = ()
    config_version: int | None = None
    heartbeat_s: float = 2.0
    election_timeout_s: float = 10.0
    operable: bool | None = None
    configurable: bool = True
    """Whether the operator's user may change the configuration of the set."""
    asked: bool = True
    """Whether the first complete read has ended."""
    names: tuple[tuple[str, str], ...] = ()
    """(address in the configuration, another name that the configuration gives the same member: split horizons)."""
    access_control: bool | None = None
    """Whether the member requires a login for commands; None while unknown."""
    write_concern: WriteConcern | None = None
    """The default write concern of the set, if this member could report it."""
    facts: ReplicaSetFacts = ReplicaSetFacts()
    """What this member knows about the whole set."""


class HostView(WithReasons, kw_only=True):
    """The result of one read of a host."""

    node: str
    health: Health
    reason: Reason = NO_REASON
    cpus: int | None = None
    memory_bytes: int | None = None
    memory_used_bytes: Uncompared[int | None] = None
    disk_bytes: int | None = None
    disk_used_bytes: Uncompared[int | None] = None
    data_disk: Uncompared[DataDiskUsage | None] = None
    """The disk of the data directory; None if unknown. It is measured on the host, so also while the member is down."""
    load1: Uncompared[float | None] = None
    cpus_used: Uncompared[float | None] = None
    """CPUs that were busy since the previous read; None if unknown."""
    boot_id: str = ""
    """An ID that changes when the host is rebooted; empty if unknown."""
    instance_id: str = ""
    """An ID that is equal for the nodes of one running system; empty if unknown.

    The console sets it if the shell can tell.
    """


class ServiceView(Immutable, kw_only=True):
    """Whether a node's service runs."""

    node: str
    state: ServiceState
    reason: str = ""
    forbidden: str = ""
    """Why the user may not start and stop it; empty if it may, or if that is unknown."""
    stop_s: float | None = None
    """The service manager's time limit for a stop, if there is one."""
    forced_stop: str = ""
    """What cuts the power of its machine if a stop takes too long; empty: nothing."""
    restarting: bool = False
    """Whether the service has exited, and the service manager will start it again."""
    automatic_restart: AutomaticRestart | None = None
    boot_problem: str = ""
    """Why it would not start at boot; empty if it would, or if that is unknown."""
    boot_fix: str = ""
    """What to do about that on its host."""
    renamed_units: tuple[tuple[str, str], ...] = ()
    """Each of its units that does not exist, with the name that it seems to have now."""
    parts: tuple[ServicePart, ...] = ()
    """Its units or containers, which the steps of a plan name."""


class SizeView(Immutable, kw_only=True):
    """What a node may use, read inside it."""

    node: str
    size: Size | None
    reason: str = ""
    in_use_bytes: Uncompared[int | None] = None
    includes_page_cache: bool = False
    """Whether `in_use_bytes` is that of a whole machine with its page cache.

    The value that is read inside the machine is then preferred.
    """
    cpus_used: Uncompared[float | None] = None
    """CPUs that the node's own service used since the previous read; None if unknown."""
    most: Size = field(default_factory=Size)
    """The largest possible size, if known."""
    live: bool = False
    """Whether a new size takes effect at once, instead of at the next start of the service."""
    forbidden: str = ""
    """Why the user may not change it; empty if it may, or if that is unknown."""
    notes: tuple[str, ...] = ()
    """Sentences for the plan of a resize: what limits the size."""
    irremovable_limits: tuple[str, ...] = ()
    """The fields of `size` that have no limit now, if a limit can later be changed but not removed."""
    definition: SizeDefinition | None = None
    """The files from which the node gets its size again, if any. A resize is refused until they have the new size."""
    subject: str = ""
    """The name of the unit or container that has this size; empty for a whole machine."""
    new_limit_files: tuple[tuple[str, str], ...] = ()
    """The fields of `size` whose first change creates a file that cannot be removed, each with its path."""


class SpareView(Immutable, kw_only=True):
    """The result of one read of a prepared member."""

    itself: SpareMember

    @property
    def name(self) -> str:
        """The node's name."""
        return self.itself.name


class OldDataView(Immutable, kw_only=True):
    """The data that resyncs have moved aside."""

    found: tuple[OldData, ...] = ()
    reason: str = ""


class LeaseView(WithReasons, kw_only=True):
    """The data shared by all consoles in the replica set: lease, holds, barred members, approvals."""

    health: Health
    """UP when it could be read."""
    reason: Reason = NO_REASON
    lease: Lease | None = None
    holds: tuple[Hold, ...] = ()
    bars: tuple[Bar, ...] = ()
    priority_holds: tuple[PriorityHold, ...] = ()
    approvals: tuple[Approval, ...] = ()
    set_change: SetChange | None = None
    expired: Lease | None = None
    """The last lease, if it has expired without a release."""
    is_read_only: bool = False
    """Whether the data was read although `health` is not UP; `reason` then says why this console cannot write it."""


class ResolvedHostsView(Immutable, kw_only=True):
    """Host names as this machine resolves them."""

    addresses: tuple[tuple[str, tuple[str, ...]], ...] = ()
    """(host name, its IP addresses)."""


class StandbysView(WithReasons, kw_only=True):
    """The results of the probes at the own addresses of the load balancers that are up."""

    results: tuple[StandbyResult, ...] = ()
    reason: Reason = NO_REASON
    """Why there are none."""


View = (
    HealthView
    | BalancerView
    | MemberView
    | HostView
    | ServiceView
    | SizeView
    | SpareView
    | OldDataView
    | Inspection
    | LeaseView
    | ResolvedHostsView
    | Probe
    | Installation
    | FailoverStatus
    | StandbysView
)
