"""Changes of one load balancer as a whole."""

from collections.abc import Iterator
from functools import partial, reduce

from msgspec import field
from msgspec.structs import replace

from console.base.system.waiting import wait_until
from console.base.values.immutable import Immutable, Uncompared
from console.base.values.text import join_names
from console.change.operations.balancers.checks import check_standby, list_successor_balancers, may_peer_serve
from console.change.operations.balancers.pool_state import (
    NO_MISSED_CHANGES,
    DisabledServer,
    MissedChanges,
    explain_balancer_not_ready,
    list_restore_operations,
    make_balancer_view,
)
from console.change.values.evaluation import evaluate_checks
from console.change.values.operation import Operation
from console.change.values.plan import Check
from console.change.values.proof import Proof
from console.cluster.prediction import replace_named
from console.cluster.routing.virtual_addresses import find_failover_status, list_virtual_addresses
from console.cluster.snapshot import AppServer, Health, ServiceState, Snapshot
from console.cluster.snapshot.failover import FailoverStatus
from console.cluster.views import BalancerView
from console.ports.capabilities import mark_unsupported_backends
from console.ports.protocols import Refused, Unclear, Verb
from console.watch.inspection.balancer_reload import BalancerReloader
from console.watch.instances.plugin_instances import PluginInstances

WAIT_TIMEOUT_S = 10.0
"""The time limit for a new process to answer, and for its first health checks."""
POLL_INTERVAL_S = 0.1


class RestorePools(Immutable, Operation, tag="RestorePools"):
    """Give a load balancer the states, weights and servers that another one has at that moment.

    They are not stored in the plan, because operators may change them before an interrupted run is resumed.
    """

    causes_election = False
    balancer: str
    source_balancer: str = field(name="source")
    disabled_servers: tuple[DisabledServer, ...] = field(name="closed")
    """What stays out of service if there is no source, or if it cannot be read."""
    missed_changes: Uncompared[MissedChanges] = NO_MISSED_CHANGES

    @property
    def changed_balancers(self) -> tuple[str, ...]:
        return (self.balancer,)

    async def apply(self, plugins: PluginInstances) -> None:
        target, source = await self.read_balancer_views(plugins)
        if target.health is not Health.UP:
            raise Refused(f"cannot read the backends of {self.balancer}: {target.reason}")
        for change in self.list_changes(target, source):
            await change.apply(plugins)

    def list_changes(self, target: BalancerView, source: BalancerView | None) -> list[Operation]:
        return list_restore_operations(target, source, self.disabled_servers, self.missed_changes)

    async def read_balancer_views(self, plugins: PluginInstances) -> tuple[BalancerView, BalancerView | None]:
        target = await _read(plugins, self.balancer)
        return target, await _read(plugins, self.source_balancer) if self.source_balancer else None

    def format_command(self, plugins: PluginInstances) -> str:
        closed = join_names(map(str, self.disabled_servers))
        if not self.source_balancer:
            return f"{self.balancer}: keep {closed if self.disabled_servers else 'the present states'}"
        command = f"{self.balancer}: set states, weights and servers as on {self.source_balancer}"
        return f"{command} ({closed})" if self.disabled_servers else command

    def predict_snapshot(self, snapshot: Snapshot) -> Snapshot:
        target = make_balancer_view(snapshot, self.balancer)
        source = snapshot.find_balancer(self.source_balancer)
        if source and (own := snapshot.find_balancer(self.balancer)) and own.writable is None:  # it was stopped
            balancers = replace_named(snapshot.balancers, own.name, writable=source.writable)
            snapshot = replace(snapshot, balancers=balancers)
        if target.servers or source is None:
            source_view = make_balancer_view(snapshot, self.source_balancer)
            changes = self.list_changes(target, source_view)
            return reduce(lambda before, change: change.predict_snapshot(before), changes, snapshot)

        def copy_entries(server: AppServer) -> AppServer:  # this console has never read its pools
            copies = (replace(e, balancer=self.balancer) for e in server.entries if e.balancer == self.source_balancer)
            return replace(server, entries=(*server.entries, *copies))

        balancers = replace_named(snapshot.balancers, self.balancer, pools=source.pools)
        return replace(snapshot, balancers=balancers, app_servers=tuple(map(copy_entries, snapshot.app_servers)))

    def make_recheck_proof(self, proof: Proof) -> None:
        return None


class StartOrStopFailoverService(Immutable, Operation, tag="ControlFailover"):
    """Let a host give up its virtual addresses and take none, also after a reboot; or end that."""

    causes_election = False
    moves_virtual_address = True
    node: str
    verb: Verb
    pool_restore: RestorePools | None = field(name="preparation", default=None)
    """The restore of the pools that comes first, in a rollback.

    A rollback has no precondition, so it is refused unless the load balancer can serve after this restore.
    """

    @property
    def started_failover(self) -> str | None:
        return self.node if self.verb == "start" else None

    @property
    def stopped_failover(self) -> str | None:
        return self.node if self.verb == "stop" else None

    @property
    def used_machine(self) -> str | None:
        return self.node

    @property
    def changed_balancers(self) -> tuple[str, ...]:
        return self.pool_restore.changed_balancers if self.pool_restore else ()

    async def apply(self, plugins: PluginInstances) -> None:
        if self.pool_restore:
            await self.pool_restore.apply(plugins)
            views = await wait_until(
                partial(self.pool_restore.read_balancer_views, plugins),
                WAIT_TIMEOUT_S,
                holds=lambda views: not explain_balancer_not_ready(*views),
                interval_s=POLL_INTERVAL_S,
            )
            if problem := explain_balancer_not_ready(*views):
                raise Refused(f"{self.node} must not get clients: {problem}")
        await plugins.get_failover_plugin(self.node).turn(self.verb)

    def format_command(self, plugins: PluginInstances) -> str:
        command = f"{self.node}: {plugins.get_failover_plugin(self.node).command(self.verb)}"
        return f"{self.pool_restore.format_command(plugins)}\n{command}" if self.pool_restore else command

    def predict_snapshot(self, snapshot: Snapshot) -> Snapshot:
        own = find_failover_status(snapshot, self.node)
        starts = self.verb == "start"
        if own is None:
            return snapshot
        peers = (host for shared in list_virtual_addresses(snapshot, self.node) for host in shared.hosts)
        routers = own.routers or next((host.routers for host in peers if host.routers), ())
        if starts:  # a new process runs its checks again
            routers = tuple(replace(router, effective_priority=None, failing_checks=()) for router in routers)
        state = ServiceState.RUNNING if starts else ServiceState.STOPPED
        reason = "its priorities are not known yet" if starts and not routers else ""
        host = replace(own, state=state, reason=reason, starts_at_boot=starts, routers=routers)
        snapshot = _with_host(snapshot, host)
        for address in own.addresses:
            snapshot = _predict_election(snapshot, address)
        return snapshot

    def find_rejoin_problem(self, snapshot: Snapshot) -> str:
        return evaluate_checks(check_rejoin(snapshot, self.node, self.pool_restore), success="").message

    def make_recheck_proof(self, proof: Proof) -> None:
        return None


class ReloadBalancer(Immutable, Operation, tag="ReloadBalancer"):
    """Test the configuration, load it, and take servers out of service again without any delay."""

    causes_election = False
    balancer: str
    disabled_servers: tuple[DisabledServer, ...] = field(name="closed")

    @property
    def reloaded_service(self) -> str:
        return self.balancer

    @property
    def changed_balancers(self) -> tuple[str, ...]:
        return (self.balancer,)

    async def apply(self, plugins: PluginInstances) -> None:
        reload = BalancerReloader(plugins)
        name = self.balancer
        await reload.check_configuration(name)
        old_worker = get_worker_id(await _read(plugins, name))
        await reload.get_service(name).reload()

        async def has_new_worker() -> bool:
            return get_worker_id(await _read(plugins, name)) not in (None, old_worker)

        if not await wait_until(has_new_worker, WAIT_TIMEOUT_S, interval_s=POLL_INTERVAL_S):
            raise Unclear(f"{name} has no new process {WAIT_TIMEOUT_S:g} s after the reload: see `logs {name}`")
        try:
            await RestorePools(name, "", self.disabled_servers).apply(plugins)
        except Refused as refusal:
            raise Unclear(f"{name} was reloaded, but: {refusal}") from None

    def format_command(self, plugins: PluginInstances) -> str:
        return f"{self.balancer}: {BalancerReloader(plugins).get_service(self.balancer).reload_command()}"

    def predict_snapshot(self, snapshot: Snapshot) -> Snapshot:
        balancers = (replace(b, reloads=b.reloads + (b.name == self.balancer)) for b in snapshot.balancers)
        return replace(snapshot, balancers=tuple(balancers))


def get_worker_id(view: BalancerView) -> int | None:
    """A number that each reload changes; None if it is unknown."""
    return (view.facts.worker_id or view.process_id) if view.health is Health.UP else None


async def _read(plugins: PluginInstances, name: str) -> BalancerView:
    port = plugins.get_balancer(name)
    return mark_unsupported_backends(port, await port.look())


def _predict_election(snapshot: Snapshot, address: str) -> Snapshot:
    [shared] = (shared for shared in list_virtual_addresses(snapshot) if shared.address == address)
    able = {
        host.node: router for host in shared.hosts if (router := host.find_router(address)) and router.can_become_master
    }
    holders = [name for name in shared.holders if name in able]
    rivals = [*holders, *(name for name, router in able.items() if router.preempts or not holders)]
    winner = max(rivals, key=lambda name: able[name].current_priority, default="")
    for host in shared.hosts:
        held = (a for a in host.addresses if (host.node == winner if a == address else a in host.held_addresses))
        snapshot = _with_host(snapshot, replace(host, held_addresses=tuple(held)))
    return snapshot


def _with_host(snapshot: Snapshot, host: FailoverStatus) -> Snapshot:
    return replace(snapshot, balancers=replace_named(snapshot.balancers, host.node, failover=host))


def check_rejoin(snapshot: Snapshot, name: str, restore: RestorePools | None) -> Iterator[Check]:
    """Check that the load balancer may take addresses again.

    There is no check while it is not ready and its pools are still to be restored, because that may end the fault.
    """
    if restore:
        views = make_balancer_view(snapshot, name), make_balancer_view(snapshot, restore.source_balancer)
        if explain_balancer_not_ready(*views) and restore.list_changes(*views):
            return
    if list_successor_balancers(snapshot, name) or may_peer_serve(snapshot, name):
        yield from check_standby(snapshot, name)
