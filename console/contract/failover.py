"""The behaviours of every plugin for virtual addresses."""

from functools import partial

from console.cluster.base.immutable import Immutable
from console.contract.behaviour import Suite, expect, poll_until
from console.ports.protocols import FailoverPort


class FailoverFixture(Immutable, kw_only=True):
    """A running program that may be stopped."""

    port: FailoverPort

    async def restore(self) -> None:
        """Start it again."""
        await self.port.turn("start")


FAILOVER_SUITE: Suite[FailoverFixture] = Suite("failover")


@FAILOVER_SUITE.register_behaviour()
async def a_running_program_has_a_router_for_each_address(subject: FailoverFixture) -> None:
    view = await subject.port.look(thorough=True)
    expect(view.addresses and all(map(view.find_router, view.addresses)), f"expected routers, got {view.describe()}")
    expect(not view.forbidden, f"expected the right to start and stop it: {view.forbidden}")


@FAILOVER_SUITE.register_behaviour(changes=True)
async def a_stopped_program_has_no_address_and_does_not_start_at_boot(subject: FailoverFixture) -> None:
    look = partial(subject.port.look, thorough=True)
    await subject.port.turn("stop")
    await poll_until(look, lambda view: view.is_withdrawn, "expected it stopped, without an address")
    await subject.port.turn("start")
    await poll_until(look, lambda view: view.is_running and view.starts_at_boot, "expected it running")
