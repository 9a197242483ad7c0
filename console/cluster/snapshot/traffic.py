"""The evidence on requests: what the load balancers count, what probes get, and the peak load."""

from datetime import datetime
from enum import StrEnum

from msgspec import field

from console.base.values.identity_cache import index_by_name
from console.base.values.immutable import Immutable, Uncompared
from console.base.values.reason import NO_REASON, Reason, ReasonCode, WithReasons
from console.cluster.snapshot.outcomes import AnswerCounters, Fault, Traffic
from console.cluster.snapshot.service import SuccessState

MIN_PEAK_WINDOW_S = 60.0
"""The shortest time of observation after which a peak load is reliable."""


class Slowdown(Immutable, kw_only=True):
    """A state in which most answers of a backend, or for a probe, take far longer than they did before."""

    response_ms: Uncompared[float] = 0.0
    """The mean time of the slow answers."""
    usual_ms: Uncompared[float] = 0.0
    is_harmful: bool = False
    """Whether the answers take so long that clients begin to give up."""
    wait_ages_s: Uncompared[tuple[float, float] | None] = None
    """How long before the reading clients began to wait for seconds, and when the last of them got its answer."""


class Route(Immutable, kw_only=True):
    """One frontend, or one backend as a whole. Its counters include the answers of the load balancer itself."""

    name: str
    closed: bool = False
    """Whether it does not listen for clients."""
    has_response_counters: bool = True
    """Whether every error is counted.

    It is False if only connections are counted, or if the access log of a server is not counted.
    """
    sessions: Uncompared[int | None] = None
    highest_sessions: Uncompared[int | None] = None
    """The most sessions that a backend has had at once since the load balancer started; None if not counted."""
    limit: Uncompared[int | None] = None
    """Its current limit of sessions."""
    reached_rate_limit: Uncompared[int | None] = None
    """Its limit of new sessions per second, if that holds clients back now."""
    queue: Uncompared[int] = 0
    requests: Uncompared[int | None] = None
    """This field and the following ones are as in `PoolMember`."""
    errors: Uncompared[int | None] = None
    arrivals: Uncompared[int | None] = None
    answers: Uncompared[AnswerCounters | None] = None
    requests_s: Uncompared[float | None] = None
    errors_s: Uncompared[float | None] = None
    traffic: Uncompared[Traffic | None] = None
    fault: Fault | None = None
    saturated: bool = False
    probe_traffic: Uncompared[Traffic | None] = None
    """The part of a backend's `traffic` that the consoles' probes have caused. The rates are without it."""
    slowdown: Slowdown | None = None
    """The slowdown of a backend; set by the console. It is no `fault`, because every request is answered."""
    may_be_slow: bool = False
    """Whether a backend's requests take seconds, and this console is too new to tell a slowdown from a few exports."""

    @property
    def is_slow(self) -> bool:
        return self.slowdown is not None

    @property
    def is_blocking_clients(self) -> bool:
        """Whether new clients are refused, or have to wait."""
        return self.closed or self.saturated


class BalancerFacts(Immutable, kw_only=True):
    """What a plugin reports about a load balancer as a whole; a new field reaches the snapshot by itself."""

    frontends: tuple[Route, ...] = ()
    """The frontends that lead to the backends of this cluster."""
    backends: tuple[Route, ...] = ()
    """The counters of each backend. If a plugin reports none, they are the sums of the servers."""
    needs_more_readings: bool = field(name="pending", default=False)
    """Whether the next reads may show a fault of a frontend, backend or server; set by the console."""
    worker_id: Uncompared[int | None] = None
    """A number that each reload changes; only needed if the process ID stays."""
    config_problem: str = ""
    """Why the last read of its configuration file has failed; what comes from that file is then old or missing."""
    worker_uptime_s: Uncompared[int | None] = None
    """Seconds since the last reload; only needed if a reload does not reset the uptime."""
    reload_limit: str = ""
    """The setting, with its time, that ends the connections from before a reload; empty: none is known."""
    reloads_for_changes: bool = False
    """Whether each change of a server's state, weight or presence is a reload."""
    is_counted_in_logs: bool = False
    """Whether its counters are from the servers' access logs.

    These lack its own errors, and the probes of all consoles.
    """
    log_problem: Uncompared[str] = ""
    """Why the access log of a server in service is not counted; empty if all are, or if none is needed."""

    @property
    def has_response_counters(self) -> bool:
        """Whether every failed answer would be counted."""
        has_own = bool(self.backends) and not self.is_counted_in_logs
        return has_own and all(backend.has_response_counters for backend in self.backends)

    def find_backend(self, name: str) -> Route | None:
        """The backend of that name, or None."""
        return index_by_name(self.backends).get(name)


class ProbeFailure(StrEnum):
    """Why a request of a probe failed."""

    UNREACHED = "unreached"
    """There was no answer, which may be a problem of this machine only."""
    ERROR = "error"
    """The answer was a server error, or not the expected one."""
    EXPIRED = "expired"
    """The certificate has expired."""


class ErrorPage(Immutable, kw_only=True):
    """An answer to a probe that says more than its status."""

    status: int
    title: str = ""
    retry_after: str = ""

    def describe(self) -> str:
        """`HTTP 503, "Down for maintenance", Retry-After: 60`."""
        details = self.title and f'"{self.title}"', self.retry_after and f"Retry-After: {self.retry_after}"
        return ", ".join((f"HTTP {self.status}", *filter(None, details)))


class Probe(WithReasons, kw_only=True):
    """What this console gets at an address that clients use."""

    name: str
    balancer: str = ""
    """The load balancer whose own address it is; empty for an address of the whole site."""
    result: SuccessState = SuccessState.NOT_MEASURED
    failure: ProbeFailure | None = None
    reason: Uncompared[Reason] = NO_REASON
    certificate_expires_at: datetime | None = None
    latency_ms: Uncompared[float | None] = None
    traffic: Uncompared[Traffic] = Traffic()
    sent_requests: Uncompared[int] = field(name="sent", default=0)
    """Requests since this console started, without those whose failure it may have caused itself."""
    has_local_timeout: bool = False
    """Whether the result is "not measured" because this console did not run on time."""
    totals: Uncompared[Traffic] = Traffic()
    """The sent requests that were answered or given up, which the load balancers have counted too."""
    outcomes: Uncompared[Traffic] = Traffic()
    """Successes and failures as a client sees them, since the address first answered."""
    age_s: Uncompared[float | None] = None
    slowdown: Slowdown | None = None
    page: Uncompared[ErrorPage | None] = None
    """The answer of its latest failure."""
    setup_fix: str = ""
    """The setting without which it has never been able to verify the site's certificate; empty: it lacks none."""

    @property
    def has_wrong_answer(self) -> bool:
        """Whether a running program has taken the connection, and failed its TLS or its request."""
        if self.failure is ProbeFailure.UNREACHED:
            return self.reason.code is ReasonCode.TLS
        return self.failure is not None

    @property
    def has_definite_failure(self) -> bool:
        """Whether something has rejected the probe, or answered wrongly.

        A busy console can cause a timeout, but not this.
        """
        is_refused = self.reason.code is ReasonCode.CONNECTION_REFUSED
        return self.has_wrong_answer or (self.failure is ProbeFailure.UNREACHED and is_refused)

    @property
    def is_answered_as_usual(self) -> bool:
        """Whether the probe succeeds, or is refused as it always was.

        The address then works, whatever clients get there.
        """
        return self.result is SuccessState.YES or (self.failure is None and self.traffic.succeeded > 0)


class ServerLoad(Immutable, kw_only=True):
    """The highest load seen on one application server."""

    server: str
    peak_requests_per_s: float | None = None
    """The highest rate of requests; None if no rate was seen."""
    peak_sessions: int | None = None
    """The most sessions at once; None if their number was never known."""


class BackendLoad(Immutable, kw_only=True):
    """The highest load of one backend on one load balancer."""

    balancer: str
    backend: str
    peak_sessions: int
    """The most sessions at once, including those that wait in a queue."""


class DiskGrowth(Immutable, kw_only=True):
    """How fast the data disk of a member fills."""

    member: str
    bytes_per_day: float
    span_s: float
    """The time between the first and the last reading."""


class Load(Immutable, kw_only=True):
    """The load of all load balancers together while this console was running."""

    window_s: float = 0.0
    """Seconds of observation; a peak over a few seconds is not reliable."""
    requests_per_s: float | None = None
    """The present rate of requests; None until there are two reads."""
    errors_per_s: float | None = None
    peak_requests_per_s: float | None = None
    peak_sessions: int | None = None
    """The highest number at once, read every few seconds; None if it was never known."""
    servers: tuple[ServerLoad, ...] = ()
    backends: tuple[BackendLoad, ...] = ()
    """The load of each backend whose sessions are counted; known from the first reading on."""
    disk_growth_rates: tuple[DiskGrowth, ...] = field(default=(), name="disks")
    """How fast the data disks fill. The rates come from a recording, and are only used for advice."""

    @property
    def max_server_requests_per_s(self) -> float | None:
        """The highest requests per second seen on one server."""
        peaks = [server.peak_requests_per_s for server in self.servers if server.peak_requests_per_s is not None]
        return max(peaks, default=None)
