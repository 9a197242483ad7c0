"""The state of a simulated replica set: its members, its Primary, and the faults that tests cause."""

import asyncio
import time
from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta

from msgspec.structs import replace

from console.api import (
    ConnectedClient,
    Health,
    MemberConfig,
    OpenRead,
    OpenWrite,
    RunningOperation,
    SpareMember,
    SyncProgress,
)

from .member_files import GIB, MemberFiles

MEMBERS = ("db1", "db2", "db3")
SPARE_MEMBERS = ("db4",)
DATA_BYTES = 2 * GIB


def to_member_address(member: str) -> str:
    """The address of a member in the replica set configuration."""
    return f"{member}:27017"


def to_member_name(address: str) -> str:
    return address.partition(":")[0]


OPLOG_BEGINS_AT = datetime(2026, 1, 1, tzinfo=UTC)
OPLOG_WINDOW_S = 86_400.0


def make_empty_spare(name: str) -> SpareMember:
    """A spare member without problems: empty, of the right version, and reachable from all members."""
    return SpareMember(
        name=name,
        address=to_member_address(name),
        health=Health.UP,
        awaits_config=True,
        version="memory",
        compatibility="memory",
        clock_skew_s=0.0,
        process_id=name,
        empty=True,
        databases=(),
        former=False,
        reached_by=tuple((member, True) for member in MEMBERS),
    )


@dataclass(slots=True)
class ReplicaSetState:
    """Three members and a spare one; tests may change all fields."""

    health: dict[str, Health] = field(default_factory=dict)
    """The health of members that are not up; members not listed are up."""
    boot_ids: dict[str, str] = field(default_factory=dict)
    """The boot IDs of hosts that were rebooted."""
    lag_s: dict[str, float] = field(default_factory=dict)
    config: tuple[MemberConfig, ...] = tuple(MemberConfig(address=to_member_address(name)) for name in MEMBERS)
    config_version: int = 1
    spares: dict[str, SpareMember] = field(
        default_factory=lambda: {name: make_empty_spare(name) for name in SPARE_MEMBERS}
    )
    files: defaultdict[str, MemberFiles] = field(default_factory=lambda: defaultdict(MemberFiles))
    compatibility_version: str = "memory"
    sync_duration_s: float = 0.05
    """Duration of an initial sync in seconds; if infinite, it never ends."""
    syncing_members: set[str] = field(default_factory=set)
    stale_members: set[str] = field(default_factory=set)
    """Members too stale for any oplog: they vote, but never catch up."""
    backup_locked_members: set[str] = field(default_factory=set)
    """Members that are locked for a backup."""
    backup_lock_id: str = "first backup"
    open_writes: list[OpenWrite] = field(default_factory=list)
    """The open writes of the Primary; a handover ends them."""
    open_reads: defaultdict[str, list[OpenRead]] = field(default_factory=lambda: defaultdict(list))
    connected_clients: defaultdict[str, list[ConnectedClient]] = field(default_factory=lambda: defaultdict(list))
    shutdown_wait_s: dict[str, float] = field(default_factory=dict)
    """How long the running process of a member would wait at its stop; members not listed do not wait."""
    secondary_read_counts: dict[str, int] = field(default_factory=dict)
    operations: defaultdict[str, list[RunningOperation]] = field(default_factory=lambda: defaultdict(list))
    majority_commit_wait_s: float = 0.0
    """How long the oldest write has waited for a majority."""
    index_builds: tuple[str, ...] = ()
    """The collections on which all members are building an index."""
    write_concern: int | str = ""
    """The default write concern set by an administrator; empty: MongoDB derives it from the configuration."""
    freeze_seconds_by_member: dict[str, int] = field(default_factory=dict)
    """The seconds for which each member was frozen."""
    _freeze_began_s: dict[str, float] = field(default_factory=dict)
    reconfig_refusal_reason: str = ""
    """The error for every reconfiguration; empty: none."""
    loses_member_responses: bool = False
    member_commands_take_effect: bool = True
    """Whether a command is carried out although its answer is lost."""
    primary: str | None = "db1"
    term: int = 1
    elected_at: datetime = field(default_factory=lambda: datetime.now(UTC))
    election_duration_s: float = 0.02
    takeover_delay_s: float = 10.0
    """Seconds after which a member of higher priority than the Primary takes over."""
    _sync_began_s: dict[str, float] = field(default_factory=dict)
    _subscribers: set[asyncio.Event] = field(default_factory=set)

    def kill(self, name: str) -> None:
        """Stop a node: connections are refused. A member forgets its freeze."""
        self.freeze_member(name, 0)
        self._set_health(name, Health.DOWN)

    def pause(self, name: str) -> None:
        """Pause a node: it accepts connections but does not answer."""
        self._set_health(name, Health.UNKNOWN)

    def revive(self, name: str) -> None:
        """Let a node answer again; a member returns as a secondary."""
        if name in self.files and self.files[name].is_data_directory_empty:
            self.files[name].is_data_directory_empty = False
            self.stale_members.discard(name)
            self._start_sync(name)
        self._set_health(name, Health.UP)

    def set_lag(self, member: str, seconds: float) -> None:
        self.lag_s[member] = seconds
        self._notify()

    def make_stale(self, member: str) -> None:
        """Simulate a member that was down for longer than any oplog window."""
        self.stale_members.add(member)
        self._notify()

    def drop_member_responses(self, *, applied: bool) -> None:
        """Lose all answers to step-downs, reconfigurations and freezes, whether they are carried out or not."""
        self.loses_member_responses = True
        self.member_commands_take_effect = applied

    @property
    def members(self) -> tuple[str, ...]:
        """The members in the configuration."""
        return tuple(to_member_name(member.address) for member in self.config)

    def get_sync_progress(self, name: str) -> SyncProgress | None:
        """Return the progress of a member's sync, if it has one.

        It advances evenly; an endless one stays at the half.
        """
        if name not in self.syncing_members:
            return None
        if name not in self._sync_began_s or not 0 < self.sync_duration_s < float("inf"):
            return SyncProgress(copied_bytes=DATA_BYTES // 2, total_bytes=DATA_BYTES)
        working_s = time.monotonic() - self._sync_began_s[name]
        copied_bytes = int(DATA_BYTES * min(1.0, working_s / self.sync_duration_s))
        return SyncProgress(copied_bytes=copied_bytes, total_bytes=DATA_BYTES, working_s=working_s)

    def find_config(self, name: str | None) -> MemberConfig | None:
        return next((member for member in self.config if name and member.address == to_member_address(name)), None)

    def configure(self, members: Iterable[MemberConfig]) -> None:
        """Install this configuration; new members count only after their initial sync."""
        previous = self.members
        self.config = tuple(
            replace(member, newly_added=True)
            if member.votes and to_member_name(member.address) not in previous
            else member
            for member in members
        )
        self.config_version += 1
        for name in self.members:
            if name not in previous:
                self._start_sync(name)
        for name in self.spares.keys() & set(previous) - set(self.members):
            last_write_at = OPLOG_BEGINS_AT + timedelta(seconds=-1 if name in self.stale_members else OPLOG_WINDOW_S)
            self.spares[name] = replace(self.spares[name], empty=False, former=True, last_write_at=last_write_at)
        primary = self.find_config(self.primary)
        candidates = filter(self._is_electable, self.config)
        if primary is None or any(member.priority > primary.priority for member in candidates):
            after_s = self.takeover_delay_s if primary else self.election_duration_s
            asyncio.get_running_loop().call_later(after_s, self._elect_by_priority)
        self._notify()

    @property
    def has_majority(self) -> bool:
        """Whether enough voting members are up for an election."""
        voters = [member for member in self.config if member.votes and not member.newly_added]
        return 2 * sum(self.is_up(to_member_name(member.address)) for member in voters) > len(voters)

    def is_up(self, name: str) -> bool:
        return self.health.get(name, Health.UP) is Health.UP

    def find_successor(self, old: str | None, catch_up_s: float) -> str | None:
        """The member that MongoDB would elect after `old`; None if there is no candidate.

        Of the most up-to-date members: the one with the highest priority, then the first in the configuration.
        """
        if not self.has_majority:
            return None
        priorities = {
            to_member_name(member.address): member.priority for member in self.config if self._is_electable(member)
        }
        caught_up = [m for m in priorities if m != old and self.lag_s.get(m, 0.0) <= catch_up_s]
        return min(caught_up, key=lambda m: (self.lag_s.get(m, 0.0), -priorities[m]), default=None)

    async def hand_over_primary(self, successor: str) -> None:
        """Elect: there is no Primary for the duration of the election, then one in the next term."""
        self.primary = None
        self.open_writes.clear()
        self._notify()
        await asyncio.sleep(self.election_duration_s)
        self._elect(successor)

    def subscribe(self) -> asyncio.Event:
        """Return an event that is set at every change, until `unsubscribe`."""
        event = asyncio.Event()
        self._subscribers.add(event)
        return event

    def unsubscribe(self, event: asyncio.Event) -> None:
        self._subscribers.discard(event)

    def _set_health(self, name: str, health: Health) -> None:
        self.health[name] = health
        if name == self.primary and health is not Health.UP:
            self.primary = None
        if name in self.members and self.primary is None:
            asyncio.get_running_loop().call_later(self.election_duration_s, self._elect_any)
        self._notify()

    def freeze_member(self, name: str, seconds: int) -> None:
        """Keep a member from being elected for this time; 0 ends its freeze."""
        self.freeze_seconds_by_member.pop(name, None)
        if seconds:
            self.freeze_seconds_by_member[name] = seconds
            self._freeze_began_s[name] = time.monotonic()

    def _elect_any(self) -> None:
        successor = self.find_successor(None, float("inf"))
        if self.primary is None and successor is not None:
            self._elect(successor)

    def _is_electable(self, member: MemberConfig) -> bool:
        name = to_member_name(member.address)
        if name in self.syncing_members or name in self.stale_members or self._is_frozen(name):
            return False
        return member.votes > 0 and member.priority > 0 and not member.newly_added and self.is_up(name)

    def _is_frozen(self, name: str) -> bool:
        seconds = self.freeze_seconds_by_member.get(name)
        return seconds is not None and time.monotonic() - self._freeze_began_s[name] < seconds

    def _start_sync(self, name: str) -> None:
        self.syncing_members.add(name)
        self._sync_began_s[name] = time.monotonic()
        if self.sync_duration_s != float("inf"):
            asyncio.get_running_loop().call_later(self.sync_duration_s, self._finish_sync, name)

    def _finish_sync(self, name: str) -> None:
        self.syncing_members.discard(name)
        self.config = tuple(
            replace(member, newly_added=False) if to_member_name(member.address) == name else member
            for member in self.config
        )
        self.config_version += 1
        self._notify()

    def _elect_by_priority(self) -> None:
        best = self.find_successor(None, float("inf"))
        candidate = self.find_config(best)
        primary = self.find_config(self.primary)
        if best and candidate and (primary is None or candidate.priority > primary.priority):
            self._elect(best)

    def _elect(self, name: str) -> None:
        self.primary = name
        self.term = self.term + 1
        self.elected_at = datetime.now(UTC)
        self._notify()

    def _notify(self) -> None:
        for event in self._subscribers:
            event.set()
