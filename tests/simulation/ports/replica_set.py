"""The members, each over its own connection."""

import asyncio
from collections.abc import AsyncIterator, Sequence
from dataclasses import fields
from datetime import UTC, datetime, timedelta

from msgspec.structs import replace

from console import api
from tests.memory.lease import MemoryLease
from tests.memory.member_files import GIB
from tests.memory.members import make_empty_spare
from tests.memory.replica_set import MemberConfigs, MemoryReplicaSet, find_reconfig_error
from tests.simulation.ports import link
from tests.simulation.ports.link import SimulatedPort, send_to_host, send_to_program
from tests.simulation.world.replica_set import SYNC_S, Member, Settings

POLL_INTERVAL_S = 1.0


def _get_address(member: Member) -> str:
    return f"{member.node.address}:27017"


class ReplicaSet(SimulatedPort, MemoryReplicaSet):
    def __init__(self, settings: SimulatedPort.Settings, context: api.Context) -> None:
        super().__init__(settings, context)
        self._set = self.truth.replica_set
        self._lines = [line for line in context.lines if "member" in line.roles]
        self._election_times: dict[int, datetime] = {}
        self.lease = MemoryLease(self.world.lease_store, self._can_store_lease)

    async def follow(self) -> AsyncIterator[api.MemberView]:
        while True:
            for view in await self.look():
                yield view
            await asyncio.sleep(POLL_INTERVAL_S)

    async def look(self) -> tuple[api.MemberView, ...]:
        listed = {line.name for line in self._lines if not line.spare}
        members = (member for name, member in self._set.members.items() if member.settings or name in listed)
        config = self._present_config()
        peers = tuple(map(self._present_peer, self._set.configured))
        return tuple(self._present_member(member, config, peers) for member in members)

    @property
    def spares(self) -> tuple[str, ...]:
        return tuple(line.name for line in self._lines if line.spare)

    async def look_at_spare(self, name: str) -> api.SpareView:
        member = self._set.members[name]
        health, reason = await link.connect(member.node)
        if member.settings:
            health = api.Health.UNKNOWN
            reason = "already a member of the replica set"
        spare = replace(
            make_empty_spare(name),
            address=_get_address(member),
            health=health,
            reason=reason,
            version=self.world.files[name].version,
            compatibility=self.world.compatibility_version,
            reached_by=tuple((peer.node.name, True) for peer in self._set.configured if peer.node.is_up),
        )
        return api.SpareView(itself=spare)

    async def step_down(
        self, address: str, *, period_s: int, catch_up_s: int, term: int, follow: Sequence[tuple[str, str]] = ()
    ) -> None:
        member = self._find(address)
        async with send_to_program(member.node):
            if self._set.primary is not member or self._set.term != term:
                raise api.Refused(f"{address} is no longer Primary")
            if not (self._set.find_successor() and self._set.can_commit) or member.is_locked:
                raise api.Refused("MongoDB refused: No electable secondaries caught up")
            member.freeze_left_s = period_s
            self._set.step_down()

    async def freeze(self, address: str, seconds: int) -> None:
        member = self._find(address)
        async with send_to_program(member.node):
            if self._set.primary is member:
                raise api.Refused(f"{address} is Primary or a candidate in an election")
            member.freeze_left_s = seconds

    async def reconfigure(
        self, before: MemberConfigs, after: MemberConfigs, *, term: int | None = None, thorough: bool = False
    ) -> None:
        primary = self._set.primary
        if primary is None or term not in (None, self._set.term):
            raise api.Refused("the replica set has no Primary in that term")
        async with send_to_program(primary.node):
            if not (target := api.to_do(before, after, self._present_config(), thorough=thorough)):
                return
            voters = [self._find(entry.address) for entry in target if entry.votes]
            if not self._set.has_majority or 2 * sum(voter.node.is_up for voter in voters) <= len(voters):
                raise api.Refused("no majority of the members answered the Primary; nothing was changed")
            if not any(entry.priority and entry.address == _get_address(primary) for entry in target):
                raise api.Refused("the current Primary is not electable in the new configuration")
            if error := find_reconfig_error(self._present_config(), target, explicit=False):
                raise api.Refused(f"MongoDB refused: {error}")
            self._configure(target)

    async def force_reconfigure(self, address: str, before: MemberConfigs, after: MemberConfigs) -> None:
        async with send_to_program(self._find(address).node):
            if self._set.primary:
                raise api.Refused(f"{address} follows a Primary")
            if target := api.to_do(before, after, self._present_config()):
                self._configure(target)

    async def inspect(self, request: api.InspectionRequest) -> api.Inspection:
        if request.member:
            await link.require_host(self.truth.nodes[request.member])
        self._update_memory()
        return await super().inspect(request)

    async def list_operations(self, member: str) -> api.MemberOperations:
        self._update_memory()
        return await super().list_operations(member)

    async def move_data(self, member: str, directory: api.DataDirectory, *, back: bool) -> None:
        moved = self._set.members[member]
        async with send_to_host(moved.node):
            self._update_memory()
            await super().move_data(member, directory, back=back)
            moved.sync_left_s = 0.0 if back else SYNC_S
            moved.node.process.has_damaged_data = False
            moved.node.process.needs_recovery = False

    async def release_backup_lock(self, member: str, lock: str) -> None:
        async with send_to_program(self.truth.nodes[member]):
            self._set.members[member].is_locked = False

    def _update_memory(self) -> None:
        """The inherited maintenance of files asks for these states."""
        members = self._set.members.items()
        self.world.config = tuple(api.MemberConfig(address=name) for name, member in members if member.settings)
        self.world.health = {name: api.Health.DOWN for name, m in members if m.node.answer_to_console != "answer"}
        self.world.stopped_nodes = {name for name, member in members if not member.node.process.is_running}
        self.world.backup_locked_members = {name for name, member in members if member.is_locked}

    def _can_store_lease(self) -> bool:
        return self.truth.can_share_state

    def _find(self, address: str) -> Member:
        return next(member for member in self._set.members.values() if _get_address(member) == address)

    def _configure(self, members: MemberConfigs) -> None:
        self._set.configure(
            {
                self._find(entry.address).node.name: Settings(*(getattr(entry, key.name) for key in fields(Settings)))
                for entry in members
            }
        )

    def _present_config(self) -> tuple[api.MemberConfig, ...]:
        return tuple(
            api.MemberConfig(address=_get_address(member), newly_added=member.is_newly_added, **vars(member.settings))
            for member in self._set.configured
        )

    def _present_state(self, member: Member) -> api.MemberState:
        if member.settings.arbiter:
            return api.MemberState.ARBITER
        if member.sync_left_s > 0:
            return api.MemberState.STARTUP2
        return api.MemberState.PRIMARY if self._set.leader is member else api.MemberState.SECONDARY

    def _measure_lag_s(self, member: Member) -> float | None:
        if member.settings.arbiter:
            return None
        return 0.0 if self._set.leader is member else member.lag_s + member.settings.delay_s

    def _present_peer(self, member: Member) -> api.PeerView:
        is_seen = member.is_seen_by_peers
        return api.PeerView(
            address=_get_address(member),
            state=self._present_state(member) if is_seen else api.MemberState.DOWN,
            health=api.Health.UP if is_seen else api.Health.DOWN,
            # The console's own timeout is reported at once here, and so includes the time that it would have taken.
            heartbeat_age_s=member.silence_s + 2.0 if member.silence_s else 0.0,
            lag_s=self._measure_lag_s(member) if is_seen else None,
        )

    def _present_member(self, member: Member, config: MemberConfigs, peers: tuple[api.PeerView, ...]) -> api.MemberView:
        address = _get_address(member)
        itself = api.Member(name="", address=address, health=api.Health.UP)
        if member.node.answer_to_console == "silence":
            return api.MemberView(
                address=address, itself=replace(itself, health=api.Health.UNKNOWN, reason=link.SILENCE)
            )
        if not member.node.is_up:
            return api.MemberView(address=address, itself=replace(itself, health=api.Health.DOWN, reason=link.REFUSAL))
        itself = replace(itself, process_id=f"{member.node.name} {member.node.process.id}")
        if not member.settings:
            return api.MemberView(address=address, itself=replace(itself, state=api.MemberState.REMOVED))
        state = self._set
        is_primary = state.leader is member
        leader = _get_address(state.leader) if state.leader else None
        elected_at = self._election_times.setdefault(
            state.term, datetime.now(UTC) - timedelta(seconds=state.term_age_s)
        )
        itself = replace(
            itself,
            state=self._present_state(member),
            writable=is_primary,
            believes_primary=leader,
            term=state.term,
            version=self.world.files[member.node.name].version,
            compatibility=self.world.compatibility_version,
            config_version=state.config_version,
            oplog_window_s=86_400.0,
            oplog_full_s=86_400.0,
            data_bytes=2 * GIB,
            copy_size=api.CopySize(stored_bytes=GIB, index_bytes=GIB // 4, oplog_bytes=GIB),
            disk_bytes=100 * GIB,
            disk_used_bytes=10 * GIB,
            lag_s=self._measure_lag_s(member),
            sync_source=None if is_primary or member.settings.arbiter else leader,
            election_at=elected_at if is_primary else None,
            index_builds=(),
            backup_lock=member.is_locked,
        )
        facts = api.ReplicaSetFacts(commit_wait_s=state.write_wait_s, is_commit_point_advancing=not state.write_wait_s)
        return api.MemberView(
            address=address,
            itself=itself,
            set_name="rs0",
            peers=peers,
            config=config,
            config_version=state.config_version,
            operable=True,
            access_control=True,
            facts=facts if is_primary else api.ReplicaSetFacts(),
            write_concern=api.WriteConcern(w="majority" if state.waits_for_majority else 1, explicit=False),
        )
