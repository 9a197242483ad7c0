"""Decides which server, backend or frontend has a symptom: errors, retries, waiting or refusals.

Invariant: what a healthy site also has is no symptom, such as a scanner, a few long polls or expired sessions. These
add to the successes, whereas a fault takes their place. comparison.py has the thresholds.
The 4xx answers and redirects of servers are errors or nothing, as refusals.py has decided. So the symptom "refusals"
is only for the answers of the load balancer itself.

1. A bad outcome must be frequent, and must last for several intervals or come in a large burst.
2. The errors of a backend need no more than that. Those of a frontend may all be for a scanner, so they need rule 3.
3. Waiting and refusals of a backend or frontend count only if successes are missing, compared with its own past.
4. A server has a symptom only if it has that outcome far more often than its peers. Without healthy peers, its errors
   count, and its other outcomes count if the backend has a symptom too.
5. If a backend waits while its healthy servers answer quickly, only the other servers have the symptom. That
   includes a drained one, whose late answers still arrive.
6. Errors that have ended return only with a new error.
7. A few errors among successes can fall on one server by chance, so they are compared over all their time.
8. A fault of all servers shows first on the busiest one, which is not named while its peers have begun to fail too.
9. The errors of a backend end with those of its servers. Otherwise they would outlive their cause, and seem shared.
10. Errors that are refusals last until the server serves again. At a few requests a second, it is chance how many of
    them a window has.
11. A server on which only a part of the requests hang has quick answers too. It keeps clients waiting if its open
    requests pile up, and those of its peers do not (backlog.py).

Example: a backend has served 60 requests in each window. If it now serves 60 and answers 60 more with 404, a scanner
has arrived, and there is no symptom. If it serves 20 and answers 40 with 429, it has refusals by rule 3.
"""

from collections.abc import Mapping, Sequence
from itertools import takewhile

from console.cluster.availability.comparison import (
    FAILURE_THRESHOLDS,
    MIN_SYMPTOM_COUNT,
    OUTLIER_FACTOR,
    has_displaced_successes,
    has_lost_successes,
    has_too_many_failures,
    list_symptoms,
)
from console.cluster.availability.meter import (
    MIN_DELAY_MS,
    MIN_HARMFUL_WAIT_S,
    MIN_REQUESTS_PER_WINDOW,
    RATE_WINDOW_S,
    TrafficMeter,
    is_out_by_check,
)
from console.cluster.availability.scattered_errors import MIN_FAILURES, ScatteredErrorDetector
from console.cluster.snapshot import Admin, PoolMember, Symptom, Traffic
from console.cluster.snapshot.outcomes import add_up, join_periods

MIN_LASTING_INTERVALS = 3
MAX_BURST_SIZE = 20
"""The number of bad outcomes below which they are a fault only if they are seen in several intervals."""
MIN_DELAY_DURATION_S = 4.0
MIN_PEER_REQUESTS = 3
MIN_RECOVERY_S = 1.5
"""The time without a bad outcome that a recovery needs: two intervals."""
CRITICAL_LOSS_SHARE = 1 / 3
WARNING_LOSS_SHARE = 0.1
"""The share of the past's successes that refusals must have replaced to be a symptom."""
MAX_CHANCE = 1e-5
ERROR_SYMPTOMS = (Symptom.ERRORS, Symptom.RETRIES)
NO_TRAFFIC = Traffic()

type Servers = Sequence[tuple[PoolMember, TrafficMeter]]
"""The servers of one backend, each with its meter."""


def judge_route(meter: TrafficMeter, *, is_frontend: bool, passed_on_count: float) -> Symptom | None:
    """Return the symptom of a backend or frontend, or None (rules 1 to 3).

    `passed_on_count`: its recent 4xx answers and redirects that have come from servers.
    """
    if meter.keeps_refusing:
        return Symptom.ERRORS
    is_failing = has_too_many_failures(meter.recent) and _is_lasting(meter, Symptom.ERRORS)
    may_be_scanner = is_frontend and meter.has_served
    if is_failing and not may_be_scanner:
        return Symptom.ERRORS
    if _keeps_clients_waiting(meter):
        return Symptom.WAITING
    if not _has_many_own_bad_answers(meter, passed_on_count):
        return None
    return _judge_missing_successes(meter, is_failing=is_failing)


def _has_many_own_bad_answers(meter: TrafficMeter, passed_on_count: float) -> bool:
    """Whether enough requests were not served to judge that, and the load balancer has answered most of them itself."""
    recent = meter.recent
    unserved_count = recent.answered - recent.served
    if unserved_count < MIN_REQUESTS_PER_WINDOW:
        return False
    # Late readings leave fewer intervals in the window. That is too little to begin a fault, but does not end one.
    if len(meter.intervals) < MIN_LASTING_INTERVALS and meter.symptom is not Symptom.ERRORS:
        return False
    return 2 * min(passed_on_count, recent.refused + recent.redirected) <= unserved_count


def _judge_missing_successes(meter: TrafficMeter, *, is_failing: bool) -> Symptom | None:
    """Return the symptom of a route whose own bad answers have taken the place of successes (rule 3)."""
    recent = meter.recent
    if not recent.served and has_displaced_successes(recent, meter.past, CRITICAL_LOSS_SHARE):
        is_certain = is_failing or meter.is_past_observed
        return Symptom.ERRORS if is_certain else Symptom.REFUSALS
    is_refusing = recent.failed + recent.refused >= MIN_REQUESTS_PER_WINDOW  # some more redirects are no fault
    if is_refusing and has_displaced_successes(recent, meter.past, WARNING_LOSS_SHARE):
        return Symptom.REFUSALS
    return None


def refuses_everybody(route: TrafficMeter) -> bool:
    """Whether a route's errors are the load balancer's own 4xx answers or redirects, which have then failed too."""
    if route.symptom is not Symptom.ERRORS:
        return False
    return not route.recent.served and route.recent.succeeded > route.recent.failed


def _keeps_clients_waiting(meter: TrafficMeter) -> bool:
    """Whether the delay of a backend or frontend is long, lasts, and has cost successes."""
    if meter.recent.longest_wait_s < MIN_HARMFUL_WAIT_S:
        return False
    has_late_answers = meter.delayed_intervals > 1 and meter.delay.delayed >= MIN_REQUESTS_PER_WINDOW
    if not has_late_answers and not _is_delayed(meter, min_intervals=2):
        return False
    return _has_delay_displaced_successes(meter) or _do_all_give_up(meter.recent)


def judge_servers(servers: Servers, backend: Symptom | None) -> Symptom | None:
    """Set the symptom of each server; return that of the backend, unless a slow server explains it (rules 4 and 5).

    A server is first suspected by its own outcomes, and then compared with its peers: those that are not suspected.
    """
    _judge_backlogs(servers)
    suspicions = {meter: _find_suspicion(entry, meter, backend) for entry, meter in servers}
    peer_meters, peers = _measure_peers(servers, suspicions)
    is_spreading = backend is not None and _is_spreading(backend, peer_meters)
    for entry, meter in servers:
        is_first_of_many = is_spreading and not meter.symptom
        _judge_server(entry, meter, None if is_first_of_many else suspicions[meter], peers, backend)
    if backend is not Symptom.WAITING:
        return backend
    if not is_spreading and _are_quick(peers) and _has_culprit(servers):
        return None
    for entry, meter in servers:
        has_waiting_clients = entry.serving and entry.sessions
        if has_waiting_clients and not meter.symptom:
            meter.symptom = Symptom.WAITING
    return backend


def _takes_clients(entry: PoolMember) -> bool:
    return entry.serving and not entry.backup


def _measure_peers(
    servers: Servers, suspicions: Mapping[TrafficMeter, Symptom | None]
) -> tuple[list[TrafficMeter], Traffic]:
    """Return the servers that are not suspected, and their outcomes in the longest window of those that are."""
    window_s = max((meter.recent.window_s for meter, suspicion in suspicions.items() if suspicion), default=0.0)
    if not window_s:
        return [], add_up([])
    meters = [meter for entry, meter in servers if _takes_clients(entry) and not suspicions[meter]]
    return meters, add_up([meter.sum_last(window_s) for meter in meters])


def _judge_server(
    entry: PoolMember, meter: TrafficMeter, suspicion: Symptom | None, peers: Traffic, backend: Symptom | None
) -> None:
    """Set the symptom of one server."""
    if meter.keeps_refusing:  # rule 10
        set_symptom(meter, Symptom.ERRORS)
    elif meter.hanging and suspicion not in ERROR_SYMPTOMS:  # rule 11
        set_symptom(meter, Symptom.WAITING)
    elif _does_stall_continue(entry, meter, suspicion, peers):
        return
    elif suspicion and _is_confirmed(meter, suspicion, peers, backend):
        set_symptom(meter, suspicion)
    else:
        set_symptom(meter, None)


def _are_quick(peers: Traffic) -> bool:
    """Whether the peers have had enough requests, and have served most of them in time."""
    if peers.attempts < MIN_PEER_REQUESTS:
        return False
    return 2 * peers.served_in_time > peers.attempts and _has_quick_answers(peers)


def _has_quick_answers(traffic: Traffic) -> bool:
    return (traffic.response_ms or 0.0) < MIN_DELAY_MS


def _has_culprit(servers: Servers) -> bool:
    """Whether a server with a symptom takes clients, or was taken out and still sends late answers."""
    entries = (entry for entry, meter in servers if meter.symptom)
    return any(_takes_clients(entry) or entry.admin is not Admin.READY for entry in entries)


def _judge_backlogs(servers: Servers) -> None:
    """Set `hanging` of each server whose open requests pile up while those of its peers do not."""
    answering = [entry for entry, meter in servers if entry.serving and meter.recent.served_in_time]
    for entry, meter in servers:
        if meter.backlog and entry.serving:
            meter.hanging = meter.backlog.measure(entry, (other for other in answering if other is not entry))
        else:
            meter.hanging = None


def _is_spreading(symptom: Symptom, peers: Sequence[TrafficMeter]) -> bool:
    """Whether the peers have had this outcome since any of them last served a request (rule 8)."""
    intervals = map(add_up, zip(*(reversed(meter.intervals) for meter in peers), strict=False))
    return any(part.count(symptom) for part in takewhile(lambda part: not part.served_in_time, intervals))


def judge_recovery(backend: TrafficMeter, servers: Servers, *, has_repaired_server: bool) -> None:
    """End the errors of a backend when those of its servers have ended (rule 9).

    `has_repaired_server`: one has just returned to service, so its own errors are forgotten.
    """
    still_fails = backend.latest.failed or backend.keeps_refusing
    if backend.symptom is not Symptom.ERRORS or still_fails:
        return
    failed = [meter for _, meter in servers if meter.recent.failed]
    were_errors_of_servers = failed or has_repaired_server
    if were_errors_of_servers and all(map(is_recovering, failed)):
        backend.has_recovered = True


def judge_scattered_errors(detector: ScatteredErrorDetector, backend: TrafficMeter, servers: Servers) -> None:
    """Correct the symptoms that the short window has given to a backend and its servers (rule 7)."""
    has_server_symptom = any(meter.symptom for _, meter in servers)
    if not (detector.is_fault or backend.scattered_for_s or has_server_symptom):
        return
    period_s = detector.period_s
    outcomes = {meter: meter.sum_beyond_window(period_s) for _, meter in servers if period_s}
    total = add_up(list(outcomes.values()))
    outliers = {meter for meter, own in outcomes.items() if _has_more_errors(own, total - own)}
    has_outlier_left = any(meter in outliers for entry, meter in servers if not entry.serving)
    has_broken_server = any(_fails_all_the_time(meter, total - own) for meter, own in outcomes.items())
    if has_outlier_left or has_broken_server:  # the errors are not scattered, but those of one server
        detector.forget()
    else:
        for meter in outcomes.keys() - outliers:
            if _has_errors_by_chance(meter, outcomes[meter]):
                meter.symptom = None
    is_fault = detector.is_fault and _has_only_errors(backend)
    fault_s = period_s if is_fault else 0.0
    _set_scattered_errors(backend, fault_s, is_named=True)
    for _, meter in servers:
        _set_scattered_errors(meter, fault_s, is_named=meter in outliers)


def _has_only_errors(meter: TrafficMeter) -> bool:
    """Whether a meter has no other symptom than errors, if any."""
    return meter.symptom in (None, Symptom.ERRORS)


def _has_errors_by_chance(meter: TrafficMeter, whole_period: Traffic) -> bool:
    """Whether the symptom of a server rests on a few errors among successes, which its peers have as often."""
    if meter.symptom is not Symptom.ERRORS or meter.keeps_refusing:
        return False
    recent = meter.recent
    are_few = recent.failed <= whole_period.failed and recent.failed < MIN_FAILURES
    return are_few and bool(recent.succeeded)


def _set_scattered_errors(meter: TrafficMeter, fault_s: float, *, is_named: bool) -> None:
    """Note for how long scattered errors have been a fault. Only a meter that `is_named` gets their symptom."""
    meter.scattered_for_s = fault_s if _has_only_errors(meter) else 0.0
    if meter.scattered_for_s and is_named:
        meter.symptom = Symptom.ERRORS
        meter.has_recovered = False


def _has_more_errors(own: Traffic, peers: Traffic) -> bool:
    """Whether a server has far more errors than its peers.

    Small numbers differ much by chance, so the peers get one more error, and the usual factor is doubled.
    """
    if own.failed < MIN_SYMPTOM_COUNT:
        return False
    if not peers.failed:
        return True
    expected = (peers.failed + 1) * own.answered / max(1, peers.answered)
    return own.failed >= 2 * OUTLIER_FACTOR * expected


def _fails_all_the_time(meter: TrafficMeter, peers: Traffic) -> bool:
    """Whether a server has failed so many requests in a row that the errors which it shares do not explain that."""
    if meter.symptom is not Symptom.ERRORS:
        return False
    in_a_row = sum(part.failed for part in takewhile(lambda part: not part.served, reversed(meter.intervals)))
    if peers.failed <= 1:
        return in_a_row >= 2
    return in_a_row >= MIN_SYMPTOM_COUNT and peers.failure_ratio**in_a_row <= MAX_CHANCE


def _does_stall_continue(entry: PoolMember, meter: TrafficMeter, suspicion: Symptom | None, peers: Traffic) -> bool:
    """Whether a stalled server keeps its symptom although it can no longer be compared with its peers.

    Its requests still wait after its health check has taken it out, or after its peers have stalled too.
    """
    if meter.symptom is not Symptom.WAITING or not meter.count_waiting():
        return False
    if is_out_by_check(entry):
        return True
    do_peers_answer = peers.attempts >= MIN_PEER_REQUESTS and not peers.count(Symptom.WAITING)
    return suspicion is Symptom.WAITING and not do_peers_answer


def _is_confirmed(meter: TrafficMeter, symptom: Symptom, peers: Traffic, backend: Symptom | None) -> bool:
    """Whether a server differs from its peers; without peers, whether its backend has a fault too (rule 4)."""
    if peers.attempts < MIN_PEER_REQUESTS:
        return bool(backend) or symptom is Symptom.ERRORS
    fails_alone = not meter.recent.succeeded and not peers.failed
    if symptom is Symptom.ERRORS and fails_alone:
        return True
    worst = max(meter.recent, meter.delay, key=lambda part: part.count(symptom))
    return symptom in list_symptoms(worst, peers)


def _find_suspicion(entry: PoolMember, meter: TrafficMeter, backend: Symptom | None) -> Symptom | None:
    """Return the worst symptom that a server may have, judged without its peers."""
    recent = meter.recent
    if recent.attempts == recent.served_in_time and not meter.delayed_intervals:
        return None
    frequent = list(list_symptoms(recent, NO_TRAFFIC))
    for symptom in ERROR_SYMPTOMS:
        if symptom in frequent and _is_lasting(meter, symptom):
            return symptom
    has_only_failed = recent.failed and not recent.succeeded
    if backend is Symptom.ERRORS and has_only_failed:  # too few requests to be judged alone
        return Symptom.ERRORS
    if _is_server_delayed(entry, meter):
        return Symptom.WAITING
    if Symptom.WAITING in frequent and _do_requests_pile_up(meter):
        return Symptom.WAITING
    return None


def _is_server_delayed(entry: PoolMember, meter: TrafficMeter) -> bool:
    """Whether the requests of a server have waited for several intervals.

    Sticky sessions give each server another mix of requests, so its waiting must then cost successes.
    """
    if not _is_delayed(meter, min_intervals=4):
        return False
    return not entry.sticky or _has_delay_displaced_successes(meter)


def _do_requests_pile_up(meter: TrafficMeter) -> bool:
    """Whether many unanswered requests have taken the place of successes, and not only for a moment."""
    if meter.recent.unanswered_requests < MIN_REQUESTS_PER_WINDOW:
        return False
    is_displaced = has_displaced_successes(meter.recent, meter.past, CRITICAL_LOSS_SHARE)
    return is_displaced and _is_lasting(meter, Symptom.WAITING)


def _is_lasting(meter: TrafficMeter, symptom: Symptom) -> bool:
    """Whether the outcome is seen during a symptom, in a large burst, or in several intervals (rule 1).

    So nine junk requests in one second are no fault.
    """
    if meter.symptom or meter.recent.count(symptom) >= MAX_BURST_SIZE:
        return True
    intervals = sum(interval.count(symptom) > 0 for interval in meter.list_intervals(MIN_LASTING_INTERVALS))
    return intervals >= MIN_LASTING_INTERVALS


def _is_delayed(meter: TrafficMeter, min_intervals: int) -> bool:
    """Whether many requests have waited in several intervals, and far longer than is usual here.

    One interval is not enough, because the slow requests of one page begin together.
    """
    needed_s = MIN_DELAY_DURATION_S
    if not meter.delay.delayed:  # no late answer has arrived yet, so only the time of the wait can show a delay
        needed_s = max(needed_s, OUTLIER_FACTOR * meter.usual_ms / 1000)
    if meter.delayed_intervals < min_intervals or meter.delay.window_s < needed_s:
        return False
    return Symptom.WAITING in list_symptoms(meter.delay, NO_TRAFFIC)


def _has_delay_displaced_successes(meter: TrafficMeter) -> bool:
    """Whether successes are missing during the delay, and waiting requests explain that.

    MIN_REQUESTS_PER_WINDOW waiting requests explain any loss, because clients that wait may send nothing more.
    """
    compare = has_lost_successes if meter.count_waiting() >= MIN_REQUESTS_PER_WINDOW else has_displaced_successes
    return compare(meter.delay, meter.past, CRITICAL_LOSS_SHARE)


def _do_all_give_up(traffic: Traffic) -> bool:
    """Whether nothing is served and many clients cancel. This needs no past, which `status` and `check` may lack."""
    return not traffic.served and min(traffic.abandoned, traffic.unanswered_requests) >= MIN_REQUESTS_PER_WINDOW


def is_recovering(meter: TrafficMeter) -> bool:
    """Whether a meter still has a symptom, but its newest requests show that this is ending."""
    symptom = meter.symptom
    if symptom is None:
        return False
    if meter.scattered_for_s or meter.keeps_refusing or meter.hanging:
        return False
    if symptom is Symptom.WAITING:
        latest = meter.latest
        return _has_quick_answers(latest) and latest.served_in_time > latest.count(symptom)
    if meter.has_recovered and symptom in ERROR_SYMPTOMS:
        return True
    return _have_bad_outcomes_ended(meter, symptom)


def _have_bad_outcomes_ended(meter: TrafficMeter, symptom: Symptom) -> bool:
    """Whether so many requests have been served since the last bad outcome that three more would have been expected."""
    clean = takewhile(lambda interval: not _count_bad(interval, symptom), reversed(meter.intervals))
    since = join_periods(list(clean))
    before = meter.recent - since
    if since.window_s < MIN_RECOVERY_S or before.attempts <= 0:
        return False
    return since.served * _count_bad(before, symptom) >= 3 * before.attempts


def set_symptom(meter: TrafficMeter, symptom: Symptom | None) -> None:
    """Set the symptom of a meter.

    Errors that have ended return only with a new one, and not because successes leave the window (rule 6).
    """
    if meter.keeps_refusing:
        meter.has_recovered = False
    if meter.symptom in ERROR_SYMPTOMS:
        _note_recovery(meter, has_symptom_ended=symptom is None)
    elif symptom in ERROR_SYMPTOMS and meter.has_recovered:
        symptom = None
    meter.symptom = symptom


def _note_recovery(meter: TrafficMeter, *, has_symptom_ended: bool) -> None:
    """Note whether the errors that are still in the window of a meter have ended."""
    if not meter.recent.failed and not meter.recent.retried:
        return
    has_served_all = 0 < meter.latest.served == meter.latest.attempts
    meter.has_recovered = is_recovering(meter) or (has_symptom_ended and has_served_all)


def _count_bad(traffic: Traffic, symptom: Symptom) -> int:
    """Return the number of outcomes that belong to this symptom.

    The load balancer's own errors are refusals, unless all requests get them.
    """
    return traffic.count(symptom) + (traffic.failed if symptom is Symptom.REFUSALS else 0)


def has_first_signs(meter: TrafficMeter) -> bool:
    """Whether the next readings may show a fault."""
    if meter.recent.failure_ratio >= FAILURE_THRESHOLDS[1][1]:
        return True
    is_mostly_unserved = 2 * meter.latest.served < meter.latest.attempts
    if meter.recent.window_s < RATE_WINDOW_S:  # the readings have just begun, so there is no past to compare with
        return meter.is_delayed_now or is_mostly_unserved or _is_doubtful_beginning(meter.recent)
    if meter.is_delayed_now and meter.count_waiting() > 1:
        return True
    return is_mostly_unserved and meter.past.served > 0


def _is_doubtful_beginning(first: Traffic) -> bool:
    """Whether the first answers are slow, or are few and a third of them are refusals or redirects."""
    if (first.response_ms or 0.0) >= 1000 * MIN_HARMFUL_WAIT_S:
        return True
    are_few = 0 < first.attempts < MIN_REQUESTS_PER_WINDOW
    return are_few and 3 * (first.refused + first.redirected) >= first.attempts
