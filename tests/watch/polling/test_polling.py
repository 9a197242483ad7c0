"""How often sources are read, and when their changes are published."""

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import aclosing, suppress
from copy import replace
from functools import partial
from types import SimpleNamespace
from typing import cast

import pytest

from console.base.values.freshness import NOT_READ_YET_REASON
from console.cluster.layout import Layout, NodeLine
from console.cluster.merging.observation_store import ObservationStore
from console.cluster.observed import STALE_AFTER_INTERVALS
from console.cluster.snapshot import Admin, Health, PoolMember
from console.cluster.views import BalancerView, HealthView, MemberView, View
from console.config.clusterfile import WatchTable
from console.watch.instances.plugin_instances import PluginInstances
from console.watch.polling import polling as watching
from console.watch.polling import publisher, schedule
from console.watch.polling.attention import IDLE_AFTER_S, BalancerCheckTracker
from console.watch.polling.pace import AdaptiveInterval, strip_measurements
from console.watch.polling.polling import Poller
from console.watch.polling.source import HEALTH_BACKOFF_FACTOR, PolledSource
from tests.cluster.pictures import calm, with_member

pytestmark = pytest.mark.virtual_time

LAYOUT = Layout(
    cluster="small",
    nodes=(
        NodeLine(name="app1", address="10.0.0.1", roles=("app",), port=80),
        NodeLine(name="app2", address="10.0.0.2", roles=("app",), port=80, spare=True),
    ),
)
RARELY = WatchTable(health_s=1000.0, balancers_s=1000.0, stale_after_s=5000.0)


def entry(check: Health = Health.UP, sessions: int = 0) -> PoolMember:
    return PoolMember(
        balancer="lb1",
        backend="app",
        server="app1",
        admin=Admin.READY,
        check=check,
        check_says="",
        weight=1,
        sessions=sessions,
        queue=0,
        address="10.0.0.1:80",
    )


class Balancer:
    """A load balancer with one server, whose entry a test sets."""

    def __init__(self) -> None:
        self.entry = entry()

    async def look(self) -> BalancerView:
        return BalancerView(balancer="lb1", health=Health.UP, backends=("app",), servers=(self.entry,))

    async def close(self) -> None:
        """Nothing to close."""


class Check:
    """A health check that counts its reads."""

    def __init__(self) -> None:
        self.servers: list[str] = []
        self.asked = asyncio.Event()

    async def look(self, server: str, address: str, port: int | None) -> HealthView:
        self.servers.append(server)
        self.asked.set()
        return HealthView(server=server, health=Health.UP)

    async def close(self) -> None:
        """Nothing to close."""


async def test_a_state_is_published_at_once_and_numbers_later() -> None:
    balancer = Balancer()
    async with Poller(
        PluginInstances(balancers={"lb1": balancer}, shell_name_by_node={}), ObservationStore(LAYOUT), RARELY
    ) as watch:
        await watch.refresh()
        snapshots = watch.follow()
        await anext(snapshots)
        following = asyncio.ensure_future(anext(snapshots))
        balancer.entry = entry(sessions=7)
        assert (await watch.refresh()).app_servers[0].sessions == 7
        balancer.entry = entry(Health.DOWN, sessions=8)
        await watch.refresh()
        snapshot = await asyncio.wait_for(following, publisher.METRICS_INTERVAL_S / 2)
        assert snapshot.app_servers[0].entries[0].sessions == 8
        await snapshots.aclose()


async def test_a_change_does_not_wait_for_the_pause_after_a_single_earlier_one(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(publisher, "PUBLISH_PAUSE_S_PER_CPU_S", 10**9)
    monkeypatch.setattr(publisher, "METRICS_INTERVAL_S", 10**9)
    watch = Poller(PluginInstances(balancers={}, shell_name_by_node={}), ObservationStore(LAYOUT), RARELY)
    async with aclosing(watch.follow()) as snapshots:
        await anext(snapshots)
        for health in (Health.UP, Health.DOWN):
            await watch._intake.put(HealthView(server="app1", health=health), asyncio.get_running_loop().time())
            snapshot = await asyncio.wait_for(anext(snapshots), publisher.MAX_PUBLISH_PAUSE_S / 2)
            assert snapshot.app_servers[0].health is health


async def test_a_changed_check_of_a_load_balancer_repeats_the_health_check_of_that_server() -> None:
    balancer, check = Balancer(), Check()
    plugins = PluginInstances(balancers={"lb1": balancer}, shell_name_by_node={}, health=check)
    paces = WatchTable(health_s=1000.0, balancers_s=0.05)
    async with Poller(plugins, ObservationStore(LAYOUT), paces) as watch:
        await watch.refresh()
        snapshots = watch.follow()
        await anext(snapshots)
        check.servers.clear()
        check.asked.clear()
        balancer.entry = entry(Health.DOWN)
        await anext(snapshots)
        await check.asked.wait()
        assert check.servers == ["app1"]
        await snapshots.aclose()


async def test_old_data_is_read_again_as_soon_as_a_change_is_planned(monkeypatch: pytest.MonkeyPatch) -> None:
    check = Check()
    async with Poller(
        PluginInstances(balancers={}, shell_name_by_node={}, health=check), ObservationStore(LAYOUT), RARELY
    ) as watch:
        await watch.refresh()
        check.servers.clear()
        check.asked.clear()
        watch.record_planning("app1")
        await asyncio.sleep(0.05)
        assert check.servers == []  # it is fresh
        now_s = watching.time.monotonic
        monkeypatch.setattr(watching.time, "monotonic", lambda: now_s() + 1500.0)
        watch.record_planning("app1")
        await check.asked.wait()


class ReplicaSet:
    """A replica set without members that notes the kind of each read."""

    def __init__(self) -> None:
        self.reads: list[str] = []

    async def look(self) -> tuple[MemberView, ...]:
        self.reads.append("everything")
        return ()

    async def look_at_states(self) -> tuple[MemberView, ...]:
        self.reads.append("states")
        return ()

    async def follow(self) -> AsyncIterator[MemberView]:
        for view in await asyncio.Future[list[MemberView]]():
            yield view

    async def close(self) -> None:
        """Nothing to close."""


@pytest.mark.parametrize(
    ("nodes", "planned_node", "read"),
    [
        (["app1"], "", "states"),
        ([], "app1", "states"),
        ([], "", "everything"),
        (["both"], "", "everything"),
        (["app1"], "both", "everything"),
        (["unlisted:27017"], "", "everything"),
    ],
)
async def test_the_states_of_the_members_are_enough_only_if_no_member_is_changed(
    nodes: list[str], planned_node: str, read: str
) -> None:
    replica_set = ReplicaSet()
    both = NodeLine(name="both", address="10.0.0.3", roles=("app", "member"))
    store = ObservationStore(Layout(cluster="small", nodes=(*LAYOUT.nodes, both)))
    plugins = PluginInstances(balancers={}, shell_name_by_node={}, replica_set=replica_set)
    async with Poller(plugins, store, RARELY) as watch:
        if planned_node:
            watch.record_planning(planned_node)
        await watch.refresh(background=False, nodes=nodes)
    assert set(replica_set.reads) == {read}


@pytest.mark.parametrize(
    ("checks", "suffice"),
    [
        ([Health.UP], True),
        ([Health.UP, Health.UNKNOWN], True),
        ([Health.UP, Health.DOWN], False),
        ([Health.UNKNOWN], False),
        ([], False),
    ],
)
def test_only_a_passed_check_of_a_load_balancer_replaces_health_checks(checks: Sequence[Health], suffice: bool) -> None:
    snapshot = ObservationStore(LAYOUT).make_snapshot(0.0, watching.datetime.now(watching.UTC))
    [server] = snapshot.app_servers
    known = BalancerCheckTracker()
    changed = known.update(
        replace(snapshot, app_servers=(replace(server, entries=tuple(entry(check) for check in checks)),))
    )
    assert list(changed) == []
    assert known.is_checked_by_balancer("app1") is suffice
    assert known.is_checked_by_balancer("app2")  # a spare without clients


@pytest.mark.real_time
def test_a_source_is_read_less_often_while_nothing_changes(monkeypatch: pytest.MonkeyPatch) -> None:
    now_s = [0.0]
    monkeypatch.setattr("console.watch.polling.pace.time.monotonic", lambda: now_s[0])
    pace = AdaptiveInterval(1.0, 2.0)
    assert pace.interval_s == 1.0
    now_s[0] = 60.0
    assert pace.interval_s == 2.0
    pace.record_change()
    assert pace.interval_s == 1.0


@pytest.mark.parametrize(("server", "same"), [(entry(sessions=5), True), (entry(Health.DOWN), False)])
def test_sessions_are_no_state(server: PoolMember, same: bool) -> None:
    def view(one: PoolMember) -> View:
        return BalancerView(balancer="lb1", health=Health.UP, servers=(one,))

    assert (strip_measurements(view(server)) == strip_measurements(view(entry()))) is same


async def test_a_shorter_interval_also_shortens_a_wait_that_has_begun() -> None:
    interval_s, reads = 3600.0, 0

    async def look() -> View:
        nonlocal reads
        reads += 1
        return HealthView(server="app1", health=Health.UP)

    source = PolledSource(look, HealthView(server="app1", health=Health.UNKNOWN), AdaptiveInterval(1.0, 1.0))
    async with aclosing(source.poll(lambda _: interval_s)) as views:
        await anext(views)
        second = asyncio.ensure_future(anext(views))
        await asyncio.sleep(0.05)
        assert reads == 1
        interval_s = 0.0
        source.reschedule()
        await asyncio.wait_for(second, 30)
    assert reads == 2


@pytest.mark.parametrize("down_at_the_start", [True, False])
async def test_the_service_of_a_member_that_fails_is_read_at_once(
    monkeypatch: pytest.MonkeyPatch, down_at_the_start: bool
) -> None:
    unread = with_member(calm(), "db1", health=Health.UNKNOWN, reason=NOT_READ_YET_REASON)
    failed = with_member(calm(), "db2", health=Health.DOWN)
    snapshots = [failed] if down_at_the_start else [unread, calm(), failed]
    watch = Poller(PluginInstances(balancers={}, shell_name_by_node={}), ObservationStore(LAYOUT), RARELY)
    reads: list[str] = []
    watch._sources.all = [  # services of two nodes
        cast("PolledSource", SimpleNamespace(node=name, server="", request_read=partial(reads.append, name)))
        for name in ("db1", "db2")
    ]
    monkeypatch.setattr(watch, "snapshot", iter(snapshots).__next__)
    async with aclosing(watch.follow()) as found:
        for _ in snapshots:
            assert reads == []
            await anext(found)
    assert reads == ["db2"]


@pytest.mark.real_time
def test_less_is_read_while_nothing_needs_attention(monkeypatch: pytest.MonkeyPatch) -> None:
    now_s = [1000.0]
    monkeypatch.setattr("console.watch.polling.attention.time.monotonic", lambda: now_s[0])
    watch = Poller(PluginInstances(balancers={}, shell_name_by_node={}), ObservationStore(LAYOUT), RARELY)
    source = cast(
        "PolledSource", SimpleNamespace(node="", server="", background=False, pace=AdaptiveInterval(2.0, 2.0))
    )
    now_s[0] += IDLE_AFTER_S - 1
    assert (watch.metrics_interval_s, watch._schedule.get_interval_s(source)) == (1.0, 2.0)
    now_s[0] += 1
    assert (watch.metrics_interval_s, watch._schedule.get_interval_s(source)) == (5.0, 3.0)
    watch.record_user_activity()
    assert (watch.metrics_interval_s, watch._schedule.get_interval_s(source)) == (1.0, 2.0)


def test_a_late_answer_is_not_too_old_while_nothing_needs_attention() -> None:
    paces, jitter, deadline_s = WatchTable(), 1.1, 2.0
    calm_s = paces.health_s * HEALTH_BACKOFF_FACTOR
    oldest_s = calm_s * schedule.IDLE_INTERVAL_FACTOR * jitter + deadline_s
    assert oldest_s < max(paces.stale_after_s, STALE_AFTER_INTERVALS * calm_s)


async def test_a_change_needs_attention(monkeypatch: pytest.MonkeyPatch) -> None:
    now_s = [1000.0]
    monkeypatch.setattr("console.watch.polling.attention.time.monotonic", lambda: now_s[0])
    watch = Poller(PluginInstances(balancers={}, shell_name_by_node={}), ObservationStore(LAYOUT), RARELY)
    await watch._intake.put(HealthView(server="app1", health=Health.UP), 1.0)
    now_s[0] += IDLE_AFTER_S
    await watch._intake.put(HealthView(server="app1", health=Health.UP), 2.0)
    assert watch.metrics_interval_s == 5.0
    await watch._intake.put(HealthView(server="app1", health=Health.DOWN, reason="refused"), 3.0)
    assert watch.metrics_interval_s == 1.0


async def test_a_critical_finding_needs_attention() -> None:
    balancer = Balancer()
    balancer.entry = entry(Health.DOWN)  # no server is in service
    async with Poller(
        PluginInstances(balancers={"lb1": balancer}, shell_name_by_node={}), ObservationStore(LAYOUT), RARELY
    ) as watch:
        await watch.refresh()
        watch._activity._last_activity_s = float("-inf")
        assert watch._activity.is_idle
        snapshots = watch.follow()
        await anext(snapshots)
        following = asyncio.ensure_future(anext(snapshots))
        async with asyncio.timeout(30):
            while watch._activity.is_idle:  # noqa: ASYNC110 - it sets no event
                await asyncio.sleep(0.01)
        following.cancel()


async def test_a_replaced_plugin_is_no_longer_read_although_it_loses_a_cancellation() -> None:
    class SlowCheck(Check):
        async def look(self, server: str, address: str, port: int | None) -> HealthView:
            if not self.asked.is_set():
                self.asked.set()
                with suppress(asyncio.CancelledError):
                    await asyncio.sleep(10)
            return await super().look(server, address, port)

    former, intervals = SlowCheck(), WatchTable()
    async with Poller(
        PluginInstances(balancers={}, shell_name_by_node={}, health=former), ObservationStore(LAYOUT), intervals
    ) as poller:
        await former.asked.wait()
        async with poller.pause():
            plugins = PluginInstances(balancers={}, shell_name_by_node={}, health=Check())
            poller.switch_plugins(plugins, ObservationStore(LAYOUT), intervals)
        former.servers.clear()
        await asyncio.sleep(30)
        assert former.servers == []
