"""Turns two readings of a load balancer's counters into the outcomes between them."""

from console.cluster.snapshot import AnswerCounters, PoolMember, Route, Traffic

NO_ANSWER_COUNTERS = AnswerCounters()
ZERO_COUNTERS = Route(name="", requests=0, errors=0, arrivals=0)
ROUNDING_ERROR_MS = 1.0


def count_between(before: PoolMember | Route, now: PoolMember | Route, elapsed_s: float) -> Traffic:
    """Return the outcomes of the requests between two readings of the same counters."""
    old = before.answers or NO_ANSWER_COUNTERS
    new = now.answers or NO_ANSWER_COUNTERS
    refused = _count_rise(old.refusals, new.refusals)
    aborted = _count_rise(old.aborts, new.aborts)
    # A request that its client has cancelled is also counted as a refusal by the load balancer itself.
    cancelled = min(refused, aborted, _count_rise(old.own_refusals, new.own_refusals))
    answered = _count_change(before.requests, now.requests) - cancelled
    failed = _count_change(before.errors, now.errors) + _count_resets_without_answer(old, new, answered)
    succeeded = max(0, answered - failed)
    timed, total_response_ms = _measure_response_times(old, new, succeeded)
    return Traffic(
        succeeded=succeeded,
        failed=failed,
        broken=_count_rise(old.breaks, new.breaks),
        redirected=_count_rise(old.redirects, new.redirects),
        refused=refused - cancelled,
        retried=_count_rise(old.retries, new.retries),
        abandoned=cancelled or aborted,  # a cancelled HTTP/2 stream may be counted as two aborts
        unanswered_requests=_count_unanswered(before, now, answered),
        timed=timed,
        total_response_ms=total_response_ms,
        window_s=elapsed_s,
    )


def have_counters_fallen(before: PoolMember | Route, now: PoolMember | Route) -> bool:
    """Whether the counters have begun anew, as after a reload."""
    return _count_change(before.requests, now.requests) < 0 or _count_change(before.errors, now.errors) < 0


def _count_change(before: int | None, now: int | None) -> int:
    """Return the difference between two readings of a counter. One that is missing counts as 0."""
    return (now or 0) - (before or 0)


def _count_rise(before: int | None, now: int | None) -> int:
    return max(0, _count_change(before, now))


def _count_unanswered(before: PoolMember | Route, now: PoolMember | Route, answered: int) -> int:
    """Return how many more requests have arrived than were answered; 0 if arrivals are not counted."""
    if now.arrivals is None:
        return 0
    return _count_rise(before.arrivals, now.arrivals) - answered


def _measure_response_times(old: AnswerCounters, new: AnswerCounters, succeeded: int) -> tuple[int, float]:
    """Return for how many of the new successes the time is known, and the sum of these times in milliseconds."""
    if not succeeded:
        return 0, 0.0
    mean_ms = _compute_recent_mean_ms(old, new, succeeded)
    if mean_ms is None:
        return 0, 0.0
    return succeeded, float(mean_ms * succeeded)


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
    old_ms = old.mean_response_ms
    new_ms = new.mean_response_ms
    sample_count = new.response_sample_count
    if old_ms is None or new_ms is None:
        return new_ms
    if not sample_count or _is_only_rounding(old_ms, new_ms, sample_count):
        return new_ms
    old_weight = (1 - 1 / sample_count) ** count
    if sample_count > old.response_sample_count:  # the average does not have its full number of answers yet
        old_weight = min(old_weight, old.response_sample_count / sample_count)
    return max(0.0, (new_ms - old_ms * old_weight) / (1 - old_weight))


def _is_only_rounding(old_ms: float, new_ms: float, sample_count: int) -> bool:
    """Whether a moving average has changed by no more than its rounding error."""
    if abs(new_ms - old_ms) > ROUNDING_ERROR_MS:
        return False
    # A quick answer lowers an average of 700 ms by only 1 ms, and must not be taken for one of 700 ms.
    is_real_fall = new_ms < old_ms and new_ms > ROUNDING_ERROR_MS * sample_count
    return not is_real_fall
