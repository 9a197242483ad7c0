"""The replica set of a world: its members, its Primary, and the faults that tests cause."""

import asyncio
from collections.abc import Iterable
from dataclasses import dataclass, field
from datetime import UTC, datetime

from msgspec.structs import replace

from console.api import Health, MemberConfig, SpareMember

MEMBERS = ("db1", "db2", "db3")
SPARES = ("db4",)


def address_of(member: str) -> str:
    """The address of a member in the replica set configuration."""
    return f"{member}:27017"


def name_of(address: str) -> str:
    """The member at an address."""
    return address.partition(":")[0]


def empty_spare(name: str) -> SpareMember:
    """A spare member without problems: empty, of the right version, and reachable from all members."""
    return SpareMember(
        name=name,
        address=address_of(name),
        health=Health.UP,
        awaits_config=True,
        version="memory",
        compatibility="memory",
        clock_skew_s=0.0,
        process_id=name,
        empty=True,
        former=False,
        reached_by=tuple((member, True) for member in MEMBERS),
    )


@dataclass(slots=True)
class Members:
    """Three members and a spare one; tests may change all fields."""

    health: dict[str, Health] = field(default_factory=dict)
    """The health of members that are not up; members not listed are up."""
    boot_ids: dict[str, str] = field(default_factory=dict)
    """The boot IDs of hosts that were rebooted."""
    lag_s: dict[str, float] = field(default_factory=dict)
    config: tuple[MemberConfig, ...] = tuple(MemberConfig(address=address_of(name)) for name in MEMBERS)
    config_version: int = 1
    spares: dict[str, SpareMember] = field(default_factory=lambda: {name: empty_spare(name) for name in SPARES})
    sync_s: float = 0.05
    """Duration of an initial sync in seconds; if infinite, it never ends."""
    syncing: set[str] = field(default_factory=set)
    stale: set[str] = field(default_factory=set)
    """Members too stale for any oplog: they vote, but never catch up."""
    locked: set[str] = field(default_factory=set)
    """Members that are locked for a backup."""
    commit_wait_s: float = 0.0
    """How long the oldest write has waited for a majority."""
    index_builds: tuple[str, ...] = ()
    """The collections on which all members are building an index."""
    write_concern: int | str = ""
    """The default write concern set by an administrator; empty: MongoDB derives it from the configuration."""
    frozen: dict[str, int] = field(default_factory=dict)
    """The seconds for which each member was frozen."""
    set_refuses: str = ""
    """The error for every reconfiguration; empty: none."""
    set_loses_answers: bool = False
    set_applies: bool = True
    """Whether a reconfiguration is carried out although its answer is lost."""
    primary: str | None = "db1"
    term: int = 1
    elected_at: datetime = field(default_factory=lambda: datetime.now(UTC))
    election_s: float = 0.02
    takeover_s: float = 10.0
    """Seconds after which a member of higher priority than the Primary takes over."""
    step_down_applies: bool = True
    step_down_answers: bool = True
    _followers: set[asyncio.Event] = field(default_factory=set)

    def kill(self, name: str) -> None:
        """Stop it: connections are refused."""
        self._become(name, Health.DOWN)

    def pause(self, name: str) -> None:
        """Pause it: it accepts connections but does not answer."""
        self._become(name, Health.UNKNOWN)

    def revive(self, name: str) -> None:
        """Let it answer again; a member returns as a secondary."""
        self._become(name, Health.UP)

    def lag(self, member: str, seconds: float) -> None:
        """Set its replication lag in seconds."""
        self.lag_s[member] = seconds
        self._tell()

    def leave_behind(self, member: str) -> None:
        """Make it stale: it was away for longer than any oplog window."""
        self.stale.add(member)
        self._tell()

    def lose_step_down_answer(self, *, applied: bool) -> None:
        """Lose all answers to step-downs from now on, whether they are carried out or not."""
        self.step_down_answers = False
        self.step_down_applies = applied

    @property
    def members(self) -> tuple[str, ...]:
        """The members in the configuration."""
        return tuple(name_of(line.address) for line in self.config)

    def line(self, name: str) -> MemberConfig | None:
        """The configuration line of a member."""
        return next((line for line in self.config if line.address == address_of(name)), None)

    def configure(self, lines: Iterable[MemberConfig]) -> None:
        """Install this configuration; new members count only after their initial sync."""
        was = self.members
        self.config = tuple(replace(line, newly_added=line.newly_added or self._joins(line, was)) for line in lines)
        self.config_version += 1
        for name in self.members:
            if name not in was:
                self.syncing.add(name)
                if self.sync_s != float("inf"):
                    asyncio.get_running_loop().call_later(self.sync_s, self._synced, name)
        for name in self.spares.keys() & set(was) - set(self.members):
            self.spares[name] = replace(self.spares[name], empty=False, former=True)
        leads = self.line(self.primary) if self.primary else None
        if leads is None or any(line.priority > leads.priority for line in self.config if self._able(line)):
            after_s = self.takeover_s if leads else self.election_s
            asyncio.get_running_loop().call_later(after_s, self._elect_by_priority)
        self._tell()

    def lose_set_answers(self, *, applied: bool) -> None:
        """Lose all answers to reconfigurations and freezes from now on, whether they are carried out or not."""
        self.set_loses_answers, self.set_applies = True, applied

    @property
    def has_majority(self) -> bool:
        """Whether enough voting members are up for an election."""
        voters = [line for line in self.config if line.votes and not line.newly_added]
        return 2 * sum(self.up(name_of(line.address)) for line in voters) > len(voters)

    def up(self, name: str) -> bool:
        """Whether it answers."""
        return self.health.get(name, Health.UP) is Health.UP

    def successor(self, old: str | None, catch_up_s: float) -> str | None:
        """The member that MongoDB would elect after `old`; None if there is no candidate.

        Of the most up-to-date members: the one with the highest priority, then the first in the configuration.
        """
        if not self.has_majority:
            return None
        able = {name_of(line.address): line.priority for line in self.config if self._able(line)}
        near = [m for m in able if m != old and self.lag_s.get(m, 0.0) <= catch_up_s]
        return min(near, key=lambda m: (self.lag_s.get(m, 0.0), -able[m]), default=None)

    async def hand_over(self, successor: str) -> None:
        """Elect: there is no Primary for the duration of the election, then one in the next term."""
        self.primary = None
        self._tell()
        await asyncio.sleep(self.election_s)
        self._elect(successor)

    def follow(self) -> asyncio.Event:
        """Return an event that is set at every change, until `unfollow`."""
        event = asyncio.Event()
        self._followers.add(event)
        return event

    def unfollow(self, event: asyncio.Event) -> None:
        """Stop setting that event."""
        self._followers.discard(event)

    def _become(self, name: str, health: Health) -> None:
        self.health[name] = health
        if name == self.primary and health is not Health.UP:
            self.primary = None
        if name in self.members and self.primary is None:
            asyncio.get_running_loop().call_later(self.election_s, self._elect_any)
        self._tell()

    def _elect_any(self) -> None:
        successor = self.successor(None, float("inf"))
        if self.primary is None and successor is not None:
            self._elect(successor)

    def _able(self, line: MemberConfig) -> bool:
        name = name_of(line.address)
        free = name not in self.syncing | self.stale | self.frozen.keys() and not line.newly_added
        return line.votes > 0 and line.priority > 0 and free and self.up(name)

    def _joins(self, line: MemberConfig, was: tuple[str, ...]) -> bool:
        return line.votes > 0 and name_of(line.address) not in was

    def _synced(self, name: str) -> None:
        self.syncing.discard(name)
        self.config = tuple(
            replace(line, newly_added=False) if name_of(line.address) == name else line for line in self.config
        )
        self.config_version += 1
        self._tell()

    def _elect_by_priority(self) -> None:
        best, leads = self.successor(None, float("inf")), self.line(self.primary) if self.primary else None
        ahead = self.line(best) if best else None
        if best and ahead and (leads is None or ahead.priority > leads.priority):
            self._elect(best)

    def _elect(self, name: str) -> None:
        self.primary, self.term, self.elected_at = name, self.term + 1, datetime.now(UTC)
        self._tell()

    def _tell(self) -> None:
        for event in self._followers:
            event.set()
