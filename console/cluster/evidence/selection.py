"""Makes the evidence on one finding from what its nodes have reported."""

from collections.abc import Iterable, Iterator, Mapping

from msgspec.structs import replace

from console.base.values.address import ResolvedHosts
from console.base.values.reason import ReasonCode
from console.cluster.evidence.clues import ClueKind
from console.cluster.evidence.facts import find_start_time, has_newer_files, is_earlier_fault, list_changes, list_facts
from console.cluster.evidence.last_errors import ProcessEnd
from console.cluster.evidence.named_services import add_named_service
from console.cluster.evidence.quotes import SLOW_DETECTION_TIME, Fault, QuoteChooser
from console.cluster.evidence.reports import NodeReport
from console.cluster.evidence.requests import find_heavy_requests, list_request_facts
from console.cluster.evidence.scope import Scope, may_affect
from console.cluster.findings.finding import REQUEST_LAYERS, get_layer
from console.cluster.identity.observed_names import make_node_finder
from console.cluster.snapshot import AppServer, Balancer, Finding, Health, Member, ServiceState, Snapshot
from console.cluster.snapshot.evidence import Evidence, HostFact, Quote, UnreadSource

MAX_PIECES = 3
"""The most quotes, facts and changes that are kept, of each kind; the log view has the rest."""
HEALTH_SOURCE = "health check"
CLOSED_PORT_CODES = (ReasonCode.CONNECTION_REFUSED, ReasonCode.CONNECTION_CLOSED, ReasonCode.NO_SUCH_FILE)


def select_evidence(
    finding: Finding,
    fault: Fault,
    snapshot: Snapshot,
    reports: Mapping[str, NodeReport],
    runs: Iterable[HostFact] = (),
    resolved: ResolvedHosts | None = None,
) -> Evidence:
    """Return the evidence on a finding: the best quotes, facts and changes.

    `reports` has one for each node in the scope; `runs` are the recent changes of operators, with their targets.
    """
    scope = fault.scope
    if exits := tuple(_list_exits(fault, snapshot, reports)):
        fault = replace(fault, noticed_at=max(end.at for end in exits), is_time_known=True, ends=exits)
    elif ends := tuple(_list_unreported_ends(fault, snapshot, reports)):
        fault = replace(fault, ends=ends)
        if (ended_at := max(end.at for end in ends)) < fault.noticed_at:
            fault = replace(fault, noticed_at=ended_at, is_time_known=True)
    facts = [fact for fact in list_facts(fault, reports) if _can_be_cause(fact, snapshot)][:MAX_PIECES]
    heavy = None
    if get_layer(finding) in REQUEST_LAYERS:
        heavy = find_heavy_requests(fault, facts, snapshot, reports)
        facts[1:1] = list_request_facts(heavy, snapshot)  # the card has room for two facts
    answers = _quote_health_answers(scope, snapshot)
    chooser = QuoteChooser(fault, reports, make_node_finder(snapshot, scope.nodes))
    logged = chooser.list_quotes(with_weak_ones=not facts and not answers)
    if any(fact.kind == ClueKind.LISTENER for fact in facts) and not exits:
        logged = []  # a program that nobody reaches logs only the consequences of that
    if any(reports[node].logs_read_at is None for node in scope.affected):
        logged = [quote for quote in logged if set(quote.nodes).isdisjoint(scope.below)]  # they may be side effects
    first_error_at = next((quote.first_at for quote in logged if not quote.is_doubtful), None)
    asked = {node: reports[node] for node in (*scope.affected, *scope.below)}
    runs = [replace(run, nodes=()) for run in runs if _may_have_caused(run, scope, snapshot)]
    changes = list_changes(fault, reports, runs, fault.noticed_at if fault.is_time_known else first_error_at)
    evidence = Evidence(
        finding=finding.key,
        onset=min(fault.onset, first_error_at or fault.onset),
        quotes=tuple(_drop_repetitions((*answers, *logged))[:MAX_PIECES]),
        facts=tuple(facts),
        changes=tuple(changes[:MAX_PIECES]),
        read_log_count=sum(not log.problem for report in asked.values() for log in report.logs.values()),
        unread=_list_unread(asked),
        awaited_nodes=tuple(node for node, report in asked.items() if report.logs_read_at is None),
        unasked_node_count=scope.unasked_count,
        start_times=tuple((node, at) for node in scope.affected if (at := find_start_time(reports[node]))),
        outdated_nodes=tuple(
            node for node in scope.affected if has_newer_files(reports[node], fault, snapshot.find_balancer(node))
        ),
        heavy_requests=heavy,
        is_one_operation_slow=max((report.slow_operation_count for report in asked.values()), default=0) == 1,
    )
    return add_named_service(evidence, snapshot, reports, resolved or {})


def _may_have_caused(run: HostFact, scope: Scope, snapshot: Snapshot) -> bool:
    """Whether a run of an operator can have caused the fault.

    The return of a node of another tier is a repair. It does not explain a fault that healthy peers do not have.
    """
    if run.is_return and scope.peers and set(run.nodes).isdisjoint((*scope.affected, *scope.peers)):
        return False
    return all(may_affect(target, scope, snapshot) for target in run.nodes)


def _can_be_cause(fact: HostFact, snapshot: Snapshot) -> bool:
    """Whether a fact can explain a fault in the present state of its nodes.

    Where a program listens matters only if it is not reached, or cannot run, because it may be behind a local proxy.
    The same holds for workers that are only known to be new, because some pools start them on demand.
    """
    if fact.kind != ClueKind.LISTENER and not (fact.is_hidden_crash_loop and not fact.is_own_failure):
        return True
    parts = (part for name in fact.nodes for part in _list_parts_that_are_down(name, snapshot))
    nodes = filter(None, map(snapshot.find_node, fact.nodes))
    is_stopped = any(node.has_service and node.service_state is not ServiceState.RUNNING for node in nodes)
    return is_stopped or any(part.reason.code in CLOSED_PORT_CODES for part in parts)


def note_failures(fault: Fault, snapshot: Snapshot) -> Fault:
    """The fault with the present failures of clients, if these can be logged on its nodes."""
    servers = list(filter(None, map(snapshot.find_app_server, fault.scope.affected)))
    has_clients = any(entry.serving for server in servers for entry in server.entries)
    answer = snapshot.availability.requests if servers else snapshot.availability.writes
    if not answer.is_failing or (servers and not has_clients):
        return fault
    return replace(fault, failing_at=snapshot.at, failures_per_s=snapshot.load.errors_per_s)


def _list_exits(fault: Fault, snapshot: Snapshot, reports: Mapping[str, NodeReport]) -> Iterator[ProcessEnd]:
    """The ends of processes that their hosts report.

    An end dates the fault if it is recent, or if its node has been down since an unknown time.
    """
    for node in fault.scope.affected:
        is_still_down = not fault.is_time_known and bool(_list_parts_that_are_down(node, snapshot))
        for clue in reports[node].clues:
            is_exit = clue.kind is ClueKind.EXIT and clue.is_main and not is_earlier_fault(clue, fault)
            if is_exit and clue.at and (is_still_down or clue.at >= fault.noticed_at - SLOW_DETECTION_TIME):
                yield ProcessEnd(
                    node=node,
                    at=clue.at,
                    program=clue.subject,
                    is_own_failure=clue.is_own_failure,
                    restart_count=clue.restart_count,
                    is_hidden_crash_loop=clue.is_hidden_crash_loop,
                )


def _list_unreported_ends(fault: Fault, snapshot: Snapshot, reports: Mapping[str, NodeReport]) -> Iterator[ProcessEnd]:
    """Yield the ends of processes that only a closed port shows, as without a service manager.

    If nobody saw when one ended, its newest fatal error dates it.
    """
    for node in fault.scope.affected:
        if any(part.reason.code in CLOSED_PORT_CODES for part in _list_parts_that_are_down(node, snapshot)):
            entries = () if fault.is_time_known else (tally.newest for tally in reports[node].tallies.values())
            at = max((entry.at for entry in entries if entry.level == "fatal"), default=fault.noticed_at)
            yield ProcessEnd(node=node, at=at if fault.scope.affected == (node,) else fault.noticed_at)


def _list_parts_that_are_down(node: str, snapshot: Snapshot) -> list[Member | Balancer | AppServer]:
    parts = snapshot.find_member(node), snapshot.find_balancer(node), snapshot.find_app_server(node)
    return [part for part in parts if part and part.health is Health.DOWN]


def _quote_health_answers(scope: Scope, snapshot: Snapshot) -> list[Quote]:
    """The error that most affected servers give. It is about the present fault for certain, so it comes first."""
    nodes_by_error: dict[str, list[str]] = {}
    for server in filter(None, map(snapshot.find_app_server, scope.affected)):
        if error := server.health_error:
            nodes_by_error.setdefault(error, []).append(server.name)
    quotes = (Quote(source=HEALTH_SOURCE, text=error, nodes=tuple(nodes)) for error, nodes in nodes_by_error.items())
    return sorted(quotes, key=lambda quote: -len(quote.nodes))[:1]


def _drop_repetitions(quotes: Iterable[Quote]) -> list[Quote]:
    """One error often reaches both the health answer and a log, or two logs."""
    kept: list[Quote] = []
    for quote in quotes:
        if not any(quote.text in other.text or other.text.removesuffix("…") in quote.text for other in kept):
            kept.append(quote)
    return kept


def _list_unread(reports: Mapping[str, NodeReport]) -> tuple[UnreadSource, ...]:
    nodes_by_problem: dict[tuple[str, str, str], list[str]] = {}
    for node, report in reports.items():
        problems = [(log.source or "logs", log.problem, log.fix) for log in report.logs.values() if log.problem]
        if report.clue_problem and not problems:
            problems = [("units and resources", report.clue_problem, "")]
        for problem in dict.fromkeys(problems):
            nodes_by_problem.setdefault(problem, []).append(node)
    return tuple(
        UnreadSource(source=source, nodes=tuple(nodes), problem=problem, fix=fix)
        for (source, problem, fix), nodes in nodes_by_problem.items()
    )
