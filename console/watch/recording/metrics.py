"""The state of the cluster as metrics for Prometheus. A value that is unknown has no sample."""

from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any, NamedTuple

from prometheus_client import CollectorRegistry, ProcessCollector, start_http_server
from prometheus_client.core import GaugeMetricFamily, Metric
from prometheus_client.registry import Collector

from console.base.values.address import join_address
from console.cluster.history.samples import make_sample
from console.cluster.snapshot import AppServer, Balancer, Health, Member, Snapshot, SuccessState
from console.cluster.verdict.verdict import Condition, assess_cluster
from console.watch.recording.database import RecordingError
from console.watch.recording.readiness_events import list_failed_takeovers
from console.watch.recording.recorder import Recorder


class Gauge(NamedTuple):
    """One metric; each row has the values of its labels, then the number."""

    name: str
    description: str
    labels: tuple[str, ...]
    rows: Iterable[tuple[Any, ...]]


class ClusterCollector(Collector):
    """Collects the metrics of the latest snapshot.

    It runs in the thread of a request, and causes no read of the cluster.
    """

    def __init__(self, recorder: Recorder) -> None:
        self._recorder = recorder

    def collect(self) -> Iterator[Metric]:
        snapshot = self._recorder.snapshot
        if snapshot is None:
            return
        for gauge in (*_list_states(snapshot), *_list_measurements(snapshot), *_list_recorder_state(self._recorder)):
            family = GaugeMetricFamily(
                f"watchkeeper_{gauge.name}", gauge.description, labels=("cluster", *gauge.labels)
            )
            # Prometheus refuses two samples with the same labels.
            for labels, value in {row[:-1]: row[-1] for row in gauge.rows if row[-1] is not None}.items():
                family.add_metric((snapshot.cluster, *map(str, labels)), value)
            yield family


@contextmanager
def serve_metrics(recorder: Recorder, host: str, port: int) -> Iterator[str]:
    """Answer requests in other threads within this block; yields the URL. Raises RecordingError."""
    registry = CollectorRegistry()
    registry.register(ClusterCollector(recorder))
    ProcessCollector(registry=registry)
    try:
        server, _ = start_http_server(port, host, registry)
    except (OSError, UnicodeError) as error:
        raise RecordingError(
            f"Cannot serve metrics at {join_address(host, port)}: {getattr(error, 'strerror', error)}. "
            "Choose another address with --metrics, or use --no-metrics"
        ) from None
    # A client that resets its connection would cause a traceback.
    server.handle_error = lambda request, client_address: None  # type: ignore[method-assign]
    with server:
        try:
            yield f"http://{join_address(host, server.server_port)}/metrics"
        finally:
            server.shutdown()


def _list_states(snapshot: Snapshot) -> Iterator[Gauge]:
    verdict = assess_cluster(snapshot)
    answers = snapshot.availability.by_name
    tolerance = snapshot.fault_tolerance
    members = snapshot.replica_set.members
    primary = snapshot.replica_set.primary
    tiers: dict[str, tuple[Sequence[AppServer | Balancer | Member], int]] = {
        "app": (snapshot.app_servers, tolerance.app_servers),
        "balancer": (snapshot.managed_balancers, tolerance.balancers),
        "replica_set": (members, tolerance.members),
    }
    yield Gauge(
        "verdict",
        "1 for the current verdict on the cluster.",
        ("verdict",),
        ((condition.name.lower(), condition is verdict.condition) for condition in Condition),
    )
    yield Gauge(
        "service",
        "1 for the current answer to whether requests or writes succeed.",
        ("operation", "result"),
        ((name, result.name.lower(), result is answers[name].result) for name in answers for result in SuccessState),
    )
    yield Gauge(
        "node_health",
        "1 for the current health of a node.",
        ("tier", "node", "health"),
        (
            (tier, node.name, health, health is node.health)
            for tier, (nodes, _) in tiers.items()
            for node in nodes
            for health in Health
        ),
    )
    yield Gauge(
        "tolerated_losses",
        "Nodes that can still be lost without an outage.",
        ("tier",),
        ((tier, count) for tier, (nodes, count) in tiers.items() if nodes),
    )
    findings = *snapshot.findings, *list_failed_takeovers(snapshot)
    yield Gauge(
        "finding",
        "1 for each current finding.",
        ("code", "severity", "subject"),
        ((finding.code, finding.severity, finding.subject, 1) for finding in findings),
    )
    serving = ((server.name, server.is_serving) for server in snapshot.app_servers)
    yield Gauge("server_serving", "1 if an application server is known to serve clients.", ("node",), serving)
    primaries = ((member.name, member is primary) for member in members)
    yield Gauge("member_primary", "1 if a member is known to be the Primary.", ("node",), primaries)


def _list_measurements(snapshot: Snapshot) -> Iterator[Gauge]:
    sample = make_sample(snapshot, snapshot.at.timestamp())
    yield Gauge("observation_timestamp_seconds", "The time of the state in these metrics.", (), [(sample.at_s,)])
    yield Gauge("requests_per_second", "Requests on all load balancers.", (), [(sample.requests_per_s,)])
    yield Gauge("errors_per_second", "Failed requests on all load balancers.", (), [(sample.errors_per_s,)])
    yield Gauge("response_seconds", "Mean response time for clients.", (), [(_to_seconds(sample.response_ms),)])
    times = ((server.server, _to_seconds(server.response_ms)) for server in sample.servers)
    yield Gauge("server_response_seconds", "Mean response time of an application server.", ("node",), times)
    yield Gauge("replica_set_term", "The election term.", (), [(sample.term,)])
    sessions = ((server.server, server.sessions) for server in sample.servers)
    yield Gauge("server_sessions", "Sessions of an application server.", ("node",), sessions)
    lags = ((member.member, member.lag_s) for member in sample.members)
    yield Gauge("member_lag_seconds", "Replication lag behind the Primary.", ("node",), lags)
    disks = ((node.node, node.disk_percent and node.disk_percent / 100) for node in sample.nodes)
    yield Gauge("disk_used_ratio", "The used share of the disk of a node.", ("node",), disks)


def _to_seconds(time_ms: float | None) -> float | None:
    return None if time_ms is None else time_ms / 1000


def _list_recorder_state(recorder: Recorder) -> Iterator[Gauge]:
    open_count = sum(incident.is_open and incident.is_failure for incident in recorder.incidents)
    yield Gauge("open_incidents", "Incidents that have not ended.", (), [(open_count,)])
    stored_at_s = recorder.queue.stored_at_s
    yield Gauge("recording_timestamp_seconds", "The time of the newest stored snapshot.", (), [(stored_at_s,)])
