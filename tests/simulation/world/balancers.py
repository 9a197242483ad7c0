"""Load balancers without a state file, and the election for their virtual address."""

from collections.abc import Callable
from dataclasses import dataclass, field

from tests.simulation.world.machines import TICK_S, Node

CHECK_DELAY_S = 2.0
"""A check must give its new result for this long."""
TAKEOVER_S = 3.0
Key = tuple[str, str]
"""Backend and server."""


@dataclass
class Counters:
    requests: int = 0
    errors: int = 0
    breaks: int = 0
    retries: int = 0
    redirects: int = 0
    refusals: int = 0

    def add_answer(self, status: int) -> None:
        self.requests += 1
        self.errors += status >= 500
        self.breaks += status > 500
        self.redirects += 300 <= status < 400
        self.refusals += 400 <= status < 500


@dataclass(eq=False)
class Entry:
    """A server in a backend."""

    node: Node
    weight: int
    admin: str
    is_checked: bool = True
    passes_check: bool = True
    doubt_s: float = CHECK_DELAY_S
    """The first check decides alone."""
    credit: int = 0
    idle_s: float = 60.0
    counters: Counters = field(default_factory=Counters)

    def check(self, is_healthy: bool) -> None:
        if self.admin == "maint" or not self.is_checked:
            self.passes_check = True
            self.doubt_s = CHECK_DELAY_S
            return
        self.doubt_s = 0.0 if is_healthy == self.passes_check else self.doubt_s + TICK_S
        if self.doubt_s >= CHECK_DELAY_S:
            self.passes_check = is_healthy
            self.doubt_s = 0.0


@dataclass(frozen=True)
class Line:
    """A server in the configuration file."""

    weight: int = 100
    is_disabled: bool = False


@dataclass(eq=False)
class Balancer:
    node: Node
    lines: dict[Key, Line]
    priority: int
    runs_failover: bool
    """That program is enabled and disabled together with its start and stop."""
    backup_servers: tuple[str, ...] = ()
    entries: dict[Key, Entry] = field(default_factory=dict)
    counters_by_backend: dict[str, Counters] = field(default_factory=dict)
    loaded_id: int = 0

    @property
    def is_eligible(self) -> bool:
        """The usual check only looks for the process, so it misses one that hangs."""
        return self.runs_failover and self.node.process.is_running

    def list_usable(self, backend: str) -> list[Entry]:
        entries = (entry for (name, _), entry in self.entries.items() if name == backend)
        usable = [entry for entry in entries if entry.admin == "ready" and entry.passes_check and entry.weight]
        return [entry for entry in usable if entry.node.name not in self.backup_servers] or usable[:1]

    def follow_process(self, nodes: dict[str, Node]) -> None:
        """A new process knows only its file."""
        if self.loaded_id != self.node.process.id:
            self.loaded_id = self.node.process.id
            self.counters_by_backend = {}
            self.entries = {
                key: Entry(nodes[key[1]], line.weight, "maint" if line.is_disabled else "ready")
                for key, line in self.lines.items()
            }

    def tick(self, is_healthy: Callable[[Node], bool]) -> None:
        for entry in self.entries.values():
            entry.idle_s += TICK_S
            entry.check(is_healthy(entry.node))


@dataclass
class VirtualAddress:
    balancers: list[Balancer]
    preempts: bool
    master: Balancer | None
    unrest_s: float = 0.0

    @property
    def holder(self) -> Balancer | None:
        return self.master if self.master and self.master.node.machine.is_on else None

    def tick(self) -> None:
        """A master that is stopped in order says so, and its successor does not wait."""
        eligible = [balancer for balancer in self.balancers if balancer.is_eligible]
        best = max(eligible, key=lambda balancer: balancer.priority, default=None)
        if self.master in eligible and not self.preempts:
            best = self.master
        self.unrest_s = 0.0 if best is self.master else self.unrest_s + TICK_S
        if self.unrest_s >= TAKEOVER_S or (self.master and not self.master.runs_failover):
            self.master = best


def choose_entry(entries: list[Entry]) -> Entry:
    """In turn, by weight."""
    for entry in entries:
        entry.credit += entry.weight
    chosen = max(entries, key=lambda entry: entry.credit)
    chosen.credit -= sum(entry.weight for entry in entries)
    return chosen
