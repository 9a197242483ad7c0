"""Turns two readings of a load balancer's counters into the outcomes between them."""

from console.cluster.snapshot import AnswerCounters, PoolMember, Route, Traffic

NO_ANSWER_COUNTERS = AnswerCounters()
ZERO_COUNTERS = Route(name="", requests=0, errors=0, arrivals=0)
ROUNDING_ERROR_MS = 1.0


def count_between(before: PoolMember | Route, now: PoolMember | Route, elapsed_s: float) -> Traffic:
    """Return the outcomes of the requests between two readings of the same counters."""
    old = before.answers or NO_ANSWER_COUNTERS
    new = now.answers or NO_ANSWER_COUNTERS
    refused = max(0, new.refusals - old.refusals)
    aborted = max(0, new.aborts - old.aborts)
    cancelled = min(refused, aborted, max(0, new.own_refusals - old.own_refusals))
    answered = (now.requests or 0) - (before.requests or 0) - cancelled
    failed = (now.errors or 0) - (before.errors or 0) + _count_resets_without_answer(old, new, answered)
    succeeded = max(0, answered - failed)
    response_ms = _compute_recent_mean_ms(old, new, succeeded) if succeeded else None
    return Traffic(
        succeeded=succeeded,
        failed=failed,
        broken=max(0, new.breaks - old.breaks),
        redirected=max(0, new.redirects - old.redirects),
        refused=refused - cancelled,
        retried=max(0, new.retries - old.retries),
        abandoned=cancelled or aborted,  # a cancelled HTTP/2 stream may be counted as two aborts
        unanswered_requests=0 if now.arrivals is None else max(0, now.arrivals - (before.arrivals or 0)) - answered,
        timed=0 if response_ms is None else succeeded,
        total_response_ms=(response_ms or 0.0) * succeeded,
        window_s=elapsed_s,
    )


def have_counters_fallen(before: PoolMember | Route, now: PoolMember | Route) -> bool:
    return (now.requests or 0) < (before.requests or 0) or (now.errors or 0) < (before.errors or 0)


def _count_resets_without_answer(old: AnswerCounters, new: AnswerCounters, connections: int) -> int:
    """Return how many of the new resets are failures.

    They are only while no byte is answered, because a healthy TLS server often resets after its answer.
    """
    if new.response_bytes != old.response_bytes:
        return 0
    return max(0, min(connections, new.resets - old.resets))


def _compute_recent_mean_ms(old: AnswerCounters, new: AnswerCounters, count: int) -> float | None:
    """Return the mean time of the newest answers alone, from the change of a moving average.

    Example: 4 answers that raise an average of 512 by 62 ms took 8 s each.
    """
    if new.mean_response_ms is None or old.mean_response_ms is None or not new.response_sample_count:
        return new.mean_response_ms
    change_ms = new.mean_response_ms - old.mean_response_ms
    # A quick answer lowers an average of 700 ms by only 1 ms, and must not be taken for one of 700 ms.
    is_real_fall = change_ms < 0 and new.mean_response_ms > ROUNDING_ERROR_MS * new.response_sample_count
    if abs(change_ms) <= ROUNDING_ERROR_MS and not is_real_fall:
        return new.mean_response_ms
    old_weight = (1 - 1 / new.response_sample_count) ** count
    if new.response_sample_count > old.response_sample_count:
        old_weight = min(old_weight, old.response_sample_count / new.response_sample_count)
    return max(0.0, (new.mean_response_ms - old.mean_response_ms * old_weight) / (1 - old_weight))
