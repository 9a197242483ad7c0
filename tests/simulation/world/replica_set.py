"""Elections and writes, with MongoDB's default timing. All members see one configuration."""

from dataclasses import dataclass, field

from tests.simulation.world.machines import TICK_S, Node
from tests.simulation.world.site import Site

ELECTION_TIMEOUT_S = 10.0
SYNC_S = 8.0


@dataclass(frozen=True)
class Settings:
    votes: int = 1
    priority: float = 1.0
    hidden: bool = False
    arbiter: bool = False
    delay_s: int = 0
    options: tuple[str, ...] = ()


SPECIAL_SETTINGS = {
    "preferred": {"db1": Settings(priority=2.0)},
    "remote": {"db3": Settings(priority=0.0)},
    "arbiter": {"db3": Settings(priority=0.0, arbiter=True)},
    "delayed": {"db4": Settings(votes=0, priority=0.0, hidden=True, delay_s=3600)},
}


@dataclass(eq=False)
class Member:
    node: Node
    settings: Settings | None
    """None if it is not in the configuration."""
    sync_left_s: float = 0.0
    is_newly_added: bool = False
    freeze_left_s: float = 0.0
    is_locked: bool = False
    lag_s: float = 0.0
    silence_s: float = 0.0

    @property
    def is_voter(self) -> bool:
        return bool(self.settings and self.settings.votes) and not self.is_newly_added

    @property
    def stores_writes(self) -> bool:
        """Without a delay."""
        if self.settings is None or self.settings.arbiter or self.settings.delay_s:
            return False
        return self.node.is_up and self.sync_left_s <= 0 and not self.is_locked

    @property
    def is_electable(self) -> bool:
        return self.is_voter and self.stores_writes and self.settings.priority > 0 and self.freeze_left_s <= 0

    @property
    def is_seen_by_peers(self) -> bool:
        """They notice a closed port at once, and silence only after a timeout."""
        return self.node.process.answer != "refusal" and self.silence_s < ELECTION_TIMEOUT_S

    def tick(self) -> None:
        process = self.node.process
        self.silence_s = {"answer": 0.0, "refusal": ELECTION_TIMEOUT_S}.get(process.answer, self.silence_s + TICK_S)
        is_same_process = process.is_running and process.start_left_s <= 0  # a restart can fit between two ticks
        self.freeze_left_s = self.freeze_left_s - TICK_S if is_same_process else 0.0
        self.is_locked = self.is_locked and process.is_running
        self.lag_s = self.lag_s + TICK_S if self.is_locked else 0.0


@dataclass
class ReplicaSet:
    members: dict[str, Member] = field(default_factory=dict)
    leader: Member | None = None
    """The one that was elected, also while it is silent."""
    term: int = 1
    term_age_s: float = 86400.0
    config_version: int = 1
    unrest_s: float = 0.0
    """For how long there has been a reason for an election."""
    time_without_primary_s: float = 0.0
    write_wait_s: float = 0.0

    @classmethod
    def build(cls, site: Site, nodes: list[Node]) -> ReplicaSet:
        settings = dict.fromkeys(site.list_nodes("member"), Settings()) | SPECIAL_SETTINGS.get(site.members, {})
        members = {node.name: Member(node, settings.get(node.name)) for node in nodes}
        return cls(members, leader=members["db1"])

    @property
    def configured(self) -> list[Member]:
        return [member for member in self.members.values() if member.settings]

    @property
    def voters(self) -> list[Member]:
        return [member for member in self.members.values() if member.is_voter]

    @property
    def primary(self) -> Member | None:
        return self.leader if self.leader and self.leader.node.is_up else None

    @property
    def has_majority(self) -> bool:
        voters = self.voters
        return 2 * sum(member.node.is_up for member in voters) > len(voters)

    @property
    def waits_for_majority(self) -> bool:
        """The implicit default write concern is 1 if arbiters leave no member with data to spare."""
        voters = self.voters
        with_data = sum(not member.settings.arbiter for member in voters)
        return with_data == len(voters) or with_data > len(voters) // 2 + 1

    @property
    def can_commit(self) -> bool:
        voters = self.voters
        needed = min(len(voters) // 2 + 1, sum(not member.settings.arbiter for member in voters))
        return sum(member.stores_writes for member in voters) >= needed

    @property
    def takes_writes(self) -> bool:
        return bool(self.primary and self.primary.stores_writes) and (self.can_commit or not self.waits_for_majority)

    def find_successor(self) -> Member | None:
        candidates = [member for member in self.configured if member.is_electable and member is not self.leader]
        return (
            max(candidates, key=lambda member: member.settings.priority) if candidates and self.has_majority else None
        )

    def step_down(self) -> None:
        """The successor does not wait for the timeout."""
        self.leader = None
        self.unrest_s = ELECTION_TIMEOUT_S - 2 * TICK_S

    def configure(self, settings_by_member: dict[str, Settings]) -> None:
        self.config_version += 1
        for name, member in self.members.items():
            settings = settings_by_member.get(name)
            if settings and not member.settings:
                member.sync_left_s = SYNC_S
                member.is_newly_added = bool(settings.votes)
            member.settings = settings

    def tick(self) -> None:
        for member in self.members.values():
            member.tick()
            if member.sync_left_s > 0 and member.node.is_up and self.primary:
                self._continue_sync(member)
        self.term_age_s += TICK_S
        self._elect()
        self.time_without_primary_s = 0.0 if self.primary else self.time_without_primary_s + TICK_S
        self.write_wait_s = self.write_wait_s + TICK_S if self.primary and not self.takes_writes else 0.0

    def _continue_sync(self, member: Member) -> None:
        member.sync_left_s -= TICK_S
        if member.sync_left_s <= 0 and member.is_newly_added:
            member.is_newly_added = False
            self.config_version += 1

    def _elect(self) -> None:
        if self.leader and (self.leader.node.process.answer == "refusal" or not self.leader.settings):
            self.leader = None
        successor = self.find_successor()
        primary = self.primary
        is_outranked = primary and successor and successor.settings.priority > primary.settings.priority
        self.unrest_s = 0.0 if primary and self.has_majority and not is_outranked else self.unrest_s + TICK_S
        if self.unrest_s < ELECTION_TIMEOUT_S:
            return
        if is_outranked:
            self.step_down()
            return
        self.leader = successor
        if successor:
            self.term += 1
            self.term_age_s = 0.0
            self.unrest_s = 0.0
