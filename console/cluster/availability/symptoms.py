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

from collections.abc import Iterator, Sequence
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


def judge_route(meter: TrafficMeter, *, is_frontend: bool, passed_on_count: float) -> Symptom | None:
    """Return the symptom of a backend or frontend, or None (rules 1 to 3).

    `passed_on_count`: its recent 4xx answers and redirects that have come from servers.
    """
    if meter.keeps_refusing:
        return Symptom.ERRORS
    recent = meter.recent
    past = meter.past
    is_failing = has_too_many_failures(recent) and _is_lasting(meter, Symptom.ERRORS)
    if is_failing and not (is_frontend and meter.has_served):
        return Symptom.ERRORS
    if _keeps_clients_waiting(meter):
        return Symptom.WAITING
    unserved_count = recent.answered - recent.served
    # Late readings leave fewer intervals in the window. That is too little to begin a fault, but does not end one.
    is_too_early = len(meter.intervals) < MIN_LASTING_INTERVALS and meter.symptom is not Symptom.ERRORS
    if unserved_count < MIN_REQUESTS_PER_WINDOW or is_too_early:
        return None
    if 2 * min(passed_on_count, recent.refused + recent.redirected) > unserved_count:
        return None
    if not recent.served and has_displaced_successes(recent, past, CRITICAL_LOSS_SHARE):
        return Symptom.ERRORS if is_failing or meter.is_past_observed else Symptom.REFUSALS
    is_refusing = recent.failed + recent.refused >= MIN_REQUESTS_PER_WINDOW  # some more redirects are no fault
    return Symptom.REFUSALS if is_refusing and has_displaced_successes(recent, past, WARNING_LOSS_SHARE) else None


def refuses_everybody(route: TrafficMeter) -> bool:
    """Whether its errors are the load balancer's own 4xx answers or redirects, which have then failed too."""
    recent = route.recent
    return route.symptom is Symptom.ERRORS and not recent.served and recent.succeeded > recent.failed


def _keeps_clients_waiting(meter: TrafficMeter) -> bool:
    """Whether the delay of a backend or frontend is long, lasts, and has cost successes."""
    is_long = meter.recent.longest_wait_s >= MIN_HARMFUL_WAIT_S
    has_late_answers = meter.delayed_intervals > 1 and meter.delay.delayed >= MIN_REQUESTS_PER_WINDOW
    is_delayed = has_late_answers or _is_delayed(meter, min_intervals=2)
    return is_long and is_delayed and (_has_delay_displaced_successes(meter) or _do_all_give_up(meter.recent))


def judge_servers(servers: Sequence[tuple[PoolMember, TrafficMeter]], backend: Symptom | None) -> Symptom | None:
    """Set the symptom of each server; return that of the backend, unless a slow outlier explains it."""
    _judge_backlogs(servers)
    suspicions = {meter: next(_list_suspicions(entry, meter, backend), None) for entry, meter in servers}
    serving = [meter for entry, meter in servers if entry.serving and not entry.backup]
    window_s = max((meter.recent.window_s for meter, symptom in suspicions.items() if symptom), default=0.0)
    unsuspected = [meter for meter in serving if window_s and not suspicions[meter]]
    peers = add_up([meter.sum_last(window_s) for meter in unsuspected])
    is_spreading = backend is not None and _is_spreading(backend, unsuspected)
    for entry, meter in servers:
        symptom = None if is_spreading and not meter.symptom else suspicions[meter]
        if meter.keeps_refusing:
            set_symptom(meter, Symptom.ERRORS)
        elif meter.hanging and symptom not in ERROR_SYMPTOMS:
            set_symptom(meter, Symptom.WAITING)
        elif not _does_stall_continue(entry, meter, symptom, peers):
            set_symptom(meter, symptom if symptom and _is_confirmed(meter, symptom, peers, backend) else None)
    if backend is not Symptom.WAITING:
        return backend
    are_peers_quick = 2 * peers.served_in_time > peers.attempts and (peers.response_ms or 0.0) < MIN_DELAY_MS
    do_peers_work = are_peers_quick and peers.attempts >= MIN_PEER_REQUESTS and not is_spreading
    culprits = (meter for entry, meter in servers if entry.admin is not Admin.READY or meter in serving)
    if do_peers_work and any(meter.symptom for meter in culprits):
        return None
    for meter in (meter for entry, meter in servers if entry.serving and entry.sessions):
        meter.symptom = meter.symptom or backend
    return backend


def _judge_backlogs(servers: Sequence[tuple[PoolMember, TrafficMeter]]) -> None:
    """Set `hanging` of each server whose open requests pile up while those of its peers do not."""
    answering = [entry for entry, meter in servers if entry.serving and meter.recent.served_in_time]
    for entry, meter in servers:
        peers = (other for other in answering if other is not entry)
        meter.hanging = meter.backlog.measure(entry, peers) if meter.backlog and entry.serving else None


def _is_spreading(symptom: Symptom, peers: Sequence[TrafficMeter]) -> bool:
    """Whether the peers have had this outcome since any of them last served a request (rule 8)."""
    intervals = map(add_up, zip(*(reversed(meter.intervals) for meter in peers), strict=False))
    return any(part.count(symptom) for part in takewhile(lambda part: not part.served_in_time, intervals))


def judge_recovery(
    backend: TrafficMeter, servers: Sequence[tuple[PoolMember, TrafficMeter]], *, has_repaired_server: bool
) -> None:
    """End the errors of a backend when those of its servers have ended (rule 9).

    `has_repaired_server`: one has just returned to service, so its own errors are forgotten.
    """
    if backend.symptom is not Symptom.ERRORS or backend.latest.failed or backend.keeps_refusing:
        return
    failed = [meter for _, meter in servers if meter.recent.failed]
    if (failed or has_repaired_server) and all(map(is_recovering, failed)):
        backend.has_recovered = True


def judge_scattered_errors(
    detector: ScatteredErrorDetector, backend: TrafficMeter, servers: Sequence[tuple[PoolMember, TrafficMeter]]
) -> None:
    """Correct the symptoms that the short window has given to a backend and its servers (rule 7)."""
    if not (detector.is_fault or backend.scattered_for_s or any(meter.symptom for _, meter in servers)):
        return
    period_s = detector.period_s
    outcomes = {meter: meter.sum_beyond_window(period_s) for _, meter in servers if period_s}
    total = add_up(list(outcomes.values()))
    outliers = {meter for meter, own in outcomes.items() if _has_more_errors(own, total - own)}
    has_outlier_left = any(meter in outliers and not entry.serving for entry, meter in servers)
    if has_outlier_left or any(_fails_all_the_time(meter, total - own) for meter, own in outcomes.items()):
        detector.forget()
        outcomes = {}
    for meter in outcomes.keys() - outliers:
        are_few = meter.recent.failed <= outcomes[meter].failed and meter.recent.failed < MIN_FAILURES
        if meter.symptom is Symptom.ERRORS and meter.recent.succeeded and are_few and not meter.keeps_refusing:
            meter.symptom = None
    is_fault = detector.is_fault and backend.symptom in (None, Symptom.ERRORS)
    for meter in (backend, *(meter for _, meter in servers)):
        meter.scattered_for_s = period_s if is_fault and meter.symptom in (None, Symptom.ERRORS) else 0.0
        if meter.scattered_for_s and (meter is backend or meter in outliers):
            meter.symptom = Symptom.ERRORS
            meter.has_recovered = False


def _has_more_errors(own: Traffic, peers: Traffic) -> bool:
    """Whether a server has far more errors than its peers.

    Small numbers differ much by chance, so the peers get one more error, and the usual factor is doubled.
    """
    expected = (peers.failed + 1) * own.answered / max(1, peers.answered)
    return own.failed >= MIN_SYMPTOM_COUNT and (not peers.failed or own.failed >= 2 * OUTLIER_FACTOR * expected)


def _fails_all_the_time(meter: TrafficMeter, peers: Traffic) -> bool:
    """Whether it has failed so many requests in a row that the errors which it shares do not explain that."""
    in_a_row = sum(part.failed for part in takewhile(lambda part: not part.served, reversed(meter.intervals)))
    is_unlikely = in_a_row >= MIN_SYMPTOM_COUNT and peers.failure_ratio**in_a_row <= MAX_CHANCE
    return meter.symptom is Symptom.ERRORS and (is_unlikely if peers.failed > 1 else in_a_row >= 2)


def _does_stall_continue(entry: PoolMember, meter: TrafficMeter, suspicion: Symptom | None, peers: Traffic) -> bool:
    """Whether a stalled server keeps its symptom although it can no longer be compared with its peers.

    Its requests still wait after its health check has taken it out, or after its peers have stalled too.
    """
    if meter.symptom is not Symptom.WAITING or not meter.count_waiting():
        return False
    do_peers_answer = peers.attempts >= MIN_PEER_REQUESTS and not peers.count(Symptom.WAITING)
    return is_out_by_check(entry) or (suspicion is Symptom.WAITING and not do_peers_answer)


def _is_confirmed(meter: TrafficMeter, symptom: Symptom, peers: Traffic, backend: Symptom | None) -> bool:
    """Whether a server differs from its peers; without peers, whether its backend has a fault too (rule 4)."""
    if peers.attempts < MIN_PEER_REQUESTS:
        return bool(backend) or symptom is Symptom.ERRORS
    if symptom is Symptom.ERRORS and not meter.recent.succeeded and not peers.failed:
        return True
    return symptom in list_symptoms(max(meter.recent, meter.delay, key=lambda part: part.count(symptom)), peers)


def _list_suspicions(entry: PoolMember, meter: TrafficMeter, backend: Symptom | None) -> Iterator[Symptom]:
    """The symptoms that a server may have, judged without its peers; the worst comes first.

    Sticky sessions give each server another mix of requests, so its waiting must then cost successes.
    """
    recent = meter.recent
    if recent.attempts == recent.served_in_time and not meter.delayed_intervals:
        return
    frequent = list(list_symptoms(recent, NO_TRAFFIC))
    yield from (s for s in (Symptom.ERRORS, Symptom.RETRIES) if s in frequent and _is_lasting(meter, s))
    if backend is Symptom.ERRORS and recent.failed and not recent.succeeded:  # too few requests to be judged alone
        yield Symptom.ERRORS
    if _is_delayed(meter, min_intervals=4) and (not entry.sticky or _has_delay_displaced_successes(meter)):
        yield Symptom.WAITING
    is_piling_up = Symptom.WAITING in frequent and recent.unanswered_requests >= MIN_REQUESTS_PER_WINDOW
    is_displaced = is_piling_up and has_displaced_successes(recent, meter.past, CRITICAL_LOSS_SHARE)
    if is_displaced and _is_lasting(meter, Symptom.WAITING):
        yield Symptom.WAITING


def _is_lasting(meter: TrafficMeter, symptom: Symptom) -> bool:
    """Whether the outcome is seen in several intervals, in a large burst, or during a symptom (rule 1).

    So nine junk requests in one second are no fault.
    """
    intervals = sum(interval.count(symptom) > 0 for interval in meter.list_intervals(MIN_LASTING_INTERVALS))
    return intervals >= MIN_LASTING_INTERVALS or meter.recent.count(symptom) >= MAX_BURST_SIZE or bool(meter.symptom)


def _is_delayed(meter: TrafficMeter, min_intervals: int) -> bool:
    """Whether many requests have waited in several intervals, and far longer than is usual here.

    One interval is not enough, because the slow requests of one page begin together.
    """
    needed_s = max(MIN_DELAY_DURATION_S, 0.0 if meter.delay.delayed else OUTLIER_FACTOR * meter.usual_ms / 1000)
    is_lasting = meter.delayed_intervals >= min_intervals and meter.delay.window_s >= needed_s
    return is_lasting and Symptom.WAITING in list_symptoms(meter.delay, NO_TRAFFIC)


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
    """Whether so many requests have been served since the last bad outcome that three more would have been expected."""
    if meter.scattered_for_s or meter.keeps_refusing or meter.hanging:
        return False
    symptom = meter.symptom
    if symptom is None or symptom is Symptom.WAITING:
        is_quick = (meter.latest.response_ms or 0.0) < MIN_DELAY_MS
        return symptom is not None and is_quick and meter.latest.served_in_time > meter.latest.count(symptom)
    if meter.has_recovered and symptom in ERROR_SYMPTOMS:
        return True
    clean = takewhile(lambda interval: not _count_bad(interval, symptom), reversed(meter.intervals))
    since = join_periods(list(clean))
    before = meter.recent - since
    is_unlikely = since.served * _count_bad(before, symptom) >= 3 * before.attempts > 0
    return since.window_s >= MIN_RECOVERY_S and is_unlikely


def set_symptom(meter: TrafficMeter, symptom: Symptom | None) -> None:
    """Set the symptom of a meter.

    Errors that have ended return only with a new one, and not because successes leave the window.
    """
    had_errors = meter.symptom in ERROR_SYMPTOMS
    meter.has_recovered &= not meter.keeps_refusing
    if symptom in ERROR_SYMPTOMS and meter.has_recovered and not had_errors:
        symptom = None
    if had_errors and (meter.recent.failed or meter.recent.retried):
        meter.has_recovered = is_recovering(meter) or (
            symptom is None and 0 < meter.latest.served == meter.latest.attempts
        )
    meter.symptom = symptom


def _count_bad(traffic: Traffic, symptom: Symptom) -> int:
    """Return the number of outcomes that belong to this symptom.

    The load balancer's own errors are refusals, unless all requests get them.
    """
    return traffic.count(symptom) + (traffic.failed if symptom is Symptom.REFUSALS else 0)


def has_first_signs(meter: TrafficMeter) -> bool:
    """Whether the next readings may show a fault."""
    recent = meter.recent
    is_young = recent.window_s < RATE_WINDOW_S
    is_waiting = meter.is_delayed_now and (is_young or meter.count_waiting() > 1)
    is_waiting |= is_young and (recent.response_ms or 0.0) >= 1000 * MIN_HARMFUL_WAIT_S
    is_unserved = 2 * meter.latest.served < meter.latest.attempts and (is_young or meter.past.served > 0)
    has_few_answers = is_young and recent.attempts < MIN_REQUESTS_PER_WINDOW
    is_unserved |= has_few_answers and 3 * (recent.refused + recent.redirected) >= recent.attempts > 0
    return is_waiting or is_unserved or recent.failure_ratio >= FAILURE_THRESHOLDS[1][1]
