"""Gives the view of a load balancer the counters that it lacks, from the access logs of its servers.

1. A log does not say which backend has sent a request, so a server is counted in its first one.
2. A server has no clients if neither a client nor a probe has reached it, while a peer without a higher weight has
   answered clients in MIN_PEER_SECONDS seconds. Requests would not do, because one page sends dozens to one server.
   A buffered log shows this for the time up to its newest line.
3. Otherwise, a server whose log is not counted may have no clients while a peer has some. Only a line of a client or a
   probe that is as recent as those of a counted log ends this doubt.
4. The failures that only the load balancer has seen are added, if its plugin finds them.

Example: the owner of the load balancer has disabled app3. Its log has only health checks, while app2 gets a request
each second. After ten seconds, app3 has no clients.
"""

import asyncio
import math
import time
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TypedDict

from msgspec.structs import replace

from console import api

from .access_log import NO_LOG_PROBLEM, AccessLog
from .server_counter import MAX_SILENCE_S, UNREAD_PROBLEM, ServerCounter

READ_INTERVAL_S = 0.85
"""The time between two reads of the logs: a little shorter than the usual interval of the polls."""
SUDO_READ_INTERVAL_S = 2.5
"""A longer interval with sudo, because such a read gets the whole end of the log, and adds lines to the host's log."""
START_PERIOD_S = 6.0
"""A command that has just started decides within this time, so it reads at the shorter interval."""
READ_WAIT_S = 1.0
FIRST_READ_WAIT_S = 3.0
"""How long a poll waits for the reads. A slower one continues in the background, so one host cannot delay the view."""
MIN_SAMPLE_S = 2.0
MIN_PEER_SECONDS = 10


class Counters(TypedDict):
    """The fields that an entry and a backend have in common."""

    requests: int
    errors: int
    arrivals: int
    answers: api.AnswerCounters


@dataclass
class BalancerErrors:
    """The failed and the repeated requests that a load balancer has logged itself. The totals only rise."""

    by_server: defaultdict[str, api.Traffic] = field(default_factory=lambda: defaultdict(api.Traffic))
    by_backend: defaultdict[str, api.Traffic] = field(default_factory=lambda: defaultdict(api.Traffic))
    """Those for which it has found no server, by the backend in which those servers are counted."""
    may_have_begun: bool = False
    """Whether its log had failures right before the counting began, or has not been read yet."""
    problem: str = ""
    """What is not counted, and why."""

    @property
    def count(self) -> int:
        return sum(each.failed + each.retried for each in (*self.by_server.values(), *self.by_backend.values()))


class ClientCounter:
    """Counts the clients of one load balancer. `logs` has the access log of each server, by the server's name."""

    def __init__(self, logs: Mapping[str, AccessLog], errors: BalancerErrors | None = None) -> None:
        self._errors = errors or BalancerErrors()
        self._counters = {name: ServerCounter(log) for name, log in logs.items() if log.path}
        self._tasks = api.TaskOwner()
        self._reads: dict[str, asyncio.Task[None]] = {}
        self._round_s = -math.inf
        self._reading: api.LogReading | None = None
        self._line_count = 0
        self._names_by_backend: defaultdict[str, set[str]] = defaultdict(set)
        """The servers of each backend, including those that have left, so that its totals never fall."""
        self._ready_since_s: dict[str, float] = {}
        self._noted_failures: dict[str, api.Traffic] = {}

    async def add_counters(self, view: api.BalancerView, uneven_backends: Collection[str] = ()) -> api.BalancerView:
        """Return the view with the counters from the logs.

        In `uneven_backends`, no server is compared with its peers.
        """
        if not self._counters:
            return replace(view, facts=replace(view.facts, log_problem=NO_LOG_PROBLEM))
        first_entries = {entry.server: entry for entry in reversed(view.servers)}
        reading = await self._read(first_entries.keys() & self._counters.keys())
        pools: defaultdict[str, list[api.PoolMember]] = defaultdict(list)
        for entry in first_entries.values():
            pools[entry.backend].append(entry)
            self._note_state(entry, view)
            self._note_explained_silence(entry)
        counted = {
            (entry.backend, entry.server): self._add_to_entry(entry, () if backend in uneven_backends else pool)
            for backend, pool in pools.items()
            for entry in pool
        }
        routes = (self._make_route(backend, pool) for backend, pool in pools.items())
        facts = replace(
            view.facts,
            backends=tuple(filter(None, routes)),
            is_counted_in_logs=True,
            log_problem=next(filter(None, map(self._describe_gap, view.servers)), self._errors.problem),
            needs_more_readings=self._is_starting(reading),
        )
        servers = tuple(counted.get((entry.backend, entry.server), entry) for entry in view.servers)
        return replace(view, servers=servers, facts=facts, log_reading=reading)

    async def list_permissions(self) -> list[api.Permission]:
        groups = await api.run_together(*(counter.log.list_permissions() for counter in self._counters.values()))
        return [permission for group in groups for permission in group]

    async def close(self) -> None:
        await self._tasks.close()

    async def _read(self, names: Collection[str]) -> api.LogReading:
        """Read the logs if that is due. The time advances only with new lines, because a buffer has bursts."""
        now_s = time.monotonic()
        before = self._reading
        if before and now_s - self._round_s < self._choose_interval_s(now_s - before.first_s):
            return before
        self._round_s = now_s
        awaited = []
        for name in names:
            counter = self._counters[name]
            if now_s >= counter.retry_s and (name not in self._reads or self._reads[name].done()):
                self._reads[name] = self._tasks.start(f"reading the access log of {name}", counter.read())
                if not counter.has_read_failed:
                    awaited.append(self._reads[name])
        if awaited:
            await asyncio.wait(awaited, timeout=READ_WAIT_S if before else FIRST_READ_WAIT_S)
        line_count = self._errors.count + sum(counter.line_count for counter in self._counters.values())
        if before and line_count == self._line_count:
            return before
        self._line_count = line_count
        now_s = time.monotonic() if before is None else now_s  # the first round may begin with logins
        self._reading = api.LogReading(first_s=before.first_s if before else now_s, latest_s=now_s)
        return self._reading

    def _choose_interval_s(self, age_s: float) -> float:
        uses_sudo = any(counter.reader.uses_sudo for counter in self._counters.values())
        return SUDO_READ_INTERVAL_S if uses_sudo and age_s > START_PERIOD_S else READ_INTERVAL_S

    def _is_starting(self, reading: api.LogReading) -> bool:
        """Whether a log is unread, or has recent clients or failures of which too few have been counted yet."""
        now_s = time.monotonic()
        if now_s - reading.first_s > START_PERIOD_S:
            return False
        counters = [self._counters[name] for name in self._reads]
        has_clients = any(counter.count_client_seconds(now_s - START_PERIOD_S, math.inf) for counter in counters)
        is_unread = any(counter.problem == UNREAD_PROBLEM for counter in counters)
        return (
            is_unread
            or self._errors.may_have_begun
            or (has_clients and reading.latest_s - reading.first_s < MIN_SAMPLE_S)
        )

    def _note_state(self, entry: api.PoolMember, view: api.BalancerView) -> None:
        """Note since when a server is ready. At the first view, that may be as late as the last reload."""
        now_s = time.monotonic()
        uptime_s = view.facts.worker_uptime_s
        self._ready_since_s.setdefault(entry.server, -math.inf if uptime_s is None else now_s - uptime_s)
        if entry.admin is not api.Admin.READY:
            self._ready_since_s[entry.server] = now_s

    def _note_explained_silence(self, entry: api.PoolMember) -> None:
        """Tell the counter of a server that is out of service, or fails, why its log may be silent."""
        failures = self._errors.by_server[entry.server]
        has_new_failures = failures != self._noted_failures.setdefault(entry.server, api.Traffic())
        self._noted_failures[entry.server] = failures
        if (counter := self._counters.get(entry.server)) and (has_new_failures or entry.admin is not api.Admin.READY):
            counter.excuse_silence()

    def _sum_outcomes(self, name: str) -> api.Traffic:
        return self._counters[name].totals + self._errors.by_server[name]

    def _find_counter(self, entry: api.PoolMember) -> ServerCounter | None:
        counter = self._counters.get(entry.server)
        return counter if counter and not counter.problem else None

    def _describe_gap(self, entry: api.PoolMember) -> str | None:
        """Why the clients that this entry should get are not counted; None if they are."""
        if entry.admin is not api.Admin.READY or entry.backup or self._find_counter(entry):
            return None
        return f"{entry.server}: {self._get_problem(entry)}"

    def _get_problem(self, entry: api.PoolMember) -> str:
        counter = self._counters.get(entry.server)
        if counter is None:
            return "it is no application server with a shell"
        return counter.problem or ""

    def _add_to_entry(self, entry: api.PoolMember, pool: Sequence[api.PoolMember]) -> api.PoolMember:
        entry = replace(entry, has_no_clients=self._has_no_clients(entry, pool))
        if self._find_counter(entry):
            return replace(entry, **_make_counters(self._sum_outcomes(entry.server)))
        if entry.has_no_clients or not self._may_have_no_clients(entry, pool):
            return entry
        return replace(entry, unseen_clients_reason=self._get_problem(entry))

    def _has_no_clients(self, entry: api.PoolMember, pool: Sequence[api.PoolMember]) -> bool:
        """Whether the logs prove that a server gets no clients while a peer does (rule 2 of this module)."""
        counter = self._counters.get(entry.server)
        if counter is None or entry.backup or (counter.problem and not counter.is_late):
            return False
        since_s = max(counter.unreached_since_s, self._ready_since_s[entry.server])
        if counter.is_late:  # it may have returned from a drain since its newest line
            since_s = max(since_s, counter.failed_check_s)
        peers = (self._counters.get(other.server) for other in pool if other.weight <= entry.weight)
        seconds = (peer.count_client_seconds(since_s, counter.complete_until_s) for peer in peers if peer)
        is_due = counter.complete_until_s - since_s > MIN_PEER_SECONDS - 1
        return is_due and any(count >= MIN_PEER_SECONDS for count in seconds)

    def _may_have_no_clients(self, entry: api.PoolMember, pool: Sequence[api.PoolMember]) -> bool:
        """Whether a peer has clients, and nothing recent shows that this server has any (rule 3 of this module)."""
        counter = self._counters.get(entry.server)
        since_s = max(time.monotonic() - MAX_SILENCE_S, self._ready_since_s[entry.server])
        if entry.admin is not api.Admin.READY or entry.backup or (counter and counter.reached_s > since_s):
            return False
        peers = (self._counters.get(other.server) for other in pool if other.server != entry.server)
        return any(peer.count_client_seconds(-math.inf, math.inf) for peer in peers if peer)

    def _make_route(self, backend: str, pool: Sequence[api.PoolMember]) -> api.BalancerRoute | None:
        """Return the counters of a backend, or None if nothing is counted.

        If one log is missing, the backend's errors count, but its successes prove nothing.
        """
        names = self._names_by_backend[backend]
        names.update(entry.server for entry in pool if entry.server in self._counters)
        if not (any(map(self._find_counter, pool)) or self._errors.count):
            return None
        totals = sum(map(self._sum_outcomes, names), self._errors.by_backend[backend])
        is_complete = not any(map(self._describe_gap, pool))
        return api.BalancerRoute(name=backend, has_response_counters=is_complete, **_make_counters(totals))


def _make_counters(totals: api.Traffic) -> Counters:
    return Counters(
        requests=totals.answered,
        errors=totals.failed,
        arrivals=totals.answered + totals.abandoned,
        answers=api.AnswerCounters(
            redirects=totals.redirected, refusals=totals.refused, aborts=totals.abandoned, retries=totals.retried
        ),
    )
