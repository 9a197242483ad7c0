"""Follows a series of answers in which one server refuses or redirects more often than is usual for its backend.

The evidence is that of a CUSUM test (Page, 1954): each refusal adds to it, and each other answer takes from it, by how
much more likely that answer is with a fault than without. Time changes nothing, so neither does a pause of the clients.

Example: 2 % of the answers are usually 4xx. Four refusals make the evidence complete. However long the series has
lasted by then, seven other answers in a row end it.
"""

from collections.abc import Mapping
from math import log
from typing import NamedTuple

from console.cluster.availability.comparison import OUTLIER_FACTOR
from console.cluster.snapshot import Traffic

COMPLETE_EVIDENCE = 14.0
"""The evidence that a fault needs, as the logarithm of a likelihood ratio.

Chance reaches it in less than one series in a million.
"""
MIN_USUAL_SHARE = 0.02
"""The lowest share of refusals that is taken as usual.

Every site has some 4xx answers, also if none was counted yet.
"""
MAX_USUAL_SHARE = 0.95
MIN_FAULTY_SHARE = 0.15
SENSITIVE_USUAL_SHARE = 0.002
SENSITIVE_FAULTY_SHARE = 0.05
"""These replace the two lowest shares in a sensitive series: a release may refuse only writes, which are few."""
REMAINING_SHARE = 0.1
"""The part of its requests that a server which refuses everybody may still serve, such as probes and static files."""


class Answers(NamedTuple):
    """A number of answers without a server error, and how many of them were of the kind that is judged."""

    total: float = 0
    refused: float = 0

    @property
    def served(self) -> float:
        return self.total - self.refused

    @property
    def share(self) -> float:
        """The share of the refused answers, from 0 to 1."""
        return self.refused / self.total if self.total else 0.0

    def add(self, other: Answers, factor: float = 1) -> Answers:
        return Answers(self.total + factor * other.total, self.refused + factor * other.refused)


class SeriesStart(NamedTuple):
    """What was known at the last reading before a series."""

    at_s: float
    totals: Mapping[str, Answers]
    """The answers of each server since the console started."""
    backend_pasts: tuple[Traffic, ...]
    """What the backend had served, in the last seconds and before."""
    server_past: Traffic


class RefusalSeries:
    """The answers of one server since a refusal, for as long as they look more like a fault than like usual ones."""

    def __init__(
        self, start: SeriesStart, usual_share: float, at_s: float, *, is_partial: bool, is_sensitive: bool = False
    ) -> None:
        self.start = start
        self.usual_share = usual_share
        self.is_partial = is_partial
        """Whether the series tests for a server that refuses some kinds of requests, instead of nearly all."""
        self.is_sensitive = is_sensitive
        """Whether it also tests for a few refusals among many successes."""
        self.answers = Answers()
        self.evidence = 0.0
        """The evidence for a fault so far. The series has ended if this is 0 after a reading."""
        self.is_fault = False
        self._first_s = at_s
        self.latest_s = at_s
        """The time of the latest reading with a refusal."""
        self._failed_count = 0

    @property
    def duration_s(self) -> float:
        """The time from the first to the latest reading with a refusal."""
        return self.latest_s - self._first_s

    def add(self, answers: Answers, usual_share: float, at_s: float) -> None:
        """Add the answers of one reading, and update the evidence.

        The usual share can only fall during a series, so that a fault does not become its own measure.
        """
        self.usual_share = min(self.usual_share, usual_share)
        self.answers = self.answers.add(answers)
        if answers.refused:
            self.latest_s = at_s
        lowest_usual = SENSITIVE_USUAL_SHARE if self.is_sensitive else MIN_USUAL_SHARE
        usual = min(MAX_USUAL_SHARE, max(lowest_usual, self.usual_share))
        faulty = self._choose_faulty_share(usual)
        change = answers.refused * log(faulty / usual) + answers.served * log((1 - faulty) / (1 - usual))
        self.evidence = min(COMPLETE_EVIDENCE, max(0.0, self.evidence + change))

    def take_new_failures(self) -> int:
        """How many more refusals have failed since the last call, beyond the usual ones.

        If a fifth is usually refused, 40 served requests explain 10 refusals. Where nothing is served, all have failed.
        """
        usual = min(MAX_USUAL_SHARE, self.usual_share)
        failed_count = round(self.answers.refused - self.answers.served * usual / (1 - usual))
        new_count = max(0, failed_count - self._failed_count)
        self._failed_count += new_count
        return new_count

    def _choose_faulty_share(self, usual: float) -> float:
        nearly_all = 1 - REMAINING_SHARE * (1 - usual)
        lowest_faulty = SENSITIVE_FAULTY_SHARE if self.is_sensitive else MIN_FAULTY_SHARE
        some = min(nearly_all, max(lowest_faulty, OUTLIER_FACTOR * usual))
        if self.is_fault:
            return min(nearly_all, max(some, self.answers.share))
        return some if self.is_partial else nearly_all


def measure_difference(own: Answers, peers: Answers) -> float:
    """The evidence that a server refuses more than its peers, in the unit of COMPLETE_EVIDENCE (half of a G-test).

    It is 0 unless the server refuses OUTLIER_FACTOR times as often, or the peers serve that many times as often.
    """
    refuses_far_more = own.share > OUTLIER_FACTOR * peers.share
    serves_far_less = OUTLIER_FACTOR * (1 - own.share) < 1 - peers.share
    if not peers.total or not (refuses_far_more or serves_far_less):
        return 0.0
    return _compute_log_likelihood(own) + _compute_log_likelihood(peers) - _compute_log_likelihood(own.add(peers))


def _compute_log_likelihood(answers: Answers) -> float:
    return sum(count * log(count / answers.total) for count in (answers.refused, answers.served) if count > 0)
