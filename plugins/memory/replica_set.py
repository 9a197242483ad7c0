"""The world's replica set."""

import asyncio
from collections.abc import AsyncIterator, Sequence

from console.api import Context, MemberConfig, MemberView, RawDocument, Refused, SpareView, Unclear, difference, to_do

from .lease import MemoryLease
from .members import MEMBERS, SPARES, address_of, name_of
from .views import member_view, spare_view
from .world import Port

Lines = Sequence[MemberConfig]

LOOK_EVERY_S = 0.5
"""Seconds between observations while nothing changes."""
DATA_MEMBERS_OF_PSA = 2


class MemoryReplicaSet(Port):
    """The world's replica set."""

    def __init__(self, settings: Port.Settings, context: Context) -> None:
        super().__init__(settings, context)
        self.lease = MemoryLease(self.world.kept, lambda: self.world.primary is not None)

    async def follow(self) -> AsyncIterator[MemberView]:
        """Yield all members now, then on each change of the world, or after an interval without changes."""
        changed = self.world.follow()
        try:
            while True:
                changed.clear()
                for view in await self.look():
                    yield view
                try:
                    async with asyncio.timeout(LOOK_EVERY_S):
                        await changed.wait()
                except TimeoutError:
                    continue
        finally:
            self.world.unfollow(changed)

    async def look(self) -> tuple[MemberView, ...]:
        return tuple(member_view(self.world, member) for member in dict.fromkeys((*MEMBERS, *self.world.members)))

    @property
    def spares(self) -> tuple[str, ...]:
        return SPARES

    async def raw(self, node: str) -> tuple[RawDocument, ...]:
        return self.document(member_view(self.world, name_of(node) if ":" in node else node))

    async def look_at_spare(self, name: str) -> SpareView:
        return spare_view(self.world, name)

    async def step_down(
        self, address: str, *, period_s: int, catch_up_s: int, term: int, follow: Sequence[tuple[str, str]] = ()
    ) -> None:
        """Step down as MongoDB does: refused without a caught-up candidate, else a new Primary in the next term."""
        here = self.world
        here.commands.append(self.step_down_command(address, period_s=period_s, catch_up_s=catch_up_s))
        if here.primary is None or (address_of(here.primary), here.term) != (address, term):
            raise Refused(f"{address} is no longer Primary")
        successor = here.successor(here.primary, catch_up_s)
        if successor is None:
            raise Refused("MongoDB refused: No electable secondaries caught up")
        if here.step_down_applies:
            here.frozen[here.primary] = period_s
            await here.hand_over(successor)
        if not here.step_down_answers:
            raise Unclear(f"the connection to {address} was lost after the command was sent")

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
        self, before: Lines, after: Lines, *, term: int | None = None, thorough: bool = False
    ) -> None:
        """Reconfigure as MongoDB does; refused without a majority, an electable Primary or the expected lines."""
        here = self.world
        here.commands.append(self.reconfigure_command(before, after))
        if here.primary is None:
            raise Refused("the replica set has no Primary, and only a Primary can change the configuration")
        if term not in (None, here.term):
            raise Refused(f"{address_of(here.primary)} is now Primary in term {here.term}, not in term {term}")
        wanted = self._to_do(before, after, thorough=thorough)
        if not wanted:
            return
        leads = next((line for line in wanted if line.address == address_of(here.primary or "")), None)
        if leads is None or not here.has_majority:
            raise Refused(
                "no majority of the members in the new configuration answered the Primary; nothing was changed"
            )
        if not leads.priority:
            raise Refused("the current Primary is not electable in the new configuration")
        if says := refusal(here.config, wanted, explicit=bool(here.write_concern)):
            raise Refused(f"MongoDB refused: {says}")
        self._configure(wanted)

    def reconfigure_command(self, before: Lines, after: Lines) -> str:
        return f"reconfigure: {difference(before, after)}"

    async def force_reconfigure(self, address: str, before: Lines, after: Lines) -> None:
        here = self.world
        here.commands.append(self.force_reconfigure_command(address, before, after))
        if not here.up(name_of(address)):
            raise Refused(f"cannot read the configuration from {address}")
        if here.primary:
            raise Refused(
                f"{address} follows a Primary, {address_of(here.primary)}: "
                "use a normal reconfiguration instead of a forced one"
            )
        if wanted := self._to_do(before, after):
            self._configure(wanted)

    def force_reconfigure_command(self, address: str, before: Lines, after: Lines) -> str:
        return f"force on {address}: {difference(before, after)}"

    async def freeze(self, address: str, seconds: int) -> None:
        """Freeze a member; this never ends, because time does not pass in the world."""
        here, name = self.world, name_of(address)
        here.commands.append(self.freeze_command(address, seconds))
        if name == here.primary:
            raise Refused(f"{address} is Primary or a candidate in an election")
        if not here.up(name):
            raise Unclear(f"the connection to {address} was lost after the command was sent")
        if here.set_applies:
            here.frozen.pop(name, None)
            here.frozen |= {name: seconds} if seconds else {}
        self._answer(address)

    def freeze_command(self, address: str, seconds: int) -> str:
        return f"db.adminCommand({{replSetFreeze: {seconds}}})  on {address}"

    def _to_do(self, before: Lines, after: Lines, *, thorough: bool = False) -> Lines:
        if self.world.set_refuses:
            raise Refused(self.world.set_refuses)
        return to_do(before, after, self.world.config, thorough=thorough)

    def _configure(self, lines: Lines) -> None:
        if self.world.set_applies:
            self.world.configure(lines)
        self._answer("the Primary")

    def _answer(self, who: str) -> None:
        if self.world.set_loses_answers:
            raise Unclear(f"the connection to {who} was lost after it was sent")


def refusal(now: Sequence[MemberConfig], wanted: Sequence[MemberConfig], *, explicit: bool) -> str:
    """The error of MongoDB; empty if it accepts the configuration. `explicit`: a default write concern has been set."""
    known = {line.address for line in now}
    # A new voting member gets its vote after the initial sync, through an automatic reconfiguration.
    counted = [line for line in wanted if line.arbiter or line.address in known]
    if not explicit and _majority_by_default(now) != _majority_by_default(counted):
        return "the new configuration would change the implicit default write concern"
    electable = sum(line.priority > 0 for line in wanted)
    psa = len(wanted) == DATA_MEMBERS_OF_PSA + 1 and sum(not line.arbiter for line in wanted) == DATA_MEMBERS_OF_PSA
    with_data, votes = _voters(now)
    if psa and electable > 1 and with_data <= votes // 2:
        return "the secondary of a PSA set must have its vote before it can be elected"
    return ""


def _voters(lines: Sequence[MemberConfig]) -> tuple[int, int]:
    """(voters with data, all voters)."""
    voters = [line for line in lines if line.votes and not line.newly_added]
    return sum(not line.arbiter for line in voters), len(voters)


def _majority_by_default(lines: Sequence[MemberConfig]) -> bool:
    with_data, votes = _voters(lines)
    return with_data == votes or with_data > votes // 2 + 1
