"""Answers whether requests succeed, from the states of the load balancers, their counters or access logs, and probes.

Invariant: yes needs observed successes, and no success cancels a failure in other evidence.

1. Each kind of evidence can report a failure: the states of load balancers and backends, the virtual addresses, the
   counters (symptoms.py), the probes, and the response times (slowdown.py).
2. A fault counts only if it reaches clients. It does not if another server answers the retry, or if only this console
   cannot reach the address of a probe.
3. The worst failure is the answer: no before partly. It is called waiting only if every failure is a wait.
   It stays partly while waiting clients still get their answers, however late.
4. Without a failure, a doubt gives "not measured": for example, failures have just ended, or only backups answer.
5. Without a doubt, the answer is yes if the counters or a probe show successes, and otherwise "not measured".

Example: app2, one of three servers, passes its health check and answers every request with 500. The states show
nothing, and the probe may reach app1. The counters show errors for a third of the requests, so the answer is partly.
"""

from collections.abc import Iterable, Iterator, Sequence

from msgspec.structs import replace

from console.base.values.duration import format_measured_duration
from console.base.values.freshness import NOT_READ_YET_REASON, is_not_read_yet
from console.base.values.reason import ReasonCode
from console.base.values.text import join_names, pluralize
from console.cluster.availability.comparison import has_too_many_failures
from console.cluster.availability.counters import ZERO_COUNTERS, count_between
from console.cluster.availability.meter import (
    MIN_DELAY_MS,
    MIN_HARMFUL_WAIT_S,
    MIN_REQUESTS_PER_WINDOW,
    RATE_WINDOW_S,
    is_out_by_check,
)
from console.cluster.availability.own_requests import subtract_own_requests
from console.cluster.availability.slowdown import MIN_SLOW_MS
from console.cluster.availability.visibility import is_console_impaired, is_console_offline
from console.cluster.routing.balancer_clients import is_standby, list_other_holders
from console.cluster.routing.serving import count_serving_by_backend, group_by_backend, group_by_state
from console.cluster.routing.virtual_addresses import (
    find_client_fault,
    is_balancer_out_of_vip_rotation,
    is_faulty_standby,
    is_served_elsewhere,
    list_holders_with_balancer_down,
    list_lost_addresses,
    list_virtual_addresses,
)
from console.cluster.snapshot import (
    AppServer,
    Availability,
    Balancer,
    BalancerFacts,
    Fault,
    Health,
    PoolMember,
    Probe,
    ProbeFailure,
    Route,
    Snapshot,
    SuccessState,
    Symptom,
    Traffic,
)
from console.cluster.snapshot.outcomes import add_up

MIN_CLIENT_REQUESTS_PER_S = 2.0
"""The rate of answers, beside those of the own probes, that shows real clients.

Fewer may all be for other consoles and for monitoring.
"""
MIN_COMPLETE_FAILURE_COUNT = 20
MIN_SUCCESS_COUNT = 3
"""The successes that the answer "yes" needs. Fewer may all have come from the servers that work."""


def assess_requests(snapshot: Snapshot) -> Availability:
    """Return whether requests succeed, with the evidence. The rules of this module are applied in their order."""
    faulty = _list_faulty_parts(snapshot)
    traffic = _add_up_traffic(snapshot, faulty)
    failures = [
        *_judge_states(snapshot),
        *_judge_addresses(snapshot),
        *_judge_counters(snapshot, [part for part in faulty if affects_clients(part, snapshot)], traffic),
        *_judge_probes(snapshot, traffic),
        *_judge_slowdowns(snapshot),
    ] or list(_judge_errors_without_primary(snapshot, traffic))
    if failures:
        answer = max(failures, key=lambda failure: (failure.result is SuccessState.NO, not failure.is_waiting))
        answer = replace(answer, is_waiting=all(failure.is_waiting for failure in failures))
        if _are_waiting_clients_served(traffic, snapshot):
            answer = replace(answer, result=SuccessState.PARTLY)
    else:
        answer = next(_find_doubts(snapshot, faulty, traffic), None) or _find_success(snapshot)
    return replace(answer, traffic=_subtract_probes(traffic, snapshot), needs_more_readings=_is_pending(snapshot))


def _are_waiting_clients_served(traffic: Traffic, snapshot: Snapshot) -> bool:
    """Whether clients that wait still get their answers.

    Overloaded servers fail their checks and the probes, while they still work through their queues.
    """
    is_queue_moving = traffic.waiting > 0 and (traffic.delayed > 0 or traffic.succeeded_per_s > 0)
    return is_queue_moving and _subtract_probes(traffic, snapshot).served >= MIN_SUCCESS_COUNT


def affects_clients(part: PoolMember | Route, snapshot: Snapshot) -> bool:
    """Whether the fault of a server or route is known to reach clients now.

    That is so if no other server answers instead, and a delay is a long one.
    """
    traffic = part.traffic or Traffic()
    if not part.fault or traffic.is_recovering or traffic.symptom is Symptom.REFUSALS:
        return False
    if part.fault is Fault.STALLED:
        has_clients = isinstance(part, Route) or part.serving or (is_out_by_check(part) and traffic.waiting > 0)
        return has_clients and not 0 < traffic.longest_wait_s < MIN_HARMFUL_WAIT_S
    if isinstance(part, Route):
        return True
    backend = find_backend_route(part, snapshot)
    if backend is None or backend.traffic is None or backend.traffic.is_recovering:
        return False
    return backend.fault is Fault.ERRORS or (part.serving and backend.traffic.failed > 0)


def find_backend_route(entry: PoolMember, snapshot: Snapshot) -> Route | None:
    """What the load balancer counts for the whole backend of this entry."""
    balancer = snapshot.find_balancer(entry.balancer)
    return balancer.facts.find_backend(entry.backend) if balancer else None


def list_faulty_servers(snapshot: Snapshot) -> list[AppServer]:
    """The servers that have a fault in at least one backend."""
    groups = (group for group in group_by_state(snapshot.app_servers) if any(e.fault for e in group[0].entries))
    return [server for group in groups for server in group]


def _list_faulty_parts(snapshot: Snapshot) -> list[PoolMember | Route]:
    entries = (entry for server in list_faulty_servers(snapshot) for entry in server.entries)
    parts: list[PoolMember | Route] = [*_list_routes(snapshot.balancers), *entries]
    return [part for part in parts if part.fault]


def _add_up_traffic(snapshot: Snapshot, faulty: Sequence[PoolMember | Route]) -> Traffic:
    """The traffic of all backends, with the waiting requests of single servers, which a backend does not show."""
    balancers = (balancer for balancer in snapshot.balancers if not _is_idle_standby(snapshot, balancer))
    total = add_up([route.traffic for b in balancers for route in b.facts.backends if route.traffic])
    slow = add_up([p.traffic for p in faulty if isinstance(p, PoolMember) and p.fault is Fault.STALLED and p.traffic])
    return replace(
        total, waiting=max(total.waiting, slow.waiting), longest_wait_s=max(total.longest_wait_s, slow.longest_wait_s)
    )


def _is_idle_standby(snapshot: Snapshot, balancer: Balancer) -> bool:
    """Whether a load balancer is a standby without traffic.

    Its servers help no client, and its window may still have the errors of its time as the holder.
    """
    is_idle = not any(route.requests_s or route.fault for route in balancer.facts.backends)
    return is_idle and is_standby(snapshot, balancer)


def _subtract_probes(traffic: Traffic, snapshot: Snapshot) -> Traffic:
    balancers = (balancer for balancer in snapshot.balancers if not _is_idle_standby(snapshot, balancer))
    own = [route.probe_traffic for b in balancers for route in b.facts.backends if route.probe_traffic]
    return subtract_own_requests(traffic, add_up(own)) if own else traffic


def _count_served_per_s(traffic: Traffic, snapshot: Snapshot) -> float:
    """The current successes without those of the console's probes."""
    probes = () if _is_counted_in_logs(snapshot) else snapshot.probes
    return traffic.succeeded_per_s - sum(probe.traffic.succeeded_per_s for probe in probes)


def _is_counted_in_logs(snapshot: Snapshot) -> bool:
    return any(balancer.facts.is_counted_in_logs for balancer in snapshot.balancers)


def _name_counters(snapshot: Snapshot) -> str:
    return "the access logs" if _is_counted_in_logs(snapshot) else "the load balancers"


def _find_doubts(snapshot: Snapshot, faulty: Sequence[PoolMember | Route], total: Traffic) -> Iterator[Availability]:
    """Signs of a fault that may reach clients, so that it would be wrong to report success (rule 4)."""
    # A few clients that wait for their answers cause no pile-up, and earlier successes say nothing about them.
    is_held_up = snapshot.replica_set.no_primary_s and _count_served_per_s(total, snapshot) < MIN_CLIENT_REQUESTS_PER_S
    if is_held_up and (count := sum(e.sessions or 0 for server in snapshot.app_servers for e in server.entries)):
        yield Availability(evidence=f"{count} may be waiting")
    for part in faulty:
        traffic = part.traffic or Traffic()
        is_route = isinstance(part, Route)
        has_left = isinstance(part, PoolMember) and not part.serving
        if (is_route and traffic.is_recovering) or (
            part.fault is Fault.STALLED and (has_left or traffic.is_recovering)
        ):
            yield Availability(is_recovering=True, evidence="requests failed or waited until a few seconds ago")
        elif traffic.symptom is Symptom.REFUSALS and not (traffic.is_recovering or has_left):
            yield Availability(evidence="many requests are refused or redirected, which may be intended")
    if has_undecided_refusals(snapshot):
        yield Availability(evidence="unusually many requests are refused or redirected; they have failed if that lasts")
    yield from _find_doubts_about_speed(snapshot)
    for key in (key for key, count in count_serving_by_backend(snapshot).items() if not count):
        if {entry.backup for server, entry in group_by_backend(snapshot)[key] if entry.serving} == {True}:
            yield Availability(evidence="only backup servers answer, perhaps with a maintenance page")


def _find_doubts_about_speed(snapshot: Snapshot) -> Iterator[Availability]:
    if late := [probe.name for probe in snapshot.probes if probe.has_local_timeout]:
        yield Availability(evidence=f"the probe of {join_names(late)} timed out while this console was too busy")
    if any(route.slowdown and route.slowdown.is_harmful for route in _list_routes(snapshot.balancers)):
        yield Availability(evidence="most answers take seconds, while this console is starved too")
    if any(route.may_be_slow for route in _list_routes(snapshot.balancers)):
        yield Availability(evidence="several requests take seconds: a slowdown, or exports or long polls")


def has_undecided_refusals(snapshot: Snapshot) -> bool:
    """Whether the 4xx answers or redirects of some server look like a fault, which is not proved yet."""
    return any(route.traffic and route.traffic.has_undecided_refusals for route in _list_routes(snapshot.balancers))


def count_errors_per_s(balancer: Balancer) -> float | None:
    """The errors that clients get from a load balancer, which frontends and backends both count; None if unknown."""
    sides = balancer.facts.frontends, balancer.facts.backends
    rates = [[route.errors_s for route in side if route.errors_s is not None] for side in sides]
    return max((sum(side) for side in rates if side), default=None)


def has_too_few_answers(facts: Sequence[BalancerFacts], needed: int = MIN_REQUESTS_PER_WINDOW) -> bool:
    """Whether requests have failed at some time, and too few were answered lately to show that this has ended."""
    backends = [backend for fact in facts for backend in fact.backends]
    answered = sum(backend.traffic.answered for backend in backends if backend.traffic)
    return answered < needed and any(backend.errors for backend in backends)


def _is_pending(snapshot: Snapshot) -> bool:
    """Whether more readings may change the answer: there are first signs of a fault, or only a few answers.

    A few successes do not show that every server works. Without any request, waiting would not help.
    """
    facts = [balancer.facts for balancer in snapshot.balancers if balancer.health is Health.UP]
    if any(fact.needs_more_readings for fact in facts):
        return True
    if any(backend.may_be_slow and not backend.is_slow for fact in facts for backend in fact.backends):
        return True
    if has_too_few_answers(facts, MIN_SUCCESS_COUNT) and not has_too_few_answers(facts, 1):
        return True
    is_counted = all(fact.has_response_counters for fact in facts) and not has_too_few_answers(facts)
    needed = 1 if is_counted else MIN_REQUESTS_PER_WINDOW
    probes = (probe for probe in snapshot.probes if probe.result is SuccessState.YES)
    return any(probe.traffic.failed or probe.sent_requests < needed for probe in probes)


def explain_impossible_service(snapshot: Snapshot) -> str | None:
    """Why the states of the nodes alone show that no request can succeed; None if they do not."""
    answers = (*_judge_states(snapshot), *_judge_addresses(snapshot))
    return next((answer.evidence for answer in answers if answer.result is SuccessState.NO), None)


def _judge_states(snapshot: Snapshot) -> Iterator[Availability]:
    """Yield the failures that the states of the load balancers and their backends show."""
    if is_served_elsewhere(snapshot):
        return
    if snapshot.unmanaged_balancer and any(probe.result is SuccessState.YES for probe in snapshot.probes):
        return  # its states are only assumed, and it may send to all servers when all fail their checks
    balancers = snapshot.balancers
    full = [b.name for b in balancers if any(route.saturated for route in b.facts.frontends)]
    if balancers and all(balancer.health is Health.DOWN for balancer in balancers):
        yield _make_answer(SuccessState.NO, "every load balancer is down", balancers)
    elif balancers and not any(balancer.accepts_clients for balancer in balancers):
        result = SuccessState.PARTLY if _has_current_success(balancers) else SuccessState.NO
        answer = _make_answer(result, "no load balancer accepts new clients on all its frontends", balancers)
        yield replace(answer, is_waiting=len(full) == len(balancers))
    elif full:
        answer = _make_answer(SuccessState.PARTLY, f"new clients wait at {join_names(full)}", balancers)
        yield replace(answer, is_waiting=True)
    counts = {k: n for k, n in count_serving_by_backend(snapshot).items() if not is_faulty_standby(snapshot, k[0])}
    if empty := [key for key, serving in counts.items() if not serving and _has_no_server(snapshot, *key)]:
        idle = {balancer.name for balancer in balancers if _is_idle_standby(snapshot, balancer)}
        has_way = any(key not in empty and key[0] not in idle for key in counts)
        everywhere = not has_way and all(b.health is not Health.UNKNOWN for b in balancers)
        evidence = f"no server of {join_names(backend for _, backend in empty)} is in service"
        yield _make_answer(SuccessState.NO if everywhere else SuccessState.PARTLY, evidence, balancers)


def _judge_addresses(snapshot: Snapshot) -> Iterator[Availability]:
    """Yield a failure if no running load balancer has a virtual address."""
    addresses = list_virtual_addresses(snapshot)
    down = {host.node for host in list_holders_with_balancer_down(snapshot)}
    dead = [shared for shared in addresses if shared.holders and down.issuperset(shared.holders)]
    if failing := [shared.address for shared in (*list_lost_addresses(snapshot), *dead)]:
        result = SuccessState.NO if len(failing) == len(addresses) else SuccessState.PARTLY
        yield _make_answer(result, f"no running load balancer has {join_names(failing)}", snapshot.balancers)


def _has_no_server(snapshot: Snapshot, balancer: str, backend: str) -> bool:
    """Whether no server of a backend gets requests, or only ones that fail their own health check and answer nobody."""
    return not any(
        entry.serving and (server.health is not Health.DOWN or (entry.traffic and entry.traffic.succeeded))
        for server, entry in group_by_backend(snapshot)[balancer, backend]
    )


def _judge_counters(
    snapshot: Snapshot, harmful: Sequence[PoolMember | Route], traffic: Traffic
) -> Iterator[Availability]:
    """Yield the failure that the counters show, if any part has a fault that reaches clients."""
    if not harmful:
        return
    balancers = snapshot.balancers
    routes = add_up([part.traffic for part in harmful if isinstance(part, Route) and part.traffic])
    # With few requests, a second without a success is chance.
    unserved = routes.answered - routes.served + routes.waiting
    is_sparse = routes.window_s > 2 * RATE_WINDOW_S and unserved < routes.served
    is_certain = (unserved >= MIN_COMPLETE_FAILURE_COUNT and not is_sparse) or not traffic.served
    is_complete = routes.attempts and _count_served_per_s(traffic, snapshot) <= 0 and is_certain
    clients = _subtract_probes(traffic, snapshot)
    are_only_probes_served = not (clients.served or clients.waiting) and clients.failed >= MIN_REQUESTS_PER_WINDOW
    is_complete = (is_complete or (routes.attempts and are_only_probes_served)) and not _has_working_peer(snapshot)
    result = SuccessState.NO if is_complete else SuccessState.PARTLY
    if all(part.fault is Fault.STALLED for part in harmful):
        gave_up = has_too_many_failures(Traffic(failed=clients.abandoned, succeeded=clients.succeeded))
        longest = format_measured_duration(traffic.longest_wait_s)
        evidence = f"{_name_counters(snapshot)} count {pluralize(traffic.waiting, 'waiting request')}"
        evidence += ", and clients that give up" if gave_up else f", for up to {longest}"
        yield replace(_make_answer(result, evidence, balancers), is_waiting=not gave_up)
        return
    success_rate = _count_successes_per_s(route for balancer in balancers for route in balancer.facts.backends)
    error_rate = sum(count_errors_per_s(balancer) or 0.0 for balancer in balancers)
    ratio = error_rate / (error_rate + success_rate) if error_rate and success_rate else 0.0
    if is_sparse:  # the rates are those of a few requests
        ratio = clients.failure_ratio
    figure = f"{100 * ratio:.0f} %" if 0 < ratio < 1 and not is_complete else ""
    if figure and success_rate < MIN_CLIENT_REQUESTS_PER_S and _may_count_other_probes(snapshot):
        figure = f"at least {figure}"
    share = figure or ("all" if is_complete else "some")
    are_refusals = 2 * traffic.turned_away > traffic.failed
    are_errors = not are_refusals and (is_sparse or routes.failed >= routes.succeeded - routes.served)
    outcome = "errors" if are_errors else "refusals or redirects"
    yield _make_answer(
        result, f"{_name_counters(snapshot)} count {outcome} for {share} of the requests", balancers, figure
    )


def _may_count_other_probes(snapshot: Snapshot) -> bool:
    """Whether the successes may be those of monitoring, or of consoles whose probes this one does not know."""
    return any(probe.result is SuccessState.YES for probe in snapshot.probes) and not _is_counted_in_logs(snapshot)


def _has_working_peer(snapshot: Snapshot) -> bool:
    """Whether a server answers all its requests beside one that fails; a second without a success is then a pause."""
    for pairs in group_by_backend(snapshot).values():
        if any(entry.fault is Fault.ERRORS and entry.traffic and entry.traffic.failed for _, entry in pairs):
            peers = (entry.traffic for _, entry in pairs if entry.serving and entry.traffic and not entry.fault)
            if any(2 * peer.served_in_time > peer.attempts and not peer.failed for peer in peers):
                return True
    return False


def _judge_errors_without_primary(snapshot: Snapshot, traffic: Traffic) -> Iterator[Availability]:
    """Yield a failure for the errors of all backends together while there is no Primary.

    They may be too few for a fault of any one backend, but have a known cause.
    """
    if not snapshot.replica_set.no_primary_s:
        return
    traffic = _subtract_probes(traffic, snapshot)
    are_errors_old = all(count_errors_per_s(balancer) == 0 for balancer in snapshot.balancers)
    if has_too_many_failures(traffic) and not are_errors_old:
        evidence = f"{_name_counters(snapshot)} count {pluralize(traffic.failed, 'failed request')}"
        yield _make_answer(SuccessState.PARTLY, evidence, snapshot.balancers)


def is_harmfully_slow(backend: Route, snapshot: Snapshot) -> bool:
    """Whether the clients of a backend wait for seconds.

    A starved console may share its machine with them, so it only warns.
    """
    return bool(backend.slowdown and backend.slowdown.is_harmful) and not snapshot.console_state.is_cpu_starved


def _judge_slowdowns(snapshot: Snapshot) -> Iterator[Availability]:
    for balancer in snapshot.balancers:
        for backend in balancer.facts.backends:
            if backend.slowdown and is_harmfully_slow(backend, snapshot):
                evidence = f"most answers take {format_measured_duration(backend.slowdown.response_ms / 1000)}"
                yield replace(_make_answer(SuccessState.PARTLY, evidence, [balancer]), is_waiting=True)


def _judge_probes(snapshot: Snapshot, traffic: Traffic) -> Iterator[Availability]:
    """Yield the failure that the probes show: "no" if all that clients depend on fail completely, otherwise "partly".

    A timeout counts as waiting while the requests of clients wait too, because the probe merely gives up sooner.
    """
    if failing := list_failing_client_probes(snapshot):
        needed = [probe for probe in snapshot.probes if not probe.balancer] or snapshot.probes
        everywhere = all(probe in failing and probe.result is SuccessState.NO for probe in needed)
        result = SuccessState.NO if everywhere else SuccessState.PARTLY
        answer = _make_answer(result, f"the probe of {failing[0].name} fails: {failing[0].reason}", failing)
        is_late = all(probe.reason.code is ReasonCode.NO_ANSWER for probe in failing)
        yield replace(
            answer, is_waiting=is_late and (traffic.waiting > 0 or (traffic.response_ms or 0) >= MIN_DELAY_MS)
        )


def _find_success(snapshot: Snapshot) -> Availability:
    """Return "yes" with the strongest evidence, or "not measured" with the reason why there is none."""
    probed = {probe.balancer for probe in snapshot.probes if probe.result is SuccessState.YES}
    unseen = {b.name for b in snapshot.balancers if b.health is not Health.UP or not b.accepts_clients} - probed
    unseen = {name for name in unseen if not is_balancer_out_of_vip_rotation(snapshot, name)}
    if unseen and "" not in probed:
        unread = any(map(is_not_read_yet, snapshot.balancers))
        return Availability(
            evidence=NOT_READ_YET_REASON if unread else f"what the clients of {join_names(unseen)} get is unknown"
        )
    balancers = [balancer for balancer in snapshot.balancers if balancer.health is Health.UP]
    counted = [balancer for balancer in balancers if not _is_idle_standby(snapshot, balancer)] or balancers
    backends = [route for balancer in counted for route in balancer.facts.backends if route.has_response_counters]
    traffic = add_up([route.traffic for route in backends if route.traffic and route.requests_s is not None])
    traffic = _subtract_probes(traffic, snapshot)
    if traffic.succeeded >= MIN_SUCCESS_COUNT and not traffic.served and any(map(_has_mostly_served, backends)):
        return Availability(evidence=f"all of the last {traffic.succeeded} answers were refusals or redirects")
    if _shows_success(traffic):
        rate = _count_successes_per_s(backends)
        answers = pluralize(traffic.answered, "answer")
        evidence = f"{_name_counters(snapshot)} counted {answers} in {traffic.window_s:.0f} s, {traffic.failed} failed"
        if (response_ms := traffic.response_ms or 0.0) >= MIN_SLOW_MS:  # without a past, nothing else would show it
            evidence += f"; they took {format_measured_duration(response_ms / 1000)} on average"
        return _make_answer(SuccessState.YES, evidence, balancers, f"{rate:.0f}/s" if rate >= 1 else "")
    if probes := [probe for probe in snapshot.probes if probe.result is SuccessState.YES]:
        # The screen shows the response time of the load balancers next to it, if they have one.
        figure = "" if traffic.timed else f"{max(probe.latency_ms or 0.0 for probe in probes):.0f} ms"
        evidence = f"probes get answers from {join_names(probe.name for probe in probes)}"
        if backends or not (balancers or snapshot.unmanaged_balancer):
            return _make_answer(SuccessState.YES, evidence, probes, figure)
        evidence += f"; clients are not measured: {_explain_missing_counters(snapshot, balancers)}"
        return replace(_make_answer(SuccessState.YES, evidence, probes, figure), is_only_probed=True)
    reason = "too few successes were counted" if backends else _explain_missing_counters(snapshot, balancers)
    if refused := [probe for probe in snapshot.probes if probe.is_answered_as_usual]:
        reason += f"; the probe of {refused[0].name}: {refused[0].reason}"
    return Availability(evidence=reason if snapshot.probes else f"{reason}; add [[probes]] to the cluster file")


def _has_mostly_served(backend: Route) -> bool:
    """Whether a backend has served a good part of its answers since the load balancer started.

    Some sites do nothing but redirect, and that is a success there.
    """
    totals = count_between(ZERO_COUNTERS, backend, 0.0)
    return 2 * totals.served > totals.redirected + totals.refused


def _explain_missing_counters(snapshot: Snapshot, running: Sequence[Balancer]) -> str:
    if problem := next(filter(None, (balancer.facts.log_problem for balancer in running)), ""):
        return problem
    if snapshot.unmanaged_balancer:
        return "the load balancer is not managed"
    return "the load balancers do not count answers" if running else "the cluster file has no load balancer"


def _shows_success(traffic: Traffic) -> bool:
    """Whether there are several successes, and more of them than failures.

    Among only a few answers none may have failed, because it could be from a server that fails all its requests.
    """
    successes = traffic.succeeded - traffic.refused
    if traffic.failed and traffic.answered < MIN_REQUESTS_PER_WINDOW:
        return False
    return successes >= MIN_SUCCESS_COUNT and successes > traffic.failed


def _list_routes(balancers: Iterable[Balancer]) -> list[Route]:
    return [route for balancer in balancers for route in (*balancer.facts.frontends, *balancer.facts.backends)]


def _count_successes_per_s(backends: Iterable[Route]) -> float:
    return sum(max(0.0, (route.requests_s or 0.0) - (route.errors_s or 0.0)) for route in backends)


def _has_current_success(balancers: Iterable[Balancer]) -> bool:
    return any(route.traffic and route.traffic.succeeded_per_s for b in balancers for route in b.facts.backends)


def _make_answer(
    result: SuccessState, evidence: str, sources: Iterable[Balancer | Probe], figure: str = ""
) -> Availability:
    age_s = max((source.age_s for source in sources if source.age_s is not None), default=None)
    return Availability(result=result, evidence=evidence, headline_value=figure, age_s=age_s)


def list_failing_probes(snapshot: Snapshot) -> list[Probe]:
    """The probes that fail for a reason outside this machine and its network."""
    failing = [probe for probe in snapshot.probes if probe.failure and not is_probe_blocked(probe, snapshot)]
    if failing and is_console_impaired(snapshot):
        return [probe for probe in failing if probe.has_definite_failure]
    if failing and is_console_offline(snapshot):
        return [probe for probe in failing if probe.failure is not ProbeFailure.UNREACHED]
    return failing


def list_failing_client_probes(snapshot: Snapshot) -> list[Probe]:
    """The failing probes that clients depend on: with a working address of the site, not those of load balancers."""
    site_answers = any(not probe.balancer and probe.is_answered_as_usual for probe in snapshot.probes)
    failing = (
        probe
        for probe in list_failing_probes(snapshot)
        if not is_balancer_out_of_vip_rotation(snapshot, probe.balancer)
    )
    return [probe for probe in failing if not (probe.balancer and site_answers)]


def has_failing_client_probe(balancer: str, snapshot: Snapshot) -> bool:
    """Whether an address fails that may lead to this load balancer.

    If another one holds its virtual addresses, a wrong answer comes from that one. So does every failure while that
    one accepts no clients. Otherwise, the site's name may lead to the own address of this one.
    """
    found = snapshot.find_balancer(balancer)
    holders = list_other_holders(snapshot, found) if found else set()
    is_holder_closed = any(other.name in holders and not other.accepts_clients for other in snapshot.balancers)

    def may_lead_here(probe: Probe) -> bool:
        if probe.balancer:
            return probe.balancer == balancer
        return not (is_holder_closed or (holders and probe.has_wrong_answer))

    return any(map(may_lead_here, list_failing_client_probes(snapshot)))


def is_probe_blocked(probe: Probe, snapshot: Snapshot) -> bool:
    """Whether a probe gets no answer at all, while the counters show that clients are served quickly at its address."""
    if probe.failure is not ProbeFailure.UNREACHED or probe.result is not SuccessState.NO:
        return False
    # This console has trusted the site before. The counted clients may still have their old connections.
    if probe.outcomes.succeeded and probe.reason.code is ReasonCode.TLS:
        return False
    # The same request works on a standby, so the fault is not on this machine.
    holders = (b.failover for b in snapshot.balancers if b.failover and b.failover.held_addresses)
    if probe.has_definite_failure and any(find_client_fault(snapshot, host) for host in holders):
        return False
    # The counted clients may all use another address that leads to the same load balancers.
    if any(other.balancer == probe.balancer and other.is_answered_as_usual for other in snapshot.probes):
        return False
    facts = [balancer.facts for balancer in snapshot.balancers if probe.balancer in ("", balancer.name)]
    if any(route.is_blocking_clients or route.fault for fact in facts for route in (*fact.frontends, *fact.backends)):
        return False
    counted = add_up([route.traffic for fact in facts for route in fact.backends if route.traffic])
    served = _count_served_per_s(counted, snapshot)
    return served >= MIN_CLIENT_REQUESTS_PER_S and (counted.response_ms or 0.0) < MIN_DELAY_MS
