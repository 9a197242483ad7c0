"""Decides which 4xx answers and redirects are failed requests. From there on, they count like any other error.

Invariant: they have failed if the server's peers, or the site before, get far fewer. A failure never becomes usual.

1. The usual share is that of the backend in about the last ten minutes; at first, that of the load balancer's totals.
   4xx answers and redirects each have their own, and are judged apart.
2. A server is suspected during a series of unusually many refusals (refusal_series.py). A fault needs complete
   evidence, one of the rules 3 and 4, and more time than the bursts of this site take.
3. Its peers refuse far fewer in the same time, and the server serves less than its part. A scanner that stays on one
   server only adds refusals, and clients that repeat a pattern only move the usual ones there.
4. Or the whole backend has lost successes to refusals. A few refusals a second may be open tabs whose visitors have
   left, so these count only after a change, or if no client is served at all. If nearly all answers are refusals, and
   so is that of a probe which was served before, they need no comparison with the past, which may be an outage.
5. The refusals of a fault have failed from the first of the series on. The fault ends only when the server serves
   again, or when it returns to service and is judged anew.
6. A server that leaves service can no longer show whether its refusals last. If only the time of rule 2 was
   missing at its last reading in service, rule 3 decides at once: taking it out must not hide what its clients got.
7. On a site with hardly any 4xx answers, a server that an operator has just returned is judged more sensitively: its
   new release may refuse only the writes. If all servers have been returned like that, there is only a doubt, because
   a scanner that has just arrived looks the same.

Example: after a deployment, app2 answers 5 requests with 403, while the others serve 10. These 5 have failed, and so
has each later one. If all three answer a client with 401 for two seconds, nothing has failed.
"""

from collections.abc import Iterator, Mapping, Sequence
from enum import Enum, auto
from math import exp, inf
from operator import attrgetter
from typing import NamedTuple

from console.cluster.availability.comparison import OUTLIER_FACTOR, has_displaced_successes, has_lost_successes
from console.cluster.availability.meter import MIN_REQUESTS_PER_WINDOW, RATE_WINDOW_S, TrafficMeter
from console.cluster.availability.refusal_series import (
    COMPLETE_EVIDENCE,
    MIN_USUAL_SHARE,
    REMAINING_SHARE,
    Answers,
    RefusalSeries,
    SeriesStart,
    measure_difference,
)
from console.cluster.snapshot import Admin, PoolMember, Traffic

USUAL_PERIOD_S = 600.0
MAX_SERIES_S = 180.0
"""The time after which a series that has not become a fault counts as usual."""
MIN_PEER_EVIDENCE = 9.0
"""The evidence that a server refuses more than its peers.

Five refusals in a row reach it, while two peers serve ten requests.
"""
BURST_INTERVAL_S = 60.0
"""The assumed time between two bursts. If all usual refusals of this time came in one burst, that would be no fault."""
SERVER_DURATION_LIMITS_S = (2.0, 15.0)
BACKEND_DURATION_LIMITS_S = (15.0, 30.0)
MAX_BURST_S = 30.0
PARTIAL_DURATION_FACTOR = 3
MIN_SHARED_REFUSALS = 2
"""The refusals of unchanged servers from which those of a returned one are not taken for the fault of its release."""
DOUBT_DURATION_SHARE = 0.2
"""The share of the time that a fault needs, from which requests are no longer reported as succeeding."""
MAX_BACKGROUND_REFUSALS_PER_S = 5.0
"""The rate of 4xx answers that open tabs with expired sessions can cause, also after all visitors have left."""
MAX_USUAL_RISE = 1.4
MIN_LOSS_SHARE = 1 / 3
MIN_REDIRECTED_LOSS_SHARE = 0.75
"""The share of the successes that redirects must have replaced.

It is higher than for 4xx answers, because better caching turns many successes into 304.
"""


class Measure(Enum):
    """What a server's refusals are compared with."""

    PEERS = auto()
    PAST = auto()


class ServerReading(NamedTuple):
    """One server at one reading of its load balancer."""

    entry: PoolMember
    meter: TrafficMeter
    counted: Traffic
    """The outcomes since the previous reading."""
    has_returned: bool
    """Whether it was out of service at the previous reading, or not in the backend."""


class _Suspect:
    """The series of refusals of one server, and the doubt about it."""

    def __init__(self) -> None:
        self.series: dict[bool, RefusalSeries] = {}
        """Its running series, by their `is_partial`. During a fault there is only one."""
        self.returned_s = -inf
        self.readied_s = -inf
        """When an operator last made it ready."""
        self.outlier: RefusalSeries | None = None
        """The series that has lacked only the time for a fault, if the server was in service at the latest reading."""
        self.doubt: Measure | None = None
        """The comparison that will show a fault if the series lasts."""

    @property
    def fault(self) -> RefusalSeries | None:
        return next((series for series in self.series.values() if series.is_fault), None)

    @property
    def is_likely_faulty(self) -> bool:
        """Whether it has a fault, or half of the evidence for one.

        A partial series counts only if it is sensitive, because all servers have one when the usual share rises.
        """
        counted = (series for series in self.series.values() if series.is_sensitive or not series.is_partial)
        return self.fault is not None or any(2 * series.evidence >= COMPLETE_EVIDENCE for series in counted)

    @property
    def sensitive_series(self) -> RefusalSeries | None:
        return next((series for series in self.series.values() if series.is_sensitive), None)

    @property
    def holds_back_answers(self) -> bool:
        """Whether its answers must not become usual yet, because a fault would then be its own measure."""
        return False in self.series or self.sensitive_series is not None

    def is_still_refusing(self, now_s: float) -> bool:
        """Whether it is likely faulty, and has refused a request lately. Sticky clients reach a drained server."""
        return self.is_likely_faulty and any(now_s - each.latest_s <= RATE_WINDOW_S for each in self.series.values())

    def is_new_in(self, series: RefusalSeries) -> bool:
        """Whether the series has begun soon after the server's return."""
        return series.start.at_s - self.returned_s < BURST_INTERVAL_S


class RefusalJudge:
    """Judges either the 4xx answers or the redirects of the servers of one backend."""

    def __init__(self, lifetimes: Sequence[Traffic], at_s: float, *, judges_redirects: bool) -> None:
        """Begin with `lifetimes`: for each server, the load balancer's totals at the first reading."""
        self.judges_redirects = judges_redirects
        self.new_fault_age_s = 0.0
        """How long ago a fault began that the latest reading has shown for the first time; otherwise 0."""
        self._usual = _estimate_usual([self._select(traffic) for traffic in lifetimes])
        self._usual = Answers().add(
            self._usual, USUAL_PERIOD_S / max([USUAL_PERIOD_S, *(t.window_s for t in lifetimes)])
        )
        self._suspects: dict[str, _Suspect] = {}
        self._totals: dict[str, Answers] = {}
        self._entries: dict[str, PoolMember] = {}
        self._longest_burst_s = dict.fromkeys(Measure, 0.0)
        self._read_s = at_s
        self._is_probe_refused = False
        self._unchanged = Answers()
        """The answers of the servers that were not made ready lately, since another one was."""

    @property
    def _do_unchanged_servers_refuse(self) -> bool:
        return self._unchanged.refused >= MIN_SHARED_REFUSALS and self._unchanged.share >= MIN_USUAL_SHARE / 2

    def has_fault(self, server: str) -> bool:
        """Whether its refusals have failed, and it has not been seen to serve again."""
        return server in self._suspects and self._suspects[server].fault is not None

    def has_doubt(self, server: str) -> bool:
        """Whether its newest answers look like a fault, which is not proved yet."""
        return server in self._suspects and self._suspects[server].doubt is not None

    def add(
        self,
        readings: Sequence[ServerReading],
        backend: TrafficMeter,
        failed_probes: Traffic,
        at_s: float,
        *,
        are_clients_served: bool,
    ) -> dict[str, int]:
        """Add a reading, and return how many more refusals have failed, by server.

        Call this before the meters get the reading.

        `failed_probes` are the latest answers of the probes that fail now, and were served before.
        `are_clients_served`: in the last seconds, not only the requests of probes have succeeded.
        """
        were_held = {name for name, entry in self._entries.items() if entry.admin is not Admin.READY}
        self._entries = {reading.entry.server: reading.entry for reading in readings}
        self._suspects = {name: self._suspects.get(name) or _Suspect() for name in self._entries}
        self._fade(at_s - self._read_s)
        usual_share = (self._usual.refused + 0.5) / (self._usual.total + 1)
        self._count_unchanged(readings, at_s)
        totals = {}
        for reading in readings:
            name = reading.entry.server
            if name in were_held:
                self._suspects[name].readied_s = at_s
            totals[name] = self._totals.get(name, Answers()).add(self._select(reading.counted))
            self._follow(reading, backend, usual_share, at_s)
        self._totals = totals
        self._read_s = at_s
        self.new_fault_age_s = 0.0
        self._is_probe_refused = self._select(failed_probes).refused > 0
        for suspect_name, suspect in self._suspects.items():
            self._judge_departure(suspect_name, suspect)
            self._judge(suspect_name, suspect, are_clients_served=are_clients_served)
        faults = {name: suspect.fault for name, suspect in self._suspects.items()}
        return {name: fault.take_new_failures() for name, fault in faults.items() if fault}

    def _select(self, traffic: Traffic) -> Answers:
        count = traffic.redirected if self.judges_redirects else traffic.refused
        return Answers(traffic.succeeded, min(count, traffic.succeeded))

    def _fade(self, elapsed_s: float) -> None:
        """Lower the weight of old answers. During a fault there are no new ones, so the past then stays as it was."""
        if not any(suspect.fault for suspect in self._suspects.values()):
            factor = exp(-elapsed_s / USUAL_PERIOD_S)
            self._usual = Answers().add(self._usual, factor)
            self._longest_burst_s = {measure: factor * time_s for measure, time_s in self._longest_burst_s.items()}

    def _count_unchanged(self, readings: Sequence[ServerReading], at_s: float) -> None:
        """Add up the answers of the unchanged servers, for as long as operators make others ready in turn."""
        changed = {name for name, suspect in self._suspects.items() if at_s - suspect.readied_s < MAX_SERIES_S}
        has_returned_server = any(self._entries[name].admin is Admin.READY for name in changed)
        if not changed:
            self._unchanged = Answers()
        for reading in readings if has_returned_server else ():
            if reading.entry.server not in changed or reading.entry.admin is not Admin.READY:
                self._unchanged = self._unchanged.add(self._select(reading.counted))

    def _follow(self, reading: ServerReading, backend: TrafficMeter, usual_share: float, at_s: float) -> None:
        """Begin, extend or end the series of one server (rule 2)."""
        suspect = self._suspects[reading.entry.server]
        answers = self._select(reading.counted)
        if reading.has_returned:
            suspect.series.clear()
            suspect.returned_s = at_s
        if answers.refused and not suspect.fault and len(suspect.series) < 2:
            backend_pasts = (backend.recent, backend.past, backend.longer_past)
            start = SeriesStart(self._read_s, self._totals, backend_pasts, reading.meter.past)
            is_sensitive = self._is_sensitive(reading.entry, usual_share, at_s)
            partial = RefusalSeries(start, usual_share, at_s, is_partial=True, is_sensitive=is_sensitive)
            suspect.series.setdefault(False, RefusalSeries(start, usual_share, at_s, is_partial=False))
            suspect.series.setdefault(True, partial)
        if not suspect.fault and not suspect.holds_back_answers:
            self._usual = self._usual.add(answers)
        for series in list(suspect.series.values()):
            series.add(answers, usual_share, at_s)
            if not series.evidence or (not series.is_fault and at_s - series.start.at_s > MAX_SERIES_S):
                self._end_series(suspect, series)

    def _is_sensitive(self, entry: PoolMember, usual_share: float, at_s: float) -> bool:
        """Whether rule 7 applies. One sticky client can bring a server a few refusals, and a release can add 304s."""
        is_new = at_s - self._suspects[entry.server].readied_s < BURST_INTERVAL_S
        is_unusual = usual_share < MIN_USUAL_SHARE and not self._do_unchanged_servers_refuse
        return is_new and is_unusual and not (entry.sticky or self.judges_redirects)

    def _end_series(self, suspect: _Suspect, series: RefusalSeries) -> None:
        """End a series. The answers that it has held back become usual, unless they were a fault."""
        del suspect.series[series.is_partial]
        if series.is_fault or (series.is_partial and not series.is_sensitive):
            return
        if not suspect.holds_back_answers:
            self._usual = self._usual.add(series.answers)
        if suspect.doubt and not series.is_partial:
            burst_s = min(MAX_BURST_S, series.duration_s)
            self._longest_burst_s[suspect.doubt] = max(self._longest_burst_s[suspect.doubt], burst_s)

    def _judge_departure(self, name: str, suspect: _Suspect) -> None:
        """Make the series of an outlier a fault if the server has just left service (rule 6)."""
        series = suspect.outlier
        suspect.outlier = None
        is_still_running = series is suspect.series.get(False)
        if series and is_still_running and not (suspect.fault or self._entries[name].serving):
            self._begin_fault(suspect, series)

    def _judge(self, name: str, suspect: _Suspect, *, are_clients_served: bool) -> None:
        """Set the doubt about one server, or make its series a fault (rules 3 and 4)."""
        earlier_doubt = suspect.doubt
        suspect.doubt = None
        is_serving = self._entries[name].serving
        if suspect.fault or not (is_serving or suspect.is_still_refusing(self._read_s)):
            return
        for series in sorted(suspect.series.values(), key=attrgetter("is_partial")):
            if series.is_fault or not _is_worth_judging(suspect, series):
                continue
            is_complete = series.evidence >= COMPLETE_EVIDENCE
            if difference := self._compare_with_peers(name, suspect, series):
                needed_s = self._choose_duration_s(series, Measure.PEERS)
                is_outlier = is_complete and difference >= MIN_PEER_EVIDENCE
                if is_outlier and series.duration_s >= needed_s:
                    self._begin_fault(suspect, series)
                    return
                if is_outlier and is_serving and not series.is_partial:
                    suspect.outlier = series
                has_lasted = self._read_s - series.start.at_s >= DOUBT_DURATION_SHARE * needed_s
                is_notable = 3 * difference >= MIN_PEER_EVIDENCE and has_lasted
                if is_notable or (suspect.is_new_in(series) and not series.answers.served):
                    suspect.doubt = Measure.PEERS
            else:
                self._compare_with_past(suspect, series, are_clients_served=are_clients_served)
        if False in suspect.series and is_serving:  # a doubt ends with its series, and not by chance
            suspect.doubt = suspect.doubt or earlier_doubt

    def _compare_with_peers(self, name: str, suspect: _Suspect, series: RefusalSeries) -> float:
        """Return the evidence that a server refuses more than its peers; 0 unless it also serves less than its part."""
        entry = self._entries[name]
        own = series.answers
        peers = Answers()
        peer_weight = 0
        for other, answers in self._list_answers_since(series):
            if other != name and answers.total and not self._suspects[other].is_likely_faulty:
                peers = peers.add(answers)
                peer_weight += self._entries[other].weight or 1
        usual = series.usual_share
        have_only_moved = own.add(peers).share <= MAX_USUAL_RISE * usual and 2 * peers.share < usual
        if not peers.total or have_only_moved:
            return 0.0
        if not entry.sticky:
            due_count = peers.served * (entry.weight or 1) / peer_weight
            serves_less = own.served <= (1 - own.share / 2) * due_count
        elif suspect.is_new_in(series):  # its clients have moved to the others, so its past is no measure
            serves_less = own.share >= 1 - REMAINING_SHARE and own.refused >= MIN_REQUESTS_PER_WINDOW
        else:
            serves_less = has_displaced_successes(
                self._to_traffic(own, series), series.start.server_past, MIN_LOSS_SHARE
            )
        return measure_difference(own, peers) if serves_less else 0.0

    def _compare_with_past(self, suspect: _Suspect, series: RefusalSeries, *, are_clients_served: bool) -> None:
        """Judge whether the whole backend has lost successes to refusals (rule 4).

        The servers of such a fault all fail from the same reading on, so that none is blamed.
        """
        if series.is_sensitive and self._may_all_releases_refuse():
            suspect.doubt = Measure.PAST
        if series.is_partial:
            return
        total = Answers()
        for _, answers in self._list_answers_since(series):
            total = total.add(answers)
        if self._is_confirmed_by_probe(series, total):
            self._begin_common_fault()
            return
        traffic = self._to_traffic(total, series)
        pasts = series.start.backend_pasts
        loss_share = MIN_REDIRECTED_LOSS_SHARE if self.judges_redirects else MIN_LOSS_SHARE
        is_dense = total.refused >= MAX_BACKGROUND_REFUSALS_PER_S * traffic.window_s
        needed_s = self._choose_duration_s(series, Measure.PAST)
        is_far_more = 1 - total.share <= (1 - loss_share) * (1 - series.usual_share)
        if not (is_far_more and any(has_displaced_successes(traffic, past, loss_share) for past in pasts)):
            if series.duration_s >= needed_s and not any(has_lost_successes(traffic, p, loss_share) for p in pasts):
                self._end_series(suspect, series)  # a scanner, which must not seem new when the visitors leave
            return
        is_sudden = is_dense and series.usual_share < MIN_USUAL_SHARE and total.share >= 1 - REMAINING_SHARE
        if is_sudden and not self._longest_burst_s[Measure.PAST]:
            needed_s = RATE_WINDOW_S - 1
        may_be_tabs = are_clients_served and not is_dense and not suspect.is_new_in(series)
        if series.evidence >= COMPLETE_EVIDENCE and series.duration_s >= needed_s and not may_be_tabs:
            self._begin_common_fault()
        elif series.duration_s >= DOUBT_DURATION_SHARE * needed_s:
            suspect.doubt = Measure.PAST

    def _may_all_releases_refuse(self) -> bool:
        """Whether all servers in service have begun to refuse a few requests after their returns (rule 7)."""
        serving = (self._suspects[name] for name, entry in self._entries.items() if entry.serving and not entry.backup)
        return not self._do_unchanged_servers_refuse and all(each.fault or each.sensitive_series for each in serving)

    def _is_confirmed_by_probe(self, series: RefusalSeries, backend_answers: Answers) -> bool:
        refuses_nearly_all = backend_answers.share >= 1 - REMAINING_SHARE
        has_lasted = series.duration_s >= self._choose_duration_s(series, Measure.PEERS)
        return self._is_probe_refused and refuses_nearly_all and has_lasted and series.evidence >= COMPLETE_EVIDENCE

    def _begin_common_fault(self) -> None:
        for suspect in self._suspects.values():
            if not suspect.fault and False in suspect.series:
                self._begin_fault(suspect, suspect.series[False])

    def _choose_duration_s(self, series: RefusalSeries, measure: Measure) -> float:
        """Return how long refusals must last to be no burst.

        All servers share a burst far more often than one has it.
        """
        shortest_s, longest_s = SERVER_DURATION_LIMITS_S if measure is Measure.PEERS else BACKEND_DURATION_LIMITS_S
        burst_s = series.usual_share * BURST_INTERVAL_S * (1 if measure is Measure.PEERS else 2)
        duration_s = max(shortest_s, min(longest_s, burst_s), 2 * self._longest_burst_s[measure])
        return PARTIAL_DURATION_FACTOR * duration_s if series.is_partial else duration_s

    def _begin_fault(self, suspect: _Suspect, series: RefusalSeries) -> None:
        """Make a series the fault of its server.

        Where many requests are still served, the partial series is taken, because it has the first refusals. That is
        not done if its share of refusals is far lower.
        """
        partial = suspect.series.get(True, series)
        if series.answers.share < min(1 - 2 * REMAINING_SHARE, 2 * partial.answers.share):
            series = partial
        series.is_fault = True
        suspect.series = {series.is_partial: series}
        suspect.doubt = None
        self.new_fault_age_s = max(self.new_fault_age_s, self._read_s - series.start.at_s)

    def _list_answers_since(self, series: RefusalSeries) -> Iterator[tuple[str, Answers]]:
        earlier: Mapping[str, Answers] = series.start.totals
        return ((name, total.add(earlier.get(name, Answers()), -1)) for name, total in self._totals.items())

    def _to_traffic(self, answers: Answers, series: RefusalSeries) -> Traffic:
        window_s = self._read_s - series.start.at_s
        return Traffic(succeeded=round(answers.total), refused=round(answers.refused), window_s=window_s)


def _is_worth_judging(suspect: _Suspect, series: RefusalSeries) -> bool:
    """Whether it has enough evidence for a doubt. A server that has just returned needs less."""
    is_first = suspect.is_new_in(series) and not series.is_partial
    return series.evidence >= COMPLETE_EVIDENCE / (4 if is_first else 2)


def _estimate_usual(servers: Sequence[Answers]) -> Answers:
    """Return the usual answers: the sum of the servers that have not refused far more than the best one.

    The others may have an old fault.
    """
    lowest_share = min(((each.refused + 1) / (each.total + 2) for each in servers), default=0.0)
    usual = Answers()
    for each in servers:
        if each.share <= max(MIN_USUAL_SHARE, min(OUTLIER_FACTOR * lowest_share, (1 + lowest_share) / 2)):
            usual = usual.add(each)
    return usual
