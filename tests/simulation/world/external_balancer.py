"""A load balancer that the console does not manage. It never fails, and knows the servers only by its checks."""

from collections.abc import Callable
from dataclasses import dataclass

from tests.simulation.world.balancers import Balancer, Entry, Line
from tests.simulation.world.machines import TICK_S, Machine, Node, Process
from tests.simulation.world.site import ExternalKind, Site

EXTERNAL_NAME = "external"
CHECK_INTERVAL_S = 2.0
REACTION_S = 2 * CHECK_INTERVAL_S
"""Two checks in a row must give the new result."""


@dataclass(eq=False)
class ExternalBalancer(Balancer):
    """The `admin` of an entry is the flag on that server, so it survives a reboot, and acts only through the check."""

    kind: ExternalKind = "usual"
    is_closed: bool = False
    """Its owner shows a maintenance page."""
    since_check_s: float = 0.0

    @classmethod
    def build(cls, site: Site) -> ExternalBalancer:
        machine = Machine(EXTERNAL_NAME, "198.51.100.1")
        node = Node(EXTERNAL_NAME, "balancer", machine.ip, Process("proxy", machine))
        lines = {("app", server): Line() for server in site.list_nodes("app")}
        return cls(node, lines, priority=0, runs_failover=True, kind=site.external_kind)

    def get_entry(self, server: str) -> Entry:
        return self.entries["app", server]

    def list_usable(self, backend: str) -> list[Entry]:
        entries = [] if self.is_closed else list(self.entries.values())
        passing = [entry for entry in entries if entry.passes_check]
        return entries if not passing and self.kind == "fails open" else passing

    def tick(self, is_healthy: Callable[[Node], bool]) -> None:
        self.since_check_s = (self.since_check_s + TICK_S) % CHECK_INTERVAL_S
        for entry in self.entries.values():
            entry.idle_s += TICK_S
            if not self.since_check_s:
                self.check(entry, is_healthy=is_healthy(entry.node))

    def check(self, entry: Entry, *, is_healthy: bool) -> None:
        if self.kind == "no check":
            return
        passes = is_healthy and entry.admin == "ready"
        if entry.node.is_up:
            entry.node.log.passed_check_count += passes
            entry.node.log.failed_check_count += not passes
        entry.doubt_s = 0.0 if passes == entry.passes_check else entry.doubt_s + CHECK_INTERVAL_S
        if entry.doubt_s >= REACTION_S:
            entry.passes_check = passes
            entry.doubt_s = 0.0
