"""The simulated replica set."""

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import suppress

from console.api import Context, MemberConfig, MemberView, RawDocument, Refused, SpareView, Unclear, difference, to_do
from plugins._shared.mongod_kernels import verify_kernel

from .lease import MemoryLease
from .maintenance import MemoryMaintenance
from .members import MEMBERS, to_member_address, to_member_name
from .views import make_member_view, make_spare_view
from .world import MemoryPort

MemberConfigs = Sequence[MemberConfig]

POLL_INTERVAL_S = 0.5
"""Seconds between observations while nothing changes."""


class MemoryReplicaSet(MemoryMaintenance):
    """Reads and changes the simulated replica set."""

    verify_kernel = staticmethod(verify_kernel)

    def __init__(self, settings: MemoryPort.Settings, context: Context) -> None:
        super().__init__(settings, context)
        self.lease = MemoryLease(self.world.lease_store, lambda: self.world.primary is not None)

    async def follow(self) -> AsyncIterator[MemberView]:
        """Yield all members now, then on each change of the world, or after an interval without changes."""
        changed = self.world.subscribe()
        try:
            while True:
                changed.clear()
                for view in await self.look():
                    yield view
                with suppress(TimeoutError):
                    async with asyncio.timeout(POLL_INTERVAL_S):
                        await changed.wait()
        finally:
            self.world.unsubscribe(changed)

    async def look(self) -> tuple[MemberView, ...]:
        return tuple(make_member_view(self.world, member) for member in dict.fromkeys((*MEMBERS, *self.world.members)))

    @property
    def spares(self) -> tuple[str, ...]:
        return tuple(self.world.spares)

    async def raw(self, node: str) -> tuple[RawDocument, ...]:
        return self.to_raw_documents(make_member_view(self.world, to_member_name(node)))

    async def look_at_spare(self, name: str) -> SpareView:
        return make_spare_view(self.world, name)

    async def step_down(
        self, address: str, *, period_s: int, catch_up_s: int, term: int, follow: Sequence[tuple[str, str]] = ()
    ) -> None:
        """Step down as MongoDB does: refused without a caught-up candidate, else a new Primary in the next term."""
        world = self.world
        world.command_log.append(self.step_down_command(address, period_s=period_s, catch_up_s=catch_up_s))
        if world.primary is None or (to_member_address(world.primary), world.term) != (address, term):
            raise Refused(f"{address} is no longer Primary")
        successor = world.find_successor(world.primary, catch_up_s)
        if successor is None:
            raise Refused("MongoDB refused: No electable secondaries caught up")
        if world.member_commands_take_effect:
            world.freeze_member(world.primary, period_s)
            await world.hand_over_primary(successor)
        self._raise_if_answer_lost(address)

    def step_down_command(
        self, address: str, *, period_s: int, catch_up_s: int, follow: Sequence[tuple[str, str]] = ()
    ) -> str:
        first = [
            f'db.adminCommand({{replSetSyncFrom: "{source}"}})  on {member}, unless it already does'
            for member, source in follow
        ]
        last = f"{{replSetStepDown: {period_s}, secondaryCatchUpPeriodSecs: {catch_up_s}}}"
        return "\n".join([*first, f"db.adminCommand({last})  on {address}"])

    async def reconfigure(
        self, before: MemberConfigs, after: MemberConfigs, *, term: int | None = None, thorough: bool = False
    ) -> None:
        """Reconfigure as MongoDB does; refused without a majority, an electable Primary or the expected members."""
        world = self.world
        world.command_log.append(self.reconfigure_command(before, after))
        if world.primary is None:
            raise Refused("the replica set has no Primary, and only a Primary can change the configuration")
        if term not in (None, world.term):
            raise Refused(f"{to_member_address(world.primary)} is now Primary in term {world.term}, not in term {term}")
        target = self._compute_target(before, after, thorough=thorough)
        if not target:
            return
        primary = next((member for member in target if member.address == to_member_address(world.primary or "")), None)
        if primary is None or not world.has_majority:
            raise Refused(
                "no majority of the members in the new configuration answered the Primary; nothing was changed"
            )
        if not primary.priority:
            raise Refused("the current Primary is not electable in the new configuration")
        if message := find_reconfig_error(world.config, target, explicit=bool(world.write_concern)):
            raise Refused(f"MongoDB refused: {message}")
        self._configure(target)

    def reconfigure_command(self, before: MemberConfigs, after: MemberConfigs) -> str:
        return f"reconfigure: {difference(before, after)}"

    async def force_reconfigure(self, address: str, before: MemberConfigs, after: MemberConfigs) -> None:
        world = self.world
        world.command_log.append(self.force_reconfigure_command(address, before, after))
        if not world.is_up(to_member_name(address)):
            raise Refused(f"cannot read the configuration from {address}")
        if world.primary:
            fix = "use a normal reconfiguration instead of a forced one"
            raise Refused(f"{address} follows a Primary, {to_member_address(world.primary)}: {fix}")
        if target := self._compute_target(before, after):
            self._configure(target)

    def force_reconfigure_command(self, address: str, before: MemberConfigs, after: MemberConfigs) -> str:
        return f"force on {address}: {difference(before, after)}"

    async def freeze(self, address: str, seconds: int) -> None:
        world = self.world
        name = to_member_name(address)
        world.command_log.append(self.freeze_command(address, seconds))
        if name == world.primary:
            raise Refused(f"{address} is Primary or a candidate in an election")
        if not world.is_up(name):
            raise Unclear(f"the connection to {address} was lost after the command was sent")
        if world.member_commands_take_effect:
            world.freeze_member(name, seconds)
        self._raise_if_answer_lost(address)

    def freeze_command(self, address: str, seconds: int) -> str:
        return f"db.adminCommand({{replSetFreeze: {seconds}}})  on {address}"

    def _compute_target(self, before: MemberConfigs, after: MemberConfigs, *, thorough: bool = False) -> MemberConfigs:
        if self.world.reconfig_refusal_reason:
            raise Refused(self.world.reconfig_refusal_reason)
        return to_do(before, after, self.world.config, thorough=thorough)

    def _configure(self, members: MemberConfigs) -> None:
        if self.world.member_commands_take_effect:
            self.world.configure(members)
        self._raise_if_answer_lost("the Primary")

    def _raise_if_answer_lost(self, peer: str) -> None:
        if self.world.loses_member_responses:
            raise Unclear(f"the connection to {peer} was lost after the command was sent")


def find_reconfig_error(current: Sequence[MemberConfig], target: Sequence[MemberConfig], *, explicit: bool) -> str:
    """The error of MongoDB; empty if it accepts the configuration. `explicit`: a default write concern has been set."""
    known = {member.address for member in current}
    # A new voting member gets its vote after the initial sync, through an automatic reconfiguration.
    counted = [member for member in target if member.arbiter or member.address in known]
    if not explicit and _defaults_to_majority(current) != _defaults_to_majority(counted):
        return "the new configuration would change the implicit default write concern"
    electable = sum(member.priority > 0 for member in target)
    psa = sorted(member.arbiter for member in target) == [False, False, True]
    with_data, votes = _count_voters(current)
    if psa and electable > 1 and with_data <= votes // 2:
        return "the secondary of a PSA set must have its vote before it can be elected"
    return ""


def _count_voters(members: Sequence[MemberConfig]) -> tuple[int, int]:
    """Return the number of voters with data, and that of all voters."""
    voters = [member for member in members if member.votes and not member.newly_added]
    return sum(not member.arbiter for member in voters), len(voters)


def _defaults_to_majority(members: Sequence[MemberConfig]) -> bool:
    with_data, votes = _count_voters(members)
    return with_data == votes or with_data > votes // 2 + 1
