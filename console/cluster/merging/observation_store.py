"""Merges the latest observation of each source into one snapshot."""

from collections.abc import Collection, Mapping, Sequence
from datetime import UTC, datetime, timedelta

from msgspec.structs import replace

from console.base.values.address import ResolvedHosts
from console.base.values.freshness import NOT_READ_YET_REASON, get_reason, is_not_read_yet
from console.base.values.identity_cache import cache_by_identity
from console.base.values.reason import NO_REASON, Reason
from console.base.values.text import sanitize
from console.cluster.availability.failure_periods import FailurePeriodTracker
from console.cluster.availability.meter import MAX_WINDOW_S
from console.cluster.availability.requests import assess_requests
from console.cluster.availability.skipped_servers import SkippedServerTracker
from console.cluster.availability.steady_answer import AnswerSteadier
from console.cluster.availability.team_probes import ProbeSchedule
from console.cluster.availability.visibility import SilenceTracker
from console.cluster.availability.writes import BacklogTracker, assess_writes
from console.cluster.fault_tolerance.tolerance import measure_fault_tolerance
from console.cluster.findings import diagnose
from console.cluster.findings.history import FindingHistory
from console.cluster.history.samples import History, Sample
from console.cluster.identity.nodes import NodeIndex
from console.cluster.identity.shared_machines import MachineTracker
from console.cluster.layout import Layout, ServiceIdentity
from console.cluster.merging.carry_over import carry_over
from console.cluster.merging.elections import ElectionCounter, PrimaryGapTimer
from console.cluster.merging.failover import (
    add_address_change_age,
    add_failover_state,
    add_standby_results,
    drop_faults_of_probes,
    has_site_recovered,
    has_site_returned,
)
from console.cluster.merging.faulty_checks import FaultyCheckDetector
from console.cluster.merging.initial_sync import SyncTracker
from console.cluster.merging.logged_counts import drop_repeated_counters
from console.cluster.merging.members import (
    add_old_data,
    add_stopped_service_reasons,
    merge_replica_set,
    merge_spare_members,
)
from console.cluster.merging.nodes import NodeMerger, add_data_disk_usage
from console.cluster.merging.pool_reads import PoolReadMerger
from console.cluster.merging.pools import (
    AppServerMerger,
    PoolMemberKey,
    StatesLostOnReload,
    drop_outdated_states,
    get_pool_member_key,
    merge_balancers,
    merge_pool_members,
    update_states_lost_on_reload,
)
from console.cluster.merging.stability import FlapDetector, ProcessTracker, UptimeCorrector
from console.cluster.merging.unmanaged import add_implicit_balancer, assume_checks
from console.cluster.observed import LatestObservations, Observation, assess_health, get_source_key
from console.cluster.snapshot import (
    Availability,
    ConsoleState,
    Finding,
    Health,
    Hold,
    PoolChanges,
    Probe,
    ServiceAvailability,
    Snapshot,
    Traffic,
)
from console.cluster.snapshot.failover import FailoverStatus
from console.cluster.snapshot.installation import Installation
from console.cluster.snapshot.machines import find_shared_machine
from console.cluster.snapshot.past import ReplicaSetHistory
from console.cluster.snapshot.questions import Inspection
from console.cluster.snapshot.services import list_service_nodes
from console.cluster.views import (
    BalancerView,
    HealthView,
    HostView,
    LeaseView,
    MemberView,
    OldDataView,
    ResolvedHostsView,
    ServiceView,
    SizeView,
    SpareView,
    StandbysView,
    View,
)

MAX_SNAPSHOT_AGE_S = 1.0
"""How old the snapshot for a sample of the load may be. A new snapshot of a large cluster takes long."""
MAX_FINDINGS_AGE_S = 0.25
"""How long findings are reused without a new observation. A few depend on the time, like an overdue hold."""
MAX_READ_DURATION_S = 30.0
MAX_APPROVAL_AGE = timedelta(days=1)
"""The age from which a request for approval is ignored."""


class ObservationStore:
    """The latest observation of each source; the only mutable state in this package."""

    def __init__(self, layout: Layout) -> None:
        self.layout = layout
        self._latest = LatestObservations()
        self._machines = MachineTracker()
        self._merged_layout = layout
        """The layout with the machines that SSH has found; the mergers keep results for it."""
        self._nodes = NodeMerger()
        self._servers = AppServerMerger()
        self._newest: tuple[float, Snapshot] | None = None
        """The newest result of `_merge`, and when it was made."""
        self._diagnosed: tuple[float, Snapshot, tuple[Finding, ...]] | None = None
        """Time, input and result of the latest diagnosis; None after a new observation."""
        self._reloads: dict[str, int] = {}
        self._probe_failed_s: dict[str, float] = {}
        """When each load balancer last answered a request of this console with an error."""
        self._site_recovered_s = float("-inf")
        self._request_failures = FailurePeriodTracker()
        self._pool_reads = PoolReadMerger(self._request_failures)
        self._findings = FindingHistory()
        self._history = History()
        self._handovers = PrimaryGapTimer()
        self._lost_states: StatesLostOnReload = {}
        self._elections = ElectionCounter()
        self._stability = FlapDetector()
        self._faulty_checks = FaultyCheckDetector()
        self._uptimes = UptimeCorrector()
        self._processes = ProcessTracker()
        self._syncs = SyncTracker()
        self._backlog = BacklogTracker()
        self._silence = SilenceTracker()
        self._answers = AnswerSteadier()
        self._skipped_servers = SkippedServerTracker()
        self._console = ConsoleState()
        self.pool_changes = PoolChanges()
        self._set_history: ReplicaSetHistory | None = None
        self.reading_count = 0
        """How many views it has got, without inspections."""

    def put(self, view: View, at_s: float, interval_s: float = 0.0) -> bool:
        """Keep a view seen at a second of the monotonic clock, unless there is a newer one of the same source.

        `interval_s` is the longest interval at which the source is read. Returns whether anything has changed, except
        values that change all the time.
        """
        key = get_source_key(view)
        before = self._latest.get_all(key[0]).get(key[1])
        if before and before.at_s > at_s:
            return False
        if isinstance(view, BalancerView):
            old_view = before.view if before and isinstance(before.view, BalancerView) else None
            view = self._pool_reads.merge(old_view, self._drop_repeated_counters(view), at_s)
            if self._is_standby_with_old_errors(view.balancer, at_s):
                view = drop_faults_of_probes(view)
            self._request_failures.add_balancer_reading(view, at_s)
            self._history.add_balancer_reading(view, at_s)
            if before and old_view:
                reloaded = _was_reloaded(old_view, view, at_s - before.at_s)
                self._reloads[view.balancer] = self._reloads.get(view.balancer, 0) + reloaded
                self._lost_states = update_states_lost_on_reload(self._lost_states, old_view, view, reloaded)
                self._lost_states = drop_outdated_states(
                    self._lost_states, old_view, view, self._latest.get_all(BalancerView)
                )
        else:
            view = sanitize(view)
        if isinstance(view, Probe):
            self._note_probe(view, at_s)
        if before and isinstance(before.view, FailoverStatus) and isinstance(view, FailoverStatus):
            view = add_address_change_age(view, before.view, at_s - before.at_s)
        if isinstance(view, HealthView):
            self._faulty_checks.note_result(view)
            view = self._stability.assess_health(view, at_s)
        if isinstance(view, MemberView):
            view = self._uptimes.cap_peer_uptimes_after_restart(view, at_s)
            self._elections.record(view.itself.term, at_s)
            self._handovers.record(view, at_s)
        stored = carry_over(before.view, view) if before else view
        if before and isinstance(before.view, LeaseView) and isinstance(stored, LeaseView) and self._lost_states:
            self._forget_ended_holds(before.view, stored, at_s)
        self._latest.put(key, Observation(stored, at_s, interval_s))
        self.reading_count += not isinstance(view, Inspection)
        self._diagnosed = None
        self._history.sample_if_due(at_s, lambda: self.get_recent_snapshot(at_s))
        return before is None or stored != before.view

    def begin_rates(self, view: BalancerView, at_s: float) -> None:
        """Let the rates of a load balancer count from this reading, of which nothing else is kept."""
        self._pool_reads.merge(None, view, at_s)

    def put_replica_set_history(self, history: ReplicaSetHistory) -> None:
        self._set_history = sanitize(history)
        self._diagnosed = None

    def put_recorded_snapshot(self, recorded: Snapshot, now_s: float) -> None:
        """Use what an earlier console has seen, and this one cannot read."""
        self._findings.adopt_election(recorded, self.get_recent_snapshot(now_s))
        self._diagnosed = None

    def switch_layout(self, first_read: ObservationStore) -> None:
        """Continue with the layout and the sources of another store; history and rates are kept."""
        unchanged = {node.name for node in {*self.layout.nodes} & {*first_read.layout.nodes}}
        self._latest.merge_after_layout_change(first_read._latest, unchanged)
        self.layout = first_read.layout
        self._reset_mergers(self.layout)
        self._diagnosed = None

    def add_own_requests(self, balancer: str, outcomes: Traffic, at_s: float) -> None:
        """Note requests that this console has sent besides the rounds of its probes."""
        self._request_failures.own_requests.add_round(balancer, outcomes, at_s)
        if outcomes.failed or outcomes.refused:
            self._probe_failed_s[balancer] = at_s

    def set_team_probes(self, schedules: Sequence[ProbeSchedule], at_s: float) -> None:
        """Note how often the other consoles probe, as read at this second."""
        self._request_failures.team_probes.set_schedules(schedules, at_s)

    def set_console_state(self, state: ConsoleState) -> None:
        """Note what disturbs this console. Errors counted while it was suspended may be old, so they are ignored."""
        if state.suspended_s and state.suspended_s != self._console.suspended_s:
            self._pool_reads.forget_counters()
        probes = (seen.view for seen in self._latest.get_all(Probe).values())
        if self._console.is_cpu_starved and any(probe.has_local_timeout for probe in probes):
            state = replace(state, is_cpu_starved=True)  # until the probe has been repeated
        self._console = state

    @property
    def balancers(self) -> dict[str, BalancerView]:
        """The latest view of each load balancer, with rates and faults."""
        return {name: observed.view for name, observed in self._latest.get_all(BalancerView).items()}

    @property
    def history(self) -> tuple[Sample, ...]:
        """The samples of the last minutes, the oldest first."""
        return self._history.samples

    def make_snapshot(self, now_s: float, at: datetime, *, with_findings: bool = True) -> Snapshot:
        """The snapshot at a second of the monotonic clock; `at` is the same time of day.

        Without findings, it also lacks "can lose".
        """
        snapshot = self._judge(self._merge(now_s, at), now_s)
        if with_findings:
            snapshot = self._diagnose(snapshot, now_s)
        service = replace(
            snapshot.availability,
            requests=replace(snapshot.availability.requests, totals=self._request_failures.totals),
            request_failures=self._request_failures.list_recent(now_s, at),
        )
        return replace(snapshot, availability=service)

    def get_counted_until_s(self, balancer: str) -> float:
        """Return the time of a load balancer's newest reading that the totals of requests include."""
        return self._request_failures.counted_until_s.get(balancer, float("-inf"))

    def forget_states_lost_on_reload(self, keys: Collection[PoolMemberKey]) -> None:
        """Forget the states that these entries lost in a reload, because an operator has set them again."""
        self._lost_states = {key: admin for key, admin in self._lost_states.items() if key not in keys}

    def expect_shared_state(self, interval_s: float) -> None:
        """Mark the shared state as unread. Until its first read, it is unknown and not empty."""
        if not self._latest.get_all(LeaseView):
            unread = LeaseView(health=Health.UNKNOWN, reason=NOT_READ_YET_REASON)
            self._latest.put((LeaseView, ""), Observation(unread, 0.0, interval_s))

    def expect_standby_results(self) -> None:
        """Mark the standbys as unread. Until their first read, they are unknown, and not without a probe."""
        if not self._latest.get_all(StandbysView):
            self._latest.put((StandbysView, ""), Observation(StandbysView(), 0.0))

    def set_shared_state(self, view: LeaseView, at_s: float) -> None:
        """Keep a view that was read outside of its source."""
        if before := self._latest.get_all(LeaseView).get(""):
            self.put(view, at_s, before.interval_s)

    def _note_probe(self, probe: Probe, at_s: float) -> None:
        """Note the result of a probe.

        If a lost address answers again, some host has taken it since the hosts were read.
        """
        self._request_failures.add_probe_result(probe, at_s)
        before = self._latest.get_all(Probe).get(probe.name)
        if before and has_site_recovered(probe, before.view):
            self._site_recovered_s = at_s
        hosts = list(self._latest.get_all(FailoverStatus).values())
        if before and has_site_returned(probe, before.view) and not any(host.view.held_addresses for host in hosts):
            for host in hosts:
                changed = replace(host.view, address_change_age_s=0.0)
                self._latest.put(get_source_key(changed), replace(host, view=changed))

    def _drop_repeated_counters(self, view: BalancerView) -> BalancerView:
        if not view.facts.is_counted_in_logs:
            return view
        holders = [name for name, host in self._latest.get_all(FailoverStatus).items() if host.view.held_addresses]
        return drop_repeated_counters(view, self.balancers, holders)

    def _is_standby_with_old_errors(self, name: str, now_s: float) -> bool:
        """Whether a load balancer is a standby that has just held an address, or failed a probe.

        Without clients, the errors of probes and of its time as the holder stay in the window of the counters.
        """
        host = self._latest.get_all(FailoverStatus).get(name)
        if host is None or not host.view.is_known or host.view.held_addresses:
            return False
        ages_s = host.view.address_change_age_s, now_s - self._probe_failed_s.get(name, float("-inf"))
        return any(age_s is not None and age_s < 2 * MAX_WINDOW_S for age_s in ages_s)

    def _forget_ended_holds(self, before: LeaseView, after: LeaseView, now_s: float) -> None:
        """Forget the state that a server has lost in a reload, once any operator has ended its hold."""
        for name in {hold.target for hold in before.holds} - {hold.target for hold in after.holds}:
            if server := self.get_recent_snapshot(now_s).find_app_server(name):
                self.forget_states_lost_on_reload([get_pool_member_key(entry) for entry in server.entries])

    def get_recent_snapshot(self, now_s: float, max_age_s: float = MAX_SNAPSHOT_AGE_S) -> Snapshot:
        """The nodes as they were at most so long ago, without findings and without the answers on service."""
        made_s, snapshot = self._newest or (now_s, None)
        is_recent = 0 <= now_s - made_s < max_age_s
        return snapshot if snapshot and is_recent else self._merge(now_s, datetime.now(UTC))

    def list_nodes_on_same_machine(self, source_name: str, now_s: float) -> set[str]:
        """Return the nodes on the machine of a node, or of a member's address; empty if that machine has one role."""
        if not self._merged_layout.has_shared_machines:
            return set()
        snapshot = self.get_recent_snapshot(now_s)
        machine = find_shared_machine(snapshot.nodes, snapshot.get_member_name(source_name))
        return machine.node_names if machine else set()

    def set_services(self, identity_by_node: Mapping[str, ServiceIdentity]) -> None:
        self._machines.set_services(identity_by_node)

    def add_service_peers(self, names: Collection[str]) -> set[str]:
        """Return these nodes, and those that share a service with one of them in the newest snapshot."""
        nodes = self._newest[1].nodes if self._newest else ()
        return {each for name in names for each in list_service_nodes(nodes, name)}

    def _reset_mergers(self, layout: Layout) -> None:
        self._merged_layout = layout
        self._nodes = NodeMerger()
        self._servers = AppServerMerger()

    def _merge(self, now_s: float, at: datetime) -> Snapshot:
        """One snapshot of all observations; old observations count as unknown."""
        get_all = self._latest.get_all
        layout = self._machines.add_machines(self.layout, [seen.view for seen in get_all(HostView).values()])
        if layout is not self._merged_layout:
            self._reset_mergers(layout)
        stale_after_s = self.layout.stale_after_s
        resolved = _index_ips(*(names.view for names in get_all(ResolvedHostsView).values()))
        member_nodes = _index_nodes(layout, "member", resolved)
        app_nodes = _index_nodes(layout, "app", resolved)
        replica_set, roster = merge_replica_set(layout, member_nodes, get_all(MemberView), now_s)
        replica_set = self._syncs.add_rates(add_old_data(replica_set, get_all(OldDataView)), now_s)
        reads = get_all(BalancerView)
        matched = self._servers.match(app_nodes, merge_pool_members(reads, self._lost_states, now_s, stale_after_s))
        servers, balancers = add_implicit_balancer(
            layout,
            self._servers.merge(layout, get_all(HealthView), matched, now_s),
            merge_balancers(layout, reads, self._reloads, now_s),
        )
        probes = tuple(_merge_probe(probe, now_s, stale_after_s) for _, probe in sorted(get_all(Probe).items()))
        servers = self._faulty_checks.discount_failures(servers, get_all(HealthView), balancers, probes)
        servers = assume_checks(servers, balancers)
        # Spare servers in no pool are not counted; one that is in a pool is a normal server.
        unused = {server.name for server in servers if not server.entries} & {n.name for n in layout.nodes if n.spare}
        hosts = self._nodes.merge(layout, get_all(HostView), get_all(ServiceView), get_all(SizeView), now_s)
        hosts = add_data_disk_usage(hosts, replica_set.members)
        balancers = add_failover_state(balancers, layout, get_all(FailoverStatus), now_s, self._site_recovered_s)
        problems = {**roster.identity_problems, **matched.identity_problems}
        snapshot = Snapshot(
            cluster=layout.cluster,
            environment=layout.environment,
            at=at,
            app_servers=tuple(server for server in servers if server.name not in unused),
            balancers=add_standby_results(balancers, get_all(StandbysView).get(""), now_s),
            replica_set=replace(
                self._handovers.add_times(replica_set, now_s),
                members=add_stopped_service_reasons(replica_set.members, hosts),
                history=self._set_history,
                elections_last_minute=self._elections.count_recent(now_s),
            ),
            nodes=tuple(replace(n, identity_problem=problems[n.name]) if n.name in problems else n for n in hosts),
            spare_servers=tuple(server for server in servers if server.name in unused),
            inspections=tuple(replace(seen.view, age_s=seen.get_age_s(now_s)) for seen in get_all(Inspection).values()),
            spare_members=merge_spare_members(layout, get_all(SpareView), roster, now_s),
            probes=probes,
            console_state=self._console,
            pool_changes=self.pool_changes,
            persists_changes=layout.persists_changes,
            availability=ServiceAvailability(requests=Availability(totals=self._request_failures.totals)),
            installations=tuple(seen.view for _, seen in sorted(get_all(Installation).items())),
        )
        if shared := get_all(LeaseView).get(""):
            snapshot = _with_shared_state(snapshot, shared, now_s, stale_after_s)
        snapshot = self._processes.add_counts(snapshot, now_s)
        self._newest = now_s, snapshot
        return snapshot

    def _judge(self, merged: Snapshot, now_s: float) -> Snapshot:
        """The snapshot with both answers on service, and with the load."""
        merged = self._silence.add_earlier_silence(merged, now_s)
        service = _judge_service(merged)
        requests = self._answers.steady(service.requests, merged, now_s)
        requests = self._skipped_servers.prolong_failure(requests, merged)
        writes = self._backlog.prolong_failure(service.writes, merged.replica_set)
        merged = replace(merged, availability=replace(service, requests=requests, writes=writes))
        return replace(merged, load=self._history.compute_load(merged))

    def _diagnose(self, merged: Snapshot, now_s: float) -> Snapshot:
        """Add the findings and the tolerated losses, as `assess_snapshot` does.

        Recent findings are reused: diagnoses are half of the work, and loops that wait ask for many equal snapshots.
        """
        diagnosed_s, before, findings = self._diagnosed or (now_s, None, ())
        if not (0 <= now_s - diagnosed_s < MAX_FINDINGS_AGE_S and merged == before):
            findings = diagnose(merged, self._findings)
            self._diagnosed = now_s, merged, findings
        return replace(merged, fault_tolerance=measure_fault_tolerance(merged), findings=findings)


def _with_shared_state(
    snapshot: Snapshot, seen: Observation[LeaseView], now_s: float, stale_after_s: float
) -> Snapshot:
    """Return the snapshot with the lease, the holds and the approvals.

    An expired lease counts as free; holds stay known while they cannot be read, because they do not expire.
    """
    view = seen.view
    age_s = seen.get_age_s(now_s)
    aged = assess_health(None if is_not_read_yet(view) else seen, view.health, view.reason, now_s, stale_after_s)
    is_up = aged.health is Health.UP
    is_known = is_up or (view.is_read_only and not seen.is_stale(now_s, stale_after_s))
    lease = view.lease and replace(view.lease, left_s=view.lease.left_s - age_s)
    is_lease_running = lease is not None and lease.left_s > 0
    is_lease_readable = is_up or view.is_read_only

    def is_orphaned(hold: Hold) -> bool:
        """Whether it is the stop of a node that has left the cluster. No action could end that hold."""
        return hold.stopped and not (snapshot.find_node(hold.target) or snapshot.find_app_server(hold.target))

    return replace(
        snapshot,
        lease=lease if is_lease_running and is_lease_readable else None,
        lease_error=NO_REASON if is_up else aged.reason,
        expired_lease=view.expired,
        holds_problem="" if is_known else get_reason(aged),
        holds=tuple(hold for hold in view.holds if not is_orphaned(hold)),
        priority_holds=view.priority_holds,
        election_freezes=tuple(bar for bar in view.bars if bar.until > snapshot.at),
        approvals=tuple(approval for approval in view.approvals if snapshot.at - approval.since < MAX_APPROVAL_AGE),
        last_replica_set_change=view.set_change and replace(view.set_change, ago_s=view.set_change.ago_s + age_s),
    )


@cache_by_identity
def _index_ips(view: ResolvedHostsView | None = None) -> ResolvedHosts:
    return {host: frozenset(ips) for host, ips in view.addresses} if view else {}


@cache_by_identity
def _index_nodes(layout: Layout, role: str, resolved: ResolvedHosts) -> NodeIndex:
    return NodeIndex(layout.role(role), resolved)


def assess_snapshot(snapshot: Snapshot) -> Snapshot:
    """The same snapshot with both answers on service, its findings and tolerated losses."""
    snapshot = replace(snapshot, availability=_judge_service(snapshot))
    return replace(snapshot, fault_tolerance=measure_fault_tolerance(snapshot), findings=diagnose(snapshot))


def _judge_service(snapshot: Snapshot) -> ServiceAvailability:
    if snapshot.console_state.suspended_s:
        unobserved = Availability(evidence="this console was suspended", needs_more_readings=True)
        return ServiceAvailability(requests=unobserved, writes=unobserved)
    return ServiceAvailability(requests=assess_requests(snapshot), writes=assess_writes(snapshot))


def _merge_probe(observed: Observation[Probe], now_s: float, stale_after_s: float) -> Probe:
    probe = observed.view
    # A busy console may be late with the next round.
    if observed.is_stale(now_s, max(MAX_WINDOW_S, stale_after_s) if probe.has_definite_failure else stale_after_s):
        probe = Probe(
            name=probe.name,
            balancer=probe.balancer,
            outcomes=probe.outcomes,
            reason=Reason("its last result is too old"),
        )
    return replace(probe, age_s=observed.get_age_s(now_s))


def _was_reloaded(before: BalancerView, view: BalancerView, elapsed_s: float) -> bool:
    """Whether a load balancer has a new process.

    Its uptime must have started again, because on a busy host that of the same process can fall by a second.
    """
    if before.process_id is not None and view.process_id is not None and before.process_id != view.process_id:
        return True
    if before.uptime_s is None or view.uptime_s is None:
        return False
    return view.uptime_s < min(before.uptime_s, elapsed_s + MAX_READ_DURATION_S)
