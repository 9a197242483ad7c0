"""Merges the latest observation of each source into one snapshot."""

from collections.abc import Collection, Mapping
from datetime import UTC, datetime, timedelta

import msgspec
from msgspec.structs import replace

from console.cluster.analysis.redundancy import tolerates
from console.cluster.base.once import once
from console.cluster.diagnoses import diagnose
from console.cluster.history.samples import History, Sample
from console.cluster.identity import Nodes, Resolved, pools
from console.cluster.layout import Layout
from console.cluster.merging.elections import Elections, Handovers
from console.cluster.merging.lease import lease_of
from console.cluster.merging.members import explained, replica_set, spare_members
from console.cluster.merging.nodes import Nodes as MergedNodes
from console.cluster.merging.nodes import with_data_disks
from console.cluster.merging.pool_reads import PoolReads
from console.cluster.merging.pools import AppServers, Lost, PoolPlace, balancers, drop_outdated, entries, kept_lost
from console.cluster.merging.stability import Returns, Stability
from console.cluster.observed import Latest, Observed, source
from console.cluster.service.requests import judge_requests
from console.cluster.service.writes import judge_writes
from console.cluster.snapshot import Answer, ConsoleState, Health, Probe, Service, Snapshot
from console.cluster.text import cleaned
from console.cluster.views import (
    BalancerView,
    HealthView,
    HostView,
    LeaseView,
    MemberView,
    NamesView,
    ServiceView,
    SizeView,
    SpareView,
    View,
)

RECENT_S = 1.0
"""A sample of the load may be this old: a snapshot of a large cluster takes long."""
ASKED_FOR = timedelta(days=1)
"""Older requests for approval are ignored."""


class ObservationStore:
    """The latest observation of each source; the only mutable state in this package."""

    def __init__(self, layout: Layout) -> None:
        self.layout = layout
        self._latest = Latest()
        self._before = Before()
        self._newest: tuple[float, Snapshot] | None = None
        """The newest snapshot, and when it was made."""
        self._reloads: dict[str, int] = {}
        self._pool_reads = PoolReads()
        self._history = History()
        self._handovers = Handovers()
        self._lost: Lost = {}
        self._elections = Elections()
        self._stability = Stability()
        self._returns = Returns()
        self._console = ConsoleState()

    def put(self, view: View, at_s: float, every_s: float = 0.0) -> bool:
        """Keep a view seen at a second of the monotonic clock, unless there is a newer one of the same source.

        `every_s` is the longest interval at which the source is read. Returns whether anything has changed, except
        values that change all the time.
        """
        place = source(view)
        before = self._latest.of(place[0]).get(place[1])
        if before and before.at_s > at_s:
            return False
        if isinstance(view, BalancerView):
            was = before.view if before and isinstance(before.view, BalancerView) else None
            view = self._pool_reads.kept(was, view, at_s)
            if was:
                reloaded = _reloaded(was, view)
                self._reloads[view.balancer] = self._reloads.get(view.balancer, 0) + reloaded
                self._lost = kept_lost(self._lost, was, view, reloaded)
                self._lost = drop_outdated(self._lost, was, view, self._latest.of(BalancerView))
        else:
            view = cleaned(view)
        if isinstance(view, HealthView):
            view = self._stability.judged(view, at_s)
        if isinstance(view, MemberView):
            view = self._returns.limit_uptimes(view, at_s)
            self._elections.note(view.itself.term, at_s)
            self._handovers.hear(view, at_s)
        kept = _carried(before.view, view) if before else view
        self._latest.put(place, Observed(kept, at_s, every_s))
        self._history.look(at_s, lambda: self._recent(at_s))
        return before is None or kept != before.view

    def note_console(self, state: ConsoleState) -> None:
        """Note what disturbs this console. Errors counted while it was suspended may be old, so they are ignored."""
        if state.suspended_s and state.suspended_s != self._console.suspended_s:
            self._pool_reads.forget_counters()
        self._console = state

    @property
    def balancers(self) -> dict[str, BalancerView]:
        """The latest view of each load balancer, with rates and faults."""
        return {name: observed.view for name, observed in self._latest.of(BalancerView).items()}

    @property
    def history(self) -> tuple[Sample, ...]:
        """The samples of the last minutes, the oldest first."""
        return self._history.samples

    def snapshot(self, now_s: float, at: datetime) -> Snapshot:
        """The snapshot at a second of the monotonic clock; `at` is the same time of day."""
        snapshot = self._merged(now_s, at)
        return replace(snapshot, load=self._history.load(snapshot))

    def settle(self, places: Collection[PoolPlace]) -> None:
        """Forget the states that these entries lost in a reload, because an operator has set them again."""
        self._lost = {place: admin for place, admin in self._lost.items() if place not in places}

    def _recent(self, now_s: float) -> Snapshot:
        """A snapshot that is at most RECENT_S old."""
        made_s, snapshot = self._newest or (now_s, None)
        return snapshot if snapshot and 0 <= now_s - made_s < RECENT_S else self._merged(now_s, datetime.now(UTC))

    def _merged(self, now_s: float, at: datetime) -> Snapshot:
        elections = self._elections.lately(now_s)
        merged = merge(
            self.layout, self._latest, now_s, at, self._reloads, self._lost, elections, self._before, self._console
        )
        primary = merged.replica_set.primary
        gap_s = self._handovers.gap_s(primary.term) if primary else None
        self._newest = now_s, replace(merged, replica_set=replace(merged.replica_set, gap_s=gap_s))
        return self._newest[1]


class Before(msgspec.Struct):
    """What is used again for the next snapshot, as far as its observations have not changed."""

    nodes: MergedNodes = msgspec.field(default_factory=MergedNodes)
    servers: AppServers = msgspec.field(default_factory=AppServers)


def merge(
    layout: Layout,
    latest: Latest,
    now_s: float,
    at: datetime,
    reloads: Mapping[str, int] | None = None,
    lost: Lost | None = None,
    elections: int = 0,
    before: Before | None = None,
    console: ConsoleState | None = None,
) -> Snapshot:
    """One snapshot of all observations, with findings; old observations count as unknown."""
    seen, before = latest.of, before or Before()
    resolved = _resolved(*(one.view for one in seen(NamesView).values()))
    kept = lease_of(seen(LeaseView).get(""), now_s, layout.stale_after_s)
    members_now, member_nodes = replica_set(layout, _nodes(layout, "member", resolved), seen(MemberView), now_s)
    looks = seen(BalancerView)
    found = pools(_nodes(layout, "app", resolved), entries(looks, lost or {}, now_s, layout.stale_after_s))
    servers = before.servers.merged(layout, seen(HealthView), found, now_s)
    # Spare servers in no pool are not counted; one that is in a pool is a normal server.
    unused = {server.name for server in servers if not server.pools} & {n.name for n in layout.nodes if n.spare}
    hosts = before.nodes.merged(layout, seen(HostView), seen(ServiceView), seen(SizeView), now_s)
    hosts = with_data_disks(hosts, members_now.members)
    unclear = {**member_nodes.unclear, **found.unclear}
    return judged(
        Snapshot(
            cluster=layout.cluster,
            environment=layout.environment,
            at=at,
            app_servers=tuple(server for server in servers if server.name not in unused),
            balancers=balancers(layout, looks, reloads or {}, now_s),
            replica_set=replace(
                members_now, members=explained(members_now.members, hosts), elections_last_minute=elections
            ),
            nodes=tuple(replace(n, unclear=unclear[n.name]) if n.name in unclear else n for n in hosts),
            spare_servers=tuple(server for server in servers if server.name in unused),
            spare_members=spare_members(layout, seen(SpareView), member_nodes, now_s),
            probes=tuple(_merge_probe(probe, now_s, layout.stale_after_s) for _, probe in sorted(seen(Probe).items())),
            console=console or ConsoleState(),
            lease=kept.lease,
            expired_lease=kept.expired,
            lease_reason=kept.reason,
            holds=kept.holds,
            bars=tuple(bar for bar in kept.bars if bar.until > at),
            approvals=tuple(one for one in kept.approvals if at - one.since < ASKED_FOR),
            set_change=kept.set_change,
        )
    )


@once
def _resolved(view: NamesView | None = None) -> Resolved:
    return {host: frozenset(ips) for host, ips in view.addresses} if view else {}


@once
def _nodes(layout: Layout, role: str, resolved: Resolved) -> Nodes:
    return Nodes(layout.role(role), resolved)


def judged(snapshot: Snapshot) -> Snapshot:
    """The same snapshot with both answers on service, its findings and tolerated losses."""
    snapshot = replace(snapshot, service=_judge_service(snapshot))
    return replace(snapshot, tolerates=tolerates(snapshot), findings=diagnose(snapshot))


def _judge_service(snapshot: Snapshot) -> Service:
    if snapshot.console.suspended_s:
        unobserved = Answer(evidence="this console was suspended", pending=True)
        return Service(requests=unobserved, writes=unobserved)
    return Service(requests=judge_requests(snapshot), writes=judge_writes(snapshot))


def _merge_probe(observed: Observed[Probe], now_s: float, stale_after_s: float) -> Probe:
    probe = observed.view
    if observed.stale(now_s, stale_after_s):
        probe = Probe(name=probe.name, balancer=probe.balancer, reason="its last result is too old")
    return replace(probe, age_s=observed.age_s(now_s))


def _carried(before: View, view: View) -> View:
    """After a failed read, keep the previous list of servers, and the previous configuration."""
    if isinstance(view, BalancerView) and isinstance(before, BalancerView) and view.health is not Health.UP:
        return replace(
            view,
            servers=view.servers or before.servers,
            backends=view.backends or before.backends,
            pools=view.pools or before.pools,
            version=view.version or before.version,
            uptime_s=before.uptime_s if view.uptime_s is None else view.uptime_s,
            process_id=before.process_id if view.process_id is None else view.process_id,
        )
    if isinstance(view, LeaseView) and isinstance(before, LeaseView) and view.health is not Health.UP:
        return replace(
            view, holds=before.holds, bars=before.bars, approvals=before.approvals, set_change=before.set_change
        )
    if isinstance(view, MemberView) and isinstance(before, MemberView) and not view.config:
        return replace(
            view,
            config=before.config,
            config_version=before.config_version,
            set_name=view.set_name or before.set_name,
            heartbeat_s=before.heartbeat_s,
            election_timeout_s=before.election_timeout_s,
            names=view.names or before.names,
        )
    return view


def _reloaded(before: BalancerView, view: BalancerView) -> bool:
    if before.process_id is not None and view.process_id is not None and before.process_id != view.process_id:
        return True
    return before.uptime_s is not None and view.uptime_s is not None and view.uptime_s < before.uptime_s
