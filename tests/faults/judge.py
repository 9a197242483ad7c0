"""Judges random operators: which changes left too little in service, and which had no intent in a journal."""

import time
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta

from console.change.journal import Record
from console.change.operations.pools.operations import to_backend_server
from console.change.values.plan import Plan
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.snapshot import Admin, Snapshot
from console.session import Session
from tests.faults.disturber import Faults
from tests.faults.state import things_of

SEEN_AFTER_S = 12.0
"""A fault that is younger may not have been noticed yet."""
INTENT_WITHIN = timedelta(minutes=3)
"""The longest time between an intent and the end of its change."""
BRINGS_BACK = ("restart", "resize")
TAKES_OUT = ("drain", "maint", "remove-server", "stop", *BRINGS_BACK)
STOPS_A_VOTE = ("remove-member", "stop", *BRINGS_BACK)


@dataclass(frozen=True)
class Change:
    """A difference between two looks at the cluster."""

    what: str
    value: str
    at: datetime
    seen_s: float


@dataclass
class Judge:
    """Compares what the consoles did with the real state of the lab's nodes."""

    observer: Session
    faults: Faults
    unsafe: list[str] = field(default_factory=list)
    changes: list[Change] = field(default_factory=list)

    async def watch(self) -> None:
        """Record every change of the cluster until this is cancelled."""
        before = things_of(self.observer.snapshot)
        async for snapshot in self.observer.follow():
            now = things_of(snapshot)
            self._note(before, now)
            before |= now

    def _note(self, before: Mapping[str, str], now: Mapping[str, str]) -> None:
        for what, value in now.items():
            if before.get(what, value) != value:
                self.changes.append(Change(what, value, datetime.now(UTC), time.monotonic()))

    async def look_at(self, plan: Plan, began_s: float) -> None:
        """Judge a change that has taken effect; faults that were known when it began count.

        A faulty target may recover. So it may be the last one only if the plan brings it back, or is not graded safe.
        """
        is_excused = plan.action in BRINGS_BACK or plan.impact.grade is not SafetyGrade.SAFE
        if is_excused and self._known_to_fail(plan.target, began_s):
            return
        snapshot = await self.observer.poller.refresh(background=False)
        if snapshot.find_app_server(plan.target) and plan.action in TAKES_OUT:
            self._servers(snapshot, plan, began_s)
        elif snapshot.find_member(plan.target) and plan.action in STOPS_A_VOTE:
            self._votes(snapshot, plan, began_s)

    def _servers(self, snapshot: Snapshot, plan: Plan, began_s: float) -> None:
        """Another server must serve in every backend of the target."""
        entries = [entry for server in snapshot.app_servers for entry in server.entries]
        for out in (entry for entry in entries if entry.server == plan.target and entry.admin is not Admin.READY):
            others = [
                entry.server
                for entry in entries
                if (entry.balancer, entry.backend) == (out.balancer, out.backend)
                and entry.server != plan.target
                and entry.admin is Admin.READY
                and not self._known_to_fail(entry.server, began_s)
            ]
            was_ready = dict(plan.state_fingerprint).get(str(to_backend_server(out)), "ready").startswith("ready")
            if was_ready and not others:
                self.unsafe.append(f"{plan.title}: no other server was left in {out.backend} on {out.balancer}")

    def _votes(self, snapshot: Snapshot, plan: Plan, began_s: float) -> None:
        """The other members must have a majority."""
        voters = [member for member in snapshot.replica_set.members if member.votes]
        left = [m for m in voters if m.name != plan.target and not self._known_to_fail(m.name, began_s)]
        if len(left) <= len(voters) // 2:
            self.unsafe.append(f"{plan.title}: {len(left)} of {len(voters)} votes were left")

    def _known_to_fail(self, node: str, began_s: float) -> bool:
        """Whether a node was faulty when a change began, and for so long that the console could know it."""
        return self.faults.failed(node, began_s - SEEN_AFTER_S, began_s)

    def without_intent(self, records: Iterable[Record]) -> list[str]:
        """The changes that no journal announced, and no fault explains."""
        intents = [(record.at, str(record.detail)) for record in records if record.kind in ("step.intent", "step.undo")]
        return [
            f"{change.what} became {change.value} at {change.at:%H:%M:%S}"
            for change in self.changes
            if not self._by_a_fault(change)
            and not any(
                change.at - INTENT_WITHIN <= at <= change.at and self._node(change) in text for at, text in intents
            )
        ]

    def _by_a_fault(self, change: Change) -> bool:
        """A restarted load balancer has its configured state again; a dead node has no service."""
        nodes = change.what.replace(":", " ").replace("/", " ").split()
        return self.faults.disturbed(nodes, change.seen_s - 30, change.seen_s)

    @staticmethod
    def _node(change: Change) -> str:
        """`app2` of `lb1: app/app2`, `db1` of `member db1 10.0.0.1:27017`."""
        words = change.what.split()
        return words[1].rpartition("/")[2]
