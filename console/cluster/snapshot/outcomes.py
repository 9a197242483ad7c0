"""What became of requests or writes: one value for a server, a backend, a frontend or the replica set."""

from collections.abc import Iterator, Sequence
from enum import StrEnum
from operator import attrgetter, sub
from typing import Any

from msgspec import field
from msgspec.structs import replace

from console.base.values.duration import format_measured_duration
from console.base.values.immutable import Immutable
from console.base.values.text import inflect, pluralize

NEARLY_ALL_SHARE = 0.9
MIN_NAMED_REFUSALS = 3
MIN_NAMED_REFUSAL_SHARE = 0.01
"""From these on, a result names the 4xx answers that have not failed. A few wrong ones can hide among usual ones."""


class Fault(StrEnum):
    """What is wrong with the requests of a server, backend or frontend."""

    ERRORS = "errors"
    STALLED = "no answers"
    """Requests keep arriving, and are answered late or not at all."""


class Symptom(StrEnum):
    """The outcome that is far more frequent than it should be; the worst comes first."""

    ERRORS = "errors"
    RETRIES = "retries"
    WAITING = "waiting"
    REFUSALS = "refusals"

    @property
    def fault(self) -> Fault:
        return Fault.STALLED if self is Symptom.WAITING else Fault.ERRORS


class AnswerCounters(Immutable, kw_only=True, omit_defaults=True):
    """What a load balancer counts besides requests and errors, since it started."""

    redirects: int = 0
    """Answers with a status of 3xx."""
    refusals: int = 0
    """Answers with a status of 4xx."""
    retries: int = 0
    """Attempts that failed, and were repeated on this server or another one."""
    breaks: int = 0
    """Errors without an answer from a server: it was not reached, timed out, or closed the connection."""
    aborts: int = 0
    """Requests that the client gave up."""
    mean_response_ms: float | None = None
    """A moving average of the time until the answer begins."""
    response_sample_count: int = 0
    """The number of answers in that average."""
    own_refusals: int = 0
    """The `refusals` that no server has sent. Those that come together with `aborts` are cancelled requests."""
    resets: int = 0
    """Connections that a server has reset, where it is unknown whether the answer was complete."""
    response_bytes: int = 0
    """The bytes of all answers; only needed with `resets`."""


class Traffic(Immutable, kw_only=True):
    """The outcomes of requests or writes in a period. Parts can be added, and totals subtracted."""

    succeeded: int = 0
    """Those that were answered without a failure; this includes `redirected`, `refused` and `delayed`."""
    failed: int = 0
    failed_refusals: int = 0
    """The failures that were 4xx answers. `availability/refusals.py` tells them from the usual ones in `refused`."""
    failed_redirects: int = 0
    broken: int = 0
    """The failures without an answer from a server."""
    redirected: int = 0
    refused: int = 0
    delayed: int = 0
    """The successes that were answered far later than usual."""
    retried: int = 0
    abandoned: int = 0
    unanswered_requests: int = field(name="unanswered", default=0)
    """How many more arrived than were answered; a cancelled request is never answered."""
    timed: int = 0
    """The answers whose times are in `total_response_ms`."""
    total_response_ms: float = 0.0
    window_s: float = 0.0
    """The length of the period; a sum has the longer one."""
    waiting: int = 0
    """Requests that wait unusually long at the end of the period."""
    longest_wait_s: float = 0.0
    """The longest wait; 0 if no request has waited unusually long."""
    succeeded_per_s: float = 0.0
    """The rate of the successes that were not delayed, between the last two reads only."""
    symptom: Symptom | None = None
    is_recovering: bool = False
    """Whether the symptom is only in the older part of the period."""
    needs_more_readings: bool = field(name="pending", default=False)
    """Whether there are too few reads, or first signs of a fault."""
    has_undecided_refusals: bool = False
    """Whether unusually many requests are refused or redirected. They have failed if that lasts."""

    @property
    def answered(self) -> int:
        return self.succeeded + self.failed

    @property
    def served(self) -> int:
        """The number of requests that were answered with what was asked for."""
        return max(0, self.succeeded - self.redirected - self.refused)

    @property
    def turned_away(self) -> int:
        """The failures that were 4xx answers or redirects."""
        return self.failed_refusals + self.failed_redirects

    @property
    def served_in_time(self) -> int:
        return max(0, self.served - self.delayed)

    @property
    def attempts(self) -> int:
        return self.answered + self.retried + max(0, self.unanswered_requests)

    @property
    def failure_ratio(self) -> float:
        """The share of the answers that were failures, from 0 to 1."""
        return self.failed / max(1, self.answered)

    @property
    def response_ms(self) -> float | None:
        """The mean time to answer; None if it is not measured."""
        return self.total_response_ms / self.timed if self.timed else None

    def count(self, symptom: Symptom) -> int:
        match symptom:
            case Symptom.ERRORS:
                return self.failed
            case Symptom.RETRIES:
                return self.retried
            case Symptom.WAITING:
                return self.delayed + max(0, self.unanswered_requests)
            case Symptom.REFUSALS:
                return self.refused

    def fail_refusals(self, refusals: int, redirects: int) -> Traffic:
        """The same answers, with up to so many of the 4xx answers and of the redirects counted as failures."""
        refusals = min(refusals, self.refused, self.succeeded)
        redirects = min(redirects, self.redirected, self.succeeded - refusals)
        if not (refusals or redirects):
            return self
        succeeded = self.succeeded - refusals - redirects
        return replace(
            self,
            succeeded=succeeded,
            failed=self.failed + refusals + redirects,
            failed_refusals=self.failed_refusals + refusals,
            failed_redirects=self.failed_redirects + redirects,
            refused=self.refused - refusals,
            redirected=self.redirected - redirects,
            delayed=min(self.delayed, succeeded),
        )

    def __add__(self, other: Traffic) -> Traffic:
        return add_up((self, other))

    def __sub__(self, earlier: Traffic) -> Traffic:
        """What was counted since an earlier total; the times of waiting are not known from totals."""
        differences = map(sub, _get_sums(self), _get_sums(earlier), strict=True)
        counts: dict[str, Any] = {name: max(0, value) for name, value in zip(SUMMED_FIELDS, differences, strict=True)}
        return Traffic(**counts)

    def count_since(self, earlier: Traffic) -> Traffic:
        """The outcomes of the requests since an earlier total.

        Refusals become failures seconds after their answers. Those that the earlier total already had are not new.
        """
        refusals = max(0, earlier.refused - self.refused)
        redirects = max(0, earlier.redirected - self.redirected)
        return self - earlier.fail_refusals(refusals, redirects)

    def describe_undecided(self) -> str | None:
        """The clause on refusals and redirects that may be failures; None if there are none.

        A console that was opened during a fault lacks the past to decide, so hardly any success is a doubt too.
        """
        count = self.refused + self.redirected
        are_nearly_all = count >= max(MIN_NAMED_REFUSALS, NEARLY_ALL_SHARE * self.answered)
        if not (are_nearly_all or (self.has_undecided_refusals and count)):
            return None
        return f"{count} were refused or redirected and may have failed"

    def _describe_usual_refusals(self) -> Iterator[str]:
        if self.refused + self.redirected > self.answered / 2:
            yield f"{self.refused + self.redirected} were refused or redirected"
        elif self.refused >= max(MIN_NAMED_REFUSALS, MIN_NAMED_REFUSAL_SHARE * self.answered):
            yield f"{self.refused} got a 4xx answer"

    def describe(self, *, has_uncounted_failures: bool = False) -> str:
        """What clients got: `3 of 206 requests failed, 114 waited up to 11.7 s`."""
        total = pluralize(self.answered, "request")
        none_failed = inflect(self.answered, "the only request did not fail", f"none of {total} failed")
        undecided = self.describe_undecided()
        without_failure = f"{total} got an answer" if has_uncounted_failures or undecided else none_failed
        parts = [f"{self.failed} of {total} failed" if self.failed else without_failure]
        if self.turned_away:
            parts[0] += f" ({self.turned_away} refused or redirected)"
        if undecided:
            parts.append(undecided)
        elif not self.turned_away:
            parts += self._describe_usual_refusals()
        if self.delayed:
            longest = f" up to {format_measured_duration(self.longest_wait_s)}" if self.longest_wait_s else ""
            parts.append(f"{self.delayed} waited{longest}")
        if self.delayed and self.abandoned:  # otherwise they only left a page
            parts.append(f"{pluralize(self.abandoned, 'client')} gave up")
        return ", ".join(parts) if self.answered else "no request was answered"


SUMMED_FIELDS = Traffic.__struct_fields__[: Traffic.__struct_fields__.index("window_s")]
_get_sums = attrgetter(*SUMMED_FIELDS)


def add_up(parts: Sequence[Traffic]) -> Traffic:
    """The outcomes of several servers or backends in the same period."""
    return Traffic(
        **_sum_counts(parts),
        window_s=max((part.window_s for part in parts), default=0.0),
        waiting=sum(part.waiting for part in parts),
        longest_wait_s=max((part.longest_wait_s for part in parts), default=0.0),
        succeeded_per_s=sum(part.succeeded_per_s for part in parts),
    )


def join_periods(periods: Sequence[Traffic]) -> Traffic:
    """The outcomes of successive periods."""
    return Traffic(
        **_sum_counts(periods),
        window_s=sum(period.window_s for period in periods),
        longest_wait_s=max((period.longest_wait_s for period in periods), default=0.0),
    )


def _sum_counts(parts: Sequence[Traffic]) -> dict[str, Any]:
    return dict(zip(SUMMED_FIELDS, map(sum, zip(*map(_get_sums, parts), strict=True)), strict=False))
