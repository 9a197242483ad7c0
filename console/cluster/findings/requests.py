"""Findings on requests: those that the load balancers count, and those of the probes."""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from console.base.values.duration import format_measured_duration
from console.base.values.freshness import get_reason
from console.base.values.text import inflect, join_names, pluralize
from console.base.values.times import format_time
from console.cluster.availability.comparison import has_too_many_failures
from console.cluster.availability.meter import MIN_HARMFUL_WAIT_S, MIN_REQUESTS_PER_WINDOW
from console.cluster.availability.requests import (
    affects_clients,
    find_backend_route,
    has_failing_client_probe,
    is_probe_blocked,
    list_failing_client_probes,
    list_failing_probes,
    list_faulty_servers,
)
from console.cluster.fault_tolerance.capacity import count_losses_within_limits, estimate_peak_load
from console.cluster.findings.finding import (
    READ_ERRORS_STEP,
    FindingRank,
    IncidentText,
    Layer,
    NextStep,
    Precision,
    make_critical,
    make_info,
    make_warning,
    register_diagnosis,
)
from console.cluster.findings.pools import join_backend_names
from console.cluster.findings.steps import (
    find_working_balancer,
    suggest_action,
    suggest_adding_server,
    suggest_checking_balancer,
    suggest_restoring_server,
    suggest_start,
)
from console.cluster.routing.balancer_clients import is_standby
from console.cluster.routing.serving import count_serving_by_backend, group_by_backend
from console.cluster.site_model.failed_nodes import may_have_clients
from console.cluster.site_model.site import count_serving_servers
from console.cluster.site_model.symptoms import is_stalled
from console.cluster.snapshot import (
    Admin,
    AppServer,
    Balancer,
    Fault,
    Finding,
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
from console.cluster.snapshot.service import CERT_WARNING_PERIOD, CONNECTION_WARNING_RATIO

DOCS_SECTION_TITLE = "Requests"
RAISE_SESSION_LIMIT_HINT = (
    "Raise the limit of connections (`maxconn` of the frontend and in `global`), or find who holds them."
)
RECENT_RELOAD_S = 300
RENEW_CERTIFICATE_HINT = "renew the certificate, and reload the load balancers"
RENEWAL_STEP = NextStep(label="renew-site-certificate", runbook="renew-site-certificate")


def _suggest_drain(finding: Finding, snapshot: Snapshot) -> NextStep | None:
    """Take the server out of service, if another one can replace it everywhere."""
    server = snapshot.find_app_server(finding.subject)
    known = server.known_pool_entries if server else []
    if not any(map(_has_current_fault, known)):
        return NextStep(label="wait 10 s", is_final=True)
    entries = [entry for entry in known if entry.serving or (entry.sticky and entry.admin is Admin.DRAIN)]
    if not entries or not all(count_serving_by_backend(snapshot).get((e.balancer, e.backend)) for e in entries):
        return None
    if server and is_stalled(server) and any(_do_most_servers_stall(entry, snapshot) for entry in entries):
        return None
    if any(entry.fault is Fault.ERRORS and _do_peers_fail_alike(entry, snapshot) for entry in entries):
        return None
    # A drain would end in maintenance too, so the step is named after that state.
    backends = [snapshot.find_backend(entry.balancer, entry.backend) for entry in entries]
    needs_maint = any(entry.sticky for entry in entries) or any(b and b.refuses_drain for b in backends)
    return suggest_action("maint" if needs_maint else "drain", finding.subject)


def _do_peers_fail_alike(entry: PoolMember, snapshot: Snapshot) -> bool:
    """Whether the other servers fail at least half as often as this one.

    With little traffic, one server reaches the limit of a finding first. Its drain would help no client.
    """
    peers = (
        peer for _, peer in group_by_backend(snapshot)[entry.balancer, entry.backend] if peer.serving and not peer.fault
    )
    others = add_up([peer.traffic for peer in peers if peer.traffic])
    return entry.traffic is not None and 0 < entry.traffic.failure_ratio <= 2 * others.failure_ratio


def _do_most_servers_stall(entry: PoolMember, snapshot: Snapshot) -> bool:
    """Whether most servers of the backend stall.

    They then wait for the same thing, and the others would only run out of workers sooner with more clients.
    """
    entries = group_by_backend(snapshot)[entry.balancer, entry.backend]
    servers = [server for server, peer in entries if peer.admin is Admin.READY and not peer.backup]
    return 2 * sum(map(is_stalled, servers)) > len(servers)


@register_diagnosis(
    "server-failing",
    title="{subject} fails requests",
    incident=IncidentText("{} had errors"),
    critical=FindingRank.OUTAGE,
    warning=FindingRank.REDUNDANCY,
    layer=Layer.ANSWERS,
    step=(_suggest_drain, suggest_start, suggest_restoring_server, READ_ERRORS_STEP),
)
def detect_failing_server(snapshot: Snapshot) -> Iterator[Finding]:
    """One server fails, refuses or delays real requests, while the others do not.

    Critical if clients get errors, or wait for seconds.
    """
    faulty = list_faulty_servers(snapshot)
    # The last errors of a server that was taken out must not hide one that still fails its clients.
    for server in [server for server in faulty if not _is_taken_out(server)] or faulty:
        entries = [entry for entry in server.entries if _has_current_fault(entry) or _recovers_alone(entry, snapshot)]
        harmful = any(affects_clients(entry, snapshot) for entry in entries)
        if harmful or any(entry.serving for entry in entries):
            others = (entry.traffic for entry in server.entries if entry.traffic and not entry.fault)
            works_elsewhere = any(0 < traffic.attempts == traffic.served_in_time for traffic in others)
            where = f" in {join_backend_names(entries)}" if works_elsewhere else ""
            healthy = server.health is Health.UP
            check = ", but passes its health check" if healthy else f"; its health check: {get_reason(server)}"
            report = make_critical if harmful else make_warning
            check = check if any(map(_has_current_fault, entries)) else ""
            title = f"{server.name} {_describe_fault(entries)}"
            yield report(server.name, f"{title}{where}{check}.", title=title)


@register_diagnosis(
    "pool-saturated",
    title="Backend {subject} is saturated",
    incident=IncidentText("overload in {}", needs_critical=True),
    critical=FindingRank.OUTAGE,
    warning=FindingRank.REDUNDANCY,
    layer=Layer.POOL,
    step=(suggest_restoring_server, suggest_adding_server, "find the slow requests on {hosts}, or add a server"),
)
def detect_saturated_pool(snapshot: Snapshot) -> Iterator[Finding]:
    """Requests have waited in a queue for 2 s, or all servers are at their limit. Critical if requests fail."""
    for balancer in snapshot.balancers:
        for backend in balancer.facts.backends:
            if _is_saturated(snapshot, balancer, backend):
                effect = f", and it {_describe_fault([backend])}" if backend.fault else ""
                queue = f"{pluralize(backend.queue, 'request')} in its queue"
                evidence = queue if backend.queue else "all servers are at their limit"
                title = f"Backend {backend.name} on {balancer.name} is saturated"
                report = make_critical if backend.fault else make_warning
                yield report(f"{balancer.name}/{backend.name}", f"{title}: {evidence}{effect}.", title=title)


@register_diagnosis(
    "no-spare-capacity",
    title="The peak would not fit after the loss of a server",
    info=FindingRank.NOTICE,
    step="add a server, or raise the servers' limit of sessions",
)
def detect_missing_spare_capacity(snapshot: Snapshot) -> Iterator[Finding]:
    """After the loss of one server, the peak of the last 15 minutes would exceed the session limit of the others."""
    if count_losses_within_limits(snapshot) == 0 and count_serving_servers(snapshot) > 1:
        peak = estimate_peak_load(snapshot)
        usage = f"{pluralize(peak.sessions or 0, 'session')} fills {peak.session_limit_usage:.0%} of one server's limit"
        yield make_info(snapshot.cluster, f"No application server can be lost: the peak of {usage}.")


@register_diagnosis(
    "requests-failing",
    title="Requests fail in {subject}",
    incident=IncidentText("errors in {}", Precision.SYMPTOM),
    critical=FindingRank.OUTAGE,
    warning=FindingRank.REDUNDANCY,
    layer=Layer.POOL,
    step=(suggest_checking_balancer, READ_ERRORS_STEP),
)
def detect_failing_requests(snapshot: Snapshot) -> Iterator[Finding]:
    """Requests fail in a backend or a frontend, and the failures do not come from one particular server.

    A warning while requests recover, or if the load balancer itself refuses only some (4xx), which may be intended.
    """
    for balancer in snapshot.balancers:
        failing_backends = [backend for backend in balancer.facts.backends if backend.fault]
        for backend in failing_backends:
            if not _has_more_precise_finding(snapshot, balancer, backend):
                yield _report_failing_backend(snapshot, balancer, backend)
        if not failing_backends:  # a frontend also counts the failures of its backends
            failing_frontends = (frontend for frontend in balancer.facts.frontends if frontend.fault)
            yield from (_report_failing_frontend(snapshot, balancer, frontend) for frontend in failing_frontends)


def _has_more_precise_finding(snapshot: Snapshot, balancer: Balancer, backend: Route) -> bool:
    """Whether another finding names the cause of a backend's fault.

    That is so if the backend is saturated, has no server in service, or if only some of its servers fail.
    """
    if _is_saturated(snapshot, balancer, backend):
        return True
    entries = _list_entries(snapshot, balancer, backend)
    if _do_all_servers_fail(backend, entries):
        return False
    has_no_server_in_service = bool(entries) and not _list_regular_serving(entries)
    return has_no_server_in_service or any(map(_has_current_fault, entries))


def _do_all_servers_fail(backend: Route, entries: Sequence[PoolMember]) -> bool:
    """Whether several servers are in service, and each has a fault or the backend stalls as a whole."""
    serving = _list_regular_serving(entries)
    if len(serving) < 2:
        return False
    return backend.fault is Fault.STALLED or all(entry.fault for entry in serving)


def _report_failing_backend(snapshot: Snapshot, balancer: Balancer, backend: Route) -> Finding:
    label = f"Backend {backend.name} on {balancer.name}"
    problem = f"{label} {_describe_fault([backend])}"
    subject = f"{balancer.name}/{backend.name}"
    report = make_critical if affects_clients(backend, snapshot) else make_warning
    if _is_recovering(backend):
        return report(subject, f"{problem}.", title=f"{label} is recovering")
    message = " ".join((f"{problem}.", *_list_clues(snapshot, balancer, backend)))
    return report(subject, message, title=problem)


def _report_failing_frontend(snapshot: Snapshot, balancer: Balancer, frontend: Route) -> Finding:
    label = f"Frontend {frontend.name} on {balancer.name}"
    problem = f"{label} {_describe_fault([frontend])}"
    forwarded = add_up([backend.traffic for backend in balancer.facts.backends if backend.traffic])
    backends_serve_all = forwarded.answered <= forwarded.served
    origin = ": the load balancer itself sends these answers" if backends_serve_all else ""
    title = f"{label} is recovering" if _is_recovering(frontend) else problem
    report = make_critical if affects_clients(frontend, snapshot) else make_warning
    return report(f"{balancer.name}/{frontend.name}", f"{problem}{origin}.", title=title)


@register_diagnosis(
    "frontend-closed",
    title="{subject} refuses clients",
    incident=IncidentText("{} refused clients"),
    critical=FindingRank.OUTAGE,
    warning=FindingRank.REDUNDANCY,
    layer=Layer.BALANCER,
    step="enable the frontend on {hosts}",
)
def detect_closed_frontend(snapshot: Snapshot) -> Iterator[Finding]:
    """A frontend does not listen. Critical if no other load balancer accepts clients, or if its address fails."""
    for balancer in snapshot.balancers:
        if names := [frontend.name for frontend in balancer.facts.frontends if frontend.closed]:
            all_refuse = not any(other.accepts_clients for other in snapshot.balancers)
            harmful = all_refuse or has_failing_client_probe(balancer.name, snapshot)
            commands = "; ".join(f"enable frontend {name}" for name in names)
            frontends = f"{inflect(len(names), 'frontend', 'frontends')} {join_names(names)}"
            title = f"{balancer.name} refuses clients on the disabled {frontends}"
            message = f"{title}. Send `{commands}` to its stats socket, or reload it."
            yield (make_critical if harmful else make_warning)(balancer.name, message, title=title)


@register_diagnosis(
    "frontend-full",
    title="{subject} is at a limit of connections",
    incident=IncidentText("{} ran out of connections"),
    critical=FindingRank.OUTAGE,
    layer=Layer.BALANCER,
    step="raise the limit of connections on {hosts}",
)
def detect_full_frontend(snapshot: Snapshot) -> Iterator[Finding]:
    """New clients must wait, because HAProxy has reached a connection limit or a rate limit."""
    for balancer in snapshot.balancers:
        full = [frontend for frontend in balancer.facts.frontends if frontend.saturated]
        if limited := next((frontend for frontend in full if frontend.reached_rate_limit), None):
            limit = f"{pluralize(limited.reached_rate_limit or 0, 'new connection')} a second"
            message = f"Frontend {limited.name} on {balancer.name} is at its limit of {limit}: new clients wait."
            yield make_critical(balancer.name, f"{message} Raise `rate-limit sessions`.")
        elif full:
            names = join_names(route.name for route in full)
            sessions = sum(route.sessions or 0 for route in full)
            message = f"Frontend {names} on {balancer.name} is full with {pluralize(sessions, 'connection')}"
            yield make_critical(balancer.name, f"{message}: new clients wait. {RAISE_SESSION_LIMIT_HINT}")


@register_diagnosis(
    "frontend-nearly-full",
    title="{subject} is near its limit of connections",
    warning=FindingRank.FUTURE_RISK + 5,
    step="raise the limit of connections on {subject}",
)
def detect_nearly_full_frontend(snapshot: Snapshot) -> Iterator[Finding]:
    """A frontend uses 80 % of the connections that it can have."""
    for balancer in snapshot.balancers:
        for route in balancer.facts.frontends:
            is_near_limit = route.limit and (route.sessions or 0) >= CONNECTION_WARNING_RATIO * route.limit
            if is_near_limit and not route.is_blocking_clients:
                message = f"Frontend {route.name} on {balancer.name} uses {route.sessions} of {route.limit} connections"
                yield make_warning(balancer.name, f"{message}. {RAISE_SESSION_LIMIT_HINT}")


def _list_clues(snapshot: Snapshot, balancer: Balancer, backend: Route) -> Iterator[str]:
    """Yield sentences on the cause of a backend's errors, as far as the counters show it.

    Each of three questions gets at most one: who makes the errors, how far they reach, and what has just changed.
    """
    traffic = backend.traffic or Traffic()
    entries = _list_entries(snapshot, balancer, backend)
    of_servers = add_up([entry.traffic for entry in entries if entry.traffic])

    are_most_answers_broken = traffic.failed > 0 and _is_majority(of_servers.broken, of=traffic.failed)
    are_most_errors_own = _is_majority(traffic.failed - of_servers.failed, of=traffic.failed)
    if are_most_answers_broken:
        yield "It gets no complete answers from the servers."
    elif are_most_errors_own and of_servers.served:
        yield f"The servers answer correctly: {balancer.name} itself sends these errors."

    idle_servers = [entry.server for entry in _list_regular_serving(entries) if not entry.sessions]
    has_requests_for_all = traffic.waiting >= MIN_REQUESTS_PER_WINDOW * len(entries)
    are_all_affected = _do_all_servers_fail(backend, entries) or _do_all_have_errors(entries)
    if other := find_working_balancer(f"{balancer.name}/{backend.name}", snapshot):
        yield f"The same servers work through {other}."
    elif idle_servers and has_requests_for_all:
        advice = f"check how {balancer.name} distributes them (`balance`, weights)"
        yield f"No request is on {join_names(idle_servers)}: {advice}."
    elif are_all_affected and not are_most_answers_broken:  # the sentence on broken answers says that already
        yield "All servers are affected."

    uptime_s = balancer.uptime_s or 0
    if balancer.reloads and uptime_s < RECENT_RELOAD_S:
        yield f"{balancer.name} was reloaded {format_measured_duration(uptime_s)} ago."


def _is_majority(count: int, *, of: int) -> bool:
    return 2 * count > of


def _list_regular_serving(entries: Sequence[PoolMember]) -> list[PoolMember]:
    """Return the entries that are in service and are no backups."""
    return [entry for entry in entries if entry.serving and not entry.backup]


def _do_all_have_errors(entries: Sequence[PoolMember]) -> bool:
    """Whether several servers are in service, and each has failed a request, even if too few for a fault."""
    serving = _list_regular_serving(entries)
    return len(serving) > 1 and all(entry.traffic and entry.traffic.failed for entry in serving)


def _list_entries(snapshot: Snapshot, balancer: Balancer, backend: Route) -> list[PoolMember]:
    return [entry for _, entry in group_by_backend(snapshot).get((balancer.name, backend.name), ())]


def _is_saturated(snapshot: Snapshot, balancer: Balancer, backend: Route) -> bool:
    if backend.saturated or count_serving_by_backend(snapshot).get((balancer.name, backend.name)):
        return backend.saturated
    serving = _list_regular_serving(_list_entries(snapshot, balancer, backend))
    return bool(serving) and all(entry.saturated for entry in serving)


def _is_taken_out(server: AppServer) -> bool:
    return not any(entry.admin is Admin.READY or may_have_clients(entry, Admin.MAINT) for entry in server.entries)


def _has_current_fault(entry: PoolMember) -> bool:
    return entry.fault is not None and not _is_recovering(entry)


def _is_recovering(part: PoolMember | Route) -> bool:
    return part.traffic is not None and part.traffic.is_recovering


def _recovers_alone(entry: PoolMember, snapshot: Snapshot) -> bool:
    """Whether a server has a fault while its backend has none.

    Otherwise the finding on the backend reports the recovery.
    """
    backend = find_backend_route(entry, snapshot) if entry.fault else None
    return backend is not None and not backend.fault


def _describe_fault(parts: Sequence[PoolMember | Route]) -> str:
    """Return what is wrong with the requests of these parts, such as `fails 66 % of its requests`.

    A recovery or a stall is named only if all parts have it. Otherwise the text gives a share of bad answers: that of
    the failures if they make the fault, or else that of the most frequent unwanted outcome.
    """
    measured = [part.traffic for part in parts if part.traffic]
    total = add_up(measured)
    if measured and all(traffic.is_recovering for traffic in measured):
        return "is recovering: its newest requests succeeded"
    if all(part.fault is Fault.STALLED for part in parts):
        return _describe_stall(total)
    has_errors = any(traffic.symptom is Symptom.ERRORS and has_too_many_failures(traffic) for traffic in measured)
    if has_errors or _are_most_failures_turned_away(total):
        return _describe_failures(total)
    return _describe_most_frequent_outcome(total)


def _describe_stall(traffic: Traffic) -> str:
    if traffic.delayed:
        return f"takes up to {format_measured_duration(traffic.longest_wait_s)} to answer"
    return f"has not answered its last {traffic.waiting or traffic.unanswered_requests} requests"


def _are_most_failures_turned_away(traffic: Traffic) -> bool:
    """Whether most failures are 4xx answers or redirects.

    Every site sends some of these: they are in `refused` and `redirected`, and count as successes. Only an unusual
    excess counts as failed: it is in `failed_refusals` and `failed_redirects`, whose sum is `turned_away`.
    """
    return _is_majority(traffic.turned_away, of=traffic.failed)


def _describe_failures(traffic: Traffic) -> str:
    """Return the share of the failed requests, with the verb that fits most of them."""
    share = f"{100 * traffic.failure_ratio:.0f} % of its requests"
    if not _are_most_failures_turned_away(traffic):
        return f"fails {share}"
    if traffic.failed_redirects > traffic.failed_refusals:
        return f"redirects {share}"
    return f"refuses {share} (4xx)"


def _describe_most_frequent_outcome(traffic: Traffic) -> str:
    """Return the share of the most frequent unwanted outcome. Redirects are unwanted only if nothing is served."""
    counts_by_text = {
        "fails {} of its requests": traffic.failed,
        "fails {} of its requests (they are repeated elsewhere)": traffic.retried,
        "refuses {} of its requests (4xx)": traffic.refused,
        "redirects {} of its requests": 0 if traffic.served else traffic.redirected,
    }
    text = max(counts_by_text, key=counts_by_text.__getitem__)
    percent = 100 * counts_by_text[text] / max(1, traffic.answered + traffic.retried)
    return text.format(f"{percent:.0f} %")


def _suggest_checking_address(finding: Finding, snapshot: Snapshot) -> NextStep | None:
    """Suggest checking what answers at an address, if the probe reaches nothing. Such a request is in no log."""
    is_unreached = any(p.name == finding.subject and p.failure is ProbeFailure.UNREACHED for p in snapshot.probes)
    is_late = snapshot.availability.requests.is_waiting
    return NextStep(label=f"check what answers at {finding.subject}") if is_unreached and not is_late else None


@register_diagnosis(
    "address-failing",
    title="Requests to {subject} fail",
    incident=IncidentText("probes of {} failed", Precision.SYMPTOM, needs_critical=True),
    critical=FindingRank.OUTAGE,
    warning=FindingRank.REDUNDANCY,
    layer=Layer.ADDRESS,
    step=(_suggest_checking_address, READ_ERRORS_STEP),
)
def detect_failing_http_probe(snapshot: Snapshot) -> Iterator[Finding]:
    """This console's test requests to an address fail.

    A warning if that is one load balancer's own address, and the address that clients use still works.
    """
    response_s = (snapshot.availability.requests.traffic.response_ms or 0.0) / 1000
    is_slow = response_s >= MIN_HARMFUL_WAIT_S
    slow = f" The servers take {format_measured_duration(response_s)} to answer." if is_slow else ""
    for probe in list_failing_probes(snapshot):
        if probe.failure is not ProbeFailure.EXPIRED:
            report = make_critical if probe in list_failing_client_probes(snapshot) else make_warning
            requests = "Requests" if probe.result is SuccessState.NO else "Some requests"
            holder = _find_answering_holder(probe, snapshot)
            address = f"{probe.name} on {holder}" if holder else probe.name
            are_servers_up = {server.health for server in snapshot.app_servers} == {Health.UP}
            checks = " All servers pass their own health checks." if holder and are_servers_up else ""
            title = f"{requests} to {address} fail: {probe.reason}"
            finding = report(probe.name, f"{title}.{slow}{checks}", title=title)
            yield replace(finding, nodes=(holder,) if holder else ())


def _find_answering_holder(probe: Probe, snapshot: Snapshot) -> str | None:
    """The load balancer that has sent the errors at an address of the site; None if several may have."""
    if probe.balancer or probe.failure is not ProbeFailure.ERROR:
        return None
    active = [b for b in snapshot.managed_balancers if not is_standby(snapshot, b)]
    return active[0].name if len(active) == 1 and _may_send_own_errors(active[0], snapshot) else None


def _may_send_own_errors(balancer: Balancer, snapshot: Snapshot) -> bool:
    """Whether a load balancer may send errors itself.

    If it counts answers, it must have counted more errors than its servers have sent.
    """
    facts = balancer.facts
    entries = (entry for backend in facts.backends for entry in _list_entries(snapshot, balancer, backend))
    of_servers = add_up([entry.traffic for entry in entries if entry.traffic])
    sent = add_up([route.traffic for route in facts.frontends or facts.backends if route.traffic])
    return not facts.has_response_counters or sent.failed > 2 * of_servers.failed


@register_diagnosis(
    "probe-blocked",
    title="This console cannot reach {subject}",
    warning=FindingRank.CONSOLE_IMPAIRED + 1,
    step="check the network from here to {subject}",
    is_based_on_timeouts=True,
)
def detect_blocked_probe(snapshot: Snapshot) -> Iterator[Finding]:
    """This console's test requests to an address get no answer, but the load balancers are answering clients there."""
    for probe in snapshot.probes:
        # It may have been sent to a server that hangs.
        if is_probe_blocked(probe, snapshot) and not list_faulty_servers(snapshot):
            message = f"This console cannot reach {probe.name} ({probe.reason}), but the load balancers serve clients."
            yield make_warning(probe.name, message)


def _suggest_probe_setting(finding: Finding, snapshot: Snapshot) -> NextStep | None:
    fixes = (probe.setup_fix for probe in snapshot.probes if probe.name == finding.subject)
    return next((NextStep(label=fix, is_final=True) for fix in fixes if fix), None)


@register_diagnosis(
    "probe-never-worked",
    title="The probe of {subject} has never worked",
    warning=FindingRank.CONSOLE_IMPAIRED + 1,
    step=(_suggest_probe_setting, "correct the probe of {subject} in the cluster file"),
)
def detect_probe_without_setting(snapshot: Snapshot) -> Iterator[Finding]:
    """A probe has never been able to verify the site's certificate, and probably needs `ca_file` or `host`."""
    for probe in snapshot.probes:
        if probe.setup_fix:
            problem = f"The probe of {probe.name} has never worked ({probe.reason}): {probe.setup_fix}."
            yield make_warning(
                probe.name, f"{problem} If browsers reject the certificate too, correct the certificate."
            )


@register_diagnosis(
    "frontend-certificate-expired",
    title="The certificate of {subject} has expired",
    incident=IncidentText("the certificate of {} expired", Precision.SYMPTOM),
    critical=FindingRank.OUTAGE,
    warning=FindingRank.REDUNDANCY,
    layer=Layer.BALANCER,
    step="renew the certificate on {hosts}",
)
def detect_expired_frontend_certificate(snapshot: Snapshot) -> Iterator[Finding]:
    """The certificate at the address of a probe has expired. The severity is as for `address-failing`."""
    for probe in snapshot.probes:
        if probe.failure is ProbeFailure.EXPIRED:
            report = make_critical if probe in list_failing_client_probes(snapshot) else make_warning
            yield report(probe.name, f"The certificate of {probe.name} has expired: clients refuse to connect.")


@register_diagnosis(
    "frontend-certificate-expiring",
    title="The certificate of {subject} expires soon",
    warning=FindingRank.FUTURE_RISK + 4,
    step=RENEWAL_STEP,
)
def detect_expiring_frontend_certificate(snapshot: Snapshot) -> Iterator[Finding]:
    """The certificate at the address of a probe expires within 14 days."""
    for probe in snapshot.probes:
        if (end := probe.certificate_expires_at) and end - snapshot.at < CERT_WARNING_PERIOD:
            yield make_warning(probe.name, f"The certificate of {probe.name} expires on {format_time(end, 'minutes')}.")
