"""What the failing requests themselves show: the page that a probe gets, and the path and client that most have.

1. Only what is new with the fault counts. A long poll is always slow.
2. What all requests have in common tells none apart: a site may have one page, and all clients one proxy.
3. If one server or the whole site fails although workers are free, the shares only show the usual traffic.

Example: 70 % of the slow requests are `GET /archive` from 10.0.0.66, which sends none of the others. Both are named.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence

from console.cluster.evidence import novelty
from console.cluster.evidence.clues import Resource
from console.cluster.evidence.log_entries import LogEntry
from console.cluster.evidence.quotes import DETECTION_TIME, Fault
from console.cluster.evidence.reports import NodeReport
from console.cluster.snapshot import Snapshot, SuccessState
from console.cluster.snapshot.evidence import HeavyRequests, HostFact

FACT_KIND = "requests"
PROBE_SOURCE = "probe"
LOG_SOURCE = "request log"
MIN_REQUEST_COUNT = 20


def find_heavy_requests(
    fault: Fault, facts: Sequence[HostFact], snapshot: Snapshot, reports: Mapping[str, NodeReport]
) -> HeavyRequests | None:
    """Return the path and the client that most slow or failing requests have; None if nothing stands out.

    They come from the logs of the load balancers, because only these have the addresses of the clients.
    """
    is_partial = len(fault.scope.affected) > 1 and snapshot.availability.requests.result is not SuccessState.NO
    if not is_partial and all(fact.resource != Resource.WORKERS for fact in facts):
        return None
    logs = {name: reports[name].requests for name in fault.scope.nodes if snapshot.find_balancer(name)}
    entries = [entry for log in logs.values() for entry in log]
    # A busy host is read rarely, and what it has shown holds until then.
    read_at = {name: reports[name].logs_read_at or fault.now for name in logs}
    recent = [entry for name, log in logs.items() for entry in log if entry.at >= read_at[name] - DETECTION_TIME]
    request = _find_majority([entry.request for entry in recent])
    same = [entry for entry in recent if entry.request == request]
    others = [entry for entry in recent if entry.request != request]
    if len(same) < MIN_REQUEST_COUNT or not others or not _is_new(request, entries, fault):
        return None
    client = _find_majority([entry.client for entry in same])
    is_proxy = any(entry.client == client for entry in others)
    return HeavyRequests(
        nodes=tuple(name for name, log in logs.items() if any(entry.request == request for entry in log)),
        percent=100 * len(same) // len(recent),
        request=request,
        client="" if is_proxy else client,
    )


def list_request_facts(heavy: HeavyRequests | None, snapshot: Snapshot) -> Iterator[HostFact]:
    if page := next((probe.page for probe in snapshot.probes if probe.page), None):
        yield HostFact(kind=FACT_KIND, source=PROBE_SOURCE, text=f"the answer is {page.describe()}")
    if heavy:
        origin = f", mostly from {heavy.client}" if heavy.client else ""
        text = f"{heavy.request}{origin}: {heavy.percent} % of the slow or failed requests"
        yield HostFact(kind=FACT_KIND, source=LOG_SOURCE, text=text)


def _find_majority(values: Sequence[str]) -> str:
    """Return the value that makes up more than half of the values; empty if there is none."""
    return next((value for value, count in Counter(values).most_common(1) if 2 * count > len(values)), "")


def _is_new(request: str, entries: Sequence[LogEntry], fault: Fault) -> bool:
    """Whether a request is new with the fault.

    A console that was opened during the fault cannot compare, and takes it as new.
    """
    occurrences = sorted(Counter(entry.at for entry in entries if entry.request == request).items())
    return not fault.is_time_known or novelty.is_new(occurrences, fault.onset, fault.now)
