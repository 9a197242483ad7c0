"""Proves on the server that a flag has drained it.

Invariant: silence alone is no drain. The site may only be quiet, a hash may send the present clients elsewhere, or a
client may pause on a connection that stays open.

1. The checked URL fails.
2. The server's log shows a failed health check of the load balancer, and then no request for some seconds.
3. In those seconds, the other servers have logged so many requests that this one cannot have been missed by chance.
   If clients send too few, probes stand in for them.
4. The load balancer chooses a server for each request: a series of probes on one connection has reached two servers.
   Otherwise the requests of rule 3 say nothing about the clients of this one.
5. The web server has no request in flight.
6. What cannot be measured is replaced by a wait, and the result says "not measured". What was measured once, and then
   fails, is unknown, and is waited for.
7. A server whose port is closed has no requests to lose.

Example: the load balancer checks another URL. Rule 1 holds, but requests keep arriving, and no failed check is logged.
"""

from console.base.system.tasks import run_together
from console.base.values.immutable import Immutable
from console.base.values.text import pluralize
from console.change.operations.pools.flag_monitor import MAX_PROBES, FlagMonitor
from console.change.operations.pools.operations import BackendServer
from console.change.operations.pools.proofs import find_fresh_pool_member
from console.change.values.proof import Proof, ProofMonitor, ProofResult
from console.cluster.snapshot import Admin, Health, Snapshot
from console.ports.flags import (
    FLAGGED_STATUS,
    CheckAnswer,
    KeepsFlags,
    LoggedRequests,
    RequestCounter,
    RequestsInFlight,
)
from console.watch.instances.plugin_instances import PluginInstances

MIN_REQUESTS_PER_PEER = 8
"""The requests that each peer must log (rule 3).

A server that still had its share would get none of them with a chance of about 0.1 % or less.
"""
MAX_READ_PEERS = 3
USUAL_REACTION_S = 10.0
"""The time before which a wait is normal, so that no cause is named for it."""
SETUP_FIX = "`watchkeeper config test` shows what to correct"


class RequestsHaveEnded(Immutable, Proof, tag="RequestsEnded"):
    """The flag is set. A snapshot shows no more; during a run, `DrainMonitor` applies the rules of this module."""

    waits_for_sessions = True
    backend_server: BackendServer
    wait_s: float
    """The wait that replaces what cannot be measured (rule 6)."""

    @property
    def description(self) -> str:
        return f"the checked URL of {self.backend_server.server} fails, no request arrives, and none is in flight"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        name = self.backend_server.server
        entry, reason = find_fresh_pool_member(snapshot, self.backend_server, since_s)
        if entry is None:
            return ProofResult(False, reason, is_data_missing=True)
        if entry.admin is Admin.READY:
            return ProofResult(False, f"the flag of {name} is gone", is_permanent_failure=True)
        return ProofResult(True, f"the flag of {name} is set; its requests were not checked")

    def make_monitor(self, plugins: PluginInstances, deadline_s: float) -> ProofMonitor:
        return DrainMonitor(self, plugins, deadline_s)


class DrainMonitor(FlagMonitor):
    """Reads a flagged server and its peers during one step, until the rules of this module hold."""

    def __init__(self, proof: RequestsHaveEnded, plugins: PluginInstances, deadline_s: float) -> None:
        super().__init__(proof, proof.backend_server, plugins)
        self._name = proof.backend_server.server
        self._wait_s = proof.wait_s
        self._deadline_s = deadline_s
        self._usual_s = min(USUAL_REACTION_S, deadline_s / 2)
        self._counter: RequestCounter | None = None
        self._logged: LoggedRequests | None = None
        """The newest read of the log that has worked."""
        self._failed_check_s: float | None = None
        """When the first failed check was seen, in seconds since the step began."""
        self._has_read_status = False
        self._peer_counters: list[RequestCounter] = []
        self._have_peers_enough = False
        self._series_counters: list[RequestCounter] | None = None
        """The counters that show where the series of rule 4 arrives; None until it has been sent."""
        self._has_series_spread = False

    async def _measure(self, plugin: KeepsFlags, snapshot: Snapshot, since_s: float) -> ProofResult:
        """Read the server and its peers once, and return whether it is drained.

        The server's own log is read last, so that it has every request that the other reads rely on.
        """
        name = self._name
        check = await plugin.read_check_answer(name)
        if problem := _find_check_problem(check, snapshot, name):
            return ProofResult(False, problem)
        await self._follow_series(plugin, snapshot)
        await self._count_on_peers(plugin, snapshot)
        in_flight = await plugin.read_requests_in_flight(name)
        if in_flight.is_port_closed and check.status is None:
            return ProofResult(True, f"{name} accepts no connections, so it has no requests")
        logged = await self._read_log(plugin, since_s)
        if logged.problem and self._logged:
            return ProofResult(False, f"the log of {name} can no longer be read: {logged.problem}")
        if problem := "" if logged.problem else self._describe_arrivals(logged, check, plugin.get_quiet_s()):
            usual = f"waiting for the load balancer to stop sending requests to {name}"
            return ProofResult(False, usual if since_s < self._usual_s else problem)
        if in_flight.count is None and self._has_read_status:
            return ProofResult(False, f"the status of {name} can no longer be read: {in_flight.problem}")
        self._has_read_status = in_flight.count is not None
        may_use_http2 = logged.has_http2 or bool(logged.problem)
        if count := (in_flight.count or 0) + (in_flight.undecided_count if may_use_http2 else 0):
            return ProofResult(False, f"{name} has {pluralize(count, 'request')} in flight")
        return self._conclude(logged, in_flight, since_s)

    async def _follow_series(self, plugin: KeepsFlags, snapshot: Snapshot) -> None:
        """Send the series of rule 4, or count where it has arrived.

        There is only one, because a second connection may lead to another server in any case. It is sent first,
        while it can still reach this server: a single peer could not show that requests spread.
        """
        if self._series_counters is None:
            self._series_counters = list(map(plugin.make_request_counter, (self._name, *_list_peers(snapshot))))
            await run_together(*(counter.read() for counter in self._series_counters))
            for probe in self._list_probes()[:1]:
                await probe.send_series(MAX_PROBES)
        elif self._series_counters:
            counts = await run_together(*(counter.read() for counter in self._series_counters))
            self._has_series_spread = sum(count.series_count > 0 for count in counts) > 1
            self._series_counters = []

    async def _count_on_peers(self, plugin: KeepsFlags, snapshot: Snapshot) -> None:
        """Count the requests that the other servers get (rule 3).

        The count begins when the server's own log has become quiet.
        """
        if self._have_peers_enough or not (self._logged and self._logged.quiet_s):
            return
        if self._peer_counters:
            await self._send_probes(snapshot)
        else:
            self._peer_counters = list(map(plugin.make_request_counter, _list_peers(snapshot)))
        counts = await run_together(*(counter.read() for counter in self._peer_counters))
        measured = [count.request_count for count in counts if not count.problem]
        self._have_peers_enough = bool(measured) and sum(measured) >= MIN_REQUESTS_PER_PEER * len(measured)

    async def _read_log(self, plugin: KeepsFlags, since_s: float) -> LoggedRequests:
        self._counter = self._counter or plugin.make_request_counter(self._name)
        logged = await self._counter.read()
        if not logged.problem:
            if self._logged and logged.quiet_s < self._logged.quiet_s:
                self._peer_counters = []
                self._have_peers_enough = False
            if logged.failed_check_count and self._failed_check_s is None:
                self._failed_check_s = since_s
            self._logged = logged
        return logged

    def _describe_arrivals(self, logged: LoggedRequests, check: CheckAnswer, quiet_s: float) -> str | None:
        """Why requests may still arrive; None if they have stopped (rule 2)."""
        name = self._name
        is_quiet = logged.quiet_s >= quiet_s
        fact = f"{name} still gets requests" if logged.request_count and not is_quiet else f"{name} may get requests"
        if self._failed_check_s is None and logged.passed_check_count:
            return f"{fact}: the load balancer's check passes, so it asks a virtual host that ignores the flag"
        if self._failed_check_s is None:
            cause = "the load balancer has no active check, or checks another URL"
            return f"{fact}, and no health check of {check.path} has arrived: {cause}"
        if is_quiet:
            return None
        if not logged.request_count:
            return f"{name} has not yet been without requests for {quiet_s:g} s"
        cause = "the load balancer has not reacted yet, keeps sending on an old connection, or is bypassed"
        if logged.sharing_problem:
            cause = f"they may be those of another site, because {logged.sharing_problem}"
        return f"{fact} although it has failed the health check: {cause}"

    def _conclude(self, logged: LoggedRequests, in_flight: RequestsInFlight, since_s: float) -> ProofResult:
        """The result, with what was not measured, when nothing speaks against the drain (rule 6)."""
        gaps = []
        if doubt := logged.problem or self._explain_silence(in_flight):
            gaps.append(f"new requests ({doubt})")
        if in_flight.problem:
            gaps.append(f"requests in flight ({in_flight.problem})")
        if not gaps:
            proof = f"no request for {logged.quiet_s:.0f} s while the others got them, and none in flight"
            return ProofResult(True, f"{self._name} fails the load balancer's check: {proof}")
        unmeasured = f"not measured on {self._name}: {' and '.join(gaps)}"
        # The load balancer begins to count failed checks only with the first one.
        waited_s = since_s if logged.problem else min(logged.quiet_s, since_s - (self._failed_check_s or 0.0))
        if waited_s < self._wait_s:
            usual = f"checking that {self._name} stays without requests"
            fix = ", which needs a longer `--deadline`" if self._wait_s >= self._deadline_s else ""
            last = f"{self._name} got a request {logged.quiet_s:.0f} s ago; " if logged.request_count else ""
            waiting = f"{last}waiting for {self._wait_s:g} s (`wait_s`){fix}; {unmeasured}"
            return ProofResult(False, usual if since_s < self._usual_s else waiting)
        caveat = f"Waited {self._wait_s:g} s; {unmeasured}"
        return ProofResult(True, caveat, caveat=caveat)

    def _explain_silence(self, in_flight: RequestsInFlight) -> str | None:
        """What else than the flag may keep requests away; None if nothing does (rules 3 and 4)."""
        if not self._has_series_spread and (count := in_flight.idle_connection_count):
            return f"clients may still use its {pluralize(count, 'open connection')}"
        if not self._have_peers_enough:
            return "too few clients and probes were seen on the other servers"
        if not self._has_series_spread:
            return "no probe has shown that the load balancer chooses a server for each request"
        return None


def _list_peers(snapshot: Snapshot) -> list[str]:
    return [server.name for server in snapshot.app_servers if server.is_serving][:MAX_READ_PEERS]


def _find_check_problem(check: CheckAnswer, snapshot: Snapshot, name: str) -> str | None:
    """Why the checked URL does not show the flag; None if it does (rule 1).

    No answer is enough only from a server that does not pass its own health check either.
    """
    server = snapshot.find_app_server(name)
    if check.status is None and server and server.health is Health.UP:
        return f"{check.path} on {name} cannot be requested: {check.problem}; {SETUP_FIX}"
    if check.status not in (None, FLAGGED_STATUS):
        return f"{check.path} on {name} answers {check.status}, so its web server ignores the flag; {SETUP_FIX}"
    return None
