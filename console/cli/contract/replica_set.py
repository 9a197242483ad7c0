"""The behaviours of every replica set plugin."""

import asyncio
from collections.abc import Sequence
from typing import Protocol, cast

from msgspec.structs import replace

from console.cli.contract.behaviour import PluginFixture, Suite, expect, expect_raw_output, expect_refusal, poll_until
from console.cluster.configuration import difference
from console.cluster.snapshot import Health, MemberState
from console.cluster.snapshot.inspection import DataDirectory
from console.cluster.snapshot.questions import InspectionRequest, InspectionTopic
from console.cluster.views import MemberConfig, MemberView
from console.ports import protocols

MEMBER_UPDATE_TIMEOUT_S = 10.0
UNKNOWN_MEMBER_NAME = "watchkeeper-trial"


class _FullReplicaSet(
    protocols.ReplicaSetPort,
    protocols.StepsDown,
    protocols.Reconfigures,
    protocols.Freezes,
    protocols.MovesDataDirectory,
    protocols.ResizesOplog,
    protocols.SetsCompatibilityVersion,
    protocols.RotatesCertificates,
    protocols.InspectsMembers,
    protocols.EndsOperations,
    protocols.ReleasesBackupLocks,
    protocols.ExplainsLog,
    Protocol,
):
    """A replica set with every capability; a behaviour declares those that it uses."""


class ReplicaSetFixture(PluginFixture, kw_only=True):
    """A replica set with a Primary and two healthy secondaries; tests restore all but the choice of the Primary."""

    tested_plugin: protocols.ReplicaSetPort

    @property
    def plugin(self) -> _FullReplicaSet:
        """The plugin, typed with all capabilities."""
        return cast(_FullReplicaSet, self.tested_plugin)

    async def find_primary(self) -> MemberView:
        """Return the view of the only Primary, once it has the configuration.

        A slow first read can lack the configuration, and a change based on that would remove all members.
        """
        message = "expected the configuration of the Primary"
        views = await poll_until(
            self.tested_plugin.look, lambda read: all(v.config for v in read if v.itself.writable), message
        )
        primaries = [view for view in views if view.itself.writable]
        expect(len(primaries) == 1, f"expected one Primary, got {[view.address for view in primaries]}")
        return primaries[0]

    async def find_secondary(self) -> MemberView:
        views = await self.tested_plugin.look()
        secondary = next((view for view in views if view.itself.state is MemberState.SECONDARY), None)
        expect(secondary, f"expected a secondary, got {[view.itself.state for view in views]}")
        return cast(MemberView, secondary)

    async def read_config(self) -> tuple[MemberConfig, ...]:
        """The configuration on the Primary."""
        return (await self.find_primary()).config

    async def make_config_with_priority(self, priority: float) -> tuple[MemberConfig, ...]:
        """The configuration with this priority for one secondary."""
        address = (await self.find_secondary()).address
        members = await self.read_config()
        return tuple(replace(m, priority=priority) if m.address == address else m for m in members)

    async def expect_unchanged(self, before: Sequence[MemberConfig]) -> None:
        changed = difference(before, await self.read_config())
        expect(not changed, f"expected an unchanged configuration: {changed}")


REPLICA_SET_SUITE: Suite[ReplicaSetFixture] = Suite("replica_set")


@REPLICA_SET_SUITE.register_behaviour()
async def every_member_reports_its_own_state_and_all_agree(subject: ReplicaSetFixture) -> None:
    views = await subject.plugin.look()
    primary = await subject.find_primary()
    for view in views:
        member = view.itself
        expect(member.health is Health.UP, f"expected {view.address} to be up, got {member.health}: {member.reason}")
        expect(len(view.peers) == len(views), f"expected {view.address} to see {len(views)}, got {len(view.peers)}")
        expect(member.lag_s is not None, f"expected the lag of {view.address}")
        follows = member.believes_primary
        expect(follows == primary.address, f"expected {view.address} to follow {primary.address}, got {follows}")
    expect(len({view.set_name for view in views}) == 1, "expected the same replica set name everywhere")
    expect(len({view.config for view in views}) == 1, "expected the same configuration everywhere")
    expect(primary.itself.term is not None, "expected the Primary's term")


@REPLICA_SET_SUITE.register_behaviour()
async def following_the_replica_set_returns_every_member_immediately(subject: ReplicaSetFixture) -> None:
    expected = {view.address for view in await subject.plugin.look()}
    seen = set()
    try:
        async with asyncio.timeout(MEMBER_UPDATE_TIMEOUT_S):
            async for view in subject.plugin.follow():
                seen.add(view.address)
                if seen >= expected:
                    return
    except TimeoutError:
        expect(False, f"expected {sorted(expected)} within {MEMBER_UPDATE_TIMEOUT_S:g} s, got {sorted(seen)}")


@REPLICA_SET_SUITE.register_behaviour(needs=(protocols.StepsDown,))
async def the_step_down_command_is_shown_with_its_times_and_without_force(subject: ReplicaSetFixture) -> None:
    follow = [("db3:27017", "db2:27017")]
    command = subject.plugin.step_down_command("db1:27017", period_s=61, catch_up_s=9, follow=follow)
    _expect_parts(command, "61", "9", "db3:27017", "db2:27017")
    expect("force" not in command, f"expected no `force` in {command!r}")


@REPLICA_SET_SUITE.register_behaviour(needs=(protocols.StepsDown,), changes=True)
async def a_step_down_in_another_term_is_refused_and_changes_nothing(subject: ReplicaSetFixture) -> None:
    before = await subject.find_primary()
    term = (before.itself.term or 0) + 1
    request = subject.plugin.step_down(before.address, period_s=60, catch_up_s=10, term=term)
    await expect_refusal(request, "a step-down in another term")
    after = await subject.find_primary()
    same = (after.address, after.itself.term) == (before.address, before.itself.term)
    expect(same, f"expected {before.address} to remain Primary, got {after.address} in term {after.itself.term}")


@REPLICA_SET_SUITE.register_behaviour(needs=(protocols.StepsDown,), changes=True)
async def a_secondary_cannot_be_stepped_down(subject: ReplicaSetFixture) -> None:
    primary = await subject.find_primary()
    address = (await subject.find_secondary()).address
    request = subject.plugin.step_down(address, period_s=60, catch_up_s=10, term=primary.itself.term or 0)
    await expect_refusal(request, "stepping down a secondary")


@REPLICA_SET_SUITE.register_behaviour(needs=(protocols.StepsDown,), changes=True)
async def a_step_down_elects_another_member_and_all_follow_it(subject: ReplicaSetFixture) -> None:
    """Accept any other member as the new Primary: the sync sources only prepare for the likely one."""
    before = await subject.find_primary()
    likely, *others = [member.address for member in before.config if member.address != before.address]
    follow = [(likely, before.address), *((other, likely) for other in others)]
    term = before.itself.term or 0
    await subject.plugin.step_down(before.address, period_s=30, catch_up_s=10, term=term, follow=follow)

    def is_handed_over(views: tuple[MemberView, ...]) -> bool:
        primaries = {view.address for view in views if view.itself.writable} - {before.address}
        followed = {view.itself.believes_primary for view in views}
        return len(primaries) == 1 and followed == primaries

    await poll_until(subject.plugin.look, is_handed_over, "expected another Primary, and all members to follow it")
    new_term = (await subject.find_primary()).itself.term
    expect((new_term or 0) > term, f"expected a term above {term}, got {new_term}")


@REPLICA_SET_SUITE.register_behaviour(needs=(protocols.Reconfigures,), changes=True)
async def a_reconfiguration_reaches_every_member_and_can_be_reversed(subject: ReplicaSetFixture) -> None:
    before = await subject.read_config()
    after = await subject.make_config_with_priority(0.5)
    await subject.plugin.reconfigure(before, after)
    message = "expected every member to hold the new configuration"
    await poll_until(
        subject.plugin.look, lambda views: not any(difference(after, view.config) for view in views), message
    )
    await subject.plugin.reconfigure(after, before)
    await subject.expect_unchanged(before)


@REPLICA_SET_SUITE.register_behaviour(needs=(protocols.Reconfigures,), changes=True)
async def a_reconfiguration_from_an_unexpected_state_is_refused(subject: ReplicaSetFixture) -> None:
    primary = await subject.find_primary()
    expected = await subject.make_config_with_priority(3.0)
    request = subject.plugin.reconfigure(expected, await subject.make_config_with_priority(4.0))
    error = await expect_refusal(request, "a reconfiguration from an unexpected configuration")
    expect(difference(expected, primary.config) in error, f"expected the difference in {error!r}")
    version = (await subject.find_primary()).config_version
    expect(version == primary.config_version, f"expected version {primary.config_version}, got {version}")
    await subject.expect_unchanged(primary.config)


@REPLICA_SET_SUITE.register_behaviour(needs=(protocols.Reconfigures,), changes=True)
async def a_reconfiguration_without_a_difference_is_not_sent(subject: ReplicaSetFixture) -> None:
    primary = await subject.find_primary()
    await subject.plugin.reconfigure(await subject.make_config_with_priority(7.0), primary.config)
    version = (await subject.find_primary()).config_version
    expect(version == primary.config_version, f"expected version {primary.config_version}, got {version}")


@REPLICA_SET_SUITE.register_behaviour(needs=(protocols.Reconfigures,), changes=True)
async def a_rollback_keeps_changes_by_others(subject: ReplicaSetFixture) -> None:
    before = await subject.read_config()
    await subject.plugin.reconfigure(await subject.make_config_with_priority(3.0), before, thorough=True)
    await subject.expect_unchanged(before)


@REPLICA_SET_SUITE.register_behaviour(needs=(protocols.Reconfigures,), changes=True)
async def a_reconfiguration_in_another_term_is_refused(subject: ReplicaSetFixture) -> None:
    term = (await subject.find_primary()).itself.term or 0
    before = await subject.read_config()
    after = await subject.make_config_with_priority(2.0)
    request = subject.plugin.reconfigure(before, after, term=term + 1)
    error = await expect_refusal(request, "a reconfiguration in another term")
    expect(str(term) in error and str(term + 1) in error, f"expected both terms in {error!r}")
    await subject.expect_unchanged(before)


@REPLICA_SET_SUITE.register_behaviour(needs=(protocols.Reconfigures,), changes=True)
async def the_primary_cannot_be_removed_or_made_unelectable(subject: ReplicaSetFixture) -> None:
    primary = (await subject.find_primary()).address
    before = await subject.read_config()
    others = [member for member in before if member.address != primary]
    await expect_refusal(subject.plugin.reconfigure(before, others), "removing the Primary")
    unelectable = [replace(member, priority=0.0) if member.address == primary else member for member in before]
    await expect_refusal(subject.plugin.reconfigure(before, unelectable), "priority 0 for the Primary")
    await subject.expect_unchanged(before)


@REPLICA_SET_SUITE.register_behaviour(needs=(protocols.Reconfigures,), changes=True)
async def a_forced_reconfiguration_is_refused_while_there_is_a_primary(subject: ReplicaSetFixture) -> None:
    before = await subject.read_config()
    address = (await subject.find_secondary()).address
    request = subject.plugin.force_reconfigure(address, before, before[:2])
    error = await expect_refusal(request, "a forced reconfiguration while there is a Primary")
    expect("Primary" in error, f"expected the reason in {error!r}")
    await subject.expect_unchanged(before)


@REPLICA_SET_SUITE.register_behaviour(needs=(protocols.Reconfigures,))
async def a_normal_reconfiguration_does_not_use_the_force_option(subject: ReplicaSetFixture) -> None:
    before = (MemberConfig(address="a:1"), MemberConfig(address="b:1"))
    plain = subject.plugin.reconfigure_command(before, before[:1])
    forced = subject.plugin.force_reconfigure_command("a:1", before, before[:1])
    expect("force" not in plain, f"expected no `force` in {plain!r}")
    expect("force" in forced, f"expected `force` in {forced!r}")
    expect("b:1" in plain, f"expected the change in {plain!r}")


@REPLICA_SET_SUITE.register_behaviour(needs=(protocols.Freezes,), changes=True)
async def a_secondary_can_be_frozen_and_unfrozen_and_the_primary_cannot(subject: ReplicaSetFixture) -> None:
    address = (await subject.find_secondary()).address
    await subject.plugin.freeze(address, 60)
    await subject.plugin.freeze(address, 0)
    request = subject.plugin.freeze((await subject.find_primary()).address, 60)
    error = await expect_refusal(request, "freezing the Primary")
    expect("Primary" in error, f"expected the reason in {error!r}")
    expect("60" in subject.plugin.freeze_command("a:1", 60), "expected the seconds in the command")


# Maintenance cannot be reversed, and a faulty plugin may not refuse it: these behaviours never request a change.


@REPLICA_SET_SUITE.register_behaviour(needs=(protocols.MovesDataDirectory,))
async def data_move_and_delete_commands_contain_member_and_directory(subject: ReplicaSetFixture) -> None:
    directory = DataDirectory("/nonexistent/data", "no host")
    commands = {subject.plugin.move_data_command(UNKNOWN_MEMBER_NAME, directory, back=back) for back in (False, True)}
    commands.add(subject.plugin.delete_old_data_command(UNKNOWN_MEMBER_NAME, directory))
    expect(len(commands) == 3, f"expected different commands to move, move back and delete, got {sorted(commands)}")
    for command in commands:
        _expect_parts(command, UNKNOWN_MEMBER_NAME, directory.path)


@REPLICA_SET_SUITE.register_behaviour(needs=(protocols.ResizesOplog,))
async def oplog_commands_contain_member_and_configuration_file(subject: ReplicaSetFixture) -> None:
    path = "/nonexistent/member.conf"
    _expect_parts(subject.plugin.resize_oplog_command(UNKNOWN_MEMBER_NAME, 2**31, 37), UNKNOWN_MEMBER_NAME)
    command = subject.plugin.save_oplog_retention_command(UNKNOWN_MEMBER_NAME, path, 37)
    _expect_parts(command, UNKNOWN_MEMBER_NAME, path, "37")


@REPLICA_SET_SUITE.register_behaviour(needs=(protocols.SetsCompatibilityVersion,))
async def the_compatibility_command_contains_the_version(subject: ReplicaSetFixture) -> None:
    _expect_parts(subject.plugin.set_compatibility_version_command("99.0"), "99.0")


@REPLICA_SET_SUITE.register_behaviour(needs=(protocols.RotatesCertificates,))
async def the_command_for_certificates_names_the_member(subject: ReplicaSetFixture) -> None:
    _expect_parts(subject.plugin.rotate_certificates_command(UNKNOWN_MEMBER_NAME), UNKNOWN_MEMBER_NAME)


@REPLICA_SET_SUITE.register_behaviour(needs=(protocols.InspectsMembers,))
async def inspecting_an_unknown_member_is_refused(subject: ReplicaSetFixture) -> None:
    await subject.plugin.look()
    for topic in (InspectionTopic.DATA, InspectionTopic.OPLOG, InspectionTopic.CERTIFICATE):
        request = subject.plugin.inspect(InspectionRequest(topic, UNKNOWN_MEMBER_NAME))
        await expect_refusal(request, f"reading the {topic} of an unknown member")


@REPLICA_SET_SUITE.register_behaviour(needs=(protocols.EndsOperations,))
async def the_command_to_end_an_operation_names_it_and_its_member(subject: ReplicaSetFixture) -> None:
    _expect_parts(
        subject.plugin.end_operation_command(UNKNOWN_MEMBER_NAME, "4711-1a2b3c4d"), UNKNOWN_MEMBER_NAME, "4711"
    )


@REPLICA_SET_SUITE.register_behaviour(needs=(protocols.ReleasesBackupLocks,))
async def the_command_for_a_backup_lock_names_the_member(subject: ReplicaSetFixture) -> None:
    _expect_parts(subject.plugin.release_backup_lock_command(UNKNOWN_MEMBER_NAME), UNKNOWN_MEMBER_NAME)


def _expect_parts(command: str, *parts: str) -> None:
    for part in parts:
        expect(part in command, f"expected {part} in {command!r}")


@REPLICA_SET_SUITE.register_behaviour(needs=(protocols.ExplainsLog,))
async def log_lines_of_other_programs_are_not_parsed(subject: ReplicaSetFixture) -> None:
    for line in ("", "a plain line", "{", '{"level":"error","msg":"of another program"}', "[" * 10_000):
        record = subject.plugin.explained(line)
        expect(record is None, f"expected no record for {line[:60]!r}, got {record}")


@REPLICA_SET_SUITE.register_behaviour(needs=(protocols.TellsRaw,))
async def reading_raw_output_changes_nothing(subject: ReplicaSetFixture) -> None:
    before = await subject.read_config()
    await expect_raw_output(subject.plugin, (await subject.find_primary()).address)
    await subject.expect_unchanged(before)
