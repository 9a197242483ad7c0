"""The behaviours of every replica set plugin."""

import asyncio
from collections.abc import Sequence
from typing import Protocol, cast

from msgspec.structs import replace

from console.cluster.base.immutable import Immutable
from console.cluster.configuration import difference
from console.cluster.snapshot import Health, MemberState
from console.cluster.views import MemberConfig, MemberView
from console.contract.behaviour import Suite, expect, expect_raw_output, refused, within
from console.ports.protocols import ExplainsLog, Freezes, Reconfigures, ReplicaSetPort, StepsDown, TellsRaw

FOLLOWED_WITHIN_S = 10.0


class _Able(ReplicaSetPort, StepsDown, Reconfigures, Freezes, Protocol):
    """A replica set with every capability; a behaviour declares those that it uses."""


class ReplicaSetSubject(Immutable, kw_only=True):
    """A replica set with a Primary and two healthy secondaries; the Primary may change."""

    port: ReplicaSetPort

    @property
    def able(self) -> _Able:
        """The plugin, typed with all capabilities."""
        return cast(_Able, self.port)

    async def restore(self) -> None:
        """Nothing to restore: each test restores its changes, except for the choice of the Primary."""

    async def primary(self) -> MemberView:
        """The member that accepts writes."""
        leading = [view for view in await self.port.look() if view.itself.writable]
        expect(len(leading) == 1, f"expected one Primary, got {[view.address for view in leading]}")
        return leading[0]

    async def secondary(self) -> MemberView:
        """Any secondary."""
        views = await self.port.look()
        found = next((view for view in views if view.itself.state is MemberState.SECONDARY), None)
        expect(found, f"expected a secondary, got {[view.itself.state for view in views]}")
        return cast(MemberView, found)

    async def configuration(self) -> tuple[MemberConfig, ...]:
        """The configuration on the Primary."""
        return (await self.primary()).config

    async def with_priority(self, priority: float) -> tuple[MemberConfig, ...]:
        """The configuration with this priority for one secondary."""
        chosen = (await self.secondary()).address
        lines = await self.configuration()
        return tuple(replace(line, priority=priority) if line.address == chosen else line for line in lines)

    async def expect_unchanged(self, before: Sequence[MemberConfig]) -> None:
        """Raises Broken with the difference if the configuration has changed."""
        changed = difference(before, await self.configuration())
        expect(not changed, f"expected an unchanged configuration: {changed}")


REPLICA_SET: Suite[ReplicaSetSubject] = Suite("replica_set")


@REPLICA_SET.behaviour()
async def every_member_reports_its_own_state_and_all_agree(subject: ReplicaSetSubject) -> None:
    views = await subject.port.look()
    leading = await subject.primary()
    for view in views:
        itself = view.itself
        expect(itself.health is Health.UP, f"expected {view.address} to be up, got {itself.health}: {itself.reason}")
        expect(len(view.peers) == len(views), f"expected {view.address} to see {len(views)}, got {len(view.peers)}")
        expect(itself.lag_s is not None, f"expected the lag of {view.address}")
        believes = itself.believes_primary
        expect(believes == leading.address, f"expected {view.address} to follow {leading.address}, got {believes}")
    expect(len({view.set_name for view in views}) == 1, "expected the same replica set name everywhere")
    expect(len({view.config for view in views}) == 1, "expected the same configuration everywhere")
    expect(leading.itself.term is not None, "expected the Primary's term")


@REPLICA_SET.behaviour()
async def following_the_replica_set_returns_every_member_immediately(subject: ReplicaSetSubject) -> None:
    wanted, heard = {view.address for view in await subject.port.look()}, set()
    try:
        async with asyncio.timeout(FOLLOWED_WITHIN_S):
            async for view in subject.port.follow():
                heard.add(view.address)
                if heard >= wanted:
                    return
    except TimeoutError:
        expect(False, f"expected {sorted(wanted)} within {FOLLOWED_WITHIN_S:g} s, got {sorted(heard)}")


@REPLICA_SET.behaviour(needs=(StepsDown,))
async def the_step_down_command_is_shown_with_its_times_and_without_force(subject: ReplicaSetSubject) -> None:
    words = subject.able.step_down_command("db1:27017", period_s=61, catch_up_s=9, follow=[("db3:27017", "db2:27017")])
    for wanted in ("61", "9", "db3:27017", "db2:27017"):
        expect(wanted in words, f"expected {wanted} in {words!r}")
    expect("force" not in words, f"expected no `force` in {words!r}")


@REPLICA_SET.behaviour(needs=(StepsDown,), changes=True)
async def a_step_down_in_another_term_is_refused_and_changes_nothing(subject: ReplicaSetSubject) -> None:
    before = await subject.primary()
    term = (before.itself.term or 0) + 1
    asked = subject.able.step_down(before.address, period_s=60, catch_up_s=10, term=term)
    await refused(asked, "a step-down in another term")
    after = await subject.primary()
    same = (after.address, after.itself.term) == (before.address, before.itself.term)
    expect(same, f"expected {before.address} to remain Primary, got {after.address} in term {after.itself.term}")


@REPLICA_SET.behaviour(needs=(StepsDown,), changes=True)
async def a_secondary_cannot_be_stepped_down(subject: ReplicaSetSubject) -> None:
    leading, chosen = await subject.primary(), (await subject.secondary()).address
    asked = subject.able.step_down(chosen, period_s=60, catch_up_s=10, term=leading.itself.term or 0)
    await refused(asked, "stepping down a secondary")


@REPLICA_SET.behaviour(needs=(StepsDown,), changes=True)
async def a_step_down_elects_the_first_secondary_as_new_sync_source(subject: ReplicaSetSubject) -> None:
    before = await subject.primary()
    heir, *others = [line.address for line in before.config if line.address != before.address]
    follow = [(heir, before.address), *((other, heir) for other in others)]
    term = before.itself.term or 0
    await subject.able.step_down(before.address, period_s=30, catch_up_s=10, term=term, follow=follow)

    def handed_over(views: tuple[MemberView, ...]) -> bool:
        by_address = {view.address: view.itself for view in views}
        leading = [address for address, itself in by_address.items() if itself.writable]
        return leading == [heir] and all(by_address[other].sync_source == heir for other in others)

    views = await within(
        subject.port.look, handed_over, f"expected {heir} as Primary and as the sync source of the others"
    )
    new = next(view.itself.term for view in views if view.address == heir)
    expect((new or 0) > term, f"expected a term above {term}, got {new}")


@REPLICA_SET.behaviour(needs=(Reconfigures,), changes=True)
async def a_reconfiguration_reaches_every_member_and_can_be_reversed(subject: ReplicaSetSubject) -> None:
    before, after = await subject.configuration(), await subject.with_priority(0.5)
    await subject.able.reconfigure(before, after)
    heard = "expected every member to hold the new configuration"
    await within(subject.port.look, lambda views: not any(difference(after, view.config) for view in views), heard)
    await subject.able.reconfigure(after, before)
    await subject.expect_unchanged(before)


@REPLICA_SET.behaviour(needs=(Reconfigures,), changes=True)
async def a_reconfiguration_from_an_unexpected_state_is_refused(subject: ReplicaSetSubject) -> None:
    leading = await subject.primary()
    expected = await subject.with_priority(3.0)
    asked = subject.able.reconfigure(expected, await subject.with_priority(4.0))
    said = await refused(asked, "a reconfiguration from an unexpected configuration")
    expect(difference(expected, leading.config) in said, f"expected the difference in {said!r}")
    version = (await subject.primary()).config_version
    expect(version == leading.config_version, f"expected version {leading.config_version}, got {version}")
    await subject.expect_unchanged(leading.config)


@REPLICA_SET.behaviour(needs=(Reconfigures,), changes=True)
async def a_reconfiguration_without_a_difference_is_not_sent(subject: ReplicaSetSubject) -> None:
    leading = await subject.primary()
    await subject.able.reconfigure(await subject.with_priority(7.0), leading.config)
    version = (await subject.primary()).config_version
    expect(version == leading.config_version, f"expected version {leading.config_version}, got {version}")


@REPLICA_SET.behaviour(needs=(Reconfigures,), changes=True)
async def a_rollback_keeps_changes_by_others(subject: ReplicaSetSubject) -> None:
    before = await subject.configuration()
    await subject.able.reconfigure(await subject.with_priority(3.0), before, thorough=True)
    await subject.expect_unchanged(before)


@REPLICA_SET.behaviour(needs=(Reconfigures,), changes=True)
async def a_reconfiguration_in_another_term_is_refused(subject: ReplicaSetSubject) -> None:
    term = (await subject.primary()).itself.term or 0
    before, after = await subject.configuration(), await subject.with_priority(2.0)
    said = await refused(subject.able.reconfigure(before, after, term=term + 1), "a reconfiguration in another term")
    expect(str(term) in said and str(term + 1) in said, f"expected both terms in {said!r}")
    await subject.expect_unchanged(before)


@REPLICA_SET.behaviour(needs=(Reconfigures,), changes=True)
async def the_primary_cannot_be_removed_or_made_unelectable(subject: ReplicaSetSubject) -> None:
    leading, before = (await subject.primary()).address, await subject.configuration()
    without = [line for line in before if line.address != leading]
    await refused(subject.able.reconfigure(before, without), "removing the Primary")
    never = [replace(line, priority=0.0) if line.address == leading else line for line in before]
    await refused(subject.able.reconfigure(before, never), "priority 0 for the Primary")
    await subject.expect_unchanged(before)


@REPLICA_SET.behaviour(needs=(Reconfigures,), changes=True)
async def a_forced_reconfiguration_is_refused_while_there_is_a_primary(subject: ReplicaSetSubject) -> None:
    before, chosen = await subject.configuration(), (await subject.secondary()).address
    said = await refused(
        subject.able.force_reconfigure(chosen, before, before[:2]), "a forced reconfiguration while there is a Primary"
    )
    expect("Primary" in said, f"expected the reason in {said!r}")
    await subject.expect_unchanged(before)


@REPLICA_SET.behaviour(needs=(Reconfigures,))
async def only_the_forced_command_contains_force(subject: ReplicaSetSubject) -> None:
    before = (MemberConfig(address="a:1"), MemberConfig(address="b:1"))
    plain = subject.able.reconfigure_command(before, before[:1])
    forced = subject.able.force_reconfigure_command("a:1", before, before[:1])
    expect("force" not in plain, f"expected no `force` in {plain!r}")
    expect("force" in forced, f"expected `force` in {forced!r}")
    expect("b:1" in plain, f"expected the change in {plain!r}")


@REPLICA_SET.behaviour(needs=(Freezes,), changes=True)
async def a_secondary_can_be_frozen_and_unfrozen_and_the_primary_cannot(subject: ReplicaSetSubject) -> None:
    chosen = (await subject.secondary()).address
    await subject.able.freeze(chosen, 60)
    await subject.able.freeze(chosen, 0)
    said = await refused(subject.able.freeze((await subject.primary()).address, 60), "freezing the Primary")
    expect("Primary" in said, f"expected the reason in {said!r}")
    expect("60" in subject.able.freeze_command("a:1", 60), "expected the seconds in the command")


@REPLICA_SET.behaviour(needs=(ExplainsLog,))
async def only_lines_of_its_own_log_are_explained(subject: ReplicaSetSubject) -> None:
    assert isinstance(subject.port, ExplainsLog)
    for line in ("", "a plain line", "{", '{"level":"error","msg":"of another program"}', "[" * 10_000):
        record = subject.port.explained(line)
        expect(record is None, f"expected no record for {line[:60]!r}, got {record}")


@REPLICA_SET.behaviour(needs=(TellsRaw,))
async def reading_raw_output_changes_nothing(subject: ReplicaSetSubject) -> None:
    before = await subject.configuration()
    await expect_raw_output(subject.port, (await subject.primary()).address)
    await subject.expect_unchanged(before)
