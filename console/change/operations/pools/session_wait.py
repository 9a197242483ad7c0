"""Waits for the end of sessions, also of those that a snapshot does not show, such as those of old workers."""

import asyncio
import time
from collections.abc import Mapping, Sequence

from msgspec import field

from console.base.secrets import describe_error
from console.base.system.tasks import run_together
from console.base.values.abridged import Abridged
from console.base.values.immutable import Immutable, Uncompared
from console.base.values.text import clean, join_names, pluralize
from console.change.operations.pools.flag_drain import RequestsHaveEnded
from console.change.operations.pools.operations import BackendServer, EndSessions, find_pool_member, to_backend_server
from console.change.operations.pools.proofs import find_fresh_pool_member
from console.change.values.plan import Step, make_wait_step
from console.change.values.proof import Proof, ProofMonitor, ProofResult
from console.cluster.remaining_traffic import describe_remaining_requests, would_lose_requests
from console.cluster.snapshot import Admin, AppServer, PoolMember, Snapshot
from console.ports.capabilities import supports
from console.ports.protocols import FindsOldWorkers, OldWorkers
from console.watch.instances.plugin_instances import PluginInstances

MIN_IDLE_TIME_S = 1.0
"""How long a server must have no sessions before it counts as drained."""
DEFAULT_DEADLINE_S = 60.0
END_SESSIONS = "end-sessions"
CHOICES_ON_TIMEOUT = ("wait", "extend", END_SESSIONS, "undo")
"""The possible actions if sessions remain at the deadline."""
GRACE_PERIOD_S = 30.0
"""How long sessions that cannot be seen get to end."""
STICKY_GRACE_S = 5.0
"""How long a drain waits for sticky clients that keep sending requests, before the maintenance moves them."""
POLL_INTERVAL_S = 0.5
READ_TIMEOUT_S = 10.0


class NoSessions(Immutable, Proof, tag="NoSessions"):
    """The server has no session and no queued request left, and is not ready.

    A snapshot shows only counted sessions; during a run, `SessionDrainMonitor` adds the others.
    """

    waits_for_sessions = True
    backend_servers: tuple[BackendServer, ...] = field(name="places")
    servers_without_counters: tuple[BackendServer, ...] = field(name="uncounted", default=())
    """The entries whose load balancer does not count sessions."""
    precedes_stop: Uncompared[bool] = False
    """Whether a stop follows, so that no requests may arrive either. Released plans have hashes without it."""
    precedes_maint: Uncompared[bool] = False
    """Whether maintenance and another wait follow."""

    @property
    def description(self) -> str:
        uncounted = {entry.balancer for entry in self.servers_without_counters}
        counted = {entry.balancer for entry in self.backend_servers} - uncounted
        clauses = [f"no session left on {join_names(counted)}"] if counted else []
        if uncounted:
            clauses.append(f"the old workers of {join_names(uncounted)} have ended, or the grace period is over")
        return "; ".join(clauses)

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        pools: list[PoolMember] = []
        for entry in self.backend_servers:
            pool, reason = find_fresh_pool_member(snapshot, entry, since_s)
            if pool is None:
                return ProofResult(False, reason, is_data_missing=True)
            if pool.admin is Admin.READY:
                # After a reload the server may be ready again: no sessions at this moment prove nothing.
                return ProofResult(False, f"{entry} is ready again and receives new traffic")
            if pool.sessions is None and entry not in self.servers_without_counters:
                return ProofResult(False, f"the number of sessions of {entry} is unknown", is_data_missing=True)
            pools.append(pool)
        if self.precedes_stop and any(map(would_lose_requests, pools)):
            return ProofResult(False, f"{_describe_new_requests(snapshot, pools)} Requests keep arriving")
        remaining: dict[str, int] = {}
        for pool in pools:
            if pool.sessions is not None and pool.sessions + pool.queue and not self._is_left_to_maint(pool, since_s):
                remaining[pool.balancer] = remaining.get(pool.balancer, 0) + pool.sessions + pool.queue
        if not remaining:
            return ProofResult(True, "no session is counted; old workers were not checked")
        return ProofResult(False, _describe_sessions(snapshot, pools, remaining))

    def _is_left_to_maint(self, pool: PoolMember, since_s: float) -> bool:
        """Whether the wait gives up on this entry, and leaves its sticky clients to the maintenance that follows.

        A server with many sticky clients is never idle while it drains.
        """
        is_busy = pool.sticky and pool.gets_late_requests and since_s >= STICKY_GRACE_S
        return self.precedes_maint and is_busy and not pool.maint_ending_rule

    def is_confirmed_by_requests(self, snapshot: Snapshot) -> bool:
        """Whether other requests can confirm the drain: not if some clients can still reach the server.

        These may send far fewer requests than the others.
        """
        pools = filter(None, (find_pool_member(snapshot, entry) for entry in self.backend_servers))
        return not any(pool.bypasses or (pool.sticky and pool.admin is Admin.DRAIN) for pool in pools)

    def make_monitor(self, plugins: PluginInstances, deadline_s: float) -> ProofMonitor:
        return SessionDrainMonitor(self, plugins, deadline_s)


class WaitReason(Immutable):
    """Why one load balancer may still have sessions."""

    text: str
    must_wait: bool


class SessionDrainMonitor:
    """Reads the old workers of load balancers while one step waits for sessions. They are read at no other time."""

    def __init__(self, proof: NoSessions, plugins: PluginInstances, deadline_s: float) -> None:
        self._proof = proof
        self._plugins = plugins
        self._grace_s = min(GRACE_PERIOD_S, deadline_s / 2)  # well before the deadline, at which the step would fail
        self._workers: dict[str, OldWorkers] = {}
        self._last_read_s = float("-inf")

    async def evaluate(self, snapshot: Snapshot, since_s: float, *, sessions_ended: bool = False) -> ProofResult:
        """The result after `since_s` seconds; with `sessions_ended`, the operator has accepted that requests fail."""
        result = self._proof.evaluate(snapshot, since_s)
        if not result.is_satisfied:
            return result
        pools: dict[str, list[PoolMember]] = {}
        for pool in filter(None, (find_pool_member(snapshot, entry) for entry in self._proof.backend_servers)):
            pools.setdefault(pool.balancer, []).append(pool)
        if time.monotonic() - self._last_read_s >= POLL_INTERVAL_S:
            await run_together(*(self._read_workers(name, entries) for name, entries in pools.items()))
            self._last_read_s = time.monotonic()
        reasons = list(filter(None, (self._find_reason(snapshot, entries, since_s) for entries in pools.values())))
        text = "; ".join(reason.text for reason in reasons)
        if not any(reason.must_wait for reason in reasons):
            return ProofResult(True, text or self._describe_success())
        if sessions_ended:
            return ProofResult(True, f"{text}; these sessions cannot be ended, and fail when the server stops")
        return ProofResult(False, text)

    def _describe_success(self) -> str:
        if not self._proof.servers_without_counters:
            return self._proof.description
        names = join_names(entry.balancer for entry in self._proof.servers_without_counters)
        return f"no request in flight: the old workers of {names} have ended"

    async def _read_workers(self, name: str, pools: Sequence[PoolMember]) -> None:
        plugin = self._plugins.balancers.get(name)
        if not supports(plugin, FindsOldWorkers):
            return
        try:
            async with asyncio.timeout(READ_TIMEOUT_S):
                workers = await plugin.find_old_workers(sorted({pool.address for pool in pools}))
        except TimeoutError:
            workers = OldWorkers(problem=f"no answer within {READ_TIMEOUT_S:g} s")
        except Exception as error:  # noqa: BLE001 - a plugin may raise anything
            workers = OldWorkers(problem=f"its plugin failed: {describe_error(error)}")
        before = self._workers.get(name)
        if not (workers.problem and before and before.process_ids):  # a failed read does not show that they have ended
            self._workers[name] = workers

    def _find_reason(self, snapshot: Snapshot, pools: Sequence[PoolMember], since_s: float) -> WaitReason | None:
        """Return why this load balancer may still have sessions; None if it certainly has none."""
        name = pools[0].balancer
        workers = self._workers.get(name)
        server = pools[0].server
        old = _describe_workers(name, workers.process_ids) if workers and workers.process_ids else ""
        if workers and old and workers.connections != 0:
            number = workers.connections
            connections = "an unknown number of connections" if number is None else pluralize(number, "connection")
            kinds = {pool.long_connections for pool in pools if pool.long_connections}
            cause = f" ({join_names(kinds)} stay until they close)" if kinds else ""
            if (balancer := snapshot.find_balancer(name)) and balancer.facts.reload_limit:
                cause = f" (`{balancer.facts.reload_limit}` ends them)"
            return WaitReason(f"{old} with {connections} to {server}{cause}", must_wait=True)
        # Sticky clients reach a draining server through the current workers, too.
        if any(p.sessions is None and (workers is None or (p.sticky and p.admin is Admin.DRAIN)) for p in pools):
            return self._allow_grace(f"the sessions of {server} on {name} cannot be seen", since_s)
        if workers and workers.problem:
            text = f"sessions from before a reload of {name} cannot be seen ({clean(workers.problem)})"
            return self._allow_grace(text, max(since_s, workers.reload_age_s))
        if workers and old:
            # It may still be receiving a request that it will send to this server.
            return self._allow_grace(f"{old} without a connection to {server}", max(since_s, workers.reload_age_s))
        return None

    def _allow_grace(self, text: str, elapsed_s: float) -> WaitReason:
        if elapsed_s < self._grace_s:
            return WaitReason(f"{text}: waiting for a grace period of {self._grace_s:g} s", must_wait=True)
        return WaitReason(f"{text}: the grace period of {self._grace_s:g} s is over", must_wait=False)


def _describe_sessions(snapshot: Snapshot, pools: Sequence[PoolMember], counts: Mapping[str, int]) -> str:
    """Why the sessions may not end, then their number; the question at the deadline adds "after 60 s"."""
    sentences = []
    if kinds := {pool.long_connections for pool in pools if pool.sessions and pool.long_connections}:
        sentences.append(f"{join_names(kinds)} stay until they close, or until `end-sessions` ends them.")
    if any(pool.gets_late_requests for pool in pools):
        sentences.append(_describe_new_requests(snapshot, pools))
    details = ", ".join(f"{count} on {balancer}" for balancer, count in counts.items())
    return " ".join([*sentences, f"{pluralize(sum(counts.values()), 'session')} left ({details})"])


def _describe_new_requests(snapshot: Snapshot, pools: Sequence[PoolMember]) -> str:
    server = next(server for server in snapshot.app_servers if pools[0] in server.entries)
    return describe_remaining_requests(server) or ""


def _describe_workers(balancer: str, process_ids: Sequence[int]) -> str:
    return f"{balancer} has {pluralize(len(process_ids), 'old worker')} (PID {', '.join(map(str, process_ids))})"


def _choose_flag_deadline_s(deadline_s: float, wait_s: float) -> float:
    """Return the deadline of a drain by flag. The default grows to cover the reaction and the silence after it."""
    return max(deadline_s, 2 * wait_s) if deadline_s == DEFAULT_DEADLINE_S else deadline_s


def make_session_wait_step(
    snapshot: Snapshot,
    server: AppServer,
    pools: Sequence[PoolMember],
    deadline_s: float,
    *,
    last: bool = False,
    stops: bool = False,
    precedes_maint: bool = False,
) -> Step | None:
    """The step that waits for sessions to end, and asks what to do at the deadline; None without backends.

    The `last` wait is that in maintenance. If the server `stops` next, new requests must also have ended.
    """
    if not pools or server.is_always_ready:
        return None
    if pools[0].flag_wait_s is not None:
        return make_wait_step(
            Abridged(f"wait until {server.name} gets no more requests", "wait for its requests to end"),
            RequestsHaveEnded(to_backend_server(pools[0]), pools[0].flag_wait_s),
            _choose_flag_deadline_s(deadline_s, pools[0].flag_wait_s),
            timeout_choices=tuple(choice for choice in CHOICES_ON_TIMEOUT if choice != END_SESSIONS),
        )
    counted = [pool for pool in pools if pool.sessions is not None]
    endable = tuple(
        to_backend_server(pool)
        for pool in counted
        if (backend := snapshot.find_backend(pool.balancer, pool.backend)) is None or not backend.refuses_ending
    )
    uncounted = tuple(to_backend_server(pool) for pool in pools if pool.sessions is None)
    awaited = "requests in flight" if last else "sessions"
    short = f"wait for its {'requests' if last else 'sessions'} to end"
    return make_wait_step(
        Abridged(f"wait until {server.name} has no {awaited}", short),
        NoSessions(tuple(map(to_backend_server, pools)), uncounted, precedes_stop=stops, precedes_maint=precedes_maint),
        deadline_s,
        stable_for_s=MIN_IDLE_TIME_S,
        timeout_choices=tuple(
            choice for choice in CHOICES_ON_TIMEOUT if choice != END_SESSIONS or endable or uncounted
        ),
        end_sessions_operation=EndSessions(endable) if endable else None,
    )
