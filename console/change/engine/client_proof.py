"""Decides after the last step whether a run is done, in the same way for every action.

Invariant: a run is not done if new connections worked before it, and keep failing after it. Counters alone cannot show
that, because old connections survive a reload, and a client that rejects a certificate sends no request.

1. Each probe that worked before the run gets a round of requests. If all succeed, it has passed at once.
2. Otherwise it has failed only if FAILING_ROUNDS larger rounds in a row have more than stray errors, and an announced
   interruption is over. If some requests failed before the run too, all must fail now.
3. A probe that failed completely before the run cannot fail the run. The result says if it still fails.
4. A missing answer is not measured while the counters show served clients, or while this console is too slow.
5. If no probe can measure, the counters must show an answer after the last change, or else the result is not measured.
   If steady traffic has ended with the change of a load balancer that had or got the clients, the run has failed.
   Traffic is steady if it outlasts the loading of a page.
6. A reloaded standby has no clients yet, so it must still pass its own test.
7. The errors of a planned downtime excuse nothing. The first server that returns has failed if it fails most of its
   requests, or if nothing succeeds while a probe fails.

Example: lb1 has loaded a TLS setting that clients reject. It counts no error, but the probe fails by rule 2.
"""

import asyncio
from collections.abc import Awaitable, Sequence
from contextlib import suppress
from itertools import count

from console.base.secrets import hide_secrets
from console.base.system.tasks import run_together
from console.base.system.waiting import wait_until
from console.base.values.immutable import Immutable
from console.base.values.reason import ReasonCode
from console.base.values.text import pluralize
from console.change.engine.client_meter import ignore_measuring_errors
from console.change.engine.service_guard import ServiceGuard
from console.change.values.plan import Plan
from console.cluster.availability.comparison import has_too_many_failures
from console.cluster.availability.meter import RATE_WINDOW_S
from console.cluster.availability.requests import MIN_CLIENT_REQUESTS_PER_S
from console.cluster.availability.returned_server import ReturnedServer
from console.cluster.availability.visibility import is_console_impaired
from console.cluster.routing.balancer_clients import has_clients, is_standby
from console.cluster.routing.virtual_addresses import find_failover_status, is_balancer_out_of_vip_rotation
from console.cluster.snapshot import Health, Probe, Snapshot, SuccessState, Traffic
from console.cluster.snapshot.questions import ExtraReads
from console.ports.protocols import ProbeReply
from console.watch.instances.prober import (
    DECISIVE_REPLY_COUNT,
    PROBES_PER_ROUND,
    Prober,
    is_conclusive_failure,
    is_failure_of_site,
)
from console.watch.polling.polling import Poller

FAILING_ROUNDS = 3
ROUND_INTERVAL_S = 1.0
KNOWN_FAULT_TIMEOUT_S = 0.5
"""The time limit of a probe that failed before the run (rule 3). It only adds a remark, and must not delay a repair."""
PLUGIN_TIMEOUT_S = 120.0
MIN_FAILED_REQUESTS = 3
"""The errors from which a returned server has failed despite a success (rule 7). Fewer may be stray ones."""
PAGE_LOAD_S = 2.0
"""The time after which the requests of one visitor have ended."""


class ClientResult(Immutable, kw_only=True):
    """What clients get after a run. Without a failure and a note, they are served."""

    failure: str = ""
    """Why the run is not done, as a clause."""
    do_some_succeed: bool = False
    note: str = ""
    """Why nothing was proved, although the run has not failed."""
    is_measured: bool = True


def _make_unmeasured_result(reason: str) -> ClientResult:
    return ClientResult(note=f"new connections were not measured ({reason})", is_measured=False)


class ClientProof:
    """Measures after one run whether clients are served, by the rules of this module."""

    def __init__(self, poller: Poller, guard: ServiceGuard) -> None:
        self.before = poller.snapshot()
        self._poller = poller
        self._guard = guard
        self._answer_count = 0
        self._steady_rate_per_s = 0.0

    async def observe_traffic(self, plan: Plan) -> None:
        """Measure before the run whether traffic is steady (rule 5).

        It takes some seconds, but only if the counters will have to decide.
        """
        snapshot = self._poller.observe()
        balancer = snapshot.find_balancer_of_service(plan.target)
        if not (balancer and plan.steps) or any(map(_has_worked, snapshot.probes)):
            return
        if _is_standby(snapshot, plan.target) and not any(step.op.started_failover for step in plan.steps):
            return
        traffic = snapshot.availability.requests.traffic
        rate_per_s = min(traffic.succeeded_per_s, traffic.served / max(1.0, traffic.window_s))
        if rate_per_s > MIN_CLIENT_REQUESTS_PER_S:
            with self._poller.poll_fast(plan.target, ExtraReads.NONE):
                await asyncio.sleep(PAGE_LOAD_S)
                self._steady_rate_per_s = rate_per_s if await self._wait_for_new_answer(PAGE_LOAD_S) else 0.0

    def record_baseline(self) -> None:
        self.before = self._poller.snapshot()
        self.note_change()

    def note_change(self) -> None:
        """Note that an operation has been answered, so that earlier requests prove nothing."""
        self._answer_count = self._count_answers()

    async def report_only(self) -> ClientResult:
        """What clients get where failures are expected; it never has a `failure`."""
        tests = map(self._report_known_fault, self._list_probers())
        return _choose_note(await run_together(*map(_contain_plugin_errors, tests)))

    async def measure(self, plan: Plan, *, has_failed_before: bool = False) -> ClientResult:
        """Return what clients get now (rules 1 to 6).

        With `has_failed_before`, the run is resumed after this proof, so the earlier errors may be its own.
        """
        tests = (self._test(prober, plan, has_failed_before) for prober in self._list_probers())
        results = await run_together(*map(_contain_plugin_errors, tests))
        if failed := next((result for result in results if result.failure), None):
            return failed
        if fault := await self._find_standby_fault(plan, has_failed_before):
            return ClientResult(failure=f"clients would fail on {plan.target} ({fault})")
        if any(result.is_measured for result in results):
            return _choose_note(results)
        counted = await self._judge_counters(plan)
        return counted if counted.failure or not results else _choose_note(results)

    async def measure_first_return(self, plan: Plan, server: ReturnedServer) -> ClientResult:
        """What clients get from the first server that returns after a downtime (rule 7).

        A probe that got no answer during the downtime, not even an error, cannot measure.
        """
        answered = {probe.name for probe in self.before.probes if probe.has_wrong_answer or _has_worked(probe)}
        tests = (self._test(prober, plan, prober.empty_result.name in answered) for prober in self._list_probers())
        results = await run_together(*map(_contain_plugin_errors, tests))
        traffic = await self._count_first_requests(server)
        if traffic.failed > traffic.served and (traffic.failed >= MIN_FAILED_REQUESTS or not traffic.served):
            return ClientResult(failure=f"{server.name} has failed {traffic.failed} of its {traffic.answered} requests")
        if traffic.served or any(result.do_some_succeed or not (result.failure or result.note) for result in results):
            return _report_as_note(results)
        failed = next((result for result in results if result.failure), None)
        return failed or _make_unmeasured_result(f"no request to {server.name} has succeeded yet: test the site")

    async def _count_first_requests(self, server: ReturnedServer) -> Traffic:
        """Return the server's first requests.

        While the site has clients, wait for some: a resumed run has seen none.
        """
        timeout_s = RATE_WINDOW_S if self._poller.observe().load.requests_per_s else 0.0
        return await wait_until(
            lambda: server.count_requests(self._poller.observe()),
            timeout_s,
            holds=lambda traffic: traffic.answered >= MIN_FAILED_REQUESTS,
        )

    def _list_probers(self) -> list[Prober]:
        snapshot = self._poller.observe()
        return [prober for prober in self._poller.plugins.probers if _leads_to_clients(prober, snapshot)]

    async def _test(self, prober: Prober, plan: Plan, has_failed_before: bool) -> ClientResult:
        """What the requests of one probe get (rules 1 to 4)."""
        name = prober.empty_result.name
        earlier = next((probe for probe in self.before.probes if probe.name == name), prober.empty_result)
        if not (has_failed_before or _has_worked(earlier)):
            return await self._report_known_fault(prober)
        had_errors = earlier.failure is not None or self.before.availability.requests.is_failing
        replies = await self._send_round(prober, PROBES_PER_ROUND)
        if not any(map(is_failure_of_site, replies)):
            return _judge_stray_failures(name, replies)
        for number in count(1):
            replies = await self._send_round(prober, DECISIVE_REPLY_COUNT)
            failures = [reply for reply in replies if is_failure_of_site(reply)]
            traffic = Traffic(succeeded=sum(not reply.failure for reply in replies), failed=len(failures))
            if not has_too_many_failures(traffic):
                return _judge_stray_failures(name, replies)
            evidence = _describe_reply(name, failures[-1])
            if had_errors and traffic.succeeded and not has_failed_before:
                return ClientResult(note=f"some requests still fail, as before the change ({evidence})")
            if number >= FAILING_ROUNDS and self._may_fail_only_for_console(plan, failures):
                return _make_unmeasured_result(evidence)
            if number >= FAILING_ROUNDS and not self._guard.may_still_recover():
                break
            await asyncio.sleep(ROUND_INTERVAL_S)
        clients = "some clients" if traffic.succeeded else "clients"
        return ClientResult(failure=f"{clients} fail ({evidence})", do_some_succeed=bool(traffic.succeeded))

    async def _send_round(self, prober: Prober, size: int) -> Sequence[ProbeReply]:
        return await run_together(*(self._poller.send_counted_request(prober) for _ in range(size)))

    async def _report_known_fault(self, prober: Prober) -> ClientResult:
        """Whether a probe that failed before the run still fails, as a note (rule 3)."""
        name = prober.empty_result.name
        with suppress(TimeoutError):
            async with asyncio.timeout(KNOWN_FAULT_TIMEOUT_S):
                [reply] = await self._send_round(prober, 1)
            if prober.lacks_setting(reply):
                return _make_unmeasured_result(f"the probe of {name} has never worked: {reply.setup_fix}")
            if is_conclusive_failure(reply):
                return ClientResult(note=f"requests fail now ({_describe_reply(name, reply)})")
            return _judge_stray_failures(name, [reply])
        return _make_unmeasured_result(f"{name}: no answer yet")

    def _may_fail_only_for_console(self, plan: Plan, failures: Sequence[ProbeReply]) -> bool:
        """Whether these failures may affect only this console (rule 4).

        A port that was open on the same host is closed for clients too, whatever old connections get.
        """
        is_closed = any(reply.reason.code is ReasonCode.CONNECTION_REFUSED for reply in failures)
        if is_closed and not any(step.op.moves_virtual_address for step in plan.steps):
            return False
        snapshot = self._poller.observe()
        requests = snapshot.availability.requests
        are_clients_served = requests.traffic.succeeded_per_s > MIN_CLIENT_REQUESTS_PER_S
        return not any(map(is_conclusive_failure, failures)) and (are_clients_served or is_console_impaired(snapshot))

    async def _judge_counters(self, plan: Plan) -> ClientResult:
        """The result from the counters, where no probe can measure (rule 5).

        Errors in the counters are found after each step, by service_guard.py.
        """
        has_had_clients = not all(_is_standby(each, plan.target) for each in (self.before, self._poller.observe()))
        if has_had_clients and (rate_per_s := self._steady_rate_per_s):
            if await self._wait_for_new_answer(RATE_WINDOW_S):
                return ClientResult()
            if _are_all_clients_counted(self._poller.observe()):
                return ClientResult(failure=f"no request arrives any more, after {rate_per_s:.0f} a second before")
        elif self._guard.has_proved_service(self._poller.observe()) or self._count_answers() > self._answer_count:
            return ClientResult()
        return _make_unmeasured_result(f"no probe, {_explain_missing_answers(self._poller.observe())}")

    async def _wait_for_new_answer(self, timeout_s: float) -> bool:
        """Wait for a further counted answer, and return whether one came.

        The readings so far can include requests from just before the change, so only a later one counts.
        """
        answer_count = self._count_answers()
        return await wait_until(lambda: self._count_answers() > answer_count, timeout_s)

    def _count_answers(self) -> int:
        return self._poller.observe().availability.requests.totals.answered

    async def _find_standby_fault(self, plan: Plan, has_failed_before: bool) -> str | None:
        """The fault of a reloaded standby; None if it has none (rule 6)."""
        host = find_failover_status(self.before, plan.target)
        if host is None or host.held_addresses or not any(step.op.reloaded_service for step in plan.steps):
            return None
        if not (has_failed_before or (host.standby_result and host.standby_result.has_passed)):
            return None
        tested = find_failover_status(await self._poller.read_standbys(), plan.target)
        return tested.standby_fault if tested else None


async def _contain_plugin_errors(test: Awaitable[ClientResult]) -> ClientResult:
    """Return the result of a test, or "not measured" if its plugin raises or hangs: that says nothing about clients."""
    result = _make_unmeasured_result("the plugin of a probe has failed")
    with ignore_measuring_errors():
        result = await asyncio.wait_for(test, PLUGIN_TIMEOUT_S)
    return result


def _leads_to_clients(prober: Prober, snapshot: Snapshot) -> bool:
    """Whether clients use the probe's address. They do not use that of a load balancer that is out of service."""
    balancer = snapshot.find_balancer(prober.balancer)
    if balancer is None:
        return True
    return balancer.health is not Health.DOWN and not is_balancer_out_of_vip_rotation(snapshot, balancer.name)


def _is_standby(snapshot: Snapshot, name: str) -> bool:
    balancer = snapshot.find_balancer_of_service(name)
    return balancer is not None and is_standby(snapshot, balancer)


def _explain_missing_answers(snapshot: Snapshot) -> str:
    """Return why the counters show no new answer.

    Clients can be served inside long connections, or through a load balancer that counts nothing.
    """
    entries = [entry for server in snapshot.app_servers for entry in server.known_pool_entries]
    if count := sum(entry.sessions or 0 for entry in entries if entry.long_connections):
        return f"and traffic inside {pluralize(count, 'open session')} is not counted"
    if any(entry.requests is None for entry in entries):
        return "no counters"
    has_traffic = snapshot.load.requests_per_s or any(entry.sessions for entry in entries)
    return "no new answers" if has_traffic else "no traffic"


def _choose_note(results: Sequence[ClientResult]) -> ClientResult:
    return next((result for result in results if result.note), ClientResult())


def _report_as_note(results: Sequence[ClientResult]) -> ClientResult:
    """Return a result that only names a failing probe, for a run after which some request has succeeded."""
    return ClientResult(note=next(filter(None, (result.failure or result.note for result in results)), ""))


def _has_worked(probe: Probe) -> bool:
    """Whether the probe has worked, also if only its last round was lost, to a busy console or a broken tunnel."""
    is_unmeasured = probe.failure is None and probe.outcomes.succeeded > 0
    return probe.is_answered_as_usual or probe.result is SuccessState.PARTLY or is_unmeasured


def _judge_stray_failures(name: str, replies: Sequence[ProbeReply]) -> ClientResult:
    """Return a success if one request has succeeded, and otherwise "not measured".

    No failure of the site is not yet a success: all requests may have met a rate limit, or a lost tunnel.
    """
    if any(not reply.failure for reply in replies):
        return ClientResult()
    return _make_unmeasured_result(_describe_reply(name, replies[-1]))


def _describe_reply(name: str, reply: ProbeReply) -> str:
    return f"{name}: {hide_secrets(reply.reason)}"


def _are_all_clients_counted(snapshot: Snapshot) -> bool:
    active = (balancer for balancer in snapshot.balancers if has_clients(snapshot, balancer) is not False)
    return all(balancer.health is Health.UP and balancer.facts.has_response_counters for balancer in active)
