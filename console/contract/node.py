"""The behaviours of every plugin for services and sizes of nodes."""

from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import ServiceState, Size
from console.cluster.views import ServiceView, SizeView
from console.contract.behaviour import Suite, expect, within
from console.ports.protocols import ServicePort, SizePort, Verb


class ServiceSubject(Immutable, kw_only=True):
    """The running service of a node that may be stopped."""

    port: ServicePort
    node: str

    async def restore(self) -> None:
        """Start the service again."""
        await self.port.turn("start")

    async def seen(self, state: ServiceState) -> ServiceView:
        """Wait for this state."""
        return await within(self.port.look, lambda view: view.state is state, f"expected {state}")


SERVICE: Suite[ServiceSubject] = Suite("service")


@SERVICE.behaviour()
async def a_running_service_is_reported_as_running(subject: ServiceSubject) -> None:
    view = await subject.port.look()
    expect(view.node == subject.node, f"expected the name {subject.node!r}, got {view.node!r}")
    expect(view.state is ServiceState.RUNNING, f"expected running, got {view.state}: {view.reason}")
    expect(not view.forbidden, f"expected the right to start and stop it: {view.forbidden}")


@SERVICE.behaviour()
async def the_commands_are_shown_before_they_are_run(subject: ServiceSubject) -> None:
    verbs: tuple[Verb, ...] = ("start", "stop")
    for verb in verbs:
        expect(subject.port.command(verb).strip(), f"expected the command of {verb}")


@SERVICE.behaviour(changes=True)
async def a_stopped_service_is_reported_as_stopped_and_can_be_started_again(subject: ServiceSubject) -> None:
    await subject.port.turn("stop")
    await subject.seen(ServiceState.STOPPED)
    await subject.port.turn("start")
    await subject.seen(ServiceState.RUNNING)


@SERVICE.behaviour(changes=True)
async def stopping_or_starting_a_service_twice_succeeds(subject: ServiceSubject) -> None:
    turns: tuple[tuple[Verb, ServiceState], ...] = (("stop", ServiceState.STOPPED), ("start", ServiceState.RUNNING))
    for verb, state in turns:
        await subject.port.turn(verb)
        await subject.port.turn(verb)
        await subject.seen(state)


class SizeSubject(Immutable, kw_only=True):
    """The size of a node, another valid size, and its service if `live` is false."""

    port: SizePort
    node: str
    before: Size
    """The original size."""
    other: Size
    """Another size, with only the fields that can be changed."""
    service: ServicePort | None = None

    async def restore(self) -> None:
        """Restore all changed fields."""
        await self.become(self.before.only(self.other))

    async def become(self, size: Size) -> None:
        """Resize the node; if `live` is false, between a stop and a start."""
        live = (await self.port.look()).live
        if not live and self.service:
            await self.service.turn("stop")
        await self.port.resize(size)
        if not live and self.service:
            await self.service.turn("start")

    async def seen(self, size: Size) -> SizeView:
        """Wait for these values."""

        def as_asked(view: SizeView) -> bool:
            return view.size is not None and view.size.only(size) == size

        return await within(self.port.look, as_asked, f"expected {size}")


SIZE: Suite[SizeSubject] = Suite("size")


@SIZE.behaviour()
async def the_size_and_the_usage_are_reported(subject: SizeSubject) -> None:
    view = await subject.port.look()
    expect(view.node == subject.node, f"expected the name {subject.node!r}, got {view.node!r}")
    expect(view.size is not None, f"expected a size: {view.reason}")
    expect(view.size != Size(), "expected at least one value")
    expect(not view.forbidden, f"expected the right to resize it: {view.forbidden}")
    within_it = view.in_use_bytes is None or view.in_use_bytes >= 0
    expect(within_it, f"expected the bytes in use, got {view.in_use_bytes}")
    expect(view.cpus_used is None or view.cpus_used >= 0, f"expected the CPUs in use, got {view.cpus_used}")


@SIZE.behaviour()
async def no_value_exceeds_its_maximum(subject: SizeSubject) -> None:
    view = await subject.port.look()
    for name in Size.__struct_fields__:
        now, most = getattr(view.size, name), getattr(view.most, name)
        expect(now is None or most is None or now <= most, f"expected {name} of at most {most}, got {now}")


@SIZE.behaviour()
async def the_command_is_shown_before_it_is_run(subject: SizeSubject) -> None:
    await subject.port.look()
    expect(subject.port.resize_command(subject.other).strip(), "expected the command")


@SIZE.behaviour(changes=True)
async def the_size_can_be_changed_and_changed_back(subject: SizeSubject) -> None:
    await subject.become(subject.other)
    await subject.seen(subject.other)
    before = subject.before.only(subject.other)
    await subject.become(before)
    await subject.seen(before)


@SIZE.behaviour(changes=True)
async def other_values_are_not_changed(subject: SizeSubject) -> None:
    for name, value in subject.other.known.items():
        await subject.become(Size(**{name: value}))
        view = await subject.seen(Size(**{name: value}))
        for other in Size.__struct_fields__:
            if other != name:
                expect(
                    getattr(view.size, other) == getattr(subject.before, other),
                    f"a change of {name} also changed {other}",
                )
        await subject.restore()
