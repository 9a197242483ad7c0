"""Notices within seconds that clients fail after a virtual address has moved.

The usual evidence needs longer, and cannot tell the announced interruption of a move from a lasting one. So the probes
of the site that worked before the move are sent several times a second. The move has failed if

1. no request of one such probe has succeeded for longer than a move takes. If the new holder counts served clients
   meanwhile, only this console cannot reach it, which is no failure;
2. such a probe gets MIN_WRONG_ANSWERS wrong answers or certificates in a row; or
3. requests did not fail before, and the new holder counts errors.

Time is counted in sent requests, so that a pause of this console is no failure.

Example: a firewall on lb2 drops packets for the virtual address, which no test of its own address shows. Three seconds
after the move, twelve requests are unanswered and lb2 counts no client, so the move has failed by rule 1.
"""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from itertools import count

from console.base.secrets import hide_secrets
from console.base.system.tasks import TaskOwner
from console.base.system.waiting import wait_until
from console.cluster.availability.requests import MIN_CLIENT_REQUESTS_PER_S, affects_clients
from console.cluster.routing.virtual_addresses import find_failover_status
from console.cluster.snapshot import Balancer, Fault, Route, Snapshot
from console.ports.protocols import ProbeReply
from console.watch.instances.prober import Prober, is_conclusive_failure, is_failure_of_site
from console.watch.polling.polling import Poller

REQUEST_INTERVAL_S = 0.25
MOVE_MARGIN_S = 2.0
"""The time that a move gets beyond one interval of the announcements: TCP repeats a lost first packet after 1 s."""
MIN_WRONG_ANSWERS = 6
"""The wrong answers in a row from which a move has failed: more than the move itself breaks."""
MAX_DECISION_TIME_S = 15.0


class _RequestSeries:
    """Overlapping requests of one probe, counted from 1."""

    def __init__(self, prober: Prober, poller: Poller, max_gap_s: float) -> None:
        self.name = prober.empty_result.name
        self.last_sent = 0
        self.last_succeeded = 0
        self.failed_reply: ProbeReply | None = None
        self.wrong_answers = 0
        """The number of wrong answers. Like `failed_reply`, it counts since the last success."""
        self._prober = prober
        self._poller = poller
        self._max_gap_s = max_gap_s

    @property
    def is_interrupted(self) -> bool:
        gap_s = (self.last_sent - self.last_succeeded) * REQUEST_INTERVAL_S
        return gap_s > self._max_gap_s or self.wrong_answers >= MIN_WRONG_ANSWERS

    async def send_forever(self) -> None:
        async with TaskOwner() as tasks:
            for number in count(1):
                self.last_sent = number
                tasks.start(f"probing {self.name}", self._send(number))
                await asyncio.sleep(REQUEST_INTERVAL_S)

    async def _send(self, number: int) -> None:
        reply = await self._poller.send_counted_request(self._prober)
        if number < self.last_succeeded:
            return
        if is_failure_of_site(reply):
            self.failed_reply = reply
            self.wrong_answers += is_conclusive_failure(reply)
        else:
            self.last_succeeded = number
            self.failed_reply = None
            self.wrong_answers = 0


class MoveWatch:
    """Watches one step that may move addresses, and its rollback."""

    def __init__(self, poller: Poller, joining_node: str = "") -> None:
        """Prepare the probes. A `joining_node` cannot be the cause of a failure while it has no address."""
        self._joining_node = joining_node
        self.before = poller.snapshot()
        self.failure: str | None = None
        """The first result of `find_failure` that was not empty."""
        self._poller = poller
        routers = (router for b in self.before.balancers if b.failover for router in b.failover.routers)
        move_s = max((router.advertisement_interval_s for router in routers), default=1.0) + MOVE_MARGIN_S
        latencies_s = {p.name: (p.latency_ms or 0.0) / 1000 for p in self.before.probes if p.is_answered_as_usual}
        self._series = [
            _RequestSeries(prober, poller, move_s + 2 * latencies_s[prober.empty_result.name])
            for prober in poller.plugins.probers
            if not prober.balancer and prober.empty_result.name in latencies_s
        ]

    @asynccontextmanager
    async def send_requests(self) -> AsyncIterator[None]:
        async with TaskOwner() as tasks:
            for series in self._series:
                tasks.start(f"probing {series.name}", series.send_forever())
            yield

    def find_failure(self, snapshot: Snapshot) -> str | None:
        """How clients fail; None if they do not."""
        self.failure = self.failure or self._judge(snapshot)
        return self.failure

    async def wait_for_decision(self) -> None:
        """Wait until each probe has succeeded from now on, or is interrupted."""
        sent = {series: series.last_sent for series in self._series}

        def is_decided() -> bool:
            has_failed = bool(self.find_failure(self._poller.snapshot()))
            return has_failed or all(s.last_succeeded > number or s.is_interrupted for s, number in sent.items())

        await wait_until(is_decided, MAX_DECISION_TIME_S)

    async def wait_for_recovery(self) -> None:
        """Wait, after the rollback, until no probe is interrupted any more."""
        await wait_until(lambda: not any(series.is_interrupted for series in self._series), MAX_DECISION_TIME_S)

    def _judge(self, snapshot: Snapshot) -> str | None:
        if (joining := find_failover_status(snapshot, self._joining_node)) and not joining.held_addresses:
            return None
        holders = self._list_new_holders(snapshot)
        routes = [route for holder in holders for route in _list_routes(holder)]
        serves_clients = any(r.traffic and r.traffic.succeeded_per_s > MIN_CLIENT_REQUESTS_PER_S for r in routes)
        for series in (series for series in self._series if series.is_interrupted):
            reply = series.failed_reply
            if not serves_clients or series.wrong_answers >= MIN_WRONG_ANSWERS:
                return f"{series.name}: {hide_secrets(reply.reason) if reply else 'no answer'}"
        if self.before.availability.requests.is_failing:
            return None
        suspects = (route for holder in holders if self._has_new_errors(holder) for route in _list_routes(holder))
        failing = (route for route in suspects if route.fault is Fault.ERRORS and affects_clients(route, snapshot))
        return next((f"the new holder counts errors in {route.name}" for route in failing), None)

    def _has_new_errors(self, balancer: Balancer) -> bool:
        """Whether it has counted an error since the step began. Without clients, it keeps an old fault for long."""
        before = self.before.find_balancer(balancer.name)
        return before is None or _count_errors(balancer) != _count_errors(before)

    def _list_new_holders(self, snapshot: Snapshot) -> list[Balancer]:
        holders = []
        for balancer in snapshot.balancers:
            before = find_failover_status(self.before, balancer.name)
            if before and balancer.failover and set(balancer.failover.held_addresses) - set(before.held_addresses):
                holders.append(balancer)
        return holders


def _list_routes(balancer: Balancer) -> tuple[Route, ...]:
    return *balancer.facts.backends, *balancer.facts.frontends


def _count_errors(balancer: Balancer) -> int:
    """Its errors since its start, with the 4xx answers and redirects, which can be failures too."""
    routes = _list_routes(balancer)
    refusals = sum(route.answers.refusals + route.answers.redirects for route in routes if route.answers)
    return refusals + sum(route.errors or 0 for route in routes)
