"""Decides when each source is read: at which interval, and what a change of state lets it read at once."""

from collections.abc import Collection, Mapping

from console.base.values.freshness import is_not_read_yet
from console.base.values.reason import ReasonCode
from console.cluster.merging.observation_store import ObservationStore
from console.cluster.snapshot import Health, Severity, Snapshot
from console.cluster.snapshot.questions import ExtraReads
from console.watch.polling.attention import ActivityTracker, BalancerCheckTracker
from console.watch.polling.members import MemberPoller
from console.watch.polling.source import PolledSource
from console.watch.polling.source_set import SourceSet

IDLE_INTERVAL_FACTOR = 1.5
"""While nothing needs attention, sources are read this many times less often; a late answer is still not too old."""
FAST_POLL_INTERVAL_S = 0.25
"""How often load balancers and the health check of the changed node are read while an action runs."""
CHANGED_NODE_POLL_INTERVAL_S = 1.0
"""How often the service and the size of the changed node are read while an action runs; each is a command there."""
STOPPED_NODE_POLL_INTERVAL_S = 10.0
"""How often the service of a node is read that an operator has stopped: an upgrade may start it, or rename its unit."""
MIN_PROBE_INTERVAL_S = 1.0


class ReadSchedule:
    """The pace of the sources, by what needs attention: a running change, an outage, an open plan, or nothing."""

    def __init__(
        self, store: ObservationStore, sources: SourceSet, members: MemberPoller, activity: ActivityTracker
    ) -> None:
        self._store = store
        self._sources = sources
        self._members = members
        self._activity = activity
        self._checks = BalancerCheckTracker()
        self._stopped_nodes: set[str] = set()
        """The nodes that an operator has stopped."""

    def get_interval_s(self, source: PolledSource) -> float:
        """Return the seconds between two reads of a source at present."""
        failover = self._sources.failover
        if source is self._sources.standbys:
            return self._sources.standbys.get_interval_s(is_needed_by_plan=failover.is_needed_by_plan)
        if source in failover.sources and failover.is_any_node_being_changed:
            return CHANGED_NODE_POLL_INTERVAL_S
        if source.node:
            return self._get_node_interval_s(source)
        return self._get_cluster_interval_s(source)

    def is_needed_by_change(self, source: PolledSource) -> bool:
        """Whether a source reads a node that is being changed, and that change needs its result."""
        node = source.node or source.server
        return node is not None and self._activity.is_changing_node(node, source.extra_read)

    def _get_node_interval_s(self, source: PolledSource) -> float:
        """Return the interval of a source that only a change of its own node needs, such as that of a service."""
        pace = source.pace
        if self.is_needed_by_change(source):
            return min(pace.min_interval_s, CHANGED_NODE_POLL_INTERVAL_S)
        if source.node in self._stopped_nodes and source.extra_read is ExtraReads.NONE:
            return min(pace.min_interval_s, STOPPED_NODE_POLL_INTERVAL_S)
        if self._activity.is_planning(source.node, source.extra_read):
            return self._get_plan_interval_s(source)
        return pace.interval_s

    def _get_cluster_interval_s(self, source: PolledSource) -> float:
        """Return the interval of a source that shows the state of the cluster, such as that of a load balancer."""
        pace = source.pace
        if self._may_prove_change(source):
            return min(pace.min_interval_s, FAST_POLL_INTERVAL_S)
        if self._activity.are_requests_failing and source.phase is not None:
            return _get_outage_interval_s(source)
        if self._is_only_witness(source):
            return pace.min_interval_s
        if self._activity.is_changing_or_planning:
            return self._get_plan_interval_s(source)
        if self._activity.is_idle:
            return pace.interval_s * IDLE_INTERVAL_FACTOR
        return pace.interval_s

    def _get_plan_interval_s(self, source: PolledSource) -> float:
        if self._activity.has_only_open_plans:
            return source.interval_for_open_plan_s
        return source.pace.min_interval_s

    def _may_prove_change(self, source: PolledSource) -> bool:
        """Whether a proof of the running change may wait for this source. Of the health checks, only its node's may."""
        if not self._activity.is_change_running or source.background:
            return False
        return not source.server or self.is_needed_by_change(source)

    def _is_only_witness(self, source: PolledSource) -> bool:
        """Whether this health check or probe would notice a failure that the load balancers would not."""
        if source.server:
            return not self._checks.is_checked_by_balancer(source.server)
        if source not in self._sources.probes:
            return False
        answering = (view for view in self._store.balancers.values() if view.health is Health.UP)
        return not all(view.facts.has_response_counters for view in answering)

    def reschedule(self) -> None:
        """Let every source wait only for its present interval."""
        for source in self._sources.all:
            source.reschedule()

    def begin(self, first: Snapshot) -> None:
        """Read at once what the first snapshot puts in doubt."""
        self._request_health_checks(first)
        self.request_services_of_failed_nodes(first)

    def adapt(self, before: Snapshot, now: Snapshot) -> None:
        """Adapt the intervals to a new snapshot, and read at once what its changes put in doubt."""
        if any(finding.severity is Severity.CRITICAL for finding in now.findings):
            self._activity.record_activity()
        if self._activity.are_requests_failing != now.availability.requests.is_failing:
            self._activity.are_requests_failing = now.availability.requests.is_failing
            self.reschedule()
            self._members.wake()
        stopped_nodes = {hold.target for hold in now.holds if hold.stopped}
        if stopped_nodes != self._stopped_nodes:
            self._stopped_nodes = stopped_nodes
            self.reschedule()
        self._request_health_checks(now)
        self._request_services(_list_changed_nodes(collect_health(before), collect_health(now)))
        # A member that was silent and now refuses connections is still down, but its host has returned.
        self._request_services(_list_closed_members(now) - _list_closed_members(before))
        if _summarize_balancers(before) != _summarize_balancers(now):
            self._sources.standbys.request_read()

    def request_services_of_failed_nodes(self, snapshot: Snapshot) -> None:
        self._request_services(_list_changed_nodes({}, collect_health(snapshot)))

    def request_reads_for_plans(self, extras: ExtraReads) -> None:
        """Request reads of the services, sizes and files that the open plans need.

        These are read rarely, so a console that has been open for long has old ones.
        """

        def is_needed(source: PolledSource) -> bool:
            if source.extra_read not in extras:
                return False
            node = source.node or source.installation_reader_node
            is_planned = node is not None and self._activity.is_planning(node)
            return is_planned or source.has_old_balancer_configuration

        self._sources.request_reads(is_needed)
        if self._sources.failover.is_needed_by_plan:
            self._sources.standbys.request_read()

    def _request_health_checks(self, snapshot: Snapshot) -> None:
        """Check the servers for which the check of a load balancer has a new result."""
        if servers := set(self._checks.update(snapshot)):
            self._sources.request_reads(lambda source: source.server in servers)

    def _request_services(self, nodes: Collection[str]) -> None:
        """Read the services of nodes that have just failed or returned: they may have been stopped or started."""
        if nodes:
            failover = self._sources.failover
            self._sources.request_reads(lambda source: source.node in nodes or source in failover.sources)


def _get_outage_interval_s(source: PolledSource) -> float:
    """Return the interval with which counters and probes time the end of an outage."""
    if source.provides_balancer_counters:
        return source.pace.min_interval_s
    return max(MIN_PROBE_INTERVAL_S, source.pace.min_interval_s / 2)


def collect_health(snapshot: Snapshot) -> dict[str, Health]:
    """Return the health of every part that has been read, by name."""
    tiers = snapshot.app_servers, snapshot.balancers, snapshot.replica_set.members
    return {part.name: part.health for tier in tiers for part in tier if not is_not_read_yet(part)}


def _list_changed_nodes(before: Mapping[str, Health], now: Mapping[str, Health]) -> set[str]:
    """Return the nodes whose health has changed. One that had not been read counts as having been up."""
    return {name for name, health in now.items() if health is not before.get(name, Health.UP)}


def _list_closed_members(snapshot: Snapshot) -> set[str]:
    members = snapshot.replica_set.members
    return {member.name for member in members if member.reason.code is ReasonCode.CONNECTION_REFUSED}


def _summarize_balancers(snapshot: Snapshot) -> object:
    """Return the states whose change puts the last test of the standbys in doubt."""
    balancers = [(balancer.health, balancer.reloads) for balancer in snapshot.balancers]
    return balancers, [probe.failure for probe in snapshot.probes]
