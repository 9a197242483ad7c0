"""What clients got between two moments: the one before-and-after value of runs, drills and runbooks."""

from collections.abc import Iterator, Sequence

from msgspec import field
from msgspec.structs import replace

from console.base.values.duration import format_rounded_duration, format_short_duration
from console.base.values.immutable import Immutable
from console.base.values.text import join_names, pluralize
from console.cluster.availability.backlog import count_open
from console.cluster.availability.requests import has_undecided_refusals
from console.cluster.availability.returned_server import MIN_OPEN_REQUESTS
from console.cluster.routing.virtual_addresses import list_virtual_addresses
from console.cluster.snapshot import Balancer, Health, PoolMember, Snapshot, Traffic
from console.cluster.snapshot.outcomes import add_up

LOST_CONNECTIONS = "lost any open connections"


class ServiceReading(Immutable, kw_only=True):
    """The counters and the Primary at one moment. Runbooks store it."""

    totals: Traffic | None = None
    """The requests since the console started; None if no load balancer counts answers."""
    missing_data_notes: tuple[str, ...] = field(default=(), name="uncounted")
    primary: str = ""
    term: int | None = None
    primary_gap_s: float | None = field(default=None, name="gap_s")
    probes_succeeded: int = 0
    probes_failed: int = 0
    """The requests of this console to the addresses of the whole site, since it started."""
    holder_by_address: dict[str, str] = field(default_factory=dict)
    """The virtual addresses that exactly one host has."""
    waiting_count: int = field(default=0, name="waiting")
    """The requests that wait unusually long. They are not in `totals` yet."""
    left_open_count: int = field(default=0, name="open")
    """The requests that are open on servers which get no new ones."""
    has_undecided_refusals: bool = field(default=False, name="undecided")

    def count_waiting(self, earlier_count: int) -> int:
        """The requests that wait now, if so many did at the reading before.

        Soon after a server was taken out, its counters show nothing unusual, but its requests wait until they end.
        """
        return max(self.waiting_count, min(earlier_count, self.left_open_count))


class PrimaryChange(Immutable, kw_only=True):
    """A new Primary, or the same one in a new term."""

    old_primary: str
    new_primary: str
    term: int
    time_without_primary_s: float | None
    """Time without a Primary, as measured by the console; None: not measured."""

    @property
    def summary(self) -> str:
        change = f"Primary is {self.new_primary or 'none'} in term {self.term}, was {self.old_primary or 'none'}"
        gap_s = self.time_without_primary_s
        return f"{change}; no Primary for {'an unknown time' if gap_s is None else format_short_duration(gap_s)}"


class SlowPeriod(Immutable, kw_only=True):
    """The time in which requests were clearly slower than before."""

    duration_s: float
    response_ms: float
    """The mean in that time."""
    usual_ms: float
    is_from_probe: bool = False

    @property
    def summary(self) -> str:
        subject = "test requests to the site" if self.is_from_probe else "requests"
        mean = format_short_duration(self.response_ms / 1000)
        usual = format_short_duration(max(1.0, self.usual_ms) / 1000)
        duration = format_rounded_duration(self.duration_s)
        return f"{subject} were slower for about {duration}: {mean} on average instead of {usual}"


class ClientImpact(Immutable, kw_only=True):
    """The outcomes of requests and the pause of writes in a period."""

    requests: Traffic | None = None
    """The requests that clients sent in the period; None if they were not counted."""
    missing_data_notes: tuple[str, ...] = ()
    """What `requests` does not include, and why."""
    election: PrimaryChange | None = None
    time_without_primary_s: float = 0.0
    """The longest time in which no member accepted writes. A step-down that fails has one too, but no election."""
    write_failure: str = ""
    """Why writes failed for another reason, and whether they still do, as a clause."""
    write_gap_s: float | None = None
    """The longest time between two test writes; None without them."""
    probes: Traffic = Traffic()
    """The requests of this console. They also show failures that no load balancer counts, such as those of TLS."""
    outage: str = ""
    """Why no request could succeed for some of the time. Clients that reach no load balancer are in no counter."""
    ended_sessions: tuple[str, ...] = ()
    """Clauses on the sessions that the change has ended. A load balancer need not count these as failures."""
    proof_note: str = ""
    """Why it is not proved that clients are served at the end of the period."""
    slow_period: SlowPeriod | None = None
    """The time in which requests were clearly slower; None if none was measured."""

    @property
    def has_traffic(self) -> bool:
        return bool(self.requests and (self.requests.answered or self.requests.waiting))

    @property
    def write_pause_s(self) -> float | None:
        """How long writes paused; None if there was always a Primary, or if it is unknown.

        Without `write_gap_s` it is a lower bound: clients waited longer.
        """
        if self.time_without_primary_s:
            return self.write_gap_s or self.time_without_primary_s
        return (self.write_gap_s or self.election.time_without_primary_s) if self.election else None

    def with_waiting(self, count: int) -> ClientImpact:
        """The same period, with so many requests that still wait at its end."""
        return replace(self, requests=replace(self.requests, waiting=count)) if self.requests else self

    def describe(self) -> str:
        """Return a text such as `Clients: 3 of 41 requests failed`; empty if there is nothing to report."""
        return f"Clients: {self.summary}" if self.summary else ""

    @property
    def summary(self) -> str:
        return "; ".join(self._list_parts())

    def _list_parts(self) -> Iterator[str]:
        yield from self.ended_sessions
        counted = ""
        if self.requests and self.has_traffic:
            waiting = self.requests.waiting
            counted = self.requests.describe(has_uncounted_failures=bool(self.ended_sessions or waiting))
            counted += f", {waiting} still waiting" if waiting else ""
        if self.outage and not (self.probes.failed or (self.requests and self.requests.failed)):
            failure = f"not served for a time ({self.outage})"
            counted = f"{failure}; in the counters: {counted}" if counted else failure
        if requests := add_probe_failures(counted, self.requests or Traffic(), self.probes):
            yield requests
        if self.slow_period:
            yield self.slow_period.summary
        if self.proof_note:
            yield self.proof_note
        if self.write_pause_s:
            bound = "" if self.write_gap_s else "at least "
            yield f"writes paused for {bound}{format_short_duration(self.write_pause_s)}"
        elif self.election:
            yield "the pause of writes was not measured"
        if self.write_failure:
            yield self.write_failure
        if self.missing_data_notes:
            yield self._describe_missing_data()

    def _describe_missing_data(self) -> str:
        """Return which requests were not counted, or the result of the probes if they are the only measurement."""
        if self.requests is None and self.probes.succeeded and not (self.probes.failed or self.outage):
            return f"{pluralize(self.probes.succeeded, 'test request')} to the site, none failed"
        return f"requests not counted: {', '.join(_join_equal_notes(self.missing_data_notes))}"


def _join_equal_notes(notes: Sequence[str]) -> Iterator[str]:
    """Notes on lost connections that differ only in their load balancer become one."""
    names_by_loss: dict[str, list[str]] = {}
    for note in notes:
        name, _, loss = note.partition(" ")
        if loss.startswith(LOST_CONNECTIONS):
            names_by_loss.setdefault(loss, []).append(name)
        else:
            yield note
    yield from (f"{join_names(names)} {loss}" for loss, names in names_by_loss.items())


def add_probe_failures(text: str, counted: Traffic, probes: Traffic) -> str:
    """The text about the counted requests, with the failed probes. It never begins with "none failed" if some did."""
    if not probes.failed:
        return text
    failures = f"{probes.failed} of {pluralize(probes.answered, 'test request')} to the site failed"
    if counted.failed:
        return f"{text}; {failures}"
    return f"{failures}; in the counters: {text}" if counted.answered else failures


def read_service(snapshot: Snapshot) -> ServiceReading:
    replica_set = snapshot.replica_set
    backends = (backend for balancer in snapshot.balancers for backend in balancer.facts.backends)
    is_counted = any(backend.has_response_counters for backend in backends)
    probes = add_up([probe.outcomes for probe in snapshot.probes if not probe.balancer])
    closed = [entry for server in snapshot.app_servers for entry in server.known_pool_entries if not entry.serving]
    return ServiceReading(
        totals=snapshot.availability.requests.totals if is_counted else None,
        missing_data_notes=tuple(
            _explain_missing_counters(balancer)
            for balancer in snapshot.balancers
            if balancer.health is not Health.UP or not balancer.facts.has_response_counters
        ),
        primary=replica_set.primary.name if replica_set.primary else "",
        term=replica_set.term,
        primary_gap_s=replica_set.primary_gap_s,
        probes_succeeded=probes.succeeded,
        probes_failed=probes.failed,
        holder_by_address={
            shared.address: shared.holders[0] for shared in list_virtual_addresses(snapshot) if len(shared.holders) == 1
        },
        waiting_count=max(snapshot.availability.requests.traffic.waiting, sum(map(_count_stranded, closed))),
        left_open_count=sum(map(count_open, closed)),
        has_undecided_refusals=has_undecided_refusals(snapshot),
    )


def _count_stranded(entry: PoolMember) -> int:
    """The requests that a server has left unanswered just before it was taken out.

    A few are only in flight, and long polls are as many as before: as many of them end as begin.
    If most of its open requests are unanswered, all count, because the recent counters lack the first and last ones.
    """
    open_count = count_open(entry)
    count = min(open_count, entry.traffic.unanswered_requests) if entry.traffic else 0
    if count < MIN_OPEN_REQUESTS:
        return 0
    return open_count if 2 * count > open_count else count


def _explain_missing_counters(balancer: Balancer) -> str:
    if balancer.facts.is_counted_in_logs:
        return balancer.facts.log_problem or "those that no server has answered"
    if not balancer.is_managed:
        return "the load balancer is not managed"
    return f"{balancer.name} {'has no counters' if balancer.health is Health.UP else 'did not answer'}"


def compare_readings(before: ServiceReading, after: ServiceReading) -> ClientImpact:
    """What clients got between two readings of the same console."""
    notes = {*before.missing_data_notes, *after.missing_data_notes, *_describe_moves(before, after)}
    requests = after.totals.count_since(before.totals) if before.totals and after.totals else None
    return ClientImpact(
        requests=requests and replace(requests, has_undecided_refusals=after.has_undecided_refusals),
        missing_data_notes=tuple(sorted(notes)),
        election=find_primary_change(before, after),
        probes=Traffic(
            succeeded=max(0, after.probes_succeeded - before.probes_succeeded),
            failed=max(0, after.probes_failed - before.probes_failed),
        ),
    )


def _describe_moves(before: ServiceReading, after: ServiceReading) -> Iterator[str]:
    """Yield a note for each virtual address that has moved: no load balancer counts the connections that broke."""
    for address, holder in before.holder_by_address.items():
        if after.holder_by_address.get(address, holder) != holder:
            yield f"{holder} {LOST_CONNECTIONS} when {address} moved"


def find_primary_change(before: ServiceReading | None, after: ServiceReading | None) -> PrimaryChange | None:
    """The newest change of the Primary between two readings; None if there was none."""
    if before is None or after is None or before.term is None or after.term is None or after.term <= before.term:
        return None
    return PrimaryChange(
        old_primary=before.primary,
        new_primary=after.primary,
        term=after.term,
        time_without_primary_s=after.primary_gap_s,
    )
