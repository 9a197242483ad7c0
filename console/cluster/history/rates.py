"""Adds outcomes, rates and faults to the reads of each load balancer."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from itertools import chain
from math import inf
from typing import Any

from msgspec.structs import replace

from console.cluster.availability.failure_periods import FailurePeriodTracker
from console.cluster.availability.meter import (
    MAX_WINDOW_S,
    MIN_REQUESTS_PER_WINDOW,
    RATE_WINDOW_S,
    TrafficMeter,
    select_lower_quartile,
)
from console.cluster.availability.own_requests import compute_client_rates, estimate_own_requests
from console.cluster.availability.refusals import BACKEND_DURATION_LIMITS_S, RefusalJudge, ServerReading
from console.cluster.availability.scattered_errors import ScatteredErrorDetector
from console.cluster.availability.slowdown import SlowdownDetector
from console.cluster.availability.symptoms import (
    has_first_signs,
    is_recovering,
    judge_recovery,
    judge_route,
    judge_scattered_errors,
    judge_servers,
    refuses_everybody,
    set_symptom,
)
from console.cluster.snapshot import Admin, AnswerCounters, Health, PoolMember, Route, Symptom, Traffic
from console.cluster.snapshot.outcomes import add_up
from console.cluster.views import BalancerView

LOW_TRAFFIC_WINDOW_S = 3.0
"""How long a first judgement waits for MIN_REQUESTS_PER_WINDOW, if anything has been wrong at any time."""
RATE_FIELD_DEFAULTS: dict[str, Any] = {
    "requests_s": None,
    "errors_s": None,
    "traffic": None,
    "fault": None,
    "saturated": False,
}
"""The fields that are set from a meter, with their values before that."""


class _BalancerMeters:
    """The meters of one load balancer; they continue across reloads."""

    def __init__(self, view: BalancerView) -> None:
        self.process = view.process_id, view.facts.worker_id
        self.routes: dict[tuple[bool, str], TrafficMeter] = {}
        """The meter of each route, by whether it is a frontend, and by name."""
        self.servers: dict[tuple[str, str], TrafficMeter] = {}
        self.out_of_service: set[tuple[str, str]] = set()
        self.slowdowns: defaultdict[str, SlowdownDetector] = defaultdict(SlowdownDetector)
        self.scattered_errors: defaultdict[str, ScatteredErrorDetector] = defaultdict(ScatteredErrorDetector)
        self.refusals: dict[str, list[RefusalJudge]] = {}
        """The judges of each backend: one for 4xx answers, and one for redirects."""
        self.refused_for_s = 0.0
        """How long the refusals have lasted that have just turned out to be a fault; reset by the next interval."""
        self.was_refusing = False
        """Whether the load balancer itself has refused all clients of a frontend or backend in the latest interval."""


class RateTracker:
    """The meters of all load balancers."""

    def __init__(self, periods: FailurePeriodTracker | None = None) -> None:
        self._balancers: dict[str, _BalancerMeters] = {}
        self._periods = periods or FailurePeriodTracker()

    def add_rates(self, view: BalancerView, at_s: float, *, with_servers: bool = True) -> BalancerView:
        """The view with the outcomes and faults of its frontends, backends and servers."""
        if view.health is not Health.UP:
            return view
        meters = self._balancers.setdefault(view.balancer, _BalancerMeters(view))
        reloaded = meters.process != (view.process_id, view.facts.worker_id)
        meters.process = view.process_id, view.facts.worker_id
        sides = {True: view.facts.frontends, False: view.facts.backends or tuple(_sum_servers(view))}
        if view.log_reading:
            at_s = view.log_reading.latest_s
            reloaded = False
            present = {(False, backend.name) for backend in sides[False]}  # one that returns has old errors
            meters.routes = {key: meter for key, meter in meters.routes.items() if key in present}
        _add_route_meters(view, sides, meters, at_s)
        read = _read_servers(view, meters, at_s, reloaded=reloaded) if with_servers else {}
        repaired = {name for name, readings in read.items() if _restart_returned_servers(readings, at_s)}
        by_backend = {name: [(each.entry, each.meter) for each in readings] for name, readings in read.items()}
        for name, readings in read.items():
            self._judge_refusals(view.balancer, name, readings, meters, at_s)
            _measure_servers(by_backend[name], at_s, reloaded=reloaded)
        counted = _measure_routes(sides, meters, by_backend, at_s, reloaded=reloaded)
        for name, members in by_backend.items():
            _judge_backend(meters.routes.get((False, name)), members, has_repaired_server=name in repaired)
        for backend in sides[False]:
            meter = meters.routes[False, backend.name]
            detector = meters.scattered_errors[backend.name]
            if meter in counted[False]:
                detector.add(meter.latest, has_symptom=meter.symptom is Symptom.ERRORS and not is_recovering(meter))
            judge_scattered_errors(detector, meter, by_backend.get(backend.name, ()))
        if counted[True] or counted[False]:
            measured = list(chain.from_iterable(by_backend.values()))
            slow = [(entry, meter) for entry, meter in measured if meter.symptom is Symptom.WAITING]
            self._record_client_outcomes(view, counted, slow, meters, at_s)
        shares = self._periods.own_requests.measure_shares(view.balancer, RATE_WINDOW_S)
        entries = view.servers if with_servers else ()
        servers = tuple(_apply_meter(e, meters.servers[e.backend, e.server], at_s, shares) for e in entries)
        frontends, backends = (
            tuple(_apply_meter(route, meters.routes[is_frontend, route.name], at_s, shares) for route in routes)
            for is_frontend, routes in sides.items()
        )
        backends = tuple(self._add_probe_traffic(view.balancer, backend) for backend in backends)
        for backend in backends:
            if (meter := meters.routes[False, backend.name]) in counted[False]:
                _follow_slowdown(meters.slowdowns[backend.name], backend, meter, by_backend.get(backend.name, ()))
        backends = tuple(_add_slowdown(backend, meters.slowdowns[backend.name]) for backend in backends)
        parts: list[PoolMember | Route] = [*frontends, *backends, *servers]
        is_pending = any(part.traffic and part.traffic.needs_more_readings for part in parts)
        is_pending |= view.facts.needs_more_readings
        facts = replace(view.facts, frontends=frontends, backends=backends, needs_more_readings=is_pending)
        return replace(view, servers=servers, facts=facts)

    def _judge_refusals(
        self, balancer: str, name: str, readings: Sequence[ServerReading], meters: _BalancerMeters, at_s: float
    ) -> None:
        """Make the refusals that have failed due as errors, in the meters of one backend and its servers."""
        backend = meters.routes.get((False, name))
        if backend is None:
            return
        if name not in meters.refusals:
            lifetimes = [reading.meter.lifetime for reading in readings]
            meters.refusals[name] = [RefusalJudge(lifetimes, at_s, judges_redirects=kind) for kind in (False, True)]
        judges = meters.refusals[name]
        are_clients_served = not backend.has_undecided_refusals or self._are_clients_served(balancer, backend)
        failed_probes = self._periods.sum_failed_rounds(balancer)
        refusals, redirects = (
            judge.add(readings, backend, failed_probes, at_s, are_clients_served=are_clients_served) for judge in judges
        )
        for entry, meter, *_ in readings:
            meter.has_undecided_refusals = any(judge.has_doubt(entry.server) for judge in judges)
            due = Traffic(
                failed_refusals=refusals.get(entry.server, 0), failed_redirects=redirects.get(entry.server, 0)
            )
            if due.turned_away:
                meter.due_failures += due
                backend.due_failures += due
            has_fault = entry.serving and any(judge.has_fault(entry.server) for judge in judges)
            if has_fault and not meter.keeps_refusing:  # the backend's interval may end first, and must have a cause
                meter.correct_intervals()
            meter.keeps_refusing = has_fault and meter.sum_beyond_window(MAX_WINDOW_S).turned_away > 0
        backend.keeps_refusing = any(reading.meter.keeps_refusing for reading in readings)
        is_not_counted_yet = backend.keeps_refusing and backend.symptom is not Symptom.ERRORS
        backend.has_undecided_refusals = is_not_counted_yet or any(r.meter.has_undecided_refusals for r in readings)
        meters.refused_for_s = max(meters.refused_for_s, *(judge.new_fault_age_s for judge in judges))

    def _are_clients_served(self, balancer: str, backend: TrafficMeter) -> bool:
        """Whether the backend has lately served other requests than those of probes."""
        traffic = backend.sum_beyond_window(BACKEND_DURATION_LIMITS_S[0])
        shares = self._periods.own_requests.measure_shares(balancer, traffic.window_s)
        return traffic.served > estimate_own_requests(traffic, shares).served

    def _add_probe_traffic(self, balancer: str, backend: Route) -> Route:
        if not (backend.traffic and backend.traffic.attempts):
            return backend
        shares = self._periods.own_requests.measure_shares(balancer, backend.traffic.window_s)
        return replace(backend, probe_traffic=estimate_own_requests(backend.traffic, shares)) if shares else backend

    def _record_client_outcomes(
        self,
        view: BalancerView,
        routes: dict[bool, list[TrafficMeter]],
        slow_servers: Sequence[tuple[PoolMember, TrafficMeter]],
        meters: _BalancerMeters,
        at_s: float,
    ) -> None:
        """Add the latest interval to what clients got.

        That is what the backends got, and what the load balancer answered itself, unless that was only for a scanner.
        """
        frontends = routes[True]
        backends = routes[False]
        counted = add_up([meter.latest for meter in backends])
        refusing = [m for m in frontends if m.symptom or 2 * m.latest.served < m.latest.answered or not backends]
        if refusing:
            sent = add_up([meter.latest for meter in frontends])
            counted += sent.fail_refusals(counted.failed_refusals, counted.failed_redirects) - counted
        overdue = add_up([meter.overdue_failures for meter in backends])
        refused_for_s = meters.refused_for_s
        meters.refused_for_s = 0.0
        closed = next((meter for meter in (*frontends, *backends) if refuses_everybody(meter)), None)
        if closed:
            counted = counted.fail_refusals(counted.refused, counted.redirected)
        if closed and not meters.was_refusing:
            earlier = closed.recent - closed.latest
            overdue += Traffic(failed_refusals=earlier.refused, failed_redirects=earlier.redirected)
        meters.was_refusing = closed is not None
        slow_backends = [meter for meter in backends if meter.symptom is Symptom.WAITING]
        late = slow_backends or [meter for _, meter in slow_servers] or backends
        # The outage ends with a drain, although the requests from before it still wait.
        in_use = (meter for entry, meter in slow_servers if entry.serving or entry.admin is Admin.READY)
        waiting = [meter for meter in (*slow_backends, *in_use) if meter.is_delayed_now]
        waits_s = (max(meter.delay.window_s, meter.measure_backlog_age_s()) for meter in waiting)
        self._periods.add_counts(
            view.balancer,
            replace(
                counted,
                delayed=sum(meter.latest.delayed for meter in late),
                window_s=(*backends, *frontends)[0].latest.window_s,
            ),
            at_s,
            unserved_for_s=max((refused_for_s, *waits_s)),
            scattered_for_s=max((meter.scattered_for_s for meter in backends), default=0.0),
            has_probes=not view.facts.is_counted_in_logs,
            overdue=overdue,
        )


def _get_counted_s(view: BalancerView) -> float:
    """The time that the counters of this view cover."""
    return view.log_reading.latest_s - view.log_reading.first_s if view.log_reading else view.uptime_s or 0


def _excuse_late_errors(view: BalancerView, meters: _BalancerMeters, at_s: float) -> None:
    """Excuse the errors of requests whose clients gave up long ago.

    The backend of a server and one of the frontends count its errors too.
    """
    for entry in view.servers:
        server = meters.servers.get((entry.backend, entry.server))
        if server and (count := server.late_errors.count_new(entry, at_s)):
            routes = (m for (is_frontend, name), m in meters.routes.items() if is_frontend or name == entry.backend)
            for meter in (server, *routes):
                meter.excused_errors += count


def _add_route_meters(
    view: BalancerView, sides: dict[bool, tuple[Route, ...]], meters: _BalancerMeters, at_s: float
) -> None:
    for is_frontend, routes in sides.items():
        for route in routes:
            if (is_frontend, route.name) not in meters.routes:
                meters.routes[is_frontend, route.name] = TrafficMeter(route, at_s, _get_counted_s(view))


def _measure_routes(
    sides: dict[bool, tuple[Route, ...]],
    meters: _BalancerMeters,
    by_backend: dict[str, list[tuple[PoolMember, TrafficMeter]]],
    at_s: float,
    *,
    reloaded: bool,
) -> dict[bool, list[TrafficMeter]]:
    """Add a reading to the meters of the routes, and return those that have ended an interval.

    Like `sides`, the result is by whether they are those of frontends.
    """
    counted: dict[bool, list[TrafficMeter]] = {True: [], False: []}
    all_servers = list(chain.from_iterable(by_backend.values()))
    for is_frontend, routes in sides.items():
        for route in routes:
            meter = meters.routes[is_frontend, route.name]
            if meter.add(route, at_s, reloaded=reloaded):
                counted[is_frontend].append(meter)
                count = _count_passed_on(meter, all_servers if is_frontend else by_backend.get(route.name, ()))
                set_symptom(meter, judge_route(meter, is_frontend=is_frontend, passed_on_count=count))
    return counted


def _count_passed_on(route: TrafficMeter, servers: Sequence[tuple[PoolMember, TrafficMeter]]) -> float:
    """The 4xx answers and redirects that servers have sent in the window of a route; all, if they were not read."""
    if not servers or not (route.recent.refused or route.recent.redirected):
        return inf
    sent = add_up([meter.sum_beyond_window(route.recent.window_s) for _, meter in servers])
    return sent.refused + sent.redirected + sent.turned_away


def _read_servers(
    view: BalancerView, meters: _BalancerMeters, at_s: float, *, reloaded: bool
) -> dict[str, list[ServerReading]]:
    """Return each server with its meter and its new answers, by backend."""
    _excuse_late_errors(view, meters, at_s)
    by_backend: defaultdict[str, list[ServerReading]] = defaultdict(list)
    known = meters.servers
    meters.servers = {}
    for entry in view.servers:
        key = entry.backend, entry.server
        meter = known.get(key) or TrafficMeter(entry, at_s, _get_counted_s(view))
        meters.servers[key] = meter
        was_away = key in meters.out_of_service or (bool(known) and key not in known)
        counted = meter.count_new_answers(entry, reloaded=reloaded)
        by_backend[entry.backend].append(ServerReading(entry, meter, counted, was_away and entry.serving))
    meters.out_of_service = {(entry.backend, entry.server) for entry in view.servers if not entry.serving}
    return by_backend


def _restart_returned_servers(readings: Sequence[ServerReading], at_s: float) -> bool:
    """Forget the failures of returned servers, which may have been repaired. Return whether any had some."""
    returned = [reading for reading in readings if reading.has_returned]
    had_failures = any(reading.meter.recent.failed for reading in returned)
    for reading in returned:
        reading.meter.forget_failures(reading.entry, at_s)
    return had_failures


def _measure_servers(servers: Sequence[tuple[PoolMember, TrafficMeter]], at_s: float, *, reloaded: bool) -> None:
    peer_ms = _find_usual_response_ms(servers)
    for entry, meter in servers:
        meter.add(entry, at_s, reloaded=reloaded, peer_ms=peer_ms)


def _judge_backend(
    route: TrafficMeter | None, servers: Sequence[tuple[PoolMember, TrafficMeter]], *, has_repaired_server: bool
) -> None:
    remaining = judge_servers(servers, route.symptom if route else None)
    if route:
        route.symptom = remaining
        judge_recovery(route, servers, has_repaired_server=has_repaired_server)


def _follow_slowdown(
    detector: SlowdownDetector, backend: Route, meter: TrafficMeter, servers: Sequence[tuple[PoolMember, TrafficMeter]]
) -> None:
    """Give the latest interval of a backend to its detector of slowdowns.

    Servers that are slower than their peers begin no slowdown of the backend: they have findings of their own.
    """
    has_outlier = not meter.symptom and any(server.symptom is Symptom.WAITING for _, server in servers)
    parts = [server.intervals for _, server in servers] or [meter.intervals]
    probe_answers = backend.probe_traffic.succeeded if backend.probe_traffic else 0
    client_share = 1 - probe_answers / max(1, meter.recent.succeeded)
    detector.add(
        meter.latest, () if has_outlier and not detector.slowdown else parts, backend.sessions or 0, client_share
    )
    are_all_busy = all(entry.sessions for entry, _ in servers if entry.serving and not entry.backup)
    if are_all_busy and not has_outlier and meter.first_average_ms is not None:
        detector.compare_with_average(backend, meter.first_average_ms)


def _add_slowdown(backend: Route, detector: SlowdownDetector) -> Route:
    return replace(backend, slowdown=detector.slowdown, may_be_slow=detector.is_in_doubt(backend))


def _find_usual_response_ms(servers: Sequence[tuple[PoolMember, TrafficMeter]]) -> float:
    """Return the response time of one of the quicker servers, so that two slow ones of three are still outliers."""
    times = sorted(
        max(meter.recent.response_ms or 0.0, meter.slowest_past_ms)
        for entry, meter in servers
        if entry.serving and entry.answers and (entry.answers.response_sample_count or meter.recent.timed)
    )
    return select_lower_quartile(times) if times else 0.0


def _apply_meter[PartT: (PoolMember, Route)](
    part: PartT, meter: TrafficMeter, at_s: float, probe_shares: dict[str, float]
) -> PartT:
    """Return the server or route with the rates, outcomes and fault that its meter shows.

    The rates are those of clients. Faults are judged with the probes, which show a failing server as well.
    """
    saturated = meter.check_saturation(part, at_s)
    values = RATE_FIELD_DEFAULTS | {"saturated": bool(saturated)}
    if part.requests is None or part.errors is None:
        return replace(part, **values | {"traffic": Traffic(needs_more_readings=True) if saturated is None else None})
    recent = meter.recent
    if meter.intervals:
        values["requests_s"], values["errors_s"] = compute_client_rates(meter.sum_last(RATE_WINDOW_S), probe_shares)
    has_signs = not meter.symptom and (has_first_signs(meter) or _is_too_early(part, recent))
    has_signs |= meter.has_undecided_refusals
    values["fault"] = meter.symptom and meter.symptom.fault
    period_s = MAX_WINDOW_S if meter.keeps_refusing and not recent.failed else meter.scattered_for_s
    traffic = meter.sum_beyond_window(period_s) if period_s > recent.window_s else recent
    values["traffic"] = replace(
        traffic,
        unanswered_requests=max(0, recent.unanswered_requests),
        waiting=meter.count_waiting(),
        longest_wait_s=(meter.hanging or traffic).longest_wait_s,
        succeeded_per_s=meter.latest.served_in_time / max(1.0, meter.latest.window_s),
        symptom=meter.symptom,
        is_recovering=is_recovering(meter),
        needs_more_readings=has_signs or saturated is None,
        has_undecided_refusals=meter.has_undecided_refusals,
    )
    return replace(part, **values)


def _is_too_early(part: PoolMember | Route, recent: Traffic) -> bool:
    """One interval is enough where nothing has ever failed or been refused, and no request is open."""
    answers = part.answers or AnswerCounters()
    may_have_failed = part.errors or answers.retries or answers.refusals or answers.redirects
    is_doubtful = may_have_failed or (part.sessions and not recent.answered)
    needed_s = LOW_TRAFFIC_WINDOW_S if is_doubtful and recent.attempts < MIN_REQUESTS_PER_WINDOW else 0.0
    return recent.window_s <= needed_s and bool(part.requests or part.arrivals)


def _sum_servers(view: BalancerView) -> Iterator[Route]:
    by_backend: defaultdict[str, list[PoolMember]] = defaultdict(list)
    for entry in view.servers:
        if entry.requests is not None and entry.errors is not None:
            by_backend[entry.backend].append(entry)
    for name, entries in by_backend.items():
        counters = [entry.answers for entry in entries if entry.answers]
        answers = AnswerCounters(
            refusals=sum(each.refusals for each in counters), redirects=sum(each.redirects for each in counters)
        )
        yield Route(
            name=name,
            requests=sum(entry.requests or 0 for entry in entries),
            errors=sum(entry.errors or 0 for entry in entries),
            answers=answers if counters else None,
        )
