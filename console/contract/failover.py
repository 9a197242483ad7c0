"""The behaviours of every plugin for virtual addresses."""

from functools import partial

from console.cluster.base.immutable import Immutable
from console.contract.behaviour import Suite, expect, poll_until
from console.ports.protocols import FailoverPort


class FailoverFixture(Immutable, kw_only=True):
    """A running program that may be stopped."""

    tested_plugin: FailoverPort

    async def restore(self) -> None:
        """Start it again."""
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
