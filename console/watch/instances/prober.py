"""Requests an address in rounds, with enough requests to tell a fault from a single failure.

A site that is known to fail must get no further load, so the size of a round depends on what is still unknown:

1. A round has one request if all requests fail, or if the counters of the load balancers show the result anyway.
2. It has PROBES_PER_ROUND if only this probe can show that one server of several fails.
3. If the result seems to change, further requests confirm that, within a budget.
"""

import asyncio
import math
import time
from collections import deque
from collections.abc import Callable
from http import HTTPStatus
from statistics import median_low
from typing import cast

from msgspec.structs import replace

from console.base.system.tasks import TaskOwner, run_together
from console.base.values.reason import TUNNEL_FAILURES, Reason, ReasonCode
from console.base.values.text import clean
from console.cluster.availability.comparison import has_too_many_failures
from console.cluster.availability.probe_slowdown import ProbeSlowdownDetector
from console.cluster.availability.team_probes import has_only_successes
from console.cluster.snapshot import Probe, ProbeFailure, SuccessState, Traffic
from console.cluster.snapshot.traffic import ErrorPage
from console.ports.protocols import ProbePort, ProbeReply, ProbesOtherAddress
lazy from console.cluster.evidence.masking import mask_log_text

PROBES_PER_ROUND = 4
"""Requests of a round if nothing else would show that one server of several fails."""
RETRIES_ON_ERROR = 8
RETRIES_ON_TIMEOUT = 2
"""Further requests after a server error, and when an answer is missing or slow."""
MAX_RETRY_BUDGET = 3 * RETRIES_ON_ERROR
RETRY_BUDGET_PER_S = 0.2
"""How fast the budget for retries grows.

It is enough to see a fault begin and end, but no steady load on a site whose state keeps changing.
"""
DECISIVE_REPLY_COUNT = 12
"""The number of equal results in a row that end "partly". If one server of three fails, their chance is below 1 %."""
SLOW_REPLY_THRESHOLD_S = 1.0
PROBE_ROUNDS_TO_KEEP = 2
RATE_LIMIT_PAUSE_S = 1.0
RATE_LIMIT_MEMORY_S = 300.0
"""How long rounds begin with a single request after HTTP 429. One request confirms that status, after the pause."""
INCONCLUSIVE_FIX = "set `expect_status` of the probe if that is the normal answer"
NETWORK_FAILURE_CODES = (ReasonCode.NO_ANSWER, ReasonCode.CONNECTION_REFUSED, ReasonCode.UNRESOLVED_NAME)
LOCAL_TIMEOUT_REASON = Reason("it timed out while this console did not run on time")


class Prober:
    """Sends the rounds of one probe, and remembers the last ones."""

    def __init__(self, name: str, balancer: str, port: ProbePort) -> None:
        self.port = port
        self.balancer = balancer
        self.empty_result = Probe(name=name, balancer=balancer)
        self._rounds: deque[list[ProbeReply]] = deque(maxlen=PROBE_ROUNDS_TO_KEEP)
        self.sent_requests = 0
        self._totals = Traffic()
        self._outcomes = Traffic()
        self._has_succeeded = False
        self.has_trusted_site = False
        """Whether it has verified the site's certificate, in this console or in an earlier one."""
        self._limited_until_s = -math.inf
        self._latest = self.empty_result
        self._replies: deque[ProbeReply] = deque(maxlen=DECISIVE_REPLY_COUNT)
        self._was_fault_counted = False
        self._retry_budget = float(MAX_RETRY_BUDGET)
        self._retried_s = time.monotonic()
        self._times = ProbeSlowdownDetector()

    @property
    def result(self) -> SuccessState:
        return self._latest.result

    @property
    def has_only_successes(self) -> bool:
        return has_only_successes(self._latest)

    @property
    def latency_s(self) -> float:
        """The response time of its latest success; 0 if unknown."""
        return (self._latest.latency_ms or 0.0) / 1000

    async def run_round(
        self,
        *,
        counted: bool,
        is_fault_counted: bool = False,
        explains_timeout: Callable[[float], bool] = lambda _: False,
    ) -> Probe:
        """Make one round, and judge it.

        `counted`: the counters of the load balancers would show a failing server. `is_fault_counted`: they show now
        that clients fail. `explains_timeout`: whether this console was too late for a request that began at that
        second of the monotonic clock.
        """
        start_s = time.monotonic()
        replies = await self._make_round(self._choose_round_size(counted=counted, is_fault_counted=is_fault_counted))
        self._was_fault_counted = is_fault_counted
        self._totals = sum(map(count_answer, replies), self._totals)
        if lost := [reply.reason for reply in replies if reply.reason.code in TUNNEL_FAILURES]:
            self._forget_replies()
            return self._make_result(reason=lost[0])
        if all(map(self.lacks_setting, replies)):
            self._forget_replies()
            return self._make_result(reason=replies[0].reason, setup_fix=replies[0].setup_fix)
        if any(map(is_timeout, replies)) and explains_timeout(start_s):
            replies = [reply for reply in replies if not is_timeout(reply)]
        if not replies:
            if self._latest.has_definite_failure:  # a timeout does not show that it has ended
                return replace(self._latest, totals=self._totals)
            self._forget_replies()
            return self._make_result(reason=LOCAL_TIMEOUT_REASON, has_local_timeout=True)
        if any(map(_is_rate_limited, replies)):
            self._limited_until_s = start_s + RATE_LIMIT_MEMORY_S
            # Beside other answers, the limit may only have met the parallel requests of this round.
            replies = [reply for reply in replies if not _is_rate_limited(reply)] or replies
        self.sent_requests += len(replies)
        for reply in replies:
            self.count_outcome(reply)
        self._latest = self._judge(replies)
        return self._latest

    async def send_request(self) -> ProbeReply:
        reply = self._judge_reply(await self.port.look())
        self._has_succeeded |= not (reply.failure or reply.is_inconclusive)
        return reply

    async def send_to(self, address: str) -> ProbeReply:
        """Send one request to another host, for a plugin that can do that.

        It does not change the result of this probe.
        """
        return self._judge_reply(await cast(ProbesOtherAddress, self.port).look_at(address))

    def lacks_setting(self, reply: ProbeReply) -> bool:
        """Whether the failure is one of this probe, which has never been able to verify the site's certificate."""
        return bool(reply.setup_fix) and not self.has_trusted_site

    def count_outcome(self, reply: ProbeReply) -> None:
        """Count a reply as a success or a failure for clients.

        An address that has never answered may be closed only for this console, so that is not counted.
        """
        if self.lacks_setting(reply):
            return
        if not reply.failure:
            self._outcomes += Traffic(succeeded=1)
        elif is_conclusive_failure(reply) or (self._outcomes.answered and is_failure_of_site(reply)):
            self._outcomes += Traffic(failed=1)

    def _forget_replies(self) -> None:
        self._rounds.clear()
        self._replies.clear()
        self._latest = self.empty_result

    def _choose_round_size(self, *, counted: bool, is_fault_counted: bool) -> int:
        """Return the number of requests for the next round: one, unless only this probe can show failing servers."""
        if self.result is SuccessState.NO or time.monotonic() < self._limited_until_s:
            return 1
        if self.result is not SuccessState.PARTLY:
            return 1 if counted else PROBES_PER_ROUND
        if is_fault_counted:
            return 1
        # The fault has just left the counters, so this probe must not keep reporting it for long.
        return PROBES_PER_ROUND + (self._take_retries() if self._was_fault_counted else 0)

    def _take_retries(self) -> int:
        """Take RETRIES_ON_ERROR from the budget, and return that number; 0 if the budget is used up."""
        now_s = time.monotonic()
        budget = min(MAX_RETRY_BUDGET, self._retry_budget + RETRY_BUDGET_PER_S * (now_s - self._retried_s))
        retries = RETRIES_ON_ERROR if budget >= RETRIES_ON_ERROR else 0
        self._retry_budget = budget - retries
        self._retried_s = now_s
        return retries

    def _count_retries(self, replies: list[ProbeReply], *, is_slow: bool) -> int:
        """Return how many further requests this round needs.

        They only confirm a change of the result, because a site that is known to fail needs no more load.
        """
        has_success = any(not reply.failure for reply in replies)
        if self.result is SuccessState.PARTLY or (self.result is SuccessState.NO and not has_success):
            return 0
        failures = {reply.failure for reply in (*replies, *self._list_failures()) if not _is_rate_limited(reply)}
        if ProbeFailure.ERROR in failures:
            return self._take_retries() or RETRIES_ON_TIMEOUT
        return RETRIES_ON_TIMEOUT if is_slow or any(failures) else 0

    def _find_continuing_failure(self) -> ProbeReply | None:
        """The newest failure, if some requests still fail and others succeed; one small round cannot show that."""
        failures = [reply for reply in self._replies if reply.failure]
        # Timeouts take long, so fewer of them show that nothing answers.
        newest = list(self._replies)[-DECISIVE_REPLY_COUNT // 2 :]
        is_unreached = all(reply.failure is ProbeFailure.UNREACHED for reply in newest)
        is_mixed = 0 < len(failures) < len(self._replies) and not is_unreached
        return failures[-1] if self.result is SuccessState.PARTLY and is_mixed else None

    def _judge(self, replies: list[ProbeReply]) -> Probe:
        successes = [reply for reply in replies if not reply.failure]
        # A complete failure that begins or ends says more than the round before it.
        if self._rounds and bool(successes) != any(not reply.failure for reply in self._rounds[-1]):
            self._rounds.clear()
        self._rounds.append(replies)
        self._replies.extend(replies)
        failures = self._list_failures()
        traffic = Traffic(
            succeeded=sum(map(len, self._rounds)) - len(failures),
            failed=len(failures),
            succeeded_per_s=len(successes),  # at most, because rounds are a second or more apart
        )
        expiry = min((reply.certificate_expires_at for reply in replies if reply.certificate_expires_at), default=None)
        probe = self._make_result(traffic=traffic, certificate_expires_at=expiry)
        if last := self._find_continuing_failure():
            return _add_failure(probe, SuccessState.PARTLY, last)
        if not successes or (has_too_many_failures(traffic) and any(reply.failure for reply in self._replies)):
            result = SuccessState.PARTLY if successes else SuccessState.NO
            return _add_failure(probe, result, failures[-1])
        if not self._has_succeeded:
            return replace(probe, reason=f"it has only got {successes[0].reason}; {INCONCLUSIVE_FIX}")
        self._times.add(median_low(reply.latency_ms or 0.0 for reply in successes))
        return replace(
            probe, result=SuccessState.YES, latency_ms=successes[0].latency_ms, slowdown=self._times.slowdown
        )

    def _make_result(self, **values: object) -> Probe:
        return replace(
            self.empty_result, sent_requests=self.sent_requests, totals=self._totals, outcomes=self._outcomes, **values
        )

    async def _make_round(self, size: int) -> list[ProbeReply]:
        name = f"probing {self.empty_result.name}"
        async with TaskOwner() as tasks:
            requests = [tasks.start(name, self.send_request()) for _ in range(size)]
            was_slow = self._replies and (self._replies[-1].latency_ms or 0.0) >= 1000 * SLOW_REPLY_THRESHOLD_S
            done, slow = await asyncio.wait(requests, timeout=None if was_slow else SLOW_REPLY_THRESHOLD_S)
            replies = [request.result() for request in done]
            if not any(map(_is_rate_limited, replies)):
                retries = self._count_retries(replies, is_slow=bool(slow))
                requests += [tasks.start(name, self.send_request()) for _ in range(retries)]
            elif not any(map(_is_rate_limited, self._list_failures())):
                await asyncio.sleep(RATE_LIMIT_PAUSE_S)
                requests.append(tasks.start(name, self.send_request()))
            return list(await run_together(*requests))

    def _judge_reply(self, reply: ProbeReply) -> ProbeReply:
        """Return the reply, as a failure if it is a refusal and the address has succeeded before.

        So 403 after 200 is a failure, and 401 from the start is not.
        """
        self.has_trusted_site |= reply.certificate_expires_at is not None
        if reply.is_inconclusive and self._has_succeeded:
            return replace(reply, failure=ProbeFailure.ERROR)
        return reply

    def _list_failures(self) -> list[ProbeReply]:
        return [reply for replies in self._rounds for reply in replies if reply.failure]


def _add_failure(probe: Probe, result: SuccessState, reply: ProbeReply) -> Probe:
    """Return the probe with the failure of this reply.

    The page is masked like a log, because its title may be the text of an exception.
    """
    page = None
    if reply.status and (reply.page_title or reply.retry_after):
        title, retry_after = (clean(mask_log_text(text)) for text in (reply.page_title, reply.retry_after))
        page = ErrorPage(status=reply.status, title=title, retry_after=retry_after)
    return replace(probe, result=result, failure=reply.failure, reason=reply.reason, page=page)


def is_timeout(reply: ProbeReply) -> bool:
    return reply.failure is ProbeFailure.UNREACHED and reply.reason.code is ReasonCode.NO_ANSWER


def _is_rate_limited(reply: ProbeReply) -> bool:
    return reply.status == HTTPStatus.TOO_MANY_REQUESTS


def is_failure_of_site(reply: ProbeReply) -> bool:
    """Whether a request has failed, and not because of this console's tunnel or its rate of requests."""
    is_own = _is_rate_limited(reply) or reply.reason.code in TUNNEL_FAILURES
    return reply.failure is not None and not is_own


def is_conclusive_failure(reply: ProbeReply) -> bool:
    """Whether something accepted the connection and then failed, so this console's network is not the cause."""
    is_unreached = reply.failure is ProbeFailure.UNREACHED and reply.reason.code in NETWORK_FAILURE_CODES
    return is_failure_of_site(reply) and not is_unreached


def count_answer(reply: ProbeReply) -> Traffic:
    """Return the outcome of a reply as a load balancer counts it: by its status, whatever was expected."""
    if is_timeout(reply):
        return Traffic(abandoned=1)
    if reply.status is None:
        return Traffic(succeeded=int(reply.failure is None), failed=int(reply.failure is ProbeFailure.ERROR))
    status_class = reply.status // 100
    if status_class >= 5:
        return Traffic(failed=1)
    return Traffic(succeeded=1, redirected=int(status_class == 3), refused=int(status_class == 4))
