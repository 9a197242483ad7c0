"""The behaviours of every plugin for services, sizes and virtual addresses of nodes."""

from functools import partial

from console.cli.contract.behaviour import PluginFixture, Suite, expect, poll_until
from console.cluster.snapshot import ServiceState, Size
from console.cluster.views import ServiceView, SizeView
from console.ports.protocols import FailoverPort, ServicePort, SizePort, Verb


class ServiceFixture(PluginFixture, kw_only=True):
    """The running service of a node that may be stopped."""

    tested_plugin: ServicePort
    node: str

    async def restore(self) -> None:
        """Start the service again."""
        await self.tested_plugin.turn("start")

    async def wait_for_state(self, state: ServiceState) -> ServiceView:
        return await poll_until(self.tested_plugin.look, lambda view: view.state is state, f"expected {state}")


SERVICE_SUITE: Suite[ServiceFixture] = Suite("service")


@SERVICE_SUITE.register_behaviour()
async def a_running_service_is_reported_as_running(subject: ServiceFixture) -> None:
    view = await subject.tested_plugin.look()
    expect(view.node == subject.node, f"expected the name {subject.node!r}, got {view.node!r}")
    expect(view.state is ServiceState.RUNNING, f"expected running, got {view.state}: {view.reason}")
    expect(not view.forbidden, f"expected the right to start and stop it: {view.forbidden}")


@SERVICE_SUITE.register_behaviour()
async def the_commands_are_shown_before_they_are_run(subject: ServiceFixture) -> None:
    verbs: tuple[Verb, ...] = ("start", "stop")
    for verb in verbs:
        expect(subject.tested_plugin.command(verb).strip(), f"expected the command of {verb}")


@SERVICE_SUITE.register_behaviour(changes=True)
async def a_stopped_service_is_reported_as_stopped_and_can_be_started_again(subject: ServiceFixture) -> None:
    await subject.tested_plugin.turn("stop")
    await subject.wait_for_state(ServiceState.STOPPED)
    await subject.tested_plugin.turn("start")
    await subject.wait_for_state(ServiceState.RUNNING)


@SERVICE_SUITE.register_behaviour(changes=True)
async def stopping_or_starting_a_service_twice_succeeds(subject: ServiceFixture) -> None:
    steps: tuple[tuple[Verb, ServiceState], ...] = (("stop", ServiceState.STOPPED), ("start", ServiceState.RUNNING))
    for verb, state in steps:
        await subject.tested_plugin.turn(verb)
        await subject.tested_plugin.turn(verb)
        await subject.wait_for_state(state)


class ResizeFixture(PluginFixture, kw_only=True):
    """The size of a node, another valid size, and its service if `live` is false."""

    tested_plugin: SizePort
    node: str
    initial_size: Size
    test_size: Size
    """Another size, with only the fields that can be changed."""
    service: ServicePort | None = None

    async def restore(self) -> None:
        """Restore all changed fields."""
        await self.resize(self.initial_size.only(self.test_size))

    async def resize(self, size: Size) -> None:
        """Resize the node; if `live` is false, between a stop and a start."""
        live = (await self.tested_plugin.look()).live
        if not live and self.service:
            await self.service.turn("stop")
        await self.tested_plugin.resize(size)
        if not live and self.service:
            await self.service.turn("start")

    async def wait_for_size(self, size: Size) -> SizeView:
        def has_size(view: SizeView) -> bool:
            return view.size is not None and view.size.only(size) == size

        return await poll_until(self.tested_plugin.look, has_size, f"expected {size}")


RESIZE_SUITE: Suite[ResizeFixture] = Suite("size")


@RESIZE_SUITE.register_behaviour()
async def the_size_and_the_usage_are_reported(subject: ResizeFixture) -> None:
    view = await subject.tested_plugin.look()
    expect(view.node == subject.node, f"expected the name {subject.node!r}, got {view.node!r}")
    expect(view.size is not None, f"expected a size: {view.reason}")
    expect(view.size != Size(), "expected at least one value")
    expect(not view.forbidden, f"expected the right to resize it: {view.forbidden}")
    valid = view.in_use_bytes is None or view.in_use_bytes >= 0
    expect(valid, f"expected the bytes in use, got {view.in_use_bytes}")
    expect(view.cpus_used is None or view.cpus_used >= 0, f"expected the CPUs in use, got {view.cpus_used}")


@RESIZE_SUITE.register_behaviour()
async def no_resource_size_exceeds_its_maximum(subject: ResizeFixture) -> None:
    view = await subject.tested_plugin.look()
    for name in Size.__struct_fields__:
        value = getattr(view.size, name)
        limit = getattr(view.most, name)
        expect(value is None or limit is None or value <= limit, f"expected {name} of at most {limit}, got {value}")


@RESIZE_SUITE.register_behaviour()
async def the_command_is_shown_before_it_is_run(subject: ResizeFixture) -> None:
    await subject.tested_plugin.look()
    expect(subject.tested_plugin.resize_command(subject.test_size).strip(), "expected the command")


@RESIZE_SUITE.register_behaviour(changes=True)
async def the_size_can_be_changed_and_changed_back(subject: ResizeFixture) -> None:
    await subject.resize(subject.test_size)
    await subject.wait_for_size(subject.test_size)
    before = subject.initial_size.only(subject.test_size)
    await subject.resize(before)
    await subject.wait_for_size(before)


@RESIZE_SUITE.register_behaviour(changes=True)
async def resizing_one_resource_leaves_the_others_unchanged(subject: ResizeFixture) -> None:
    for name, value in subject.test_size.known.items():
        await subject.resize(Size(**{name: value}))
        view = await subject.wait_for_size(Size(**{name: value}))
        for other in Size.__struct_fields__:
            unchanged = getattr(view.size, other) == getattr(subject.initial_size, other)
            expect(other == name or unchanged, f"a change of {name} also changed {other}")
        await subject.restore()


class FailoverFixture(PluginFixture, kw_only=True):
    """A running program for virtual addresses that may be stopped."""

    tested_plugin: FailoverPort

    async def restore(self) -> None:
        """Start the program again."""
        await self.tested_plugin.turn("start")


FAILOVER_SUITE: Suite[FailoverFixture] = Suite("failover")


@FAILOVER_SUITE.register_behaviour()
async def running_failover_has_a_virtual_router_for_each_address(subject: FailoverFixture) -> None:
    view = await subject.tested_plugin.look(thorough=True)
    expect(view.addresses and all(map(view.find_router, view.addresses)), f"expected routers, got {view.describe()}")
    expect(not view.forbidden, f"expected the right to start and stop it: {view.forbidden}")


@FAILOVER_SUITE.register_behaviour(changes=True)
async def stopped_failover_holds_no_address_and_does_not_start_at_boot(subject: FailoverFixture) -> None:
    look = partial(subject.tested_plugin.look, thorough=True)
    await subject.tested_plugin.turn("stop")
    await poll_until(look, lambda view: view.is_stopped_and_disabled, "expected it stopped, without an address")
    await subject.tested_plugin.turn("start")
    await poll_until(look, lambda view: view.is_running and view.starts_at_boot, "expected it running")
